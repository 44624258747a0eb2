package io.curvefs.metaserver.state;

import io.curvefs.id.InodeId;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.DropInlineBlocks;
import io.curvefs.proto.Extent;
import io.curvefs.proto.Garbage;
import io.curvefs.proto.InlineBlock;
import io.curvefs.proto.QueuedUpload;
import io.curvefs.proto.UploadQueueStart;
import java.util.Arrays;
import java.util.List;
import java.util.OptionalLong;
import org.jspecify.annotations.Nullable;

/**
 * The inline blocks of one file system. Each has a row with its data and a small row in the upload
 * queue, which is ordered by log index. A third row records where the queue starts, so that scans
 * skip the tombstones of earlier blocks.
 */
public record InlineBlockRows(RowView view, int fileSystem) {
  private static final int GARBAGE_ROWS_SEARCHED = 256;

  /** Returns the block, or null if it is not or no longer inline. */
  public @Nullable InlineBlock block(long inode, long slice) {
    return view.get(RowKeys.inlineBlock(fileSystem, inode, slice), InlineBlock.parser());
  }

  /** Returns the file's block with the next higher slice id, or null. */
  public @Nullable InlineBlock next(long inode, long afterSlice) {
    byte[] after = RowKeys.inlineBlock(fileSystem, inode, afterSlice);
    List<RowView.Row> rows = view.scan(Arrays.copyOf(after, after.length - Long.BYTES), after, 1);
    return rows.isEmpty() ? null : rows.get(0).parse(InlineBlock.parser());
  }

  /** Returns the uploads that entries after a log index have queued, oldest first. */
  public List<QueuedUpload> queuedAfter(long logIndex, int limit) {
    UploadQueueStart start =
        view.get(RowKeys.uploadQueueStart(fileSystem), UploadQueueStart.parser());
    if (start == null) {
      return List.of();
    }
    byte[] after = RowKeys.queuedUpload(fileSystem, Math.max(logIndex + 1, start.getLogIndex()), 0);
    return view.scan(RowKeys.uploadQueue(fileSystem), after, limit).stream()
        .map(row -> row.parse(QueuedUpload.parser()))
        .toList();
  }

  /** Whether the block's file exists and has an extent of it, even a hidden one. False is final. */
  public boolean isReferenced(QueuedUpload upload) {
    NamespaceRows namespace = new NamespaceRows(view, fileSystem);
    InodeId inode = new InodeId(upload.getInode());
    Chunk chunk = namespace.chunkRow(inode, upload.getChunk());
    return chunk != null
        && refersTo(chunk.getExtentsList(), upload.getSlice())
        && namespace.inode(inode) != null;
  }

  /**
   * Returns the log index of the garbage row that names an unreferenced block, if it is among the
   * first ones since the block's commit. The collector has then not finished with the block.
   */
  public OptionalLong findGarbage(QueuedUpload upload) {
    byte[] prefix = RowKeys.garbageOf(fileSystem, upload.getInode());
    byte[] after = RowKeys.garbage(fileSystem, upload.getInode(), upload.getLogIndex() - 1);
    return view.scan(prefix, after, GARBAGE_ROWS_SEARCHED).stream()
        .filter(
            row ->
                row.parse(Garbage.parser()).getSlicesList().stream()
                    .anyMatch(slice -> slice.getId() == upload.getSlice()))
        .mapToLong(row -> RowKeys.garbageNumberOf(row.key()))
        .findFirst();
  }

  static boolean refersTo(List<Extent> extents, long slice) {
    return extents.stream().anyMatch(extent -> extent.getSlice() == slice);
  }

  static void add(WriteSet rows, int fileSystem, QueuedUpload upload, InlineBlock block) {
    byte[] key = RowKeys.inlineBlock(fileSystem, upload.getInode(), upload.getSlice());
    if (rows.get(key) != null) {
      return;
    }
    rows.put(key, block.toByteArray());
    rows.put(queueKey(fileSystem, upload), upload.toByteArray());
    if (rows.get(RowKeys.uploadQueueStart(fileSystem)) == null) {
      setQueueStart(rows, fileSystem, upload.getLogIndex());
    }
  }

  /**
   * Queues the inline blocks of chunks again for the file that they have moved to.
   *
   * @param upload has that file and the log index
   */
  static void copy(
      WriteSet rows,
      int fileSystem,
      long from,
      List<NamespaceRows.IndexedChunk> moved,
      QueuedUpload.Builder upload) {
    InlineBlockRows blocks = new InlineBlockRows(rows, fileSystem);
    if (blocks.next(from, 0) == null) {
      return;
    }
    for (NamespaceRows.IndexedChunk row : moved) {
      for (Extent extent : row.chunk().getExtentsList()) {
        InlineBlock block = blocks.block(from, extent.getSlice());
        if (block != null) {
          upload.setChunk(row.index()).setSlice(block.getSlice()).setLength(block.getData().size());
          add(rows, fileSystem, upload.setMayBeInBucket(true).build(), block);
        }
      }
    }
  }

  /** Queues the upload of a block's row again, in a group that has lost rows. */
  public static void requeue(WriteSet rows, int fileSystem, RowView.Row row, long logIndex) {
    InlineBlock block = row.parse(InlineBlock.parser());
    QueuedUpload.Builder upload =
        QueuedUpload.newBuilder()
            .setLogIndex(logIndex)
            .setInode(RowKeys.inodeOf(row.key()))
            .setSlice(block.getSlice())
            .setLength(block.getData().size())
            .setMayBeInBucket(true);
    rows.forEachRow(
        RowKeys.chunks(fileSystem, upload.getInode()),
        chunk -> {
          if (refersTo(chunk.parse(Chunk.parser()).getExtentsList(), block.getSlice())) {
            upload.setChunk(RowKeys.chunkIndexOf(chunk.key()));
          }
        });
    rows.delete(row.key());
    add(rows, fileSystem, upload.build(), block);
  }

  static void drop(WriteSet rows, DropInlineBlocks drop, long logIndex) {
    int fileSystem = drop.getFileSystem();
    for (QueuedUpload upload : drop.getUploadsList()) {
      rows.delete(RowKeys.inlineBlock(fileSystem, upload.getInode(), upload.getSlice()));
      rows.delete(queueKey(fileSystem, upload));
    }
    if (rows.get(RowKeys.uploadQueueStart(fileSystem)) != null) { // else the file system is deleted
      List<QueuedUpload> first = new InlineBlockRows(rows, fileSystem).queuedAfter(0, 1);
      setQueueStart(rows, fileSystem, first.isEmpty() ? logIndex : first.get(0).getLogIndex());
    }
  }

  private static byte[] queueKey(int fileSystem, QueuedUpload upload) {
    return RowKeys.queuedUpload(fileSystem, upload.getLogIndex(), upload.getSlice());
  }

  private static void setQueueStart(WriteSet rows, int fileSystem, long logIndex) {
    rows.put(
        RowKeys.uploadQueueStart(fileSystem), UploadQueueStart.newBuilder().setLogIndex(logIndex));
  }
}
