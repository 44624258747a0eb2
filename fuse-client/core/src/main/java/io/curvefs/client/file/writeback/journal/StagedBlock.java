package io.curvefs.client.file.writeback.journal;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.id.InodeId;
import io.curvefs.proto.BlockPlacement;
import io.curvefs.proto.Extent;
import io.curvefs.proto.JournalBlock;
import io.curvefs.proto.JournalTimes;
import io.curvefs.proto.Timestamp;
import java.util.List;

/**
 * A block whose data is in the journal.
 *
 * @param writerId the random id of the journal opening that accepted the block; 0 if written by a
 *     build without such ids
 * @param sequence its position among all journal records; 1 or more
 * @param previous the sequence number of its writer's previous block of the file; 0 if there was
 *     none in the journal
 * @param chunk the index of its chunk in the file
 * @param extents the extents that will refer to it, all in its slice
 * @param fileEnd the file offset just after its last byte
 * @param mtime the modification time to set on the file
 * @param staged when it was appended to the journal
 * @param generation the file's {@code Inode.generation}; negative if unknown
 * @param knownVersion see {@code JournalBlock.known_version}; negative if absent
 * @param needsMark see {@code JournalBlock.needs_mark}
 * @param restoredMillis see {@code JournalBlock.restored_millis}; negative if absent
 * @param includedVersion see {@code JournalBlock.included_version}
 */
public record StagedBlock(
    long writerId,
    long sequence,
    long previous,
    InodeId inode,
    SliceBlockId id,
    int chunk,
    List<Extent> extents,
    long fileEnd,
    Timestamp mtime,
    Timestamp staged,
    int generation,
    long knownVersion,
    BlockPlacement placement,
    boolean needsMark,
    long restoredMillis,
    long includedVersion) {
  public StagedBlock {
    extents = List.copyOf(extents);
  }

  /** Creates the block described by a journal record. */
  static StagedBlock of(JournalBlock message, long sequence, int bytes) {
    return new StagedBlock(
        message.getWriter(),
        sequence,
        message.getPrevious(),
        new InodeId(message.getInode()),
        new SliceBlockId(message.getSlice(), message.getIndex(), bytes),
        message.getChunk(),
        message.getExtentsList(),
        message.getFileEnd(),
        message.getMtime(),
        message.getStaged(),
        message.hasGeneration() ? message.getGeneration() : -1,
        message.hasKnownVersion() ? message.getKnownVersion() : -1,
        message.getPlacement(),
        message.getNeedsMark(),
        message.hasRestoredMillis() ? message.getRestoredMillis() : -1,
        message.getIncludedVersion());
  }

  StagedBlock with(JournalTimes times) {
    return new StagedBlock(
        writerId,
        sequence,
        previous,
        inode,
        id,
        chunk,
        extents,
        fileEnd,
        times.getMtime(),
        staged,
        generation,
        knownVersion,
        placement,
        needsMark && !times.getKeepsAppends(),
        restoredMillis,
        includedVersion);
  }

  /** Returns the same data under a different block id. */
  StagedBlock withId(SliceBlockId newId, List<Extent> newExtents) {
    return new StagedBlock(
        writerId,
        sequence,
        previous,
        inode,
        newId,
        chunk,
        newExtents,
        fileEnd,
        mtime,
        staged,
        generation,
        knownVersion,
        placement,
        needsMark,
        restoredMillis,
        includedVersion);
  }
}
