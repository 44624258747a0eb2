package io.curvefs.runtime.libc;

/**
 * The constants of Linux and glibc that differ between amd64 and arm64. No other class may depend
 * on the architecture. The page size is a property of the kernel: see {@link
 * NativeMemory#PAGE_BYTES}.
 */
public final class LinuxAbi {
  private static final String ARCHITECTURE = System.getProperty("os.arch");

  // Flags of open(2), from asm/fcntl.h
  public static final int O_DIRECT = select(0x4000, 0x10000);
  public static final int O_DIRECTORY = select(0x10000, 0x4000);
  public static final int O_NOFOLLOW = select(0x20000, 0x8000);
  public static final int O_TMPFILE = 0x400000 | O_DIRECTORY;

  // Numbers of system calls, from asm/unistd.h. Those from 424 on are the same everywhere.
  public static final int SYS_IO_SETUP = select(206, 0);
  public static final int SYS_IO_DESTROY = select(207, 1);
  public static final int SYS_IO_SUBMIT = select(209, 2);
  public static final int SYS_IO_GETEVENTS = select(208, 4);
  public static final int SYS_TKILL = select(200, 130);
  public static final int SYS_PRCTL = select(157, 167);
  public static final int SYS_GETTID = select(186, 178);
  public static final int SYS_NEWFSTATAT = select(262, 79);
  public static final int SYS_CLOSE_RANGE = 436;
  public static final int SYS_CACHESTAT = 451;

  // Sizes and offsets in struct stat, from bits/struct_stat.h
  public static final int STAT_BYTES = select(144, 128);
  public static final int STAT_NLINK_BYTES = select(8, 4);
  public static final int STAT_NLINK = select(16, 20);
  public static final int STAT_MODE = select(24, 16);
  public static final int STAT_UID = select(28, 24);
  public static final int STAT_GID = select(32, 28);
  public static final int STAT_RDEV = select(40, 32);
  public static final int STAT_DEV = 0;
  public static final int STAT_INO = 8;
  public static final int STAT_SIZE = 48;
  public static final int STAT_BLKSIZE = 56;
  public static final int STAT_BLOCKS = 64;
  public static final int STAT_ATIME = 72;
  public static final int STAT_ATIME_NANOS = 80;
  public static final int STAT_MTIME = 88;
  public static final int STAT_MTIME_NANOS = 96;
  public static final int STAT_CTIME = 104;
  public static final int STAT_CTIME_NANOS = 112;

  private LinuxAbi() {}

  private static int select(int amd64, int arm64) {
    return switch (ARCHITECTURE) {
      case "amd64" -> amd64;
      case "aarch64" -> arm64;
      default ->
          throw new UnsupportedOperationException(
              "the architecture " + ARCHITECTURE + " is not supported: use amd64 or arm64");
    };
  }
}
