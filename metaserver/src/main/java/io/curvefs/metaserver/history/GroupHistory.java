package io.curvefs.metaserver.history;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.error.ErrorCode;
import io.curvefs.metaserver.raft.RaftGroupReplica;
import io.curvefs.metaserver.store.LogEntryApplier;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.HistoryPosition;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.RecentTenures;
import io.curvefs.proto.Tenure;
import io.curvefs.runtime.rpc.NotLeaderException;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.slice.FormatVersion;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.IntSupplier;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Names the committed states of one replica's group, and tells whether a named state is in its
 * past. A leader's first entry carries a random id, which the rows keep. A leader answers from
 * memory. Thread-safe.
 *
 * <p>Invariant: <b>a position that any member has returned is in the past of every later leader,
 * unless the group has lost committed entries.</b> Entries that replace lost ones come from a new
 * leader, so they cannot hide the loss by reaching the same index.
 */
public final class GroupHistory {
  /** A position from before the oldest of these counts as past. */
  static final int TENURES_MAX = 256;

  private final IntSupplier formatVersion;
  private final LongSupplier randomIds;

  /** Only grows, and only after {@link #tenures} covers it. */
  private final AtomicLong index = new AtomicLong();

  /** Written under the lock. */
  private volatile List<Tenure> tenures = List.of();

  /** The last term of leadership in which the rows were read. Only a follower loads snapshots. */
  private volatile long loadedTerm = -1;

  @GuardedBy("this")
  private long ownTerm = -1;

  @GuardedBy("this")
  private Tenure own = Tenure.getDefaultInstance();

  /**
   * @param formatVersion the cluster's, as far as this server knows
   */
  public GroupHistory(IntSupplier formatVersion, LongSupplier randomIds) {
    this.formatVersion = formatVersion;
    this.randomIds = randomIds;
  }

  /** Returns the state machine that the replica must run in place of the given one. */
  public <O> LogEntryApplier<O> recording(LogEntryApplier<O> applier) {
    return new LogEntryApplier<>() {
      @Override
      public LogEntry beforeProposal(LogEntry entry, long term, RowView rows) {
        return withTenure(entry, term, rows);
      }

      @Override
      public O apply(LogEntry entry, long entryIndex, WriteSet rows) {
        O outcome = applier.apply(entry, entryIndex, rows);
        if (entry.hasTenure()) {
          record(entry.getTenure(), entryIndex, rows);
        }
        index.accumulateAndGet(entryIndex, Math::max);
        return outcome;
      }
    };
  }

  /** Marks each entry of a term until one of them has been applied. */
  private synchronized LogEntry withTenure(LogEntry entry, long term, RowView rows) {
    if (term > ownTerm) {
      ownTerm = term;
      own =
          Tenure.newBuilder()
              .setId(randomIds.getAsLong())
              .setPreviousIndex(storedIndex(rows))
              .build();
    }
    if (term < ownTerm || last(tenures).getId() == own.getId()) {
      return entry;
    }
    if (formatVersion.getAsInt() <= FormatVersion.PREVIOUS) {
      own = own.toBuilder().clearPreviousIndex().build(); // this entry precedes the first
      return entry;
    }
    return entry.toBuilder().setTenure(own).build();
  }

  private void record(Tenure tenure, long entryIndex, WriteSet rows) {
    List<Tenure> known = new ArrayList<>(storedTenures(rows));
    if (last(known).getId() != tenure.getId()) {
      known.add(tenure.toBuilder().setFirstIndex(entryIndex).build());
      known.subList(0, Math.max(0, known.size() - TENURES_MAX)).clear();
      rows.put(RowKeys.tenures(), RecentTenures.newBuilder().addAllTenures(known));
    }
    learn(known);
  }

  private synchronized void learn(List<Tenure> stored) {
    if (last(stored).getFirstIndex() > last(tenures).getFirstIndex()) {
      tenures = stored;
    }
  }

  private static Tenure last(List<Tenure> tenures) {
    return tenures.isEmpty() ? Tenure.getDefaultInstance() : tenures.get(tenures.size() - 1);
  }

  private static long storedIndex(RowView rows) {
    byte[] stored = rows.get(RowKeys.appliedIndex());
    return stored == null ? 0 : ByteBuffer.wrap(stored).getLong();
  }

  private static List<Tenure> storedTenures(RowView rows) {
    RecentTenures row = rows.get(RowKeys.tenures(), RecentTenures.parser());
    return row == null ? List.of() : row.getTenuresList();
  }

  /** Returns the last applied index. After the call, {@link #tenures} covers it. */
  private long appliedIndex(long leaderTerm, RowView rows) {
    long applied = index.get();
    if (leaderTerm < 0 || leaderTerm != loadedTerm) {
      applied = Math.max(applied, storedIndex(rows));
      learn(storedTenures(rows));
      index.accumulateAndGet(applied, Math::max);
      loadedTerm = leaderTerm;
    }
    return applied;
  }

  /** Returns the position of all that a replica has applied. */
  public HistoryPosition position(RaftGroupReplica<?> replica) {
    return position(replica.id().value(), replica.leaderTerm(), replica.rows());
  }

  HistoryPosition position(int group, long leaderTerm, RowView rows) {
    long applied = appliedIndex(leaderTerm, rows);
    List<Tenure> known = tenures;
    int begun = countBegun(known, applied);
    return HistoryPosition.newBuilder()
        .setGroup(group)
        .setIndex(applied)
        .setTenure(begun == 0 ? 0 : known.get(begun - 1).getId())
        .build();
  }

  private static int countBegun(List<Tenure> known, long index) {
    int count = known.size();
    while (count > 0 && known.get(count - 1).getFirstIndex() > index) {
      count--;
    }
    return count;
  }

  /** Whether a replica has applied the state at a position. If not, it may only be lagging. */
  public boolean includes(RaftGroupReplica<?> replica, HistoryPosition seen) {
    return includes(replica.leaderTerm(), replica.rows(), seen);
  }

  boolean includes(long leaderTerm, RowView rows, HistoryPosition seen) {
    if (seen.getIndex() > appliedIndex(leaderTerm, rows)) {
      return false;
    }
    List<Tenure> known = tenures;
    int begun = countBegun(known, seen.getIndex());
    if (begun == 0 && known.size() == TENURES_MAX) {
      return true;
    }
    Tenure next = begun < known.size() ? known.get(begun) : Tenure.getDefaultInstance();
    return seen.getTenure() == (begun == 0 ? 0 : known.get(begun - 1).getId())
        && !(next.hasPreviousIndex() && next.getPreviousIndex() < seen.getIndex());
  }

  /**
   * Completes if a position is in the group's past. Fails with HISTORY_LOST only after a majority
   * has confirmed that the replica still leads.
   */
  public CompletableFuture<@Nullable Void> require(
      RaftGroupReplica<?> replica, HistoryPosition seen) {
    if (replica.leaderTerm() < 0) {
      return RpcErrors.failed(new NotLeaderException(null));
    }
    if (includes(replica, seen)) {
      return CompletableFuture.completedFuture(null);
    }
    return replica
        .readBarrier()
        .thenCompose(
            passed ->
                includes(replica, seen)
                    ? CompletableFuture.completedFuture(null)
                    : RpcErrors.failedWith(
                        ErrorCode.HISTORY_LOST,
                        "Raft group %s has lost entry %d, which it had acknowledged"
                            .formatted(replica.id(), seen.getIndex())));
  }
}
