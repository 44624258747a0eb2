package io.curvefs.metaserver.gc;

import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.state.PendingTruncations;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.proto.FreeTruncatedChunks;
import io.curvefs.proto.LogEntry;
import java.util.List;

/**
 * Frees the chunks that a truncation or hole punch removed but could not free within its own entry.
 * Crash-safe: the remaining work is recorded in the rows.
 */
final class TruncationReclaimer {
  private TruncationReclaimer() {}

  /**
   * Frees one batch of one file in a group.
   *
   * @param fileSystem an active file system; one that is being deleted is not freed this way
   * @return whether more work may remain
   */
  static boolean free(MetadataRaftGroup group, LeaderState leadership, int fileSystem)
      throws ErrorCodeException {
    List<Row> files = group.rows().scan(RowKeys.pendingTruncations(fileSystem), null, 1);
    for (Row file : files) {
      FreeTruncatedChunks.Builder free =
          FreeTruncatedChunks.newBuilder()
              .setFileSystem(fileSystem)
              .setInode(RowKeys.inodeOf(file.key()))
              .setExtentsMax(PendingTruncations.EXTENTS_PER_STEP);
      BlockingProposer.propose(
          group, leadership, LogEntry.newBuilder().setFreeTruncatedChunks(free));
    }
    return !files.isEmpty();
  }
}
