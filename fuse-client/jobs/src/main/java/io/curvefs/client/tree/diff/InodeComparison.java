package io.curvefs.client.tree.diff;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.session.MetadataReader;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.clone.CloneTemplate;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.posix.Acl;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileType;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeContents;
import io.curvefs.proto.PathChange;
import io.curvefs.proto.SnapshotMark;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.VisibleExtents;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.BinaryOperator;

/**
 * Compares two inodes of one type by their metadata. Files with different data never compare equal;
 * files with equal data compare as modified if it was written separately. Thread-safe.
 */
public record InodeComparison(MetadataReader reads, TreeJobContext job) {
  private static final int CHUNKS_PER_REQUEST = 64;

  /** Names one state of a file's data. Compaction does not change it. */
  private record DataVersion(long inode, int generation, long version) {
    static DataVersion of(Inode file) {
      if (!file.getExtras().hasSnapshot()) {
        return new DataVersion(file.getId(), file.getGeneration(), file.getDataVersion());
      }
      SnapshotMark mark = file.getExtras().getSnapshot();
      return new DataVersion(mark.getSource(), mark.getGeneration(), mark.getDataVersion());
    }
  }

  /** For {@code alternative}, see {@link TreeDiff.Visitor#alternative}. */
  PathChange.Kind compare(InodeContents one, InodeContents other, BinaryOperator<Inode> alternative)
      throws ErrorCodeException {
    if (!sameData(one, other)) {
      return PathChange.Kind.MODIFIED;
    }
    Inode a = one.getInode();
    Inode b = other.getInode();
    return (sameAttributes(a, b) || sameAttributes(alternative.apply(a, b), b))
            && xattrs(one).equals(xattrs(other))
        ? PathChange.Kind.UNCHANGED
        : PathChange.Kind.ATTRIBUTES;
  }

  private boolean sameData(InodeContents one, InodeContents other) throws ErrorCodeException {
    Inode a = one.getInode();
    Inode b = other.getInode();
    if (a.getType() != FileType.REGULAR) {
      return a.getSymlinkTarget().equals(b.getSymlinkTarget()) && a.getRdev() == b.getRdev();
    }
    DataVersion version = DataVersion.of(a);
    return a.getPendingCount() + b.getPendingCount() == 0
        && a.getLength() == b.getLength()
        && ((version.inode != 0 && version.equals(DataVersion.of(b))) || sameExtents(one, other));
  }

  /** Recognizes a restored or recovered file, which is another inode with the same objects. */
  private boolean sameExtents(InodeContents one, InodeContents other) throws ErrorCodeException {
    int chunks = ChunkLayout.chunkCount(one.getInode().getLength());
    for (int first = 0; first < chunks; first += CHUNKS_PER_REQUEST) {
      job.checkCancelled();
      if (!extents(one, first).equals(extents(other, first))) {
        return false;
      }
    }
    return true;
  }

  /** Returns the visible extents of some chunks, by chunk index. */
  private Map<Integer, List<Extent>> extents(InodeContents file, int first)
      throws ErrorCodeException {
    Inode inode = file.getInode();
    List<IndexedChunk> chunks =
        file.getChunksOmitted()
            ? reads.chunks(new InodeId(inode.getId()), first, CHUNKS_PER_REQUEST).getChunksList()
            : file.getChunksList();
    Map<Integer, List<Extent>> byChunk = new HashMap<>();
    for (IndexedChunk chunk : chunks) {
      long left = inode.getLength() - (long) chunk.getIndex() * ChunkLayout.CHUNK_BYTES;
      int end = (int) Math.max(0, Math.min(left, ChunkLayout.CHUNK_BYTES));
      List<Extent> visible = VisibleExtents.of(chunk.getChunk().getExtentsList()).extentsIn(0, end);
      if (!visible.isEmpty()) {
        byChunk.put(chunk.getIndex(), visible);
      }
    }
    return byChunk;
  }

  /** A directory's mtime only repeats that its entries have changed. */
  private static boolean sameAttributes(Inode a, Inode b) {
    return a.getMode() == b.getMode()
        && a.getUid() == b.getUid()
        && a.getGid() == b.getGid()
        && (a.getType() == FileType.DIRECTORY || a.getMtime().equals(b.getMtime()))
        && acl(a).equals(acl(b))
        && a.getExtras().getDefaultAcl().equals(b.getExtras().getDefaultAcl())
        && a.getExtras().getCapability().equals(b.getExtras().getCapability());
  }

  /** Returns the effective ACL: the mode overrides some of the stored entries. */
  private static ByteString acl(Inode inode) {
    ByteString stored = inode.getExtras().getAcl();
    return stored.isEmpty() ? stored : new Acl(stored).withMode(inode.getMode()).bytes();
  }

  /** Returns the extended attributes that the caller may read. */
  public Map<ByteString, ByteString> xattrs(InodeContents contents) throws ErrorCodeException {
    Map<ByteString, ByteString> values = new HashMap<>();
    contents.getXattrsList().forEach(xattr -> values.put(xattr.getName(), xattr.getValue()));
    if (contents.getXattrsOmitted()) {
      InodeId id = new InodeId(contents.getInode().getId());
      for (ByteString name : reads.xattrNames(id)) {
        values.put(name, reads.xattr(id, name));
      }
    }
    values
        .keySet()
        .removeIf(name -> !CloneTemplate.mayCopy(job.caller(), contents.getInode(), name));
    return values;
  }
}
