package io.curvefs.client.tree.writeback;

import com.google.protobuf.ByteString;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.trash.TrashEntry;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Timestamp;
import io.curvefs.slice.PendingWrites;

/**
 * An inode that has a path, or had it before it entered the trash.
 *
 * @param path below the job's directory, with a leading slash; empty for that directory
 */
record EntryVersion(InodeId parent, String path, Inode inode) {
  static ByteString bytes(String text) {
    return ByteString.copyFrom(FileNameCodec.bytes(text));
  }

  static EntryVersion of(TrashEntry removed) {
    return new EntryVersion(removed.parent(), FileNameCodec.of(removed.path()), removed.inode());
  }

  TrashEntry inTrash() {
    return new TrashEntry(bytes(path), inode);
  }

  InodeId id() {
    return new InodeId(inode.getId());
  }

  String name() {
    return path.substring(path.lastIndexOf('/') + 1);
  }

  /** Returns the path as results have it. */
  ByteString relativePath() {
    return bytes(path.substring(1));
  }

  boolean isDirectory() {
    return inode.getType() == FileType.DIRECTORY;
  }

  boolean isEmptyFile() {
    return !isDirectory() && PendingWrites.visibleLength(inode) == 0;
  }

  boolean isRemoved() {
    return inode.hasTrashed();
  }

  /** By a metaserver's clock; the maximum if it still has its name. */
  long removedMillis() {
    return isRemoved() ? inode.getTrashed().getTime() : Long.MAX_VALUE;
  }

  /** Users can only advance it. */
  long changedMillis() {
    return millis(inode.getCtime());
  }

  /** Users can set it, so it only shows whether a file has changed. */
  long modifiedMillis() {
    return millis(inode.getMtime());
  }

  private static long millis(Timestamp time) {
    return time.getSeconds() * 1000 + time.getNanos() / 1_000_000;
  }
}
