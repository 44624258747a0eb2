package io.curvefs.cli.local;

import io.curvefs.client.text.FileNameCodec;
import io.curvefs.proto.FileType;
import io.curvefs.runtime.libc.Errno;
import io.curvefs.runtime.libc.LinuxAbi;
import io.curvefs.runtime.libc.NativeMemory;
import io.curvefs.runtime.libc.SystemCall;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.FileSystemException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Instant;

/**
 * The result of one stat(2) or lstat(2).
 *
 * @param mode the permissions and file type
 * @param rdev the device that a special file represents
 */
public record FileStatus(
    InodeKey key,
    int mode,
    int links,
    int uid,
    int gid,
    long rdev,
    long bytes,
    Instant accessed,
    Instant modified) {
  private static final int TYPE = 0170000;

  // Arguments of fstatat(2). An empty path is the working directory, as in Java.
  private static final int AT_FDCWD = -100;
  private static final int AT_SYMLINK_NOFOLLOW = 0x100;
  private static final int AT_EMPTY_PATH = 0x1000;

  /** Identifies an inode on this host: it is equal for all hard links. */
  public record InodeKey(long device, long inode) {}

  /** Reads the status without following a symbolic link. */
  public static FileStatus of(Path path) throws IOException {
    return of(path, false);
  }

  /**
   * Reads the status. Java's own calls also ask for the birth time, which costs a FUSE request for
   * each file even if the kernel has its other attributes.
   */
  public static FileStatus of(Path path, boolean followLinks) throws IOException {
    byte[] name = FileNameCodec.bytes(FileNameCodec.of(path));
    long stat = NativeMemory.allocate(LinuxAbi.STAT_BYTES + name.length + 1L);
    try {
      long address = stat + LinuxAbi.STAT_BYTES;
      NativeMemory.putString(address, name);
      int flags = (followLinks ? 0 : AT_SYMLINK_NOFOLLOW) | AT_EMPTY_PATH;
      if (SystemCall.invoke(LinuxAbi.SYS_NEWFSTATAT, AT_FDCWD, address, stat, flags, 0) != 0) {
        throw failure(Errno.last(), path.toString());
      }
      return decode(stat);
    } finally {
      NativeMemory.free(stat);
    }
  }

  private static FileSystemException failure(int errno, String path) {
    return switch (errno) {
      case Errno.ENOENT -> new NoSuchFileException(path);
      case Errno.EACCES -> new AccessDeniedException(path);
      default -> new FileSystemException(path, null, Errno.text(errno));
    };
  }

  private static FileStatus decode(long stat) {
    return new FileStatus(
        new InodeKey(
            NativeMemory.getLong(stat + LinuxAbi.STAT_DEV),
            NativeMemory.getLong(stat + LinuxAbi.STAT_INO)),
        NativeMemory.getInt(stat + LinuxAbi.STAT_MODE),
        NativeMemory.getInt(stat + LinuxAbi.STAT_NLINK), // both architectures are little-endian
        NativeMemory.getInt(stat + LinuxAbi.STAT_UID),
        NativeMemory.getInt(stat + LinuxAbi.STAT_GID),
        NativeMemory.getLong(stat + LinuxAbi.STAT_RDEV),
        NativeMemory.getLong(stat + LinuxAbi.STAT_SIZE),
        time(stat + LinuxAbi.STAT_ATIME, stat + LinuxAbi.STAT_ATIME_NANOS),
        time(stat + LinuxAbi.STAT_MTIME, stat + LinuxAbi.STAT_MTIME_NANOS));
  }

  private static Instant time(long secondsAddress, long nanosAddress) {
    long seconds = Math.max(Instant.MIN.getEpochSecond(), NativeMemory.getLong(secondsAddress));
    return Instant.ofEpochSecond(
        Math.min(seconds, Instant.MAX.getEpochSecond()), NativeMemory.getLong(nanosAddress));
  }

  /** Returns the part of the mode that encodes the type. */
  public int typeBits() {
    return mode & TYPE;
  }

  public int permissions() {
    return mode & ~TYPE;
  }

  public FileType type() {
    return switch (typeBits()) {
      case 0010000 -> FileType.FIFO;
      case 0020000 -> FileType.CHARACTER_DEVICE;
      case 0040000 -> FileType.DIRECTORY;
      case 0060000 -> FileType.BLOCK_DEVICE;
      case 0100000 -> FileType.REGULAR;
      case 0120000 -> FileType.SYMLINK;
      case 0140000 -> FileType.SOCKET;
      default -> FileType.FILE_TYPE_UNKNOWN;
    };
  }

  public boolean isDirectory() {
    return type() == FileType.DIRECTORY;
  }

  public boolean isRegular() {
    return type() == FileType.REGULAR;
  }

  public boolean isSymlink() {
    return type() == FileType.SYMLINK;
  }

  public boolean isSameInode(FileStatus other) {
    return key.equals(other.key);
  }

  /** Whether inode, type, size and modification time agree. A read or a chmod changes none. */
  public boolean isSameVersion(FileStatus other) {
    return isSameInode(other)
        && typeBits() == other.typeBits()
        && bytes == other.bytes
        && modified.equals(other.modified);
  }
}
