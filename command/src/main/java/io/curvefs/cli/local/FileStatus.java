package io.curvefs.cli.local;

import io.curvefs.proto.FileType;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import java.util.Map;
import java.util.Objects;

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

  /** Identifies an inode on this host: it is equal for all hard links. */
  public record InodeKey(long device, long inode) {}

  /** Reads the status without following a symbolic link. */
  public static FileStatus of(Path path) throws IOException {
    return of(path, false);
  }

  public static FileStatus of(Path path, boolean followLinks) throws IOException {
    Map<String, Object> all =
        Files.readAttributes(
            path,
            "unix:dev,ino,mode,nlink,uid,gid,rdev,size,lastAccessTime,lastModifiedTime",
            followLinks ? new LinkOption[0] : new LinkOption[] {LinkOption.NOFOLLOW_LINKS});
    return new FileStatus(
        new InodeKey((Long) field(all, "dev"), (Long) field(all, "ino")),
        (Integer) field(all, "mode"),
        (Integer) field(all, "nlink"),
        (Integer) field(all, "uid"),
        (Integer) field(all, "gid"),
        (Long) field(all, "rdev"),
        (Long) field(all, "size"),
        ((FileTime) field(all, "lastAccessTime")).toInstant(),
        ((FileTime) field(all, "lastModifiedTime")).toInstant());
  }

  private static Object field(Map<String, Object> all, String name) {
    return Objects.requireNonNull(all.get(name));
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
