package io.curvefs.metaserver.gc;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.group.ReuseRecordDispatcher;
import io.curvefs.metaserver.state.BlockRangeProtoConverter;
import io.curvefs.metaserver.state.OverwriteRecords;
import io.curvefs.metaserver.state.ReuseRecords;
import io.curvefs.metaserver.state.ReuseRows;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.LatestBackup;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.ReuseRecord;
import io.curvefs.proto.ReuseState;
import io.curvefs.proto.UpdateReuse;
import io.curvefs.proto.VolumeHistory;
import io.curvefs.slice.HoldStates;
import io.curvefs.space.BlockSpans;
import java.util.List;
import java.util.function.BiPredicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Compares a restored Raft group's files with the {@linkplain ReuseRecords reuse record} of each
 * volume, and marks the chunks that may have lost blocks. A volume counts as compared only after
 * its last mark, and as current only after its record has the fork, so an interrupted step is
 * simply repeated.
 */
record LostBlockMarker(MetadataRaftGroup group, LeaderState leadership, FileSystem fileSystem) {
  private static final Logger log = LoggerFactory.getLogger(LostBlockMarker.class);
  private static final int ROWS_PER_STEP = 1000;

  /** Does what the clients' reports allow. Called in each round. */
  void run() throws ErrorCodeException {
    if (!group.recordsReuse()) {
      return;
    }
    ReuseRecordDispatcher records = leadership.reuse(fileSystem.getId());
    if (records.isAcceptingLost()) {
      var unused = setLost(false, (inode, chunk) -> chunk.getLost());
      records.onLostAccepted();
    }
    followBackups(records.requestedBackup());
    ReuseState state = ReuseRows.state(group.rows(), fileSystem.getId());
    if (state == null) {
      return;
    }
    ReuseState.Builder next = ReuseState.newBuilder();
    for (VolumeHistory history : state.getVolumesList()) {
      next.addVolumes(advance(history, records));
    }
    if (!next.build().equals(state)) {
      propose(UpdateReuse.newBuilder().setState(next));
    }
  }

  /** Notes that a backup begins, and later that no backup can have the next new file. */
  private void followBackups(long requested) throws ErrorCodeException {
    LatestBackup latest = ReuseRows.latestBackup(group.rows(), fileSystem.getId());
    if (requested > (latest == null ? 0 : latest.getHold())) {
      propose(UpdateReuse.newBuilder().setBeginBackup(requested));
    } else if (latest != null
        && latest.getHold() > 0
        && latest.getNextInodesCount() == 0
        && fileSystem.getHolds().getGeneration() >= latest.getHold()
        && HoldStates.backupInProgress(fileSystem.getHolds()) == 0) {
      propose(UpdateReuse.newBuilder().setEndBackup(latest.getHold()));
    }
  }

  private VolumeHistory advance(VolumeHistory history, ReuseRecordDispatcher records)
      throws ErrorCodeException {
    boolean isForked = records.isForked(history.getVolume());
    ReuseRecord record = records.stored(history.getVolume());
    if (history.getRestoredAt() == 0 || record == null) {
      return history;
    }
    if (!history.hasFork()) {
      return history.toBuilder().setFork(compare(history, record)).build();
    }
    return isForked
        ? VolumeHistory.newBuilder()
            .setVolume(history.getVolume())
            .setHistory(record.getForksCount())
            .setBegunAt(ReuseRows.appliedIndex(group.rows()))
            .build()
        : history;
  }

  /** Returns the fork. */
  private long compare(VolumeHistory history, ReuseRecord record) throws ErrorCodeException {
    long fork = ReuseRecords.forkOf(record, history);
    BlockSpans released = ReuseRecords.lostBy(record, history);
    BlockSpans overwritten = OverwriteRecords.lostBy(record, history);
    boolean isAbandoned = fork < history.getRestoredAt();
    if (released.isEmpty() && overwritten.isEmpty() && !isAbandoned) {
      return fork;
    }
    long marked =
        setLost(
            true,
            (inode, chunk) ->
                chunk.getBlocksList().stream()
                    .map(BlockRangeProtoConverter::of)
                    .filter(range -> range.volume().value() == history.getVolume())
                    .anyMatch(
                        range ->
                            (isAbandoned && chunk.getAddedAt() > fork)
                                || overwritten.overlaps(inode, 1)
                                || released.overlaps(range.block(), range.count())));
    if (marked > 0) {
      log.warn(
          "group {}: on volume {}, the blocks of {} restored chunks may have been overwritten or reused, so they fail to read: 'curvefs fsck {}' names their files",
          group.id(),
          history.getVolume(),
          marked,
          fileSystem.getName());
    }
    return fork;
  }

  /** Returns the number of chunks that match. */
  private long setLost(boolean lost, BiPredicate<Long, Chunk> matches) throws ErrorCodeException {
    long count = 0;
    byte[] after = null;
    List<Row> rows;
    do {
      rows = group.rows().scan(RowKeys.chunks(fileSystem.getId()), after, ROWS_PER_STEP);
      UpdateReuse.Builder update = UpdateReuse.newBuilder().setLost(lost);
      for (Row row : rows) {
        after = row.key();
        if (matches.test(RowKeys.inodeOf(row.key()), row.parse(Chunk.parser()))) {
          update.addChunkKeys(ByteString.copyFrom(row.key()));
        }
      }
      if (update.getChunkKeysCount() > 0) {
        propose(update);
        count += update.getChunkKeysCount();
      }
    } while (rows.size() == ROWS_PER_STEP);
    return count;
  }

  private void propose(UpdateReuse.Builder update) throws ErrorCodeException {
    Outcome outcome =
        BlockingProposer.propose(
            group,
            leadership,
            LogEntry.newBuilder().setUpdateReuse(update.setFileSystem(fileSystem.getId())));
    if (outcome.getKind() != Outcome.Kind.APPLIED) {
      throw new ErrorCodeException(ErrorCode.BUSY, "the marks of lost blocks were not applied");
    }
  }
}
