package io.curvefs.client.dump;

import com.google.protobuf.ByteString;
import io.curvefs.proto.Extent;
import io.curvefs.proto.Inode;
import io.curvefs.slice.Layout;
import java.util.List;

/**
 * A line of a dump between the first and the last. Their order is that of a walk from the root: an
 * inode, its extents, its extended attributes, and what is in it, by the bytes of the names.
 */
public sealed interface DumpEntry {
  /** The path of the root; all others begin with it. */
  ByteString ROOT = ByteString.copyFromUtf8("/");

  ByteString path();

  /** An inode with its first name. Its id, versions and sums are not part of a dump. */
  record Node(ByteString path, Inode inode) implements DumpEntry {}

  /**
   * A further name of an inode.
   *
   * @param target its first
   */
  record Link(ByteString path, ByteString target) implements DumpEntry {}

  /** Some bytes of the last node, in their order; what none has is a hole. */
  record Extents(ByteString path, List<Piece> pieces) implements DumpEntry {
    public static final int PIECES_MAX = 1000;

    public Extents {
      pieces = List.copyOf(pieces);
    }
  }

  /** An extended attribute of the last node. */
  record Xattr(ByteString path, ByteString name, ByteString value) implements DumpEntry {}

  /** An extent that shows, and the index of its chunk. */
  record Piece(int chunk, Extent extent) {
    /** In the file. */
    long offset() {
      return (long) chunk * Layout.CHUNK_BYTES + extent.getChunkOffset();
    }
  }

  static ByteString below(ByteString directory, ByteString name) {
    return (directory.equals(ROOT) ? ROOT : directory.concat(ROOT)).concat(name);
  }

  /** The last part of the path; empty for the root. */
  default ByteString lastName() {
    return path().substring(lastSlash(path()) + 1);
  }

  /** The path of its directory; the root is its own. */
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
