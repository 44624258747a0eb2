package io.curvefs.cache.disk;

import io.curvefs.runtime.libc.Errno;
import io.curvefs.runtime.libc.LibC;
import java.io.IOException;
import java.nio.file.FileSystemException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;

/**
 * Reserves a fraction of a disk or a fixed number of bytes, whichever is larger, and the same share
 * of its inodes. Calls statvfs(3), because Java does not report inodes. Thread-safe.
 */
final class StatvfsHeadroom implements DiskHeadroom {
  // The fields of struct statvfs on 64-bit Linux.
  private static final int F_FRSIZE = 1;
  private static final int F_BLOCKS = 2;
  private static final int F_BAVAIL = 4;
  private static final int F_FILES = 5;
  private static final int F_FAVAIL = 7;
  private static final int FIELDS = 16;

  private final LibC libc;
  private final Path directory;
  private final byte[] pathBytes;
  private final DiskTierOptions options;

  private StatvfsHeadroom(LibC libc, Path directory, DiskTierOptions options) {
    this.libc = libc;
    this.directory = directory;
    this.options = options;
    this.pathBytes = ReadOnlyFile.cString(directory);
  }

  /** Loads the C library now, so that the time for it does not count as a disk hang. */
  static DiskTier.FreeSpaceProvider provider(DiskTierOptions options) {
    LibC libc = LibC.INSTANCE;
    return directory -> new StatvfsHeadroom(libc, directory, options);
  }

  @Override
  public long spareBytes() throws IOException {
    long[] disk = statvfs();
    return disk[F_BAVAIL] * disk[F_FRSIZE] - reservedBytes(disk);
  }

  @Override
  public int spareInodes() throws IOException {
    long[] disk = statvfs();
    if (disk[F_FILES] <= 0 || disk[F_FAVAIL] < 0) { // no limit, as on Btrfs
      return Integer.MAX_VALUE;
    }
    double share = (double) reservedBytes(disk) / (double) (disk[F_BLOCKS] * disk[F_FRSIZE]);
    return (int) ((double) disk[F_FAVAIL] - share * (double) disk[F_FILES]); // the cast saturates
  }

  private long reservedBytes(long[] disk) {
    double totalBytes = (double) (disk[F_BLOCKS] * disk[F_FRSIZE]);
    return Math.max((long) (totalBytes * options.freeRatioMin()), options.freeBytesMin());
  }

  private long[] statvfs() throws IOException {
    long[] disk = new long[FIELDS];
    if (libc.statvfs(pathBytes, disk) != 0) {
      int errno = Errno.last();
      throw errno == Errno.ENOENT
          ? new NoSuchFileException(directory.toString())
          : new FileSystemException(directory.toString(), null, Errno.text(errno));
    }
    return disk;
  }
}
