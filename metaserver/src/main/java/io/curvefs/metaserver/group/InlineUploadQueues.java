package io.curvefs.metaserver.group;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.state.InlineBlockRows;
import io.curvefs.metaserver.state.SmallWritesFence;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.proto.InlineBlock;
import io.curvefs.proto.RequestId;
import io.curvefs.slice.InlineBlocks;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.ToLongFunction;
import org.jspecify.annotations.Nullable;

/**
 * A leader's upload queues, one for each file system, and their budget. Thread-safe.
 *
 * <p>After a failed upload or a leader change with a backlog, commits are declined until one PUT
 * has succeeded. An empty queue accepts one commit as a probe.
 */
public final class InlineUploadQueues {
  /** The budget of one file system in one group. */
  public static final long BYTES_MAX = 32L << 20;

  public static final int BLOCKS_MAX = 4096;

  /** The budget of the whole group, as a multiple of that of one file system. */
  private static final int GROUP_FACTOR = 4;

  /**
   * The group's budget for deferred blocks, besides {@link #BYTES_MAX} of data. A log has up to
   * about 25 while garbage is being collected. Once the budget is spent, further blocks are
   * uploaded without a deferral.
   */
  public static final int DEFERRED_BLOCKS_MAX = 16_384;

  /** Limits the data that other changes wait behind in the Raft log. */
  private static final int IN_FLIGHT_MAX = 128;

  /** Uploads that are this far behind indicate a slow or unreachable store. */
  private static final int AGE_SECONDS_MAX = 10;

  private final RowView rows;
  private final Map<Integer, InlineUploadQueue> queues = new ConcurrentHashMap<>();
  private volatile boolean diskIsLow;

  private record Reservation(int fileSystem, int blocks, long bytes, List<Long> deferred) {}

  @GuardedBy("this")
  private final Map<RequestId, Reservation> inFlight = new HashMap<>();

  InlineUploadQueues(RowView rows) {
    this.rows = rows;
    rows.forEachRow(RowKeys.uploadQueueStarts(), row -> open(RowKeys.fileSystemOf(row.key())));
  }

  private InlineUploadQueue open(int fileSystem) {
    return queues.computeIfAbsent(
        fileSystem, id -> new InlineUploadQueue(new InlineBlockRows(rows, id)));
  }

  /** Returns a queue with all blocks applied so far, or null if the file system never had any. */
  public @Nullable InlineUploadQueue current(int fileSystem) {
    InlineUploadQueue queue = queues.get(fileSystem);
    if (queue != null) {
      queue.catchUp();
    }
    return queue;
  }

  public Collection<InlineUploadQueue> all() {
    return queues.values();
  }

  public void setDiskIsLow(boolean isLow) {
    diskIsLow = isLow;
  }

  /**
   * Reserves budget for a request that is about to be proposed. {@link #release} must follow.
   *
   * @param epoch see {@link PartitionPlacement#smallWritesEpoch}
   * @param mayDefer see {@code MutateRequest.defer_upload}
   * @throws ErrorCodeException INLINE_DECLINED, or BUSY while an earlier delivery of the request
   *     may still be applied
   */
  public synchronized void reserve(
      RequestId request, int fileSystem, long epoch, List<InlineBlock> blocks, boolean mayDefer)
      throws ErrorCodeException {
    if (inFlight.containsKey(request)) {
      throw new ErrorCodeException(ErrorCode.BUSY, "the request is in progress");
    }
    declineIf(!SmallWritesFence.allows(rows, fileSystem, epoch), "small writes are not active");
    declineIf(diskIsLow, "the disk of the metaserver is almost full");
    InlineUploadQueue queue = open(fileSystem);
    declineIf(!queue.problem().isEmpty(), "the metaserver cannot upload to the bucket");
    declineIf(
        queue.isProbing()
            && (queue.blocks() > 0
                || inFlight.values().stream().anyMatch(other -> other.fileSystem == fileSystem)),
        "the metaserver is testing whether it can upload to the bucket");
    declineIf(queue.ageSeconds() >= AGE_SECONDS_MAX, "the metaserver's uploads are behind");
    boolean defers =
        mayDefer
            && !queue.isProbing()
            && sum(InlineUploadQueue::deferredBlocks) < DEFERRED_BLOCKS_MAX
            && sum(InlineUploadQueue::deferredBytes) < BYTES_MAX;
    List<Long> deferred = defers ? blocks.stream().map(InlineBlock::getSlice).toList() : List.of();
    Reservation wanted =
        new Reservation(fileSystem, blocks.size(), InlineBlocks.bytes(blocks), deferred);
    declineIf(inFlight.size() >= IN_FLIGHT_MAX || !fits(queue, wanted), "the backlog is full");
    inFlight.put(request, wanted);
    queue.beginDeferring(deferred);
  }

  @GuardedBy("this")
  private boolean fits(InlineUploadQueue queue, Reservation wanted) {
    long bytes = wanted.bytes;
    long blocks = wanted.blocks;
    for (Reservation other : inFlight.values()) {
      bytes += other.bytes;
      blocks += other.blocks;
    }
    return bytes + queue.bytes() <= BYTES_MAX
        && blocks + queue.blocks() <= BLOCKS_MAX
        && bytes + sum(InlineUploadQueue::bytes) <= GROUP_FACTOR * BYTES_MAX
        && blocks + sum(InlineUploadQueue::blocks) <= GROUP_FACTOR * BLOCKS_MAX;
  }

  private static void declineIf(boolean condition, String reason) throws ErrorCodeException {
    if (condition) {
      throw new ErrorCodeException(ErrorCode.INLINE_DECLINED, reason);
    }
  }

  /**
   * Ends a reservation.
   *
   * @param hasOutcome whether the entry reached the state machine, and so may have added blocks
   */
  public synchronized void release(RequestId request, boolean hasOutcome) {
    Reservation ended = inFlight.remove(request);
    if (ended == null) {
      return;
    }
    InlineUploadQueue queue = open(ended.fileSystem);
    if (hasOutcome) {
      queue.catchUp();
    }
    queue.endDeferring(ended.deferred);
  }

  public long bytes() {
    return sum(InlineUploadQueue::bytes) + sum(InlineUploadQueue::deferredBytes);
  }

  public long blocks() {
    return sum(InlineUploadQueue::blocks) + sum(InlineUploadQueue::deferredBlocks);
  }

  private long sum(ToLongFunction<InlineUploadQueue> amount) {
    return all().stream().mapToLong(amount).sum();
  }

  public long ageSeconds() {
    return all().stream().mapToLong(InlineUploadQueue::ageSeconds).max().orElse(0);
  }
}
