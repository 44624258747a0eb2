package io.curvefs.client.meta.namespace;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.curvefs.client.meta.DirectoryPage;
import io.curvefs.client.meta.cache.DirectoryListingCache;
import io.curvefs.client.meta.cache.ListingState;
import io.curvefs.client.meta.session.RpcFutures;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.time.Scheduler;
import java.lang.ref.SoftReference;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;

/**
 * Lets concurrent listings of a directory share the request for each page. Thread-safe.
 *
 * <p>Invariant: a listing uses only responses to requests that were sent after it began, and after
 * this mount's last change to the directory. Listings that find an earlier request in flight wait
 * for it to end, and then share the next one.
 */
final class SharedPageRequests {
  private static final int PAGES_MAX = 32;

  /** The attributes of an older page may have expired, and would be fetched one by one. */
  private static final long ATTRIBUTES_AGE_NANOS_MAX = TimeUnit.SECONDS.toNanos(1);

  /**
   * A page that has been fetched and cached.
   *
   * @param remoteInodes the entries whose attributes are in other Raft groups
   * @param extendsRange whether it was added to the cached listing
   * @param cachedAt see {@link Scheduler#nanoTime}
   */
  record FetchedPage(
      DirectoryPage page,
      List<InodeId> remoteInodes,
      boolean namesOnly,
      boolean extendsRange,
      long cachedAt) {}

  interface Fetcher {
    FetchedPage fetch() throws ErrorCodeException;
  }

  private record PageKey(InodeId directory, ByteString after) {}

  private record Request(long sentAt, long changeCount, CompletableFuture<FetchedPage> result) {
    /** Whether it is in flight, or has a result that is still of use. */
    boolean isUsable(long now) {
      if (!result.isDone()) {
        return true;
      }
      FetchedPage page = result.isCompletedExceptionally() ? null : result.getNow(null);
      return page != null && (page.namesOnly || now - page.cachedAt < ATTRIBUTES_AGE_NANOS_MAX);
    }
  }

  /** The latest request for each page, in order of last use. */
  @GuardedBy("this")
  private final Map<PageKey, SoftReference<Request>> requests =
      new LinkedHashMap<>(16, 0.75f, true);

  private final Scheduler scheduler;

  SharedPageRequests(Scheduler scheduler) {
    this.scheduler = scheduler;
  }

  /**
   * Returns a page from another listing's request, or fetches it on this thread.
   *
   * @param changeCount see {@link DirectoryListingCache#changeCount}
   */
  FetchedPage get(
      InodeId directory, ByteString after, ListingState listing, long changeCount, Fetcher fetcher)
      throws ErrorCodeException {
    Predicate<Request> isCurrent =
        request -> request.sentAt - listing.sharesAfter() > 0 && request.changeCount >= changeCount;
    for (boolean hasWaited = false; ; hasWaited = true) {
      CompletableFuture<FetchedPage> own = new CompletableFuture<>();
      Request request =
          joinOrStart(new PageKey(directory, after), isCurrent, hasWaited, changeCount, own);
      if (request.result == own) {
        return fetch(fetcher, own);
      }
      if (!isCurrent.test(request)) {
        RpcFutures.await(scheduler, request.result.handle((page, failure) -> true));
        continue;
      }
      try {
        return RpcFutures.await(scheduler, request.result);
      } catch (ErrorCodeException e) {
        if (e.errorCode() != ErrorCode.EINTR || Thread.currentThread().isInterrupted()) {
          throw e;
        } // otherwise only the sender was interrupted
      }
    }
  }

  private synchronized Request joinOrStart(
      PageKey key,
      Predicate<Request> isCurrent,
      boolean hasWaited,
      long changeCount,
      CompletableFuture<FetchedPage> own) {
    SoftReference<Request> reference = requests.get(key);
    Request latest = reference == null ? null : reference.get();
    if (latest != null
        && (isCurrent.test(latest)
            ? latest.isUsable(scheduler.nanoTime())
            : !hasWaited && !latest.result.isDone())) {
      return latest;
    }
    Request started = new Request(scheduler.nanoTime(), changeCount, own);
    requests.put(key, new SoftReference<>(started));
    if (requests.size() > PAGES_MAX) {
      requests.remove(requests.keySet().iterator().next());
    }
    return started;
  }

  private static FetchedPage fetch(Fetcher fetcher, CompletableFuture<FetchedPage> result)
      throws ErrorCodeException {
    try {
      FetchedPage page = fetcher.fetch();
      result.complete(page);
      return page;
    } catch (ErrorCodeException | RuntimeException | Error e) {
      result.completeExceptionally(e);
      throw e;
    }
  }
}
