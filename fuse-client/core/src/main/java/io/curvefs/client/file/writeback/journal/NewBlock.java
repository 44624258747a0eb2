package io.curvefs.client.file.writeback.journal;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.id.InodeId;
import io.curvefs.proto.BlockPlacement;
import io.curvefs.proto.Extent;
import io.curvefs.proto.JournalBlock;
import io.curvefs.proto.Timestamp;
import java.util.List;

/**
 * Describes a block to append; its data is passed separately.
 *
 * @param generation the file's {@code Inode.generation}; negative if unknown
 * @param knownVersion see {@code JournalBlock.known_version}; negative if absent
 * @param restoredMillis see {@code JournalBlock.restored_millis}; negative if absent
 * @param includedVersion see {@code JournalBlock.included_version}
 */
public record NewBlock(
    InodeId inode,
    SliceBlockId id,
    int chunk,
    List<Extent> extents,
    long fileEnd,
    Timestamp mtime,
    int generation,
    long knownVersion,
    BlockPlacement placement,
    long restoredMillis,
    long includedVersion) {
  JournalBlock.Builder toMessage() {
    JournalBlock.Builder message =
        JournalBlock.newBuilder()
            .setInode(inode.value())
            .setChunk(chunk)
            .addAllExtents(extents)
            .setSlice(id.slice())
            .setIndex(id.index())
            .setFileEnd(fileEnd)
            .setMtime(mtime)
            .setPlacement(placement)
            .setIncludedVersion(includedVersion);
    if (generation >= 0) {
      message.setGeneration(generation);
    }
    if (knownVersion >= 0) {
      message.setKnownVersion(knownVersion);
      message.setNeedsMark(placement == BlockPlacement.AT_END);
    }
    if (restoredMillis >= 0) {
      message.setRestoredMillis(restoredMillis);
    }
    return message;
  }
}
