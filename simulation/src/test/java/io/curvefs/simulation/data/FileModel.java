package io.curvefs.simulation.data;

import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.simulation.data.FileContent.Window;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * What one file may contain. One process changes it at a time. A change that fails may take effect
 * at any later time, so the file is never changed again, but it is still read, cloned and removed.
 */
final class FileModel {
  /** A content that the file had, or may have had. */
  static final class Version {
    private final FileContent content;
    private @Nullable Version next;

    private Version(FileContent content) {
      this.content = content;
    }

    /** Returns this content and all later ones. */
    List<FileContent> andLater() {
      List<FileContent> contents = new ArrayList<>();
      for (Version version = this; version != null; version = version.next) {
        contents.add(version.content);
      }
      return contents;
    }
  }

  /** An open handle, and the session that the mount had before the open. */
  record Holder(SimulatedProcess process, SessionId session) {}

  final InodeId inode;
  final InodeId parent;
  final ByteString name;
  final List<Holder> holders = new ArrayList<>();

  private Version acknowledged;
  private Version latest;
  private @Nullable SimulatedProcess writer;
  private boolean mayBeRemoved;
  private int removals;

  /** Creates the model of a file that has one of the given contents. */
  FileModel(InodeId inode, InodeId parent, ByteString name, List<FileContent> contents) {
    this.inode = inode;
    this.parent = parent;
    this.name = name;
    acknowledged = new Version(contents.get(0));
    latest = acknowledged;
    contents.subList(1, contents.size()).forEach(this::propose);
  }

  /** Returns the oldest version that an open may see if it begins now. */
  Version acknowledged() {
    return acknowledged;
  }

  FileContent latest() {
    return latest.content;
  }

  /** Makes a process the writer, unless there is one or a change has an unknown outcome. */
  boolean tryBeginWriting(SimulatedProcess process) {
    if (acknowledged.next != null || (writer != null && writer.isAlive())) {
      return false;
    }
    writer = process;
    return true;
  }

  void endWriting() {
    writer = null;
  }

  /** Records a content before the request that may produce it. */
  void propose(FileContent content) {
    latest.next = new Version(content);
    latest = latest.next;
  }

  void acknowledge() {
    acknowledged = latest;
  }

  void beforeRemoval() {
    mayBeRemoved = true;
  }

  void afterRestore() {
    mayBeRemoved = false;
    removals++;
  }

  boolean mayBeRemoved() {
    return mayBeRemoved;
  }

  /** Returns how often the file has been removed and restored. */
  int removals() {
    return removals;
  }

  /**
   * Checks a read that followed an open. It is exact if no change overlapped it. Otherwise each
   * byte, and the length, may come from another version.
   *
   * @param atOpen the acknowledged version before the open
   */
  void checkRead(Version atOpen, Window window, byte[] read) {
    List<FileContent> possible = atOpen.andLater();
    if (possible.stream().anyMatch(content -> content.matches(window, read))) {
      return;
    }
    if (possible.stream().noneMatch(content -> content.lengthIn(window) == read.length)) {
      throw new AssertionError(
          "%s: a read at %d returned %d bytes, but the possible lengths of the file are %s"
              .formatted(
                  this,
                  window.offset(),
                  read.length,
                  possible.stream().map(FileContent::length).toList()));
    }
    for (int index = 0; index < read.length; index++) {
      if (!isPossible(possible, window, index, read[index])) {
        throw new AssertionError(
            "%s: the byte at %d is %d, as in none of its %d possible contents"
                .formatted(this, window.offset() + index, read[index], possible.size()));
      }
    }
  }

  private static boolean isPossible(List<FileContent> possible, Window window, int at, byte value) {
    for (FileContent content : possible) {
      if (content.byteAt(window, at) == value) {
        return true;
      }
    }
    return false;
  }

  @Override
  public String toString() {
    return name.toStringUtf8() + " (inode " + inode.value() + ")";
  }
}
