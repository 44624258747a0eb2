package io.curvefs.cli.copy;

import com.google.protobuf.ByteString;
import io.curvefs.cli.local.FileStatus;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.tree.copy.CopyRules;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.runtime.libc.Errno;
import io.curvefs.runtime.libc.LibC;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.nio.file.Path;

/** Describes local files as the inodes that a copy job receives. */
final class LocalInodes {
  private LocalInodes() {}

  /** Does not follow a symbolic link. */
  static Inode read(Path path) throws IOException {
    return of(path, FileStatus.of(path));
  }

  /** Converts a status, and reads the target if it is that of a symbolic link. */
  static Inode of(Path path, FileStatus status) throws IOException {
    return compared(path, status).setAtime(WallClock.of(status.accessed())).build();
  }

  /** Like {@link #of}, but only the fields that tell whether a copy is current. */
  static Inode.Builder compared(Path path, FileStatus status) throws IOException {
    Inode.Builder inode =
        Inode.newBuilder()
            .setType(status.type())
            .setMode(status.permissions())
            .setNlink(status.links())
            .setUid(status.uid())
            .setGid(status.gid())
            .setMtime(WallClock.of(status.modified()));
    if (status.isRegular()) {
      inode.setLength(status.bytes());
    } else if (status.isSymlink()) {
      ByteString target = readLink(path);
      inode.setSymlinkTarget(target).setLength(target.size());
    } else if (status.type() == FileType.CHARACTER_DEVICE
        || status.type() == FileType.BLOCK_DEVICE) {
      inode.setRdev((int) status.rdev());
    }
    return inode;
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
}
