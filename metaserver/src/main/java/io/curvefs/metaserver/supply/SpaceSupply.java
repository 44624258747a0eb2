package io.curvefs.metaserver.supply;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.GroupId;
import io.curvefs.metaserver.group.DataGroup;
import io.curvefs.metaserver.group.Leadership;
import io.curvefs.metaserver.space.Pool;
import io.curvefs.proto.AssignBlockGroups;
import io.curvefs.proto.BlockGroup;
import io.curvefs.proto.HoldBlockGroups;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Outcome;
import io.curvefs.rpc.RefusalReply;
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
 * Acquires block groups for the Raft groups that this server leads: on demand when no blocks are
 * free, and in advance when few are left. At most one request per group and pool is in flight;
 * concurrent callers share its response. Never blocks. Thread-safe.
 */
public final class SpaceSupply {
  private static final Logger log = LoggerFactory.getLogger(SpaceSupply.class);

  /** Low watermark of free blocks (64 MiB), below which block groups are requested in advance. */
  private static final int FREE_BLOCKS_MIN = VolumeLayout.GROUP_BLOCKS / 2;

  /** Maximum number of block groups that one request acquires in advance. */
  private static final int GROUPS_MAX = 16;

  /**
   * A request within this time of the previous response indicates high demand and doubles the
   * number of block groups requested.
   */
  private static final Duration SOON = Duration.ofSeconds(2);

  /** How long the response that no block group is left is cached. */
  private static final Duration NOTHING_LEFT = Duration.ofMillis(500);

  private final BlockGroupSource source;
  private final Loans loans;
  private final LongSupplier nanoTime;
  private final Map<Line, Asking> lines = new ConcurrentHashMap<>();

  private record Line(GroupId group, Pool pool) {}

  /**
   * Creates the acquirer.
   *
   * @param loans supplies blocks when the coordinator has no block group left
   * @param nanoTime the monotonic clock; {@link System#nanoTime} except in tests
   */
  public SpaceSupply(BlockGroupSource source, Loans loans, LongSupplier nanoTime) {
    this.source = source;
    this.loans = loans;
    this.nanoTime = nanoTime;
  }

  /**
   * Acquires block groups, or borrows blocks from other Raft groups, for a waiting request.
   *
   * @param blocks the number of blocks needed
   */
  public CompletableFuture<Loans.Supplied> more(
      DataGroup group, Leadership leadership, Pool pool, int blocks) {
    return moreBlockGroups(group, leadership, pool, blocks)
        .thenCompose(
            supplied ->
                supplied == Loans.Supplied.SOME
                    ? CompletableFuture.completedFuture(supplied)
                    : loans.borrow(group, leadership, pool, blocks))
        .thenCompose(
            supplied -> {
              if (supplied == Loans.Supplied.SOME || supplied == Loans.Supplied.SOON) {
                return CompletableFuture.completedFuture(supplied);
              }
              // Opens any newly added volumes, and returns whether the set of reachable volumes
              // changed.
              asking(group, leadership, pool).forget();
              return moreBlockGroups(group, leadership, pool, blocks)
                  .thenApply(came -> came == Loans.Supplied.SOME ? came : supplied);
            });
  }

  /** Like {@link #more}, but only queries the coordinator and does not borrow. */
  public CompletableFuture<Loans.Supplied> moreBlockGroups(
      DataGroup group, Leadership leadership, Pool pool, int blocks) {
    int needed = (blocks + VolumeLayout.GROUP_BLOCKS - 1) / VolumeLayout.GROUP_BLOCKS;
    return asking(group, leadership, pool)
        .ask(needed)
        .thenApply(came -> came ? Loans.Supplied.SOME : Loans.Supplied.NONE);
  }

  /** Acquires block groups in the background if few blocks are left. */
  public void ahead(DataGroup group, Leadership leadership, Pool pool) {
    if (leadership.space().free(pool) < FREE_BLOCKS_MIN) {
      asking(group, leadership, pool)
          .ask(1)
          .exceptionally(
              failure -> {
                log.debug(
                    "group {}: cannot get block groups now: {}", group.id(), failure.toString());
                return false;
              });
    }
  }

  private Asking asking(DataGroup group, Leadership leadership, Pool pool) {
    return lines.compute(
        new Line(group.id(), pool),
        (line, known) ->
            known != null && known.leadership == leadership
                ? known
                : new Asking(group, leadership, pool));
  }

  /** One leader's block group requests for one pool. */
  private final class Asking {
    private final DataGroup group;
    private final Leadership leadership;
    private final Pool pool;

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

    Asking(DataGroup group, Leadership leadership, Pool pool) {
      this.group = group;
      this.leadership = leadership;
      this.pool = pool;
    }

    /**
     * Invalidates the cached response that no block group is left, so that the next request reaches
     * the coordinator.
     */
    synchronized void forget() {
      nothingLeft = false;
    }

    CompletableFuture<Boolean> ask(int needed) {
      CompletableFuture<Boolean> mine = new CompletableFuture<>();
      int asked;
      synchronized (this) {
        if (current != null) {
          return current;
        }
        long age = nanoTime.getAsLong() - answeredAt;
        if (answered && nothingLeft && age < NOTHING_LEFT.toNanos()) {
          return CompletableFuture.completedFuture(false);
        }
        boolean soon = answered && age < SOON.toNanos();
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
              (came, failure) -> {
                conclude(came);
                if (failure != null) {
                  mine.completeExceptionally(RefusalReply.unwrap(failure));
                } else {
                  mine.complete(came);
                }
              });
      return mine;
    }

    private synchronized void conclude(@Nullable Boolean came) {
      current = null;
      answered = came != null;
      answeredAt = nanoTime.getAsLong();
      nothingLeft = came != null && !came;
      if (came != null) {
        leadership.space().setExhausted(pool, !came);
      }
    }
  }

  /**
   * Proposes the log entry by which the group adopts the block groups assigned to it.
   *
   * @return whether the group now holds some of them
   */
  static CompletableFuture<Boolean> hold(
      DataGroup group, Leadership leadership, int fileSystem, List<BlockGroup> given) {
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
