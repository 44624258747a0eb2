package io.curvefs.metaserver.gc;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.state.VolumeSpaceRows;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.ReleaseQuarantine;
import io.curvefs.space.BlockRange;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.LongSupplier;

/**
 * Releases blocks whose quarantine has expired. The time is measured on this server's monotonic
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
  private final Map<RaftGroupId, TermSamples> samplesByGroup = new HashMap<>();

  /** Records that entries up to an index had been applied by a given time. */
  private record AppliedIndexSample(long nanos, long index) {}

  private static final class TermSamples {
    final LeaderState leadership;
    Deque<AppliedIndexSample> samples = new ArrayDeque<>();

    /** By file system, the key up to which all rows are released. New rows have greater keys. */
    final Map<Integer, byte[]> releasedUpTo = new HashMap<>();

    TermSamples(LeaderState leadership) {
      this.leadership = leadership;
    }
  }

  QuarantineReleaser(LongSupplier nanoTime) {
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
    byte[] stored = group.rows().get(RowKeys.appliedIndex());
    long index = stored == null ? 0 : ByteBuffer.wrap(stored).getLong();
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
    ReleaseQuarantine.Builder release =
        ReleaseQuarantine.newBuilder().setFileSystem(fileSystem.getId());
    List<Row> some =
        group
            .rows()
            .scan(
                RowKeys.quarantine(fileSystem.getId()),
                watch.releasedUpTo.get(fileSystem.getId()),
                ROWS_PER_STEP);
    long blocks = 0;
    for (Row row : some) {
      if (blocks >= BLOCKS_PER_STEP) {
        break;
      }
      ByteString key = ByteString.copyFrom(row.key());
      BlockRange range = VolumeSpaceRows.blocksOf(row);
      if (RowKeys.quarantineNumberOf(row.key()) <= expiredIndex
          && leadership.discards().mayRelease(fileSystem.getId(), key, range, quarantine)) {
        release.addKeys(key);
        blocks += range.count();
      }
    }
    if (release.getKeysCount() > 0) {
      BlockingProposer.proposeYielding(
          group,
          leadership,
          release.getKeysCount(),
          (from, to) ->
              LogEntry.newBuilder()
                  .setReleaseQuarantine(
                      ReleaseQuarantine.newBuilder()
                          .setFileSystem(fileSystem.getId())
                          .addAllKeys(release.getKeysList().subList(from, to))));
      // release entries that were abandoned earlier precede this one in the log
      leadership.discards().released();
    }
    for (int i = 0;
        i < release.getKeysCount()
            && Arrays.equals(release.getKeys(i).toByteArray(), some.get(i).key());
        i++) {
      watch.releasedUpTo.put(fileSystem.getId(), some.get(i).key());
    }
    return release.getKeysCount() == ROWS_PER_STEP || blocks >= BLOCKS_PER_STEP;
  }
}
