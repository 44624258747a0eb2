package io.curvefs.metaserver.state;

import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.FenceSmallWrites;
import io.curvefs.proto.Mutation;

/**
 * The last epoch of small writes that has ended in this group. No inline block of that epoch is
 * applied after the fence's log entry, however stale the cluster map of the proposing leader is.
 */
public final class SmallWritesFence {
  private SmallWritesFence() {}

  /** Whether the group accepts inline blocks of an epoch. Always false for epoch 0. */
  public static boolean allows(RowView rows, int fileSystem, long epoch) {
    FenceSmallWrites fence =
        rows.get(RowKeys.smallWritesFence(fileSystem), FenceSmallWrites.parser());
    return epoch > (fence == null ? 0 : fence.getEpoch());
  }

  static void check(RowView rows, Mutation mutation) throws StalePlanException {
    long epoch = mutation.getSmallWritesEpoch();
    if (epoch != 0 && !allows(rows, mutation.getFileSystem(), epoch)) {
      throw StalePlanException.conflict("small writes are suspended");
    }
  }

  static void raise(WriteSet rows, FenceSmallWrites fence) {
    int fileSystem = fence.getFileSystem();
    if (NamespaceRows.isFileSystemHere(rows, fileSystem)
        && allows(rows, fileSystem, fence.getEpoch())) {
      rows.put(RowKeys.smallWritesFence(fileSystem), fence.toByteArray());
    }
  }
}
