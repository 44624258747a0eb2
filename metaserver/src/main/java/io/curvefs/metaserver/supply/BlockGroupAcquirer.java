package io.curvefs.metaserver.supply;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.space.VolumePool;
import io.curvefs.metaserver.supply.SpaceBorrower.BorrowResult;
import io.curvefs.proto.AssignBlockGroups;
import io.curvefs.proto.BlockGroup;
import io.curvefs.proto.HoldBlockGroups;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Outcome;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.space.VolumeLayout;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Acquires block groups for the Raft groups that this server leads: on demand when no blocks or
 * only gaps are free, and in advance when few are left. At most one request per group and pool is
 * in flight; concurrent callers share its response. Never blocks. Thread-safe.
 */
public final class BlockGroupAcquirer {
  private static final Logger log = LoggerFactory.getLogger(BlockGroupAcquirer.class);

  /** Low watermark of free blocks (64 MiB), below which block groups are requested in advance. */
  private static final int FREE_BLOCKS_MIN = VolumeLayout.GROUP_BLOCKS / 2;

  /** Maximum number of block groups that one request acquires in advance. */
  private static final int GROUPS_MAX = 16;

  /**
   * A request within this time of the previous response indicates high demand and doubles the
   * number of block groups requested.
   */
  private static final Duration HIGH_DEMAND_WINDOW = Duration.ofSeconds(2);

  /** How long the response that no block group is left is cached. */
  private static final Duration EXHAUSTED_TTL = Duration.ofMillis(500);

  private static final Duration LARGE_FILE_WAIT_MAX = Duration.ofSeconds(1);

  private final BlockGroupSource source;
  private final SpaceBorrower loans;
  private final LongSupplier nanoTime;
  private final Map<GroupPoolKey, PoolRequester> requesters = new ConcurrentHashMap<>();

  private record GroupPoolKey(RaftGroupId group, VolumePool pool) {}

  /**
   * Creates the acquirer.
   *
   * @param loans supplies blocks when the coordinator has no block group left
   * @param nanoTime the monotonic clock; {@link System#nanoTime} except in tests
   */
  public BlockGroupAcquirer(BlockGroupSource source, SpaceBorrower loans, LongSupplier nanoTime) {
    this.source = source;
    this.loans = loans;
    this.nanoTime = nanoTime;
  }

  /**
   * Acquires block groups, or borrows blocks from other Raft groups, for a waiting request.
   *
   * @param blocks the number of blocks needed
   */
  public CompletableFuture<BorrowResult> acquire(
      MetadataRaftGroup group, LeaderState leadership, VolumePool pool, int blocks) {
    return acquireBlockGroups(group, leadership, pool, blocks)
        .thenCompose(
            supplied ->
                supplied == BorrowResult.SOME
                    ? CompletableFuture.completedFuture(supplied)
                    : loans.borrow(group, leadership, pool, blocks))
        .thenCompose(
            supplied -> {
              if (supplied == BorrowResult.SOME || supplied == BorrowResult.SOON) {
                return CompletableFuture.completedFuture(supplied);
              }
              // A volume may have been added a moment ago.
              requesterFor(group, leadership, pool).invalidate();
              return acquireBlockGroups(group, leadership, pool, blocks)
                  .thenApply(received -> received == BorrowResult.SOME ? received : supplied);
            });
  }

  /** Like {@link #acquire}, but only queries the coordinator and does not borrow. */
  public CompletableFuture<BorrowResult> acquireBlockGroups(
      MetadataRaftGroup group, LeaderState leadership, VolumePool pool, int blocks) {
    int needed = (blocks + VolumeLayout.GROUP_BLOCKS - 1) / VolumeLayout.GROUP_BLOCKS;
    return requesterFor(group, leadership, pool)
        .request(needed)
        .thenApply(received -> received ? BorrowResult.SOME : BorrowResult.NONE);
  }

  /**
   * Acquires a block group if a reservation for a large file would otherwise get only gaps. The
   * future never fails and completes soon, because gaps will do.
   */
  public CompletableFuture<?> acquireForLargeFile(
      MetadataRaftGroup group, LeaderState leadership, VolumePool pool, int runBlocks) {
    if (!leadership.space().hasOnlyGaps(pool, runBlocks)) {
      return CompletableFuture.completedFuture(false);
    }
    return group
        .scheduler()
        .completeOnTimeout(
            requesterFor(group, leadership, pool).request(1).exceptionally(failure -> false),
            false,
            LARGE_FILE_WAIT_MAX);
  }

  /** Acquires block groups in the background if few blocks are left. */
  public void acquireInAdvance(MetadataRaftGroup group, LeaderState leadership, VolumePool pool) {
    if (leadership.space().free(pool) < FREE_BLOCKS_MIN) {
      requesterFor(group, leadership, pool)
          .request(1)
          .exceptionally(
              failure -> {
                log.debug(
                    "group {}: cannot get block groups now: {}", group.id(), failure.toString());
                return false;
              });
    }
  }

  private PoolRequester requesterFor(
      MetadataRaftGroup group, LeaderState leadership, VolumePool pool) {
    return requesters.compute(
        new GroupPoolKey(group.id(), pool),
        (line, known) ->
            known != null && known.leadership == leadership
                ? known
                : new PoolRequester(group, leadership, pool));
  }

  /** One leader's block group requests for one pool. */
  private final class PoolRequester {
    private final MetadataRaftGroup group;
    private final LeaderState leadership;
    private final VolumePool pool;

    @GuardedBy("this")
    private @Nullable CompletableFuture<Boolean> current;

    @GuardedBy("this")
    private int count;

    @GuardedBy("this")
    private long answeredAt;

    @GuardedBy("this")
    private boolean answered;

    @GuardedBy("this")
    private boolean nothingLeft;

    PoolRequester(MetadataRaftGroup group, LeaderState leadership, VolumePool pool) {
      this.group = group;
      this.leadership = leadership;
      this.pool = pool;
    }

    /**
     * Invalidates the cached response that no block group is left, so that the next request reaches
     * the coordinator.
     */
    synchronized void invalidate() {
      nothingLeft = false;
    }

    CompletableFuture<Boolean> request(int needed) {
      CompletableFuture<Boolean> mine = new CompletableFuture<>();
      int asked;
      synchronized (this) {
        if (current != null) {
          return current;
        }
        long age = nanoTime.getAsLong() - answeredAt;
        if (answered && nothingLeft && age < EXHAUSTED_TTL.toNanos()) {
          return CompletableFuture.completedFuture(false);
        }
        boolean soon = answered && age < HIGH_DEMAND_WINDOW.toNanos();
        count = Math.max(needed, soon ? Math.min(GROUPS_MAX, 2 * count) : 1);
        asked = count;
        current = mine;
      }
      source
          .assign(
              AssignBlockGroups.newBuilder()
                  .setFileSystem(pool.fileSystem())
                  .setGroup(group.id().value())
                  .setPoolSet(pool.poolSet())
                  .addAllVolumes(pool.volumes().numbers())
                  .setCount(asked)
                  .build())
          .thenCompose(given -> hold(group, leadership, pool.fileSystem(), given))
          .whenComplete(
              (received, failure) -> {
                recordResponse(received);
                if (failure != null) {
                  mine.completeExceptionally(RpcErrors.unwrap(failure));
                } else {
                  mine.complete(received);
                }
              });
      return mine;
    }

    private synchronized void recordResponse(@Nullable Boolean received) {
      current = null;
      answered = received != null;
      answeredAt = nanoTime.getAsLong();
      nothingLeft = received != null && !received;
      if (received != null) {
        leadership.space().setExhausted(pool, !received);
      }
    }
  }

  /**
   * Proposes the log entry by which the group adopts the block groups assigned to it.
   *
   * @return whether the group now holds some of them
   */
  static CompletableFuture<Boolean> hold(
      MetadataRaftGroup group, LeaderState leadership, int fileSystem, List<BlockGroup> given) {
    if (given.isEmpty()) {
      return CompletableFuture.completedFuture(false);
    }
    HoldBlockGroups.Builder hold =
        HoldBlockGroups.newBuilder().setFileSystem(fileSystem).addAllGroups(given);
    log.debug("group {}: received {} more block groups", group.id(), given.size());
    return group
        .proposeNow(leadership, LogEntry.newBuilder().setHoldBlockGroups(hold))
        .thenApply(outcome -> outcome.getKind() == Outcome.Kind.APPLIED);
  }
}
