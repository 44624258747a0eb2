package io.curvefs.client.file.writeback;

import io.curvefs.client.file.object.JournalPosition;
import io.curvefs.client.file.object.LaterChanges;
import io.curvefs.client.file.object.PendingBlock;
import io.curvefs.client.file.object.WriteBasis;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SliceId;
import io.curvefs.proto.BlockOrigin;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.Timestamp;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.PendingWrites;
import io.curvefs.slice.WriteOrder;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;

/**
 * Compares a file's journaled blocks with its current metadata, to find the data that must not be
 * committed because another mount has changed the file since. {@link WriteOrder} defines which
 * change is the later one. An instance performs one comparison.
 *
 * <p>A marked block loses exactly the ranges that were changed after it. The unmarked blocks are
 * all abandoned if one of them conflicts. For example, if a host crashes while saving a checkpoint
 * and another host then saves a shorter one, the rest of the interrupted save must not extend the
 * new file.
 *
 * <p>If the unmarked blocks are {@linkplain io.curvefs.client.file.FileWriters late}, a change
 * anywhere in the file is a conflict, even if it does not overlap them.
 */
final class ConflictScan {
  private static final int CHUNKS_PER_REQUEST = 16;

  /**
   * Limits the scan of a huge sparse file. Beyond 4 TiB, the scan reads only the end of the file
   * and the chunks that the journaled blocks belong to.
   */
  private static final int CHUNKS_MAX = 1 << 16;

  private static final Comparator<Timestamp> BY_TIME =
      Comparator.comparingLong(Timestamp::getSeconds).thenComparingInt(Timestamp::getNanos);

  private final MetaClient meta;
  private final List<PendingBlock> blocks;
  private final boolean isLate;

  /**
   * The mount's session from before the metadata is read. With a later one, the scan could abandon
   * a block that its own session has marked in the meantime.
   */
  private final int session;

  private final Set<Timestamp> ownTimes = new HashSet<>();
  private final Set<Long> ownSessions = new HashSet<>();
  private final Map<JournalPosition, List<Extent>> overwritten = new HashMap<>();
  private boolean isContested;
  private boolean abandons;

  /**
   * Prepares a comparison.
   *
   * @param blocks the journaled blocks, oldest first; not empty
   */
  ConflictScan(MetaClient meta, List<PendingBlock> blocks, boolean isLate) {
    this.isLate = isLate;
    this.meta = meta;
    this.blocks = blocks;
    this.session = meta.pendingWrites().session();
    for (PendingBlock block : blocks) {
      ownTimes.add(block.mtime());
      ownSessions.add(new SliceId(block.id().slice()).writer());
    }
  }

  LaterChanges run(InodeId inode) throws ErrorCodeException {
    NavigableMap<Integer, List<PendingBlock>> left =
        new TreeMap<>(blocks.stream().collect(Collectors.groupingBy(PendingBlock::chunk)));
    long version = Long.MAX_VALUE;
    Inode file;
    do {
      ReadReply reply = meta.reads().chunks(inode, left.firstKey(), CHUNKS_PER_REQUEST);
      Map<Integer, List<PendingBlock>> read = left.headMap(left.firstKey() + CHUNKS_PER_REQUEST);
      read.values().forEach(some -> some.forEach(block -> compare(block, reply)));
      read.clear();
      file = reply.getInodes(0);
      version = Math.min(version, file.getDataVersion());
    } while (!left.isEmpty());
    List<PendingBlock> unmarked = unmarked(file);
    if (isLate) {
      checkExpiredAppends(Set.copyOf(unmarked));
    }
    if (isLate && !abandons && !unmarked.isEmpty() && unmarked.get(0).basis().version() >= 0) {
      abandons = isChangedAfter(unmarked.get(0).journalOrigin(), file);
    }
    for (PendingBlock block : blocks) {
      if (block.basis().version() < 0) {
        // Once the block has a data version, the metaserver can detect any further conflict.
        block.setBasis(new WriteBasis(0, version));
      }
    }
    return new LaterChanges(
        version,
        file.getMtime(),
        overwritten,
        abandons ? unmarked : List.of(),
        isContested,
        isLate);
  }

  private void checkExpiredAppends(Set<PendingBlock> unmarked) {
    for (PendingBlock block : blocks) {
      if (unmarked.contains(block) && !mayHaveLostMark(block)) {
        abandons |= block.isExpiredAppend(session);
      } else {
        block.outliveSession();
      }
    }
  }

  /**
   * Whether the metadata may have been restored from a backup since a block was journaled. The
   * block may then have been acknowledged, although the file has no mark for it.
   */
  private boolean mayHaveLostMark(PendingBlock block) {
    FileSystem fileSystem = meta.fileSystem();
    return fileSystem.getHasEarlierHistory()
        && (block.restoredMillis() != fileSystem.getRestoredMillis()
            || block.restoredMillis() == PendingWrites.NOT_MOUNTED_YET);
  }

  /** Whether another writer has marked, truncated or written any part of the file after a block. */
  private boolean isChangedAfter(BlockOrigin block, Inode file) throws ErrorCodeException {
    boolean isChanged =
        WriteOrder.isTruncatedAfter(file, block)
            || WriteOrder.isMarkedAfter(file, block)
            || WriteOrder.isMarkOvertaken(file, block.getWriter());
    int last = ChunkLayout.chunkIndex(file.getLength());
    for (int first = 0; first <= last && !isChanged; first += CHUNKS_PER_REQUEST) {
      first = first < CHUNKS_MAX ? first : Math.max(first, last - 1);
      for (IndexedChunk found :
          meta.reads()
              .chunks(new InodeId(file.getId()), first, CHUNKS_PER_REQUEST)
              .getChunksList()) {
        isChanged |=
            !WriteOrder.changedAfter(file, found.getIndex(), found.getChunk(), block).isEmpty();
      }
    }
    return isChanged;
  }

  private List<PendingBlock> unmarked(Inode file) {
    return blocks.stream()
        .filter(block -> !block.isSuperseded() && !block.position().isCoveredIn(file))
        .filter(block -> WriteOrder.markedAt(file, block.journalOrigin()).isEmpty())
        .toList();
  }

  private void compare(PendingBlock block, ReadReply reply) {
    Inode file = reply.getInodes(0);
    if (block.position().isCoveredIn(file)) {
      return;
    }
    Chunk chunk =
        reply.getChunksList().stream()
            .filter(found -> found.getIndex() == block.chunk())
            .map(IndexedChunk::getChunk)
            .findFirst()
            .orElse(Chunk.getDefaultInstance());
    BlockOrigin origin = block.journalOrigin();
    List<Extent> holes = WriteOrder.changedAfter(file, block.chunk(), chunk, origin);
    boolean overlaps =
        block.isAppend()
            ? WriteOrder.isTruncatedAfter(file, origin)
            : WriteOrder.overlap(block.survivingExtents(), holes);
    if (WriteOrder.markedAt(file, origin).isPresent()) {
      if (overlaps) {
        overwritten.put(block.position(), holes);
      }
    } else if (block.basis().version() < 0) {
      abandons |= (isLate || !block.isAppend()) && seemsChangedAfter(block, file, chunk);
    } else if (block.mayLackChanges() && wouldUndoChange(block, file, chunk)) {
      isContested = true;
      abandons = true;
    } else if (overlaps) {
      isContested = true;
      abandons |= WriteOrder.inSession(origin, session).hasKnownVersion();
    }
  }

  /** Whether a change that the block's bases lack overlaps it. A mark's ranges are not known. */
  private static boolean wouldUndoChange(PendingBlock block, Inode file, Chunk chunk) {
    BlockOrigin served =
        block.journalOrigin().toBuilder().setKnownVersion(block.includedVersion()).build();
    return WriteOrder.isMarkedAfter(file, served)
        || WriteOrder.overlap(
            block.survivingExtents(), WriteOrder.changedAfter(file, block.chunk(), chunk, served));
  }

  /**
   * Estimates from the file's times whether it was changed after a block that has no data version,
   * because it was journaled before format version 10. Neither time is enough alone: a newer ctime
   * may come from a rename or chmod, and a program may have set the mtime back.
   */
  private boolean seemsChangedAfter(PendingBlock block, Inode file, Chunk chunk) {
    return BY_TIME.compare(file.getCtime(), block.changed()) > 0
        && !ownTimes.contains(file.getMtime())
        && (BY_TIME.compare(file.getMtime(), block.changed()) > 0
            || chunk.getExtentsList().stream().anyMatch(this::isForeign));
  }

  private boolean isForeign(Extent extent) {
    return extent.getSlice() != 0 && !ownSessions.contains(new SliceId(extent.getSlice()).writer());
  }
}
