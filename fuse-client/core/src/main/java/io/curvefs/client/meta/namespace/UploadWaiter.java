package io.curvefs.client.meta.namespace;

import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.locks.FileAttributeCache;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.session.RpcFutures;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.AwaitUploads;
import io.curvefs.proto.Inode;
import io.curvefs.proto.JournalMark;
import io.curvefs.proto.PendingWrite;
import io.curvefs.proto.ReadReply;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.slice.PendingWrites;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/**
 * Waits until the data of pending marks is committed. Data that is marked later does not prolong a
 * wait. Callers that wait for the same marks share their requests. Thread-safe.
 */
public final class UploadWaiter {
  /** Also the time in which a cancellation takes effect. */
  private static final Duration POLL = Duration.ofSeconds(1);

  /** How long the next content may take to be written. Its writer may have died. */
  private static final Duration REWRITE_MAX = Duration.ofMinutes(5);

  /** The shared cache is asked again after an eighth of the wait so far, and at least this. */
  private static final Duration CACHE_PAUSE_MIN = Duration.ofMillis(5);

  private static final int CACHE_PAUSE_DIVISOR = 8;

  private final MetaClient meta;
  private final FileAttributeCache cache;
  private final Map<AwaitUploads.File, CompletableFuture<ReadReply>> polls =
      new ConcurrentHashMap<>();

  /**
   * Data that is not committed yet.
   *
   * @param isLost whether no mount holds its journal. The journal may still return
   */
  public record Upload(PendingWrite mark, boolean isLost) {
    /** Returns the state for a message whose subject is the file. */
    public String describe() {
      return (isLost ? "was not uploaded from " : "is still being uploaded from ")
          + PendingWrites.location(mark)
          + (isLost ? ", whose write-back journal is not mounted" : "");
    }

    /** Returns the error for the reader of a lost file. */
    public ErrorCodeException error(String file, String directory) {
      return new ErrorCodeException(
          ErrorCode.EHOSTDOWN,
          ("%s %s: 'curvefs writeback status %s' lists such files, and 'curvefs writeback resume"
                  + " %s' returns to the last complete checkpoint")
              .formatted(file, describe(), directory, directory));
    }
  }

  /** Is told about a wait about once a second, and ends it by throwing. */
  @FunctionalInterface
  public interface Listener {
    void onWaiting(Upload upload) throws ErrorCodeException;
  }

  /** Ends a wait before the upload, by taking the data from a shared cache. */
  public interface CacheReader {
    /** Identifies that cache to the writer, which then copies the data there. Not 0. */
    long clusterId();

    /** Returns whether the caller has what it needs of an uncontested mark that is not lost. */
    boolean tryRead(JournalMark mark);
  }

  UploadWaiter(MetaClient meta, FileAttributeCache cache) {
    this.meta = meta;
    this.cache = cache;
  }

  /**
   * Waits for marks of a file. Afterwards the cached attributes include their data, or the data
   * that a program has overwritten it with meanwhile.
   *
   * @throws ErrorCodeException EHOSTDOWN if one is lost; ENOENT if the file was deleted
   */
  public void await(InodeId file, List<PendingWrite> marks, Listener listener)
      throws ErrorCodeException {
    Upload lost = awaitUnlessLost(file, marks, true, null, listener);
    if (lost != null) {
      throw lost.error("it", "DIR");
    }
  }

  /**
   * Like {@link #await}, but returns a lost upload, and otherwise null.
   *
   * @param followsRewrites if false, a truncation to zero ends the wait
   * @param reader null to wait for the commit in any case
   */
  public @Nullable Upload awaitUnlessLost(
      InodeId file,
      List<PendingWrite> marks,
      boolean followsRewrites,
      @Nullable CacheReader reader,
      Listener listener)
      throws ErrorCodeException {
    List<PendingWrite> awaited = marks;
    long seenIndex = marks.stream().mapToLong(mark -> mark.getAge().getIndex()).min().orElse(0);
    long began = meta.scheduler().nanoTime();
    JournalMark readable = null;
    for (Duration wait = Duration.ZERO; !awaited.isEmpty(); wait = POLL) {
      ReadReply reply =
          reader == null || readable == null
              ? poll(file, awaited, wait)
              : pollOrRead(file, readable, reader, began);
      if (reply == null) {
        return null;
      }
      readable = null;
      Upload upload = outstanding(reply, awaited);
      if (upload == null) {
        Inode inode = reply.getInodes(0);
        if (followsRewrites && inode.getExtras().getRewrite().getIndex() > seenIndex) {
          inode = awaitRewritten(inode, awaited.get(0), listener);
          seenIndex = inode.getExtras().getRewrite().getIndex();
          awaited = inode.getPendingList();
        } else {
          awaited = List.of();
        }
        cache.cacheIfNewer(Attributes.of(inode));
      } else if (upload.isLost()) {
        return upload;
      } else {
        readable = reader == null ? null : readableMark(reply.getInodes(0), awaited);
        if (reader != null && readable != null && reader.tryRead(readable)) {
          return null;
        }
        listener.onWaiting(upload);
      }
    }
    return null;
  }

  /** Returns one of these marks that is lost, or null. Does not wait. */
  public @Nullable Upload findLost(InodeId file, List<PendingWrite> marks)
      throws ErrorCodeException {
    Upload upload = outstanding(poll(file, marks, Duration.ZERO), marks);
    return upload != null && upload.isLost() ? upload : null;
  }

  /**
   * Returns whether all these marks have ended or are lost. Otherwise first waits up to a second.
   */
  public boolean areOver(InodeId file, List<PendingWrite> marks) throws ErrorCodeException {
    ReadReply reply = poll(file, marks, Duration.ZERO);
    List<PendingWrite> awaited =
        marks.stream()
            .filter(mark -> !reply.getLostWritersList().contains(mark.getWriter()))
            .toList();
    return outstanding(reply, awaited) == null
        || outstanding(poll(file, awaited, POLL), awaited) == null;
  }

  /** Returns the awaited mark if it is uncontested, and then caches the attributes that show it. */
  private @Nullable JournalMark readableMark(Inode file, List<PendingWrite> awaited) {
    JournalMark mark = PendingWrites.uncontested(file.getPendingList(), file.getDataVersion());
    if (mark == null || !positions(awaited).contains(mark)) {
      return null;
    }
    cache.cacheIfNewer(Attributes.of(file));
    return mark;
  }

  /** Polls once, and tries the shared cache meanwhile. Returns null if that has succeeded. */
  private @Nullable ReadReply pollOrRead(
      InodeId file, JournalMark mark, CacheReader reader, long beganNanos)
      throws ErrorCodeException {
    Scheduler scheduler = meta.scheduler();
    CompletableFuture<ReadReply> reply =
        send(file, request(file, List.of(mark)).setSharedCache(reader.clusterId()).build(), POLL);
    while (true) {
      Duration pause =
          Duration.ofNanos(
              Math.max(
                  CACHE_PAUSE_MIN.toNanos(),
                  (scheduler.nanoTime() - beganNanos) / CACHE_PAUSE_DIVISOR));
      CompletableFuture<Boolean> ended = reply.handle((found, failure) -> true);
      if (RpcFutures.await(scheduler, scheduler.completeOnTimeout(ended, false, pause))) {
        return awaitReply(reply);
      }
      if (reader.tryRead(mark)) {
        return null;
      }
    }
  }

  /** Returns a truncated file once its writer has marked or closed it. */
  private Inode awaitRewritten(Inode truncated, PendingWrite dropped, Listener listener)
      throws ErrorCodeException {
    Deadline deadline = Deadline.in(meta.scheduler(), REWRITE_MAX);
    Inode inode = truncated;
    while (inode.getExtras().getRewrite().getOpen() && inode.getPendingCount() == 0) {
      if (deadline.hasPassed()) {
        throw new ErrorCodeException(
            ErrorCode.EBUSY,
            "inode %d was truncated during its upload, and its writer has not closed it: open it again"
                .formatted(inode.getId()));
      }
      listener.onWaiting(new Upload(dropped, false));
      meta.scheduler().pause(POLL);
      inode = poll(new InodeId(inode.getId()), List.of(), Duration.ZERO).getInodes(0);
    }
    return inode;
  }

  private static List<JournalMark> positions(List<PendingWrite> marks) {
    return PendingWrites.marks(Inode.newBuilder().addAllPending(marks));
  }

  private ReadReply poll(InodeId file, List<PendingWrite> marks, Duration wait)
      throws ErrorCodeException {
    return awaitReply(send(file, request(file, positions(marks)).build(), wait));
  }

  private static AwaitUploads.File.Builder request(InodeId file, List<JournalMark> marks) {
    return AwaitUploads.File.newBuilder().setInode(file.value()).addAllMarks(marks);
  }

  private ReadReply awaitReply(CompletableFuture<ReadReply> sent) throws ErrorCodeException {
    ReadReply reply = RpcFutures.await(meta.scheduler(), sent);
    if (reply.getInodesCount() == 0) {
      throw new ErrorCodeException(ErrorCode.ENOENT);
    }
    return reply;
  }

  /** Prefers a lost upload. Returns null if all marks have ended. */
  private static @Nullable Upload outstanding(ReadReply reply, List<PendingWrite> marks) {
    return PendingWrites.outstanding(reply.getInodes(0), positions(marks)).stream()
        .map(mark -> new Upload(mark, reply.getLostWritersList().contains(mark.getWriter())))
        .max(Comparator.comparing(Upload::isLost))
        .orElse(null);
  }

  private CompletableFuture<ReadReply> send(InodeId file, AwaitUploads.File request, Duration wait)
      throws ErrorCodeException {
    RaftGroupId group = meta.groupOf(file);
    if (wait.isZero()) {
      return meta.pendingWrites().await(group, List.of(request), wait);
    }
    CompletableFuture<ReadReply> own = new CompletableFuture<>();
    CompletableFuture<ReadReply> running = polls.putIfAbsent(request, own);
    if (running != null) {
      return running.copy();
    }
    return meta.pendingWrites()
        .await(group, List.of(request), wait)
        .whenComplete(
            (reply, failure) -> {
              polls.remove(request);
              if (failure == null) {
                own.complete(reply);
              } else {
                own.completeExceptionally(failure);
              }
            });
  }
}
