package io.curvefs.metaserver.state;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.ChunkBlocks;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.Extent;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Partition;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Typed read access to one file system's rows in one group. As thread-safe as the underlying view.
 */
public record NamespaceRows(RowView view, int fileSystem) {
  /**
   * Whether the file system has a partition in this group. Without one, its rows no longer change.
   */
  public static boolean isFileSystemHere(RowView view, int fileSystem) {
    return !view.scan(RowKeys.partitions(fileSystem), null, 1).isEmpty();
  }

  public @Nullable Inode inode(InodeId id) {
    return view.get(RowKeys.inode(fileSystem, id.value()), Inode.parser());
  }

  public @Nullable Dentry dentry(InodeId parent, ByteString name) {
    return view.get(
        RowKeys.dentry(fileSystem, parent.value(), name.toByteArray()), Dentry.parser());
  }

  /**
   * Lists a directory's entries in byte order of their names.
   *
   * @param after the name after which to start, or empty to start at the first
   */
  public List<DirectoryEntry> list(InodeId directory, ByteString after, int limit) {
    return list(directory, after, limit, true);
  }

  /** Like {@link #list(InodeId, ByteString, int)}, optionally without reading the inodes. */
  public List<DirectoryEntry> list(
      InodeId directory, ByteString after, int limit, boolean withInodes) {
    byte[] prefix = RowKeys.dentries(fileSystem, directory.value());
    byte[] behind =
        after.isEmpty() ? null : RowKeys.dentry(fileSystem, directory.value(), after.toByteArray());
    List<RowView.Row> rows = view.scan(prefix, behind, limit);
    Dentry[] dentries = new Dentry[rows.size()];
    long[] children = new long[dentries.length];
    for (int i = 0; i < dentries.length; i++) {
      dentries[i] = rows.get(i).parse(Dentry.parser());
      children[i] = dentries[i].getChild();
    }
    InodeBatchReader inodes = withInodes ? InodeBatchReader.read(view, fileSystem, children) : null;
    List<DirectoryEntry> entries = new ArrayList<>(dentries.length);
    for (int i = 0; i < dentries.length; i++) {
      byte[] key = rows.get(i).key();
      DirectoryEntry.Builder entry =
          DirectoryEntry.newBuilder()
              .setName(
                  UnsafeByteOperations.unsafeWrap(key, prefix.length, key.length - prefix.length))
              .setDentry(dentries[i]);
      byte[] inode = inodes == null ? null : inodes.get(children[i]);
      if (inode != null) {
        entry.setInode(UnsafeByteOperations.unsafeWrap(inode));
      }
      entries.add(entry.build());
    }
    return entries;
  }

  /** Returns a file's current chunk, or null if the whole chunk is a hole. */
  public @Nullable Chunk chunk(Inode inode, int index) {
    Chunk chunk = chunkRow(new InodeId(inode.getId()), index);
    return chunk == null
            || PendingTruncations.isTruncated(inode.getPendingTruncationsList(), index, chunk)
        ? null
        : chunk;
  }

  /**
   * Returns whether a commit that may have been applied long ago is safe to apply now. Since then,
   * its slices may have been replaced and deleted, or its holes filled.
   */
  public boolean isSafeToRetry(Inode inode, CommitExtents commit) {
    boolean marksDetectDuplicate =
        commit.getStagedCount() > 0
            && commit.getStagedList().stream().allMatch(staged -> staged.getFirst() != 0);
    if (marksDetectDuplicate || commit.getKnownVersion() == inode.getDataVersion()) {
      return true; // either the journal marks detect a duplicate, or it was never applied
    }
    for (ChunkExtents added : commit.getChunksList()) {
      Chunk chunk = chunk(inode, added.getIndex());
      List<Extent> present = chunk == null ? List.of() : chunk.getExtentsList();
      if (!added.getExtentsList().stream().allMatch(extent -> containsExtent(present, extent))) {
        return false;
      }
    }
    return true;
  }

  /** Returns whether a commit of journaled blocks would undo a later change of another writer. */
  public boolean undoesLaterChange(Inode inode, CommitExtents commit) {
    for (ChunkExtents added : commit.getChunksList()) {
      if (commit.getOrdered() && added.getOriginsCount() > 0) {
        Chunk chunk = chunk(inode, added.getIndex());
        if (WriteHistory.conflicts(
            inode, chunk == null ? Chunk.getDefaultInstance() : chunk, added)) {
          return true;
        }
      }
    }
    return false;
  }

  static boolean containsExtent(List<Extent> present, Extent added) {
    return added.getSlice() != 0
        && present.stream()
            .anyMatch(
                extent ->
                    extent.getSlice() == added.getSlice()
                        && extent.getSliceOffset() <= added.getSliceOffset()
                        && added.getSliceOffset() < extent.getSliceOffset() + extent.getLength());
  }

  /** Returns the chunk's row, even if it belongs to a pending truncation. */
  @Nullable Chunk chunkRow(InodeId inode, int index) {
    return view.get(RowKeys.chunk(fileSystem, inode.value(), index), Chunk.parser());
  }

  /** Returns whether a file has blocks at all of the given positions of a chunk. */
  public boolean hasBlocks(InodeId id, ChunkBlocks places) {
    Inode inode = inode(id);
    Chunk chunk = inode == null ? null : chunk(inode, places.getIndex());
    return BlockExtentFunctions.covers(
        chunk == null ? List.of() : chunk.getBlocksList(), places.getBlocksList());
  }

  /** One chunk of a file. */
  public record IndexedChunk(int index, Chunk chunk) {}

  /**
   * Returns the file's chunks that are not holes, in order, starting at an index.
   *
   * @param limit the maximum number of rows to scan; truncated rows count but are not returned
   */
  public List<IndexedChunk> chunksFrom(Inode inode, int first, int limit) {
    return chunkRows(new InodeId(inode.getId()), first, limit).stream()
        .filter(
            row ->
                !PendingTruncations.isTruncated(
                    inode.getPendingTruncationsList(), row.index(), row.chunk()))
        .toList();
  }

  /** Returns the rows of a file's chunks, including those of pending truncations. */
  List<IndexedChunk> chunkRows(InodeId inode, int first, int limit) {
    byte[] prefix = RowKeys.chunks(fileSystem, inode.value());
    byte[] before = first == 0 ? null : RowKeys.chunk(fileSystem, inode.value(), first - 1);
    return view.scan(prefix, before, limit).stream()
        .map(row -> new IndexedChunk(RowKeys.chunkIndexOf(row.key()), row.parse(Chunk.parser())))
        .toList();
  }

  public byte @Nullable [] xattr(InodeId inode, ByteString name) {
    return view.get(RowKeys.xattr(fileSystem, inode.value(), name.toByteArray()));
  }

  /** Maximum number of xattrs per inode. Their names together stay below the listxattr(2) limit. */
  public static final int XATTRS_MAX = 1024;

  public List<ByteString> xattrNames(InodeId inode) {
    return view.scan(RowKeys.xattrs(fileSystem, inode.value()), null, XATTRS_MAX).stream()
        .map(row -> ByteString.copyFrom(RowKeys.nameOf(row.key())))
        .toList();
  }

  /** Whether any of the 256 inodes whose keys differ only in their last byte has an xattr. */
  public boolean hasXattrsInRangeOf(InodeId inode) {
    byte[] prefix = RowKeys.xattrs(fileSystem, inode.value());
    return !view.scan(Arrays.copyOf(prefix, prefix.length - 1), null, 1).isEmpty();
  }

  public @Nullable Partition partition(int index) {
    return view.get(RowKeys.partition(fileSystem, index), Partition.parser());
  }
}
