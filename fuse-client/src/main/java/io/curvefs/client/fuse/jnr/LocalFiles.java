package io.curvefs.client.fuse.jnr;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.cache.LocalCopy;
import io.curvefs.libc.Errno;
import io.curvefs.libc.LibC;
import io.curvefs.libc.NativeMemory;
import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentMap;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Open files that the kernel reads from a local file by itself, past this process: Linux calls it
 * passthrough, see Documentation/filesystems/fuse-passthrough. It wants all opens of an inode, from
 * the first to the last close, to be alike and of the same local file; so what the first one was,
 * the others are. Thread-safe.
 */
final class LocalFiles {
  private static final Logger log = LoggerFactory.getLogger(LocalFiles.class);

  /** O_RDWR, O_CLOEXEC, O_TMPFILE, which has O_DIRECTORY; that has a number of its own on ARM. */
  private static final int NEW_WITHOUT_NAME =
      02 | 02000000 | 020000000 | (isArm() ? 040000 : 0200000);

  private static final int OWNER_ONLY = 0600;

  /** FUSE_DEV_IOC_BACKING_OPEN and FUSE_DEV_IOC_BACKING_CLOSE of linux/fuse.h. */
  private static final long REGISTER = 0x4010e501L;

  private static final long FORGET = 0x4004e502L;

  /** struct fuse_backing_map: descriptor, flags, padding. */
  private static final int MAP_BYTES = 16;

  private final int device;
  private final FuseMetrics metrics;
  private final ThreadLocal<Long> scratch =
      ThreadLocal.withInitial(() -> NativeMemory.allocate(MAP_BYTES));
  private final ConcurrentMap<Long, Opens> inodes = new ConcurrentHashMap<>();

  /**
   * The opens of an inode.
   *
   * @param registered the kernel's number of the local file; 0: reads are answered here
   */
  private record Opens(int count, int registered) {}

  private static boolean isArm() {
    String machine = System.getProperty("os.arch", "");
    return machine.equals("aarch64") || machine.startsWith("arm");
  }

  /**
   * @param device descriptor of /dev/fuse, of this mount
   */
  LocalFiles(int device, FuseMetrics metrics) {
    this.device = device;
    this.metrics = metrics;
  }

  /**
   * Makes sure that the kernel takes files of a directory.
   *
   * @throws IOException naming the remedy if not
   */
  void check(Path directory) throws IOException {
    int file = LibC.INSTANCE.open(directory.toString(), NEW_WITHOUT_NAME, OWNER_ONLY);
    if (file < 0) {
      throw new IOException(
          "option passthrough: "
              + directory
              + " does not support O_TMPFILE (errno "
              + Errno.last()
              + "): put cache_dir on ext4, xfs, btrfs or tmpfs");
    }
    int registered = register(file);
    LibC.INSTANCE.close(file);
    if (registered <= 0) {
      throw new IOException(
          "option passthrough: the kernel rejected a backing file in "
              + directory
              + " (errno "
              + -registered
              + "): mount as root, with cache_dir on a local disk file system, not on an overlay");
    }
    forget(registered);
  }

  /**
   * An open of the inode begins; {@link #close} follows.
   *
   * @param local names the file that has just the inode's content, or null
   * @return the kernel's number of the local file; 0: reads are answered here
   */
  int open(long inode, Supplier<@Nullable LocalCopy> local) {
    // Outside of the lock of the map, which opens of other files share: a request may be needed, or
    // a disk that hangs.
    int first = inodes.containsKey(inode) ? 0 : register(local.get());
    int registered =
        inodes.compute(
                inode,
                (id, opens) ->
                    opens == null
                        ? new Opens(1, first)
                        : new Opens(opens.count + 1, opens.registered))
            .registered;
    if (first > 0 && first != registered) {
      forget(first); // another thread was faster
    }
    if (registered > 0) {
      metrics.openedLocally();
    }
    return registered;
  }

  void close(long inode) {
    inodes.computeIfPresent(
        inode,
        (id, opens) -> {
          if (opens.count > 1) {
            return new Opens(opens.count - 1, opens.registered);
          }
          if (opens.registered > 0) {
            forget(opens.registered);
          }
          return null;
        });
  }

  /** 0 if there is none, or it is gone by now, or another one in its place. */
  private int register(@Nullable LocalCopy copy) {
    if (copy == null) {
      return 0;
    }
    int file = LibC.INSTANCE.open(copy.path().toString(), LibC.O_CLOEXEC, 0);
    if (file < 0) {
      return 0;
    }
    boolean isWhole = LibC.INSTANCE.lseek(file, 0, LibC.SEEK_END) == copy.length();
    int registered = isWhole ? register(file) : 0;
    LibC.INSTANCE.close(file);
    if (registered < 0) {
      log.warn(
          "passthrough failed for {} with errno {}; reading it through the mount process",
          copy.path(),
          -registered);
    }
    return Math.max(0, registered);
  }

  /** The kernel's number, or below 0: an errno. */
  private int register(int file) {
    long map = scratch.get();
    NativeMemory.clear(map, MAP_BYTES);
    NativeMemory.putInt(map, file);
    int registered = LibC.INSTANCE.ioctl(device, REGISTER, map);
    return registered >= 0 ? registered : -Errno.last();
  }

  @CanIgnoreReturnValue
  private int forget(int registered) {
    long number = scratch.get();
    NativeMemory.putInt(number, registered);
    return LibC.INSTANCE.ioctl(device, FORGET, number);
  }
}
