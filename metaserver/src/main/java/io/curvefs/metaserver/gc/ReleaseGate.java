package io.curvefs.metaserver.gc;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.group.ReuseRecordDispatcher;
import io.curvefs.metaserver.space.VolumePool;
import io.curvefs.metaserver.state.ReuseRecords;
import io.curvefs.metaserver.state.ReuseRows;
import io.curvefs.metaserver.state.SpaceTotals;
import io.curvefs.metaserver.state.VolumeSpaceRows;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.ObjectHold;
import io.curvefs.proto.ReuseState;
import io.curvefs.proto.UpdateReuse;
import io.curvefs.proto.Volume;
import io.curvefs.space.BlockRange;
import io.curvefs.space.BlockRangeMap;
import io.curvefs.space.ReuseSlot;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Decides about one file system's quarantine rows whose time is over, in one group and term. A row
 * stays while a backup needs it and space is not short, and then until its volume's reuse record
 * has it. Single-threaded.
 */
final class ReleaseGate {
  private final MetadataRaftGroup group;
  private final LeaderState leadership;
  private final HoldReader holds;
  private BackupBlocks backups = BackupBlocks.NONE;

  /** The log index up to which backups have given up their blocks. */
  private final Map<VolumePool, Long> givenUpTo = new HashMap<>();

  private Set<Integer> unreachable = Set.of();

  /** Null while blocks are released without a record. */
  private @Nullable ReuseState state;

  enum Verdict {
    RELEASE,
    /** Ask again in the next round. */
    WAIT,
    /** Stays until {@link #refresh} reports a change, like {@link #UNREACHABLE}. */
    HELD,
    UNREACHABLE
  }

  ReleaseGate(MetadataRaftGroup group, LeaderState leadership, HoldReader holds) {
    this.group = group;
    this.leadership = leadership;
    this.holds = holds;
  }

  /**
   * Begins a round.
   *
   * @param expiredIndex the log index up to which the rows' time is over
   * @return whether the rows that were passed over must be judged again
   */
  boolean refresh(FileSystem fileSystem, long expiredIndex) throws ErrorCodeException {
    int id = fileSystem.getId();
    state = recordingState(fileSystem);
    boolean isChanged = refreshBackups(fileSystem);
    for (VolumePool pool : leadership.backupSpace().drainRequests(id)) {
      givenUpTo.put(pool, expiredIndex);
      isChanged = true;
    }
    Set<Integer> before = unreachable;
    unreachable =
        fileSystem.getVolumeStorage().getVolumesList().stream()
            .map(Volume::getNumber)
            .filter(volume -> state != null && leadership.reuse(id).isUnreachable(volume))
            .collect(Collectors.toSet());
    if (!isChanged && unreachable.containsAll(before)) {
      return false;
    }
    leadership.backupSpace().clear(id);
    return true;
  }

  /** Assumes a backup in progress if the coordinator does not answer, so that writers get space. */
  private boolean refreshBackups(FileSystem fileSystem) {
    List<ObjectHold> latest = fileSystem.getHolds().getHoldsList();
    if (latest.equals(backups.holds())) {
      return false;
    }
    try {
      backups = BackupBlocks.of(group.id(), holds.read(fileSystem));
    } catch (ErrorCodeException e) {
      backups = new BackupBlocks(List.of(ObjectHold.getDefaultInstance()), backups.views());
    }
    return true;
  }

  /** Records start with the first blocks that are freed under a mount that can write them. */
  private @Nullable ReuseState recordingState(FileSystem fileSystem) throws ErrorCodeException {
    int id = fileSystem.getId();
    ReuseRecordDispatcher records = leadership.reuse(id);
    if (!group.recordsReuse() || records.hasOnlyOlderMounts()) {
      return null;
    }
    if (ReuseRows.state(group.rows(), id) == null
        && records.hasSeenRecorder()
        && SpaceTotals.of(group.rows(), id).hasExpiringQuarantine()
        && ReuseSlot.of(fileSystem.getPartitionGroupsList(), group.id().value()).isPresent()) {
      UpdateReuse.Builder start =
          UpdateReuse.newBuilder().setFileSystem(id).setState(ReuseState.getDefaultInstance());
      var unused =
          BlockingProposer.propose(group, leadership, LogEntry.newBuilder().setUpdateReuse(start));
    }
    return ReuseRows.state(group.rows(), id);
  }

  Verdict judge(FileSystem fileSystem, Row row) {
    BlockRange range = VolumeSpaceRows.blocksOf(row);
    long freed = RowKeys.quarantineNumberOf(row.key());
    int volume = range.volume().value();
    if (backups.needs(range, freed)
        && freed > givenUpTo.getOrDefault(poolOf(fileSystem, row), 0L)) {
      return Verdict.HELD;
    }
    if (state == null) {
      return Verdict.RELEASE;
    }
    if (unreachable.contains(volume)) {
      return Verdict.UNREACHABLE;
    }
    long unusedAt = backups.unusedAt(range, freed, ReuseRows.history(state, volume).getBegunAt());
    ReuseRecords.Released blocks =
        new ReuseRecords.Released(range.block(), range.count(), freed, unusedAt);
    return leadership
            .reuse(fileSystem.getId())
            .record(volume, ByteString.copyFrom(row.key()), blocks)
        ? Verdict.RELEASE
        : Verdict.WAIT;
  }

  /**
   * Counts a held row as free, except for the blocks that a release would withhold. Called once for
   * each row, until {@link #refresh} reports a change.
   */
  void countHeld(FileSystem fileSystem, Row row, BlockRangeMap<Boolean> intents) {
    BlockRange range = VolumeSpaceRows.blocksOf(row);
    leadership
        .backupSpace()
        .add(poolOf(fileSystem, row), range.count(), intents.countWithin(range));
  }

  void onReleased(FileSystem fileSystem, Row row) {
    leadership
        .reuse(fileSystem.getId())
        .forget(VolumeSpaceRows.blocksOf(row).volume().value(), ByteString.copyFrom(row.key()));
  }

  private VolumePool poolOf(FileSystem fileSystem, Row row) {
    VolumePool pool = leadership.space().poolOf(fileSystem.getId(), RowKeys.addressOf(row.key()));
    return pool == null ? new VolumePool(fileSystem.getId(), "") : pool;
  }
}
