package io.curvefs.client.meta.namespace;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.DirectoryPage;
import io.curvefs.client.meta.cache.ListingState;
import io.curvefs.client.meta.session.RpcFutures;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.time.Scheduler;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
class SharedPageRequestsTest {
  private final SharedPageRequests shared = new SharedPageRequests(Scheduler.SYSTEM);
  private final AtomicInteger sent = new AtomicInteger();
  private final CompletableFuture<Boolean> response = new CompletableFuture<>();

  /** Returns the number of the request that supplied the page. */
  private long list(ListingState listing, long changeCount) throws ErrorCodeException {
    return shared
        .get(
            InodeId.ROOT,
            ByteString.EMPTY,
            listing,
            changeCount,
            () -> {
              int number = sent.incrementAndGet();
              RpcFutures.await(Scheduler.SYSTEM, response);
              return new SharedPageRequests.FetchedPage(
                  new DirectoryPage(List.of(), true), List.of(), true, false, number);
            })
        .cachedAt();
  }

  private FutureTask<Long> startBlocked(ListingState listing) throws InterruptedException {
    FutureTask<Long> task = new FutureTask<>(() -> list(listing, 0));
    Thread thread = new Thread(task);
    thread.start();
    while (!(LockSupport.getBlocker(thread)
        instanceof CompletableFuture.AsynchronousCompletionTask)) {
      Thread.sleep(1);
    }
    return task;
  }

  @Test
  void listings_that_begin_during_a_request_share_the_next_one() throws Exception {
    FutureTask<Long> first = startBlocked(new ListingState(1, true, System::nanoTime));
    List<FutureTask<Long>> later = new ArrayList<>();
    for (int i = 0; i < 7; i++) {
      later.add(startBlocked(new ListingState(2 + i, true, System::nanoTime)));
    }
    response.complete(true);
    assertThat(first.get()).isEqualTo(1);
    for (FutureTask<Long> listing : later) {
      assertThat(listing.get()).isEqualTo(2);
    }
  }

  @Test
  void a_local_change_or_a_rewind_needs_a_new_request() throws Exception {
    ListingState listing = new ListingState(1, true, System::nanoTime);
    response.complete(true);
    assertThat(list(listing, 0)).isEqualTo(1);
    assertThat(list(listing, 1)).isEqualTo(2);
    listing.restart();
    assertThat(list(listing, 1)).isEqualTo(3);
  }

  @Test
  void an_interrupted_sender_does_not_fail_the_other_listings() throws Exception {
    ListingState early = new ListingState(1, true, System::nanoTime);
    FutureTask<Long> sender = startBlocked(new ListingState(2, true, System::nanoTime));
    FutureTask<Long> follower = startBlocked(early);
    sender.cancel(true);
    while (sent.get() < 2 && !follower.isDone()) {
      Thread.sleep(1);
    }
    response.complete(true);
    assertThat(follower.get()).isEqualTo(2);
  }
}
