package io.curvefs.space.device.local;

import io.curvefs.runtime.libc.Errno;
import io.curvefs.runtime.libc.LibC;
import io.curvefs.runtime.libc.LinuxAbi;
import io.curvefs.runtime.libc.NativeMemory;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;

/** The behavior that differs between plain files and block devices. */
enum LocalDeviceKind {
  FILE(0100000, "plain file") {
    @Override
    String missingHint(Path path) {
      return "Create it with its full size: truncate -s 100G " + path;
    }

    @Override
    int tryDiscard(int descriptor, long offset, long length) {
      int mode = LibC.FALLOC_FL_PUNCH_HOLE | LibC.FALLOC_FL_KEEP_SIZE;
      return LibC.INSTANCE.fallocate(descriptor, mode, offset, length);
    }
  },
  BLOCK(0060000, "block device") {
    @Override
    String missingHint(Path path) {
      return "Map the volume on this host first; 'lsblk' lists its block devices.";
    }

    @Override
    int tryDiscard(int descriptor, long offset, long length) {
      long range = NativeMemory.allocate(2L * Long.BYTES);
      try {
        NativeMemory.putLong(range, offset);
        NativeMemory.putLong(range + Long.BYTES, length);
        return LibC.INSTANCE.ioctl(descriptor, LibC.BLKDISCARD, range);
      } finally {
        NativeMemory.free(range);
      }
    }
  };

  private static final int TYPE_MASK = 0170000;

  private final int type;
  private final String description;

  LocalDeviceKind(int type, String description) {
    this.type = type;
    this.description = description;
  }

  abstract String missingHint(Path path);

  abstract int tryDiscard(int descriptor, long offset, long length);

  /**
   * Opens a descriptor for reading and writing.
   *
   * @param unused whether to reject a block device that is mounted or claimed by another program
   */
  int open(String name, Path path, boolean direct, boolean unused) throws IOException {
    try {
      int mode = (Integer) Files.getAttribute(path, "unix:mode");
      if ((mode & TYPE_MASK) != type) {
        throw new IOException(
            "%s: %s is not a %s. %s"
                .formatted(name, path, description, wrongTypeHint(mode & TYPE_MASK, path)));
      }
    } catch (NoSuchFileException e) {
      throw new IOException(name + ": there is no " + path + ". " + missingHint(path), e);
    }
    int flags = LibC.O_RDWR | LibC.O_CLOEXEC | (direct ? LinuxAbi.O_DIRECT : 0);
    if (unused && this == BLOCK) {
      flags |= LibC.O_EXCL;
    }
    int descriptor = LibC.INSTANCE.open(path.toString(), flags, 0);
    if (descriptor < 0) {
      throw openError(name, path, Errno.last(), direct);
    }
    return descriptor;
  }

  /**
   * Reopens a descriptor's file for direct reads.
   *
   * @return the new descriptor; negative if the file system does not support direct I/O
   */
  static int openDirect(int descriptor) {
    int flags = LibC.O_CLOEXEC | LinuxAbi.O_DIRECT;
    return LibC.INSTANCE.open("/proc/self/fd/" + descriptor, flags, 0);
  }

  private static String wrongTypeHint(int type, Path path) {
    if (type == FILE.type) {
      return "Use file://" + path;
    }
    if (type == BLOCK.type) {
      return "Use block://" + path;
    }
    return "A volume is a plain file (file:///path) or a block device (block:///dev/name).";
  }

  private static IOException openError(String name, Path path, int errno, boolean direct) {
    String remedy =
        switch (errno) {
          case Errno.EACCES, Errno.EPERM ->
              "Run as a user who may read and write " + path + " (see 'ls -lL " + path + "').";
          case Errno.EROFS -> "It is read-only; a volume must be writable.";
          case Errno.EBUSY ->
              "It is mounted, held by another program (see 'lsblk'), or listed twice: use"
                  + " another device.";
          case Errno.ENXIO -> "There is no device behind it: map the volume first.";
          case Errno.EINVAL ->
              direct
                  ? "It does not allow direct I/O (O_DIRECT), which a volume shared by hosts needs."
                  : "";
          default -> "";
        };
    return new IOException(name + ": opening " + path + ": " + Errno.text(errno) + ". " + remedy);
  }

  /** Whether the range was discarded; false where that is not supported. */
  boolean discard(String name, int descriptor, long offset, long length) throws IOException {
    while (tryDiscard(descriptor, offset, length) != 0) {
      int errno = Errno.last();
      if (errno == Errno.EOPNOTSUPP || errno == Errno.ENOSYS) {
        return false;
      }
      if (errno != Errno.EINTR) {
        throw RejectedIoException.classify(
            errno, name + ": discarding at " + offset + ": " + Errno.text(errno));
      }
    }
    return true;
  }
}
