package io.curvefs.metaserver.state;

import io.curvefs.id.InodeId;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.BlockOrigin;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileSpan;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Garbage;
import io.curvefs.proto.InlineBlock;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Preallocate;
import io.curvefs.proto.QueuedUpload;
import io.curvefs.proto.ReplaceExtents;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.ShareChunks;
import io.curvefs.proto.Timestamp;
import io.curvefs.proto.WrittenRange;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.ImportedExtents;
import io.curvefs.space.VolumeLayout;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

/** Applies effects to a file's attributes and data. */
record FileEffectApplier(
    WriteSet rows,
    int fileSystem,
    InodeRowUpdater inodes,
    VolumeBlockEffectApplier blocks,
    ChunkTable chunks,
    PendingWriteEffectApplier marks,
    Timestamp time) {
  void setAttributes(SetAttributes set) throws StalePlanException {
    Inode.Builder inode = inodes.existing(set.getInode());
    if (set.hasBasedOn()) {
      InodeRowUpdater.requireVersion(inode, set.getBasedOn());
    }
    if (set.hasMode()) {
      inode.setMode(set.getMode());
    }
    if (set.hasUid()) {
      inode.setUid(set.getUid());
    }
    if (set.hasGid()) {
      inode.setGid(set.getGid());
    }
    if (set.hasLength()
        || ((set.hasUid() || set.hasGid()) && inode.getType() != FileType.DIRECTORY)) {
      InodeRowUpdater.clearCapability(inode);
    }
    if (set.hasSnapshotInfo()) {
      inode.getExtrasBuilder().getSnapshotBuilder().setInfo(set.getSnapshotInfo());
    }
    if (set.getWriteback().hasWriteback()) {
      inode.getExtrasBuilder().setWriteback(set.getWriteback().getWriteback());
    } else if (set.hasWriteback()) {
      inode.getExtrasBuilder().clearWriteback();
    }
    if (set.getTrashRetention().hasTrashSeconds()) {
      inode.getExtrasBuilder().setTrashSeconds(set.getTrashRetention().getTrashSeconds());
    } else if (set.hasTrashRetention()) {
      inode.getExtrasBuilder().clearTrashSeconds();
    }
    if (set.hasPoolSet()) {
      inode.setPoolSet(set.getPoolSet());
    }
    long lengthBefore = inode.getLength();
    if (set.hasLength()) {
      truncate(inode, set.getLength(), set.getExtentsMax());
    }
    if (set.getOrdered()) {
      WriteHistory.truncated(inode);
    }
    if (set.hasAtime()) {
      inode.setAtime(set.getAtime());
    }
    if (set.getAtimeIsExact()) {
      inode.getExtrasBuilder().setAtimeIsExact(true);
    }
    if (set.hasMtime()) {
      inode.setMtime(set.getMtime());
    }
    if (set.hasLength() && set.getLength() == 0) {
      marks.drop(inode, write -> true);
    }
    marks.settle(inode, set.getStagedList());
    inodes.writeResized(inode, lengthBefore);
  }

  private void truncate(Inode.Builder inode, long length, int extentsMax)
      throws StalePlanException {
    if (inode.getType() != FileType.REGULAR) {
      throw StalePlanException.conflict("not a regular file");
    }
    inode.setMtime(time);
    // Even if the length is unchanged: the client assumes that the version advanced for its own
    // change only.
    inodes.advanceDataVersion(inode);
    if (length < inode.getLength()) {
      dropDataAfter(inode, length, extentsMax);
    }
    if (length <= inode.getLength() && inode.getExtras().getPreallocatedCount() > 0) {
      PreallocatedRanges.set(inodes.namespace(), inode, length, Long.MAX_VALUE, false);
    }
    inode.setLength(length);
  }

  void fallocate(Preallocate preallocate) throws StalePlanException {
    Inode.Builder inode = inodes.existing(preallocate.getInode());
    FileSpan span = preallocate.getSpan();
    long lengthBefore = inode.getLength();
    PreallocatedRanges.set(
        inodes.namespace(),
        inode,
        span.getBegin(),
        span.getEnd(),
        preallocate.getKind() != Preallocate.Kind.DEALLOCATE);
    if (preallocate.getKind() == Preallocate.Kind.EXTEND && span.getEnd() > lengthBefore) {
      inodes.advanceDataVersion(inode.setLength(span.getEnd()));
    }
    InodeRowUpdater.clearCapability(inode);
    inodes.writeResized(inode.setMtime(time), lengthBefore);
  }

  /** Marks chunks as shared. Changes nothing that a mount may have cached. */
  void share(ShareChunks share) throws StalePlanException {
    Inode inode = inodes.namespace().inode(new InodeId(share.getInode()));
    if (inode == null) {
      if (share.getIfExists()) {
        return;
      }
      throw StalePlanException.conflict("no inode " + share.getInode());
    }
    for (int index : share.getIndexesList()) {
      Chunk chunk = inodes.namespace().chunk(inode, index);
      if (chunk != null && !chunk.getShared()) {
        Chunk.Builder shared = chunk.toBuilder().setShared(true);
        rows.put(RowKeys.chunk(fileSystem, inode.getId(), index), shared);
        SharedSliceIndex.add(rows, fileSystem, inode.getId(), shared);
      }
    }
  }

  /** Drops the data past the new end, so that the range reads as zeros if the file grows again. */
  private void dropDataAfter(Inode.Builder inode, long length, int extentsMax)
      throws StalePlanException {
    int index = ChunkLayout.chunkIndex(length);
    int kept = ChunkLayout.chunkOffset(length);
    if (kept > 0) {
      Chunk last = chunks.chunk(inode, index);
      if (last.getBlocksCount() > 0) { // a file never has both volume blocks and objects
        int keptBlocks = (kept + VolumeLayout.BLOCK_BYTES - 1) / VolumeLayout.BLOCK_BYTES;
        blocks.drop(inode, index, keptBlocks, BlockExtentFunctions.CHUNK_BLOCKS);
      } else {
        chunks.putExtents(inode, index, last, before(last, kept));
      }
      index++;
    }
    chunks.truncateChunks(inode, index, ChunkTable.END, extentsMax);
    chunks.collect(inode.getId());
  }

  private static List<Extent> before(Chunk chunk, int end) {
    List<Extent> kept = new ArrayList<>();
    for (Extent extent : chunk.getExtentsList()) {
      int length = Math.min(extent.getLength(), end - extent.getChunkOffset());
      if (length > 0) {
        kept.add(extent.toBuilder().setLength(length).build());
      }
    }
    return kept;
  }

  void commit(CommitExtents commit) throws StalePlanException {
    Inode.Builder inode = inodes.existing(commit.getInode());
    if (JournalCommitWatermarks.areAlreadyApplied(
        inode.getJournalMarksList(), commit.getStagedList())) {
      throw StalePlanException.conflict("committed already, or dropped");
    }
    Inode file = inode.build();
    if (inodes.namespace().undoesLaterChange(file, commit)) {
      throw StalePlanException.conflict("another writer has changed the range since");
    }
    if (commit.getRepeated() && !inodes.namespace().isSafeToRetry(file, commit)) {
      throw StalePlanException.conflict("changed since it was sent first");
    }
    boolean wasMarked = PendingWriteEffectApplier.cover(inode, commit.getStagedList());
    inodes.advanceDataVersion(inode);
    if (commit.getOrdered() && commit.getStagedCount() > 0) {
      WriteHistory.start(inode);
      PendingWriteEffectApplier.keepLatest(inode, commit.getStagedList(), file.getDataVersion());
    }
    marks.settle(inode, commit.getStagedList());
    for (ChunkExtents added : commit.getChunksList()) {
      Chunk chunk = chunks.chunk(inode, added.getIndex());
      List<Extent> before = chunk.getExtentsList();
      Set<Long> slices = before.stream().map(Extent::getSlice).collect(Collectors.toSet());
      List<Extent> extents = new ArrayList<>(before);
      for (Extent extent : added.getExtentsList()) {
        // An extent that is already present was committed by an earlier request whose response was
        // lost.
        boolean isNew =
            !slices.contains(extent.getSlice()) || !NamespaceRows.containsExtent(before, extent);
        append(extents, extent, isNew);
      }
      storeInline(
          commit.getInlineBlocksList(),
          before,
          added.getExtentsList(),
          QueuedUpload.newBuilder()
              .setInode(inode.getId())
              .setChunk(added.getIndex())
              .setMayBeInBucket(commit.getRepeated() || commit.getStagedCount() > 0));
      if (commit.getOrdered()) {
        List<WrittenRange> writes =
            WriteHistory.afterCommit(file, chunk, commit, added, inode.getDataVersion());
        chunk = chunk.toBuilder().clearWrites().addAllWrites(writes).build();
      }
      if (commit.getShared()) {
        chunks.putShared(inode, added.getIndex(), chunk, extents);
      } else {
        chunks.putExtents(inode, added.getIndex(), chunk, extents);
      }
    }
    chunks.collect(inode.getId());
    long lengthBefore = inode.getLength();
    inode.setLength(Math.max(lengthBefore, commit.getLength()));
    if (wasMarked || isOvertaken(file, commit)) {
      inodes.writeResized(inode, lengthBefore, inode.getCtime());
      return;
    }
    InodeRowUpdater.clearCapability(inode);
    inode.setMtime(commit.hasMtime() ? commit.getMtime() : time);
    if (commit.hasImportRecord()) {
      inode.getExtrasBuilder().setImported(commit.getImportRecord());
    }
    Timestamp ctime =
        commit.hasChanged() ? InodeRowUpdater.later(inode.getCtime(), commit.getChanged()) : time;
    inodes.writeResized(inode, lengthBefore, ctime);
  }

  /**
   * Whether superseded blocks, or those of an ended session, would set the modification time back.
   */
  private static boolean isOvertaken(Inode file, CommitExtents commit) {
    if (!commit.getOrdered() || commit.getStagedCount() == 0) {
      return false;
    }
    if (commit.getChunksCount() == 0) {
      return true;
    }
    return commit.getChunksList().stream()
            .flatMap(chunk -> chunk.getOriginsList().stream())
            .anyMatch(BlockOrigin::hasKnownVersion)
        && !InodeRowUpdater.later(file.getMtime(), commit.getChanged()).equals(commit.getChanged());
  }

  /** Stores the blocks that are new to a chunk. One that it had is already inline or uploaded. */
  private void storeInline(
      List<InlineBlock> inline,
      List<Extent> before,
      List<Extent> added,
      QueuedUpload.Builder upload) {
    for (InlineBlock block : inline) {
      long slice = block.getSlice();
      if (InlineBlockRows.refersTo(added, slice) && !InlineBlockRows.refersTo(before, slice)) {
        upload.setLogIndex(inodes.logIndex()).setSlice(slice).setLength(block.getData().size());
        InlineBlockRows.add(rows, fileSystem, upload.build(), block);
      }
    }
  }

  private static void append(List<Extent> extents, Extent added, boolean isNew) {
    if (!extents.isEmpty()) {
      Extent last = extents.get(extents.size() - 1);
      if (isContinued(last, added)) {
        extents.set(
            extents.size() - 1,
            last.toBuilder()
                .setLength(last.getLength() + added.getLength())
                .setSliceLength(added.getSliceLength())
                .build());
        return;
      }
    }
    if (isNew) {
      extents.add(added);
    }
  }

  private static boolean isContinued(Extent last, Extent added) {
    return last.getSlice() == added.getSlice()
        && last.getChunkOffset() + last.getLength() == added.getChunkOffset()
        && (last.getSlice() == 0
            || last.getSliceOffset() + last.getLength() == added.getSliceOffset());
  }

  void replace(ReplaceExtents replace) throws StalePlanException {
    Inode.Builder inode = inodes.existing(replace.getInode());
    if (replace.hasAnnounced()) {
      preregisterAsGarbage(replace);
      return;
    }
    Chunk chunk = chunks.chunk(inode, replace.getIndex());
    int read = replace.getBeforeCount();
    if (chunk.getExtentsCount() < read
        || !chunk.getExtentsList().subList(0, read).equals(replace.getBeforeList())) {
      throw StalePlanException.conflict("the chunk has changed");
    }
    List<Extent> extents = new ArrayList<>(replace.getAfterList());
    extents.addAll(chunk.getExtentsList().subList(read, chunk.getExtentsCount()));
    if (replace.getReservation() != 0) {
      claimPreregistered(replace);
    }
    if (inode.getExtras().hasImported()
        && ImportedExtents.visibleBytes(replace.getAfterList())
            < ImportedExtents.visibleBytes(replace.getBeforeList())) {
      inode.getExtrasBuilder().getImportedBuilder().setMaterialized(true);
    }
    storeInline(
        replace.getInlineBlocksList(),
        chunk.getExtentsList(),
        replace.getAfterList(),
        QueuedUpload.newBuilder().setInode(inode.getId()).setChunk(replace.getIndex()));
    chunks.putExtents(inode, replace.getIndex(), chunk, extents);
    chunks.collect(inode.getId());
    // Neither the data nor a timestamp changed, so the versions stay the same.
    rows.put(RowKeys.inode(fileSystem, inode.getId()), inode);
  }

  /**
   * Registers objects as garbage before they are written, so they do not leak if their writer
   * fails.
   */
  private void preregisterAsGarbage(ReplaceExtents replace) {
    rows.put(
        RowKeys.garbage(fileSystem, replace.getInode(), replace.getReservation()),
        Garbage.newBuilder().addSlices(replace.getAnnounced()));
  }

  /**
   * Removes the announced objects from the garbage because they are now in use. Fails if they were
   * already collected.
   */
  private void claimPreregistered(ReplaceExtents replace) throws StalePlanException {
    byte[] key = RowKeys.garbage(fileSystem, replace.getInode(), replace.getReservation());
    if (rows.get(key) == null) {
      throw StalePlanException.conflict("the new slice is gone");
    }
    rows.delete(key);
  }
}
