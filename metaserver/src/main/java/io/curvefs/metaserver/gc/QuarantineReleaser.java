package io.curvefs.metaserver.gc;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.state.BlockRangeProtoConverter;
import io.curvefs.metaserver.state.ReuseRows;
import io.curvefs.metaserver.state.VolumeSpaceRows;
import io.curvefs.metaserver.state.WriteIntentRows;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.ReleaseQuarantine;
import io.curvefs.space.BlockRange;
import io.curvefs.space.BlockRangeMap;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.LongSupplier;

/**
 * Releases blocks whose quarantine has expired and that pass the {@link ReleaseGate}, and withholds
 * those that have a write intent until it ends. The time is measured on this server's monotonic
 * clock, by sampling the applied index in each round, so no client's or server's wall clock
 * matters. A new leader restarts the measurement, which only lengthens the quarantine.
 * Single-threaded.
 */
final class QuarantineReleaser {
  /** Added to the file system's quarantine to cover in-flight requests and device writes. */
  private static final Duration MARGIN = Duration.ofSeconds(5);

  private static final int ROWS_PER_STEP = 4000;

  /** 64 GiB, which touches 4096 bitmap rows. A step ends with the row that reaches this limit. */
  private static final long BLOCKS_PER_STEP = 1 << 24;

  /** Minimum interval between samples. */
  private static final Duration SAMPLE_INTERVAL = Duration.ofSeconds(1);

  /** When this many samples have accumulated, every second one is dropped. */
  private static final int SAMPLES_MAX = 4096;

  private final LongSupplier nanoTime;
  private final HoldReader holds;
  private final Map<RaftGroupId, TermSamples> samplesByGroup = new HashMap<>();

  /** Records that entries up to an index had been applied by a given time. */
  private record AppliedIndexSample(long nanos, long index) {}

  private static final class TermSamples {
    final LeaderState leadership;
    Deque<AppliedIndexSample> samples = new ArrayDeque<>();

    /**
     * By file system, the key up to which all rows are released or passed over. New rows have
     * greater keys.
     */
    final Map<Integer, byte[]> releasedUpTo = new HashMap<>();

    /** By file system, the key after which the check of the withheld rows continues. */
    final Map<Integer, byte[]> withheldCheckedUpTo = new HashMap<>();

    final Map<Integer, ReleaseGate> gates = new HashMap<>();

    TermSamples(LeaderState leadership) {
      this.leadership = leadership;
    }
  }

  QuarantineReleaser(LongSupplier nanoTime, HoldReader holds) {
    this.holds = holds;
    this.nanoTime = nanoTime;
  }

  /** Samples the group's applied index. Must be called in each round. */
  void sampleAppliedIndex(MetadataRaftGroup group, LeaderState leadership) {
    TermSamples watch = samplesByGroup.get(group.id());
    if (watch == null || watch.leadership != leadership) {
      watch = new TermSamples(leadership);
      samplesByGroup.put(group.id(), watch);
    }
    AppliedIndexSample last = watch.samples.peekLast();
    long index = ReuseRows.appliedIndex(group.rows());
    // Read the clock after the rows, so that the index was applied by this time.
    long now = nanoTime.getAsLong();
    if (last != null && (last.index == index || now - last.nanos < SAMPLE_INTERVAL.toNanos())) {
      return;
    }
    if (watch.samples.size() == SAMPLES_MAX) {
      Deque<AppliedIndexSample> fewer = new ArrayDeque<>();
      boolean keep = false;
      for (AppliedIndexSample note : watch.samples) {
        if (keep) {
          fewer.add(note);
        }
        keep = !keep;
      }
      watch.samples = fewer;
    }
    watch.samples.add(new AppliedIndexSample(now, index));
  }

  static Duration quarantine(FileSystem fileSystem) {
    return Duration.ofSeconds(fileSystem.getVolumeStorage().getQuarantineSeconds());
  }

  /**
   * Releases a batch of blocks of one file system in one group. Active mounts may discard them
   * first.
   *
   * @return whether more work may remain
   */
  boolean release(MetadataRaftGroup group, LeaderState leadership, FileSystem fileSystem)
      throws ErrorCodeException {
    TermSamples watch = samplesByGroup.get(group.id());
    if (watch == null || watch.leadership != leadership) {
      return false;
    }
    Duration quarantine = quarantine(fileSystem);
    long holdNanos = quarantine.plus(MARGIN).toNanos();
    long now = nanoTime.getAsLong();
    long expiredIndex = 0;
    for (AppliedIndexSample note : watch.samples) {
      if (now - note.nanos >= holdNanos) {
        expiredIndex = note.index;
      }
    }
    int id = fileSystem.getId();
    ReleaseGate gate =
        watch.gates.computeIfAbsent(id, absent -> new ReleaseGate(group, leadership, holds));
    if (gate.refresh(fileSystem, expiredIndex)) {
      watch.releasedUpTo.remove(id);
    }
    byte[] after = watch.releasedUpTo.getOrDefault(id, RowKeys.quarantine(id, 1, 0));
    List<Row> some = group.rows().scan(RowKeys.quarantine(id), after, ROWS_PER_STEP);
    List<Row> due = new ArrayList<>();
    List<ReleaseGate.Verdict> verdicts = new ArrayList<>();
    long blocks = 0;
    for (Row row : some) {
      if (blocks >= BLOCKS_PER_STEP || RowKeys.quarantineNumberOf(row.key()) > expiredIndex) {
        break;
      }
      BlockRange range = VolumeSpaceRows.blocksOf(row);
      ReleaseGate.Verdict verdict = gate.judge(fileSystem, row);
      if (verdict == ReleaseGate.Verdict.RELEASE) {
        if (leadership
            .discards()
            .mayRelease(id, ByteString.copyFrom(row.key()), range, quarantine)) {
          due.add(row);
          blocks += range.count();
        } else {
          verdict = ReleaseGate.Verdict.WAIT;
        }
      }
      verdicts.add(verdict);
    }
    List<Row> withheld = nextWithheld(group, watch, id);
    // Read last: a writer whose intent arrives later finds that its right to the blocks has
    // expired.
    BlockRangeMap<Boolean> intents =
        verdicts.stream().allMatch(ReleaseGate.Verdict.WAIT::equals) && withheld.isEmpty()
            ? new BlockRangeMap<>()
            : WriteIntentRows.blocks(group.rows(), id);
    propose(group, leadership, id, due, intents);
    due.forEach(row -> gate.onReleased(fileSystem, row));
    int passed = 0;
    while (passed < verdicts.size() && verdicts.get(passed) != ReleaseGate.Verdict.WAIT) {
      if (verdicts.get(passed) == ReleaseGate.Verdict.HELD) {
        gate.countHeld(fileSystem, some.get(passed), intents);
      }
      watch.releasedUpTo.put(id, some.get(passed++).key());
    }
    withheld.removeIf(
        row -> {
          BlockRange range = VolumeSpaceRows.blocksOf(row);
          return intents.countWithin(range) == range.count();
        });
    propose(group, leadership, id, withheld, intents);
    return passed == ROWS_PER_STEP || isFullStep(due) || isFullStep(withheld);
  }

  private static List<Row> nextWithheld(
      MetadataRaftGroup group, TermSamples watch, int fileSystem) {
    byte[] after = watch.withheldCheckedUpTo.remove(fileSystem);
    List<Row> rows = new ArrayList<>();
    long blocks = 0;
    for (Row row : group.rows().scan(RowKeys.withheld(fileSystem), after, ROWS_PER_STEP)) {
      if (blocks >= BLOCKS_PER_STEP) {
        break;
      }
      rows.add(row);
      blocks += VolumeSpaceRows.blocksOf(row).count();
    }
    if (isFullStep(rows)) {
      watch.withheldCheckedUpTo.put(fileSystem, rows.get(rows.size() - 1).key());
    }
    return rows;
  }

  private static boolean isFullStep(List<Row> rows) {
    return rows.size() == ROWS_PER_STEP
        || rows.stream().mapToLong(row -> VolumeSpaceRows.blocksOf(row).count()).sum()
            >= BLOCKS_PER_STEP;
  }

  private static void propose(
      MetadataRaftGroup group,
      LeaderState leadership,
      int fileSystem,
      List<Row> rows,
      BlockRangeMap<Boolean> intents)
      throws ErrorCodeException {
    if (rows.isEmpty()) {
      return;
    }
    BlockingProposer.proposeYielding(
        group,
        leadership,
        rows.size(),
        (from, to) -> {
          ReleaseQuarantine.Builder release =
              ReleaseQuarantine.newBuilder().setFileSystem(fileSystem);
          for (Row row : rows.subList(from, to)) {
            release.addKeys(ByteString.copyFrom(row.key()));
            for (var part : intents.within(VolumeSpaceRows.blocksOf(row))) {
              release.addWithheld(BlockRangeProtoConverter.message(part.range()));
            }
          }
          return LogEntry.newBuilder().setReleaseQuarantine(release);
        });
    // release entries that were abandoned earlier precede this one in the log
    leadership.discards().released();
  }
}
