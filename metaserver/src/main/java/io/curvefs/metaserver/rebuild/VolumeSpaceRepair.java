package io.curvefs.metaserver.rebuild;

import io.curvefs.metaserver.state.BlockGroupLayout;
import io.curvefs.metaserver.state.BlockRangeProtoConverter;
import io.curvefs.metaserver.state.VolumeSpaceRows;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.AssignedBlockGroup;
import io.curvefs.proto.BlockExtent;
import io.curvefs.proto.BlockGroup;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.FileSystem;
import io.curvefs.space.BlockRange;
import io.curvefs.space.BlockRangeMap;
import io.curvefs.space.VolumeLayout;
import java.nio.ByteBuffer;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;

/**
 * Replaces the space rows of a file system on volumes in all groups, after one of them has lost
 * rows. The chunks tell which blocks are used, and the coordinator which group owns them.
 */
record VolumeSpaceRepair(
    FileSystem fileSystem,
    RowView coordinator,
    Map<Integer, RebuiltGroup> groups,
    ScratchRows scratch) {
  void run() {
    int id = fileSystem.getId();
    for (RebuiltGroup group : groups.values()) {
      BlockGroupLayout.tables(id).forEach(group::deleteAll);
      group.rows().forEachRow(RowKeys.chunks(id), row -> sortByAddress(group, row));
    }
    coordinator.forEachRow(RowKeys.assignedBlockGroups(id), this::rebuild);
  }

  /** Returns the prefix of the used ranges of a block group in the scratch rows. */
  private byte[] usedIn(long blockGroup) {
    return RowKeys.heldBlockGroup(fileSystem.getId(), blockGroup);
  }

  private void sortByAddress(RebuiltGroup group, Row chunk) {
    for (BlockExtent extent : chunk.parse(Chunk.parser()).getBlocksList()) {
      for (BlockRange part :
          BlockRangeProtoConverter.of(extent).splitAtMultiplesOf(VolumeLayout.GROUP_BLOCKS)) {
        byte[] prefix = usedIn(VolumeSpaceRows.groupOf(part.address()));
        scratch.put(
            ByteBuffer.allocate(prefix.length + Long.BYTES)
                .put(prefix)
                .putLong(part.address())
                .array(),
            ByteBuffer.allocate(2 * Integer.BYTES).putInt(part.count()).putInt(group.id()).array());
      }
    }
  }

  private void rebuild(Row assignment) {
    long address = RowKeys.addressOf(assignment.key());
    AssignedBlockGroup assigned = assignment.parse(AssignedBlockGroup.parser());
    BlockRangeMap<Integer> used = new BlockRangeMap<>();
    scratch
        .view()
        .forEachRow(
            usedIn(address),
            row -> {
              ByteBuffer value = ByteBuffer.wrap(row.value());
              used.put(
                  new BlockRange(RowKeys.addressOf(row.key()), value.getInt()), value.getInt());
            });
    BlockGroup blockGroup =
        BlockGroup.newBuilder()
            .setAddress(address)
            .setBlocks(assigned.getBlocks())
            .setAssignmentIndex(assigned.getAssignmentIndex())
            .setPoolSet(poolSetOf(new BlockRange(address, 1)))
            .build();
    Map<Integer, WriteSet> changes = new TreeMap<>();
    int owner = assigned.getGroup();
    new BlockGroupLayout(fileSystem.getId(), blockGroup, owner, group(owner).appliedIndex())
        .write(used, id -> changes.computeIfAbsent(id, absent -> new WriteSet(group(id).rows())));
    changes.forEach((id, rows) -> group(id).writer().accept(rows));
  }

  private String poolSetOf(BlockRange range) {
    return fileSystem.getVolumeStorage().getVolumesList().stream()
        .filter(volume -> volume.getNumber() == range.volume().value())
        .findAny()
        .orElseThrow()
        .getPoolSet();
  }

  private RebuiltGroup group(int id) {
    return Objects.requireNonNull(groups.get(id));
  }
}
