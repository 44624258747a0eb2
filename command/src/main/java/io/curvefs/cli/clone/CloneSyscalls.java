package io.curvefs.cli.clone;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.client.control.ImportedDataXattrs;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.runtime.libc.Errno;
import io.curvefs.runtime.libc.LibC;
import io.curvefs.runtime.libc.LinuxAbi;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.FileSystemException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/**
 * System calls that cloning needs and Java lacks. Names may be any bytes, and symbolic links are
 * not followed. Thread-safe.
 */
final class CloneSyscalls {
  /** Includes O_NONBLOCK and O_CLOEXEC, because a FIFO may have replaced the file. */
  private static final int READ = LinuxAbi.O_NOFOLLOW | 0x80800;

  /** O_WRONLY, O_CREAT, O_EXCL and O_CLOEXEC. */
  private static final int CREATE = 0x800c1;

  private static final int AT_FDCWD = -100;
  private static final int AT_SYMLINK_NOFOLLOW = 0x100;
  private static final long CALL_BYTES_MAX = 1L << 30;

  /** The maximum size of an extended attribute's value, and of the list of names; see xattr(7). */
  private static final int XATTR_BYTES_MAX = 64 << 10;

  private static final LibC LIBC = LibC.INSTANCE;
  private static final ThreadLocal<byte[]> BUFFER =
      ThreadLocal.withInitial(() -> new byte[XATTR_BYTES_MAX]);

  private CloneSyscalls() {}

  /**
   * Creates a file that shares the data of another.
   *
   * @return its length
   */
  static long cloneFile(Path original, Path copy, int mode) throws IOException {
    int from = (int) require(LIBC.open(cString(original), READ, 0), original);
    try {
      int to = (int) require(LIBC.open(cString(copy), CREATE, mode), copy);
      long length = 0;
      try {
        require(LIBC.fsync(from), original); // only committed data can be shared
        ImportedDataXattrs.allowSharing(copy);
        long bytes;
        do {
          long[] offset = {length};
          bytes = require(LIBC.copy_file_range(from, offset, to, offset, CALL_BYTES_MAX, 0), copy);
          length += bytes;
        } while (bytes > 0);
      } catch (IOException e) {
        LIBC.close(to);
        throw e;
      }
      require(LIBC.close(to), copy);
      return length;
    } finally {
      LIBC.close(from);
    }
  }

  static void makeNode(Path path, int typeAndMode, long device) throws IOException {
    require(LIBC.mknod(cString(path), typeAndMode, device), path);
  }

  /** Sets the mode. Must not be used on symbolic links. */
  static void setMode(Path path, int mode) throws IOException {
    require(LIBC.chmod(cString(path), mode), path);
  }

  /**
   * Sets the owner and group.
   *
   * @param uid -1 keeps the current owner
   * @return false if not permitted
   */
  static boolean setOwner(Path path, int uid, int gid) throws IOException {
    return succeeded(LIBC.lchown(cString(path), uid, gid), path, Errno.EPERM, Errno.EINVAL);
  }

  static void setTimes(Path path, Instant accessed, Instant modified) throws IOException {
    long[] times = {
      accessed.getEpochSecond(), accessed.getNano(), modified.getEpochSecond(), modified.getNano()
    };
    require(LIBC.utimensat(AT_FDCWD, cString(path), times, AT_SYMLINK_NOFOLLOW), path);
  }

  static List<String> attributeNames(Path path) throws IOException {
    byte[] names = BUFFER.get();
    long length = LIBC.llistxattr(cString(path), names, names.length);
    List<String> all = new ArrayList<>();
    if (succeeded(length, path, Errno.EOPNOTSUPP) && length > 0) {
      all.addAll(List.of(FileNameCodec.of(Arrays.copyOf(names, (int) length - 1)).split("\0", -1)));
    }
    return all;
  }

  /** Copies an extended attribute. Returns false if that is not permitted. */
  static boolean copyAttribute(Path original, Path copy, String name) throws IOException {
    byte[] value = BUFFER.get();
    long length = LIBC.lgetxattr(cString(original), cString(name), value, value.length);
    return succeeded(length, original, Errno.ENODATA, Errno.EPERM, Errno.EOPNOTSUPP)
        && succeeded(
            LIBC.lsetxattr(cString(copy), cString(name), value, length, 0),
            copy,
            Errno.EPERM,
            Errno.EOPNOTSUPP);
  }

  /** Removes an extended attribute. Succeeds if it does not exist. */
  static void removeAttribute(Path path, String name) throws IOException {
    succeeded(
        LIBC.lremovexattr(cString(path), cString(name)), path, Errno.ENODATA, Errno.EOPNOTSUPP);
  }

  private static byte[] cString(Path path) {
    return FileNameCodec.cString(path);
  }

  private static byte[] cString(String text) {
    return FileNameCodec.bytes(text + "\0");
  }

  @CanIgnoreReturnValue
  private static long require(long result, Path path) throws IOException {
    succeeded(result, path);
    return result;
  }

  /** Returns true on success and false for a tolerated errno; throws for any other error. */
  @CanIgnoreReturnValue
  private static boolean succeeded(long result, Path path, int... tolerated) throws IOException {
    if (result >= 0) {
      return true;
    }
    int errno = Errno.last();
    if (Arrays.stream(tolerated).anyMatch(one -> one == errno)) {
      return false;
    }
    String file = FileNameCodec.of(path);
    throw switch (errno) {
      case Errno.EPERM, Errno.EACCES -> new AccessDeniedException(file);
      case Errno.ENOENT -> new NoSuchFileException(file);
      case Errno.EEXIST -> new FileAlreadyExistsException(file);
      default -> new FileSystemException(file, null, Errno.text(errno));
    };
  }
}
