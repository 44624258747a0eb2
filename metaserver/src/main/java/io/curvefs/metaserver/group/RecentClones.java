package io.curvefs.metaserver.group;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.metaserver.state.SharedSliceIndex;
import io.curvefs.metaserver.store.LogEntryApplier;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.GetSharedSlices;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.Slice;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * The objects that a group's files have recently gained by cloning, in each replica's memory.
 * Thread-safe.
 *
 * <p>Invariant: a reply lists the gains of every entry in the requested interval, or is marked
 * incomplete. Each record describes a committed entry, so it holds in any term, and links to the
 * previous value of {@link RowKeys#lastSharing}. An entry that is missing, after a restart, a Raft
 * snapshot or an eviction, breaks that chain.
 */
public final class RecentClones {
  /** In slices, which take about 50 bytes each. */
  static final int WEIGHT_MAX = 1 << 16;

  private static final int ENTRY_WEIGHT = 3;

  private record Position(int fileSystem, long logIndex) {}

  private record Gain(long previousIndex, List<Slice> slices) {
    int weight() {
      return ENTRY_WEIGHT + slices.size();
    }
  }

  /** Oldest first. */
  @GuardedBy("this")
  private final Map<Position, Gain> gains = new LinkedHashMap<>();

  @GuardedBy("this")
  private int weight;

  /** Wraps a state machine, which must set its only savepoint at the start of each entry. */
  public LogEntryApplier<Outcome> recording(LogEntryApplier<Outcome> machine) {
    return (entry, index, rows) -> {
      Outcome outcome = machine.apply(entry, index, rows);
      for (byte[] key : rows.keysChangedSinceMark(RowKeys::isLastSharing)) {
        add(
            new Position(RowKeys.fileSystemOf(key), index),
            new Gain(SharedSliceIndex.lastSharing(rows.getAtMark(key)), indexedSlices(rows)));
      }
      return outcome;
    };
  }

  private static List<Slice> indexedSlices(WriteSet rows) {
    List<Slice> slices = new ArrayList<>();
    for (byte[] key : rows.keysChangedSinceMark(RowKeys::isSharedSlice)) {
      Slice slice = rows.get(key, Slice.parser());
      if (slice != null) {
        slices.add(slice);
      }
    }
    return List.copyOf(slices);
  }

  private synchronized void add(Position position, Gain gain) {
    if (gains.putIfAbsent(position, gain) == null) {
      weight += gain.weight();
    }
    for (Iterator<Gain> oldest = gains.values().iterator(); weight > WEIGHT_MAX; oldest.remove()) {
      weight -= oldest.next().weight();
    }
  }

  /** Answers a request from the rows, and adds the gains that it asks for if all are known. */
  public ParticipateReply answer(RowView rows, GetSharedSlices request) {
    ParticipateReply reply = SharedSliceIndex.findReferenced(rows, request);
    return request.hasGainedAfter() ? withGains(reply, request) : reply;
  }

  private synchronized ParticipateReply withGains(ParticipateReply reply, GetSharedSlices request) {
    ParticipateReply.Builder complete = reply.toBuilder().setGainedIsComplete(true);
    long index = reply.getLastSharing();
    while (index != request.getGainedAfter()) {
      Gain gain = gains.get(new Position(request.getFileSystem(), index));
      // restored rows may name an index of another log
      if (gain == null || gain.previousIndex >= index) {
        return reply;
      }
      complete.addAllGained(gain.slices);
      index = gain.previousIndex;
    }
    return complete.build();
  }
}
