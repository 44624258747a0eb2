package io.curvefs.metaserver.rebuild;

import io.curvefs.metaserver.state.SharedSliceIndex;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.Garbage;
import io.curvefs.proto.Slice;
import java.util.Collection;

/**
 * Marks every reference to a cloned slice as shared. The group of a clone's source may have missed
 * the entry that did so, and would delete the clone's objects together with the source.
 */
record SharedObjectRepair(int fileSystem, Collection<RebuiltGroup> groups, ScratchRows scratch) {
  void run() {
    byte[] index = RowKeys.sharedSlices(fileSystem);
    for (RebuiltGroup group : groups) {
      group
          .rows()
          .forEachRow(
              index, row -> scratch.put(key(row.parse(Slice.parser()).getId()), new byte[0]));
    }
    if (scratch.view().scan(index, null, 1).isEmpty()) {
      return;
    }
    for (RebuiltGroup group : groups) {
      group.rows().forEachRow(RowKeys.chunks(fileSystem), row -> markChunk(group, row));
      group.rows().forEachRow(RowKeys.garbage(fileSystem), row -> markGarbage(group, row));
    }
  }

  private byte[] key(long slice) {
    return RowKeys.sharedSlice(fileSystem, slice);
  }

  private boolean isCloned(long slice) {
    return scratch.view().get(key(slice)) != null;
  }

  private void markChunk(RebuiltGroup group, Row row) {
    Chunk chunk = row.parse(Chunk.parser());
    if (!chunk.getShared()
        && chunk.getExtentsList().stream().anyMatch(extent -> isCloned(extent.getSlice()))) {
      Chunk.Builder shared = chunk.toBuilder().setShared(true);
      group.change(
          rows -> {
            rows.put(row.key(), shared);
            SharedSliceIndex.add(rows, fileSystem, RowKeys.inodeOf(row.key()), shared);
          });
    }
  }

  private void markGarbage(RebuiltGroup group, Row row) {
    Garbage garbage = row.parse(Garbage.parser());
    if (!garbage.getShared()
        && garbage.getSlicesList().stream().anyMatch(slice -> isCloned(slice.getId()))) {
      group.change(rows -> rows.put(row.key(), garbage.toBuilder().setShared(true)));
    }
  }
}
