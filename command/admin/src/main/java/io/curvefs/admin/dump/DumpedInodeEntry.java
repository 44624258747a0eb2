package io.curvefs.admin.dump;

import io.curvefs.client.meta.bulk.BatchClient;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeExtras;
import io.curvefs.proto.NewEntry;
import io.curvefs.proto.SnapshotMark;
import io.curvefs.proto.Xattr;
import io.curvefs.slice.PendingWrites;
import org.jspecify.annotations.Nullable;

/**
 * Builds the batch entry of a dumped inode. It omits the inode numbers and versions of the old file
 * system, which the rows of a backup still have. Not thread-safe.
 */
final class DumpedInodeEntry {
  /** Estimates what a chunk, an extent or an extended attribute adds to its serialized content. */
  private static final int OVERHEAD_BYTES = 16;

  private final NewEntry.Builder entry = NewEntry.newBuilder();
  private final Inode inode;
  private Chunk.@Nullable Builder chunk;
  private int chunkIndex;
  private long bytes;

  DumpedInodeEntry(DumpEntry.InodeEntry node) {
    inode = node.inode();
    Inode.Builder kept =
        Inode.newBuilder()
            .setType(inode.getType())
            .setMode(inode.getMode())
            .setUid(inode.getUid())
            .setGid(inode.getGid())
            .setLength(inode.getLength())
            .setAtime(inode.getAtime())
            .setMtime(inode.getMtime())
            .setRdev(inode.getRdev())
            .setSymlinkTarget(inode.getSymlinkTarget())
            .addAllPending(PendingWrites.withLostMark(inode).getPendingList());
    if (inode.hasExtras()) {
      kept.setExtras(extras(inode));
    }
    entry.setName(node.lastName()).setInode(kept);
  }

  private static InodeExtras.Builder extras(Inode inode) {
    InodeExtras all = inode.getExtras();
    InodeExtras.Builder kept =
        InodeExtras.newBuilder()
            .setAcl(all.getAcl())
            .setDefaultAcl(all.getDefaultAcl())
            .setCapability(all.getCapability());
    if (all.hasImported()) {
      kept.setImported(all.getImported());
    }
    return all.hasSnapshot() ? kept.setSnapshot(snapshotMark(inode)) : kept;
  }

  /** Omits the source, whose inode number may belong to another file after the load. */
  static SnapshotMark snapshotMark(Inode inode) {
    SnapshotMark mark = inode.getExtras().getSnapshot();
    return mark.hasInfo()
        ? SnapshotMark.newBuilder().setInfo(mark.getInfo()).build()
        : SnapshotMark.getDefaultInstance();
  }

  /** Whether further extents and extended attributes need requests of their own. */
  boolean isFull() {
    return bytes >= BatchClient.BYTES;
  }

  /**
   * Adds extents that follow those added before.
   *
   * @param shared whether another file references any of their slices
   */
  void add(DumpEntry.ExtentsEntry extents, boolean shared) {
    for (DumpEntry.ChunkExtent piece : extents.pieces()) {
      if (chunk == null || chunkIndex != piece.chunk()) {
        endChunk();
        chunk = Chunk.newBuilder();
        chunkIndex = piece.chunk();
      }
      chunk.addExtents(piece.extent()).setShared(shared || chunk.getShared());
      bytes += piece.extent().getSerializedSize() + OVERHEAD_BYTES;
    }
  }

  private void endChunk() {
    if (chunk != null) {
      entry.addChunks(IndexedChunk.newBuilder().setIndex(chunkIndex).setChunk(chunk));
      chunk = null;
    }
  }

  void add(DumpEntry.XattrEntry xattr) {
    entry.addXattrs(Xattr.newBuilder().setName(xattr.name()).setValue(xattr.value()));
    bytes += xattr.name().size() + xattr.value().size() + OVERHEAD_BYTES;
  }

  NewEntry build() {
    endChunk();
    return entry.setCtime(inode.getCtime()).setBirthNanos(inode.getBirthNanos()).build();
  }
}
