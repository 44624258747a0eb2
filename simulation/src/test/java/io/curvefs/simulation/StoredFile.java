package io.curvefs.simulation;

import io.curvefs.id.InodeId;
import io.curvefs.metaserver.state.InlineBlockRows;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.InlineBlock;
import io.curvefs.proto.Inode;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.VisibleExtents;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** A file as a group's rows describe it, for checkers. Sends no request and never waits. */
public final class StoredFile {
  /** A visible range of the file that lies in one object. */
  private record Piece(long offset, int length, long slice, String key, int objectOffset) {}

  private final Inode inode;
  private final InlineBlockRows inlineBlocks;
  private final List<Piece> pieces = new ArrayList<>();

  private StoredFile(NamespaceRows rows, String uuid, Inode inode) {
    this.inode = inode;
    inlineBlocks = new InlineBlockRows(rows.view(), rows.fileSystem());
    for (NamespaceRows.IndexedChunk chunk : rows.chunksFrom(inode, 0, 1000)) {
      for (Extent extent : VisibleExtents.of(chunk.chunk().getExtentsList()).flattened()) {
        if (extent.getSlice() != 0) {
          addPieces(uuid, (long) chunk.index() * ChunkLayout.CHUNK_BYTES, extent);
        }
      }
    }
  }

  private void addPieces(String uuid, long chunkStart, Extent extent) {
    for (int done = 0; done < extent.getLength(); ) {
      int block = (extent.getSliceOffset() + done) / ChunkLayout.BLOCK_BYTES;
      int within = (extent.getSliceOffset() + done) % ChunkLayout.BLOCK_BYTES;
      int length = Math.min(extent.getLength() - done, ChunkLayout.BLOCK_BYTES - within);
      String key =
          ObjectKeys.block(
              uuid,
              extent.getSlice(),
              block,
              ChunkLayout.blockLength(extent.getSliceLength(), block));
      long offset = chunkStart + extent.getChunkOffset() + done;
      pieces.add(new Piece(offset, length, extent.getSlice(), key, within));
      done += length;
    }
  }

  /** Returns the file if it exists: linked, in the trash, or removed but open. */
  public static Optional<StoredFile> find(RowView groupRows, FileSystem fileSystem, InodeId id) {
    NamespaceRows rows = new NamespaceRows(groupRows, fileSystem.getId());
    return Optional.ofNullable(rows.inode(id))
        .map(inode -> new StoredFile(rows, fileSystem.getUuid(), inode));
  }

  public Inode inode() {
    return inode;
  }

  public long length() {
    return inode.getLength();
  }

  /** Returns the keys of the objects that a read of the whole file needs. */
  public List<String> objectKeys() {
    return pieces.stream().map(Piece::key).distinct().toList();
  }

  /** Returns the needed objects that are neither in the bucket nor inline. */
  public List<String> missingObjects(SimulatedBucket bucket) {
    return pieces.stream().filter(piece -> bytes(bucket, piece) == null).map(Piece::key).toList();
  }

  /**
   * Reads a range; less if the file ends before.
   *
   * @throws AssertionError if an object is missing
   */
  public byte[] read(SimulatedBucket bucket, long offset, int length) {
    byte[] range = new byte[(int) Math.max(0, Math.min(length, length() - offset))];
    for (Piece piece : pieces) {
      long from = Math.max(offset, piece.offset);
      long to = Math.min(offset + range.length, piece.offset + piece.length);
      if (from < to) {
        byte[] object = bytes(bucket, piece);
        if (object == null) {
          throw new AssertionError("inode " + inode.getId() + " needs the missing " + piece.key);
        }
        int source = piece.objectOffset + (int) (from - piece.offset);
        System.arraycopy(object, source, range, (int) (from - offset), (int) (to - from));
      }
    }
    return range;
  }

  private byte @Nullable [] bytes(SimulatedBucket bucket, Piece piece) {
    byte[] stored = bucket.bytes(piece.key);
    if (stored != null) {
      return stored;
    }
    InlineBlock inline = inlineBlocks.block(inode.getId(), piece.slice);
    return inline == null ? null : inline.getData().toByteArray();
  }
}
