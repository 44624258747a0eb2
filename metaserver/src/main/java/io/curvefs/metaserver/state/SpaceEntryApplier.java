package io.curvefs.metaserver.state;

import com.google.protobuf.ByteString;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.BlockExtent;
import io.curvefs.proto.BlockGroup;
import io.curvefs.proto.BorrowBlocks;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.DropBlockGroups;
import io.curvefs.proto.EndLoans;
import io.curvefs.proto.FreeChunks;
import io.curvefs.proto.HoldBlockGroups;
import io.curvefs.proto.LendBlocks;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.ReleaseQuarantine;
import io.curvefs.proto.ReturnBorrowed;
import io.curvefs.space.BlockRange;
import io.curvefs.space.BlockRangeMap;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * Applies the server-initiated log entries that change volume space. Entries for a file system that
 * is not in this group have no effect.
 */
record SpaceEntryApplier(WriteSet rows, long logIndex) {
  Outcome hold(HoldBlockGroups hold) throws StalePlanException {
    VolumeSpaceTable space = requireTable(hold.getFileSystem());
    for (BlockGroup group : hold.getGroupsList()) {
      space.hold(group);
    }
    return ReplyCache.outcome(Outcome.Kind.APPLIED);
  }

  Outcome drop(DropBlockGroups drop) throws StalePlanException {
    VolumeSpaceTable space = requireTable(drop.getFileSystem());
    for (long address : drop.getAddressesList()) {
      space.drop(address);
    }
    return ReplyCache.outcome(Outcome.Kind.APPLIED);
  }

  Outcome lend(LendBlocks lend) throws StalePlanException {
    VolumeSpaceTable space = requireTable(lend.getFileSystem());
    for (BlockRange range : BlockRangeProtoConverter.of(lend.getRangesList())) {
      space.lend(lend.getBorrower(), range);
    }
    if (lend.getRenew()) {
      space.renewLoans(lend.getBorrower());
    }
    return ReplyCache.outcome(Outcome.Kind.APPLIED).toBuilder().setNumber(logIndex).build();
  }

  Outcome borrow(BorrowBlocks borrow) throws StalePlanException {
    VolumeSpaceTable space = requireTable(borrow.getFileSystem());
    for (BlockGroup group : borrow.getGroupsList()) {
      space.holdBorrowed(group, borrow.getLender(), borrow.getNumber());
    }
    for (BlockRange range : BlockRangeProtoConverter.of(borrow.getRangesList())) {
      space.borrow(borrow.getLender(), range);
    }
    return freed(space);
  }

  Outcome returnBorrowed(ReturnBorrowed back) throws StalePlanException {
    VolumeSpaceTable space = requireTable(back.getFileSystem());
    for (BlockRange range : BlockRangeProtoConverter.of(back.getRangesList())) {
      space.returnBorrowed(range);
    }
    return ReplyCache.outcome(Outcome.Kind.APPLIED);
  }

  Outcome endLoans(EndLoans end) throws StalePlanException {
    VolumeSpaceTable space = requireTable(end.getFileSystem());
    for (BlockRange range : BlockRangeProtoConverter.of(end.getRangesList())) {
      space.endLoan(end.getBorrower(), range, end.getNumberMax());
    }
    return freed(space);
  }

  private static Outcome freed(VolumeSpaceTable space) {
    return Outcome.newBuilder()
        .setKind(Outcome.Kind.APPLIED)
        .addAllFreed(space.freed().stream().map(BlockRangeProtoConverter::message).toList())
        .build();
  }

  /** Quarantines the blocks of deleted chunks. Skips missing chunks, which were already freed. */
  Outcome freeChunks(FreeChunks free) {
    Map<Integer, List<BlockRange>> byFileSystem = new TreeMap<>();
    for (ByteString chunkKey : free.getChunkKeysList()) {
      byte[] key = chunkKey.toByteArray();
      byte[] value = rows.get(key);
      if (value != null && isHere(key)) {
        List<BlockRange> blocks =
            byFileSystem.computeIfAbsent(RowKeys.fileSystemOf(key), f -> new ArrayList<>());
        for (BlockExtent extent : RowView.parse(value, Chunk.parser()).getBlocksList()) {
          blocks.add(BlockRangeProtoConverter.of(extent));
        }
        rows.delete(key);
      }
    }
    byFileSystem.forEach((fileSystem, blocks) -> table(fileSystem).quarantine(blocks));
    for (ByteString key : free.getGarbageKeysList()) {
      rows.delete(key.toByteArray());
    }
    return ReplyCache.outcome(Outcome.Kind.APPLIED);
  }

  /** Frees quarantined blocks. Skips missing rows, which were already released. */
  Outcome release(ReleaseQuarantine release) throws StalePlanException {
    VolumeSpaceTable space = requireTable(release.getFileSystem());
    BlockRangeMap<Boolean> withheld = new BlockRangeMap<>();
    BlockRangeProtoConverter.of(release.getWithheldList())
        .forEach(part -> withheld.put(part, true));
    for (ByteString key : release.getKeysList()) {
      space.release(key.toByteArray(), withheld);
    }
    return freed(space);
  }

  /** Quarantines the blocks that the session has reserved in any file system. */
  void expire(int session) {
    byte @Nullable [] behind = null;
    while (true) {
      List<Row> next = rows.scan(RowKeys.reservations(), behind, 1);
      if (next.isEmpty()) {
        return;
      }
      int fileSystem = RowKeys.fileSystemOf(next.get(0).key());
      if (isHere(next.get(0).key())) {
        table(fileSystem).expire(session);
      }
      behind = RowKeys.reservations(fileSystem + 1);
    }
  }

  private boolean isHere(byte[] key) {
    return NamespaceRows.isFileSystemHere(rows, RowKeys.fileSystemOf(key));
  }

  private VolumeSpaceTable requireTable(int fileSystem) throws StalePlanException {
    VolumeSpaceTable space = table(fileSystem);
    space.requireFileSystem();
    return space;
  }

  private VolumeSpaceTable table(int fileSystem) {
    return new VolumeSpaceTable(rows, fileSystem, logIndex);
  }
}
