package io.curvefs.admin.dump;

import com.google.protobuf.ByteString;
import io.curvefs.proto.Extent;
import io.curvefs.proto.Inode;
import io.curvefs.slice.ChunkLayout;
import java.util.List;

/**
 * A line of a dump between the header and the trailer. Entries are in depth-first order: an inode,
 * its extents, its extended attributes, then its children sorted by the bytes of their names. A
 * removed inode ({@code Inode.trashed}) precedes the next one that had its name.
 */
public sealed interface DumpEntry {
  /** The path of the root, and the prefix of all other paths. */
  ByteString ROOT = ByteString.copyFromUtf8("/");

  ByteString path();

  /** An inode under its first path. Its ID, versions and usage totals are not dumped. */
  record InodeEntry(ByteString path, Inode inode) implements DumpEntry {}

  /**
   * An additional hard link to an inode.
   *
   * @param target the inode's first path
   */
  record HardLinkEntry(ByteString path, ByteString target) implements DumpEntry {}

  /** Extents of the preceding inode, in file order. Ranges without an extent are holes. */
  record ExtentsEntry(ByteString path, List<ChunkExtent> pieces) implements DumpEntry {
    public static final int PIECES_MAX = 1000;

    public ExtentsEntry {
      pieces = List.copyOf(pieces);
    }
  }

  /** An extended attribute of the preceding inode. */
  record XattrEntry(ByteString path, ByteString name, ByteString value) implements DumpEntry {}

  /** A visible extent and the index of its chunk. */
  record ChunkExtent(int chunk, Extent extent) {
    /** Returns the extent's offset in the file. */
    long offset() {
      return (long) chunk * ChunkLayout.CHUNK_BYTES + extent.getChunkOffset();
    }
  }

  static ByteString childPath(ByteString directory, ByteString name) {
    return (directory.equals(ROOT) ? ROOT : directory.concat(ROOT)).concat(name);
  }

  default boolean isRemoved() {
    return this instanceof InodeEntry node && node.inode().hasTrashed();
  }

  /** Returns the last path component; empty for the root. */
  default ByteString lastName() {
    return path().substring(lastSlash(path()) + 1);
  }

  /** Returns the path of the parent directory. The root is its own parent. */
  default ByteString directory() {
    return path().substring(0, Math.max(1, lastSlash(path())));
  }

  private static int lastSlash(ByteString path) {
    int at = path.size() - 1;
    while (at > 0 && path.byteAt(at) != '/') {
      at--;
    }
    return at;
  }
}
