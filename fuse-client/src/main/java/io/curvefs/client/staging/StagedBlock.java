package io.curvefs.client.staging;

import io.curvefs.cache.BlockId;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Extent;
import io.curvefs.proto.JournalBlock;
import io.curvefs.proto.Timestamp;
import java.util.List;

/**
 * A block whose data is in the journal.
 *
 * @param writer the random id of the journal opening that accepted the block; 0 if written by a
 *     build without such ids
 * @param sequence its position among all journal records; 1 or more
 * @param chunk the index of its chunk in the file
 * @param extents the extents that will refer to it, all in its slice
 * @param fileEnd the file offset just after its last byte
 * @param mtime the modification time to set on the file
 * @param staged when it was appended to the journal
 * @param born the file's {@code Inode.born}; negative if unknown
 */
public record StagedBlock(
    long writer,
    long sequence,
    InodeId inode,
    BlockId id,
    int chunk,
    List<Extent> extents,
    long fileEnd,
    Timestamp mtime,
    Timestamp staged,
    int born) {
  public StagedBlock {
    extents = List.copyOf(extents);
  }

  /** Creates the block described by a journal record. */
  static StagedBlock of(JournalBlock told, long sequence, int bytes) {
    return new StagedBlock(
        told.getWriter(),
        sequence,
        new InodeId(told.getInode()),
        new BlockId(told.getSlice(), told.getIndex(), bytes),
        told.getChunk(),
        told.getExtentsList(),
        told.getFileEnd(),
        told.getMtime(),
        told.getStaged(),
        told.hasBorn() ? told.getBorn() : -1);
  }

  StagedBlock withMtime(Timestamp changed) {
    return new StagedBlock(
        writer, sequence, inode, id, chunk, extents, fileEnd, changed, staged, born);
  }

  /** Returns the same data under a different block id. */
  StagedBlock named(BlockId newId, List<Extent> newExtents) {
    return new StagedBlock(
        writer, sequence, inode, newId, chunk, newExtents, fileEnd, mtime, staged, born);
  }
}
