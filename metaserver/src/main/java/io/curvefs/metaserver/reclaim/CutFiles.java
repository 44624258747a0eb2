package io.curvefs.metaserver.reclaim;

import io.curvefs.error.RefusedException;
import io.curvefs.metaserver.group.DataGroup;
import io.curvefs.metaserver.group.Leadership;
import io.curvefs.metaserver.partition.Cuts;
import io.curvefs.metaserver.store.Keys;
import io.curvefs.metaserver.store.View.Row;
import io.curvefs.proto.FreeCut;
import io.curvefs.proto.LogEntry;
import java.util.List;

/**
 * Frees the chunks that a truncation or hole punch removed but could not free within its own entry.
 * Crash-safe: the remaining work is recorded in the rows.
 */
final class CutFiles {
  private CutFiles() {}

  /**
   * Frees one batch of one file in a group.
   *
   * @param fileSystem an active file system; one that is being deleted is not freed this way
   * @return whether more work may remain
   */
  static boolean free(DataGroup group, Leadership leadership, int fileSystem)
      throws RefusedException {
    List<Row> files = group.rows().scan(Keys.cutFiles(fileSystem), null, 1);
    for (Row file : files) {
      FreeCut.Builder free =
          FreeCut.newBuilder()
              .setFileSystem(fileSystem)
              .setInode(Keys.inodeOf(file.key()))
              .setExtentsMax(Cuts.EXTENTS_PER_STEP);
      Proposals.propose(group, leadership, LogEntry.newBuilder().setFreeCut(free));
    }
    return !files.isEmpty();
  }
}
