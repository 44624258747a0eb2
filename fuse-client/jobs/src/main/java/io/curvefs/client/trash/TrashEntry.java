package io.curvefs.client.trash;

import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import java.time.Instant;

/**
 * A file or directory in the trash.
 *
 * @param path its former path, using the current names of its ancestors
 */
public record TrashEntry(ByteString path, Inode inode) {
  static final ByteString SLASH = ByteString.copyFromUtf8("/");

  /** Returns the entry for an inode that was deleted from the given directory. */
  static TrashEntry in(ByteString directory, Inode inode) {
    return new TrashEntry(directory.concat(SLASH).concat(inode.getTrashed().getName()), inode);
  }

  public InodeId id() {
    return new InodeId(inode.getId());
  }

  /** Returns the directory that it was deleted from. */
  public InodeId parent() {
    return new InodeId(inode.getTrashed().getParent());
  }

  /** Returns the path of the directory that it was deleted from. */
  ByteString parentPath() {
    return path.substring(0, path.size() - name().size() - SLASH.size());
  }

  public ByteString name() {
    return inode.getTrashed().getName();
  }

  /** Returns when it was deleted, by the clock of a metaserver. */
  public Instant deleted() {
    return Instant.ofEpochMilli(inode.getTrashed().getTime());
  }

  public boolean isDirectory() {
    return inode.getType() == FileType.DIRECTORY;
  }
}
