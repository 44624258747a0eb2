package io.curvefs.admin.dump;

import com.google.protobuf.ByteString;
import io.curvefs.proto.FileType;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Validates that the entries of a dump are in the order of a tree walk. Does no I/O. Not
 * thread-safe.
 */
final class DumpOrderValidator {
  private static final int NAME_BYTES_MAX = 255;

  /** The current directory and its ancestors, innermost first. */
  private final Deque<OpenDirectory> directoryStack = new ArrayDeque<>();

  /** The number of hard links still expected, by the inode's first path. */
  private final Map<ByteString, Integer> linked = new HashMap<>();

  private DumpEntry.@Nullable InodeEntry last;

  /** The end offset of the last extent of the current inode. */
  private long extentsEnd;

  /**
   * A directory that is being read.
   *
   * @param lastName the last entry name seen in it
   * @param isNameFree whether that entry is removed, so the next one may have its name
   */
  private record OpenDirectory(
      ByteString path, boolean isRemoved, ByteString lastName, boolean isNameFree) {}

  /**
   * Accepts the next entry.
   *
   * @throws IllegalArgumentException with the reason if it is out of order
   */
  void add(DumpEntry entry) {
    if (entry instanceof DumpEntry.InodeEntry node) {
      addNode(node);
    } else if (entry instanceof DumpEntry.HardLinkEntry link) {
      addName(link);
      require(linked.containsKey(link.target()), "its target has no further hard link");
      linked.computeIfPresent(link.target(), (target, left) -> left == 1 ? null : left - 1);
      last = null;
    } else if (last == null || !last.path().equals(entry.path())) {
      throw new IllegalArgumentException("it does not follow the line of its file");
    } else if (entry instanceof DumpEntry.ExtentsEntry extents) {
      for (DumpEntry.ChunkExtent piece : extents.pieces()) {
        require(piece.offset() >= extentsEnd, "its extents overlap or are out of order");
        extentsEnd = piece.offset() + piece.extent().getLength();
      }
      require(extentsEnd <= last.inode().getLength(), "an extent lies past the end of the file");
    }
  }

  private void addNode(DumpEntry.InodeEntry node) {
    boolean isDirectory = node.inode().getType() == FileType.DIRECTORY;
    if (directoryStack.isEmpty()) {
      require(isDirectory && node.path().equals(DumpEntry.ROOT), "the root directory is missing");
      require(!node.isRemoved(), "the root directory is removed");
    } else {
      addName(node);
    }
    if (isDirectory) {
      directoryStack.push(
          new OpenDirectory(node.path(), node.isRemoved(), ByteString.EMPTY, false));
    } else if (node.inode().getNlink() > 1) {
      require(!node.isRemoved(), "it is removed and has hard links");
      linked.put(node.path(), node.inode().getNlink() - 1);
    }
    last = node;
    extentsEnd = 0;
  }

  private void addName(DumpEntry entry) {
    require(entry.path().startsWith(DumpEntry.ROOT), "its path is invalid");
    ByteString name = entry.lastName();
    ByteString directory = entry.directory();
    require(
        isName(name) && entry.path().equals(DumpEntry.childPath(directory, name)),
        "its path is invalid");
    while (!directoryStack.isEmpty() && !directoryStack.element().path.equals(directory)) {
      directoryStack.pop();
    }
    require(!directoryStack.isEmpty(), "it does not follow its directory");
    OpenDirectory parent = directoryStack.pop();
    int order = ByteString.unsignedLexicographicalComparator().compare(parent.lastName, name);
    require(
        order < 0 || (order == 0 && parent.isNameFree), "its name is duplicated or out of order");
    require(entry.isRemoved() || !parent.isRemoved, "its directory is removed");
    directoryStack.push(new OpenDirectory(directory, parent.isRemoved, name, entry.isRemoved()));
  }

  private static boolean isName(ByteString name) {
    String text = name.toStringUtf8();
    return !name.isEmpty()
        && name.size() <= NAME_BYTES_MAX
        && !text.equals(".")
        && !text.equals("..")
        && text.indexOf(0) < 0;
  }

  /** Like {@link #add}, for the trailer. */
  void end() {
    require(!directoryStack.isEmpty(), "the root directory is missing");
  }

  private static void require(boolean holds, String otherwise) {
    if (!holds) {
      throw new IllegalArgumentException(otherwise);
    }
  }
}
