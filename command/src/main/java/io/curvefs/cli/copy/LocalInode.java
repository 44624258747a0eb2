package io.curvefs.cli.copy;

import com.google.protobuf.ByteString;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.tree.copy.CopyRules;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.libc.Errno;
import io.curvefs.runtime.libc.LibC;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.Map;
import java.util.Objects;

/**
 * The result of lstat(2), and of readlink(2) for a symbolic link.
 *
 * @param key equal for all hard links of an inode
 */
record LocalInode(Object key, Inode inode) {
  static LocalInode of(Path path) throws IOException {
    Map<String, Object> all =
        Files.readAttributes(
            path,
            "unix:fileKey,mode,nlink,uid,gid,rdev,size,lastAccessTime,lastModifiedTime",
            LinkOption.NOFOLLOW_LINKS);
    int mode = (Integer) field(all, "mode");
    Inode.Builder inode =
        Inode.newBuilder()
            .setType(type(mode))
            .setMode(mode & 07777)
            .setNlink((Integer) field(all, "nlink"))
            .setUid((Integer) field(all, "uid"))
            .setGid((Integer) field(all, "gid"))
            .setAtime(time(field(all, "lastAccessTime")))
            .setMtime(time(field(all, "lastModifiedTime")));
    if (inode.getType() == FileType.REGULAR) {
      inode.setLength((Long) field(all, "size"));
    } else if (inode.getType() == FileType.SYMLINK) {
      ByteString target = readLink(path);
      inode.setSymlinkTarget(target).setLength(target.size());
    } else if (inode.getType() == FileType.CHARACTER_DEVICE
        || inode.getType() == FileType.BLOCK_DEVICE) {
      inode.setRdev(((Long) field(all, "rdev")).intValue());
    }
    return new LocalInode(field(all, "fileKey"), inode.build());
  }

  /** A {@link Path} would lose repeated and trailing slashes. */
  private static ByteString readLink(Path path) throws IOException {
    byte[] target = new byte[CopyRules.PATH_BYTES_MAX + 1];
    long length = LibC.INSTANCE.readlink(FileNameCodec.cString(path), target, target.length);
    if (length < 0) {
      throw new IOException(Errno.text(Errno.last()));
    }
    return ByteString.copyFrom(target, 0, (int) length);
  }

  private static Object field(Map<String, Object> all, String name) {
    return Objects.requireNonNull(all.get(name));
  }

  private static FileType type(int mode) {
    return switch (mode & 0170000) {
      case 0010000 -> FileType.FIFO;
      case 0020000 -> FileType.CHARACTER_DEVICE;
      case 0040000 -> FileType.DIRECTORY;
      case 0060000 -> FileType.BLOCK_DEVICE;
      case 0120000 -> FileType.SYMLINK;
      case 0140000 -> FileType.SOCKET;
      default -> FileType.REGULAR;
    };
  }

  private static Timestamp time(Object fileTime) {
    return WallClock.of(((FileTime) fileTime).toInstant());
  }
}
