package io.curvefs.client.fuse.jnr;

import io.curvefs.cache.CachedPlainFile;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.StateRecord;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.libc.Errno;
import io.curvefs.runtime.libc.LibC;
import io.curvefs.runtime.libc.LinuxAbi;
import io.curvefs.runtime.libc.NativeMemory;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentMap;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Tracks open files that the kernel reads directly from a local backing file, bypassing this
 * process (FUSE passthrough, see Documentation/filesystems/fuse-passthrough). The kernel requires
 * all concurrent opens of an inode to use the same mode and the same backing file, so the first
 * open decides for the others. Thread-safe.
 *
 * <p>Another host's change is therefore seen only after this host's last close. A small file's
 * backing file is registered again at each open. Keeping it would be 1.3 to 1.8 times as fast, but
 * the kernel would pin an inode for each file, and evicted files would keep their disk space.
 */
final class PassthroughFiles {
  private static final Logger log = LoggerFactory.getLogger(PassthroughFiles.class);

  private static final int TMPFILE_FLAGS = LibC.O_RDWR | LibC.O_CLOEXEC | LinuxAbi.O_TMPFILE;

  private static final int OWNER_ONLY = 0600;

  /** FUSE_DEV_IOC_BACKING_OPEN and FUSE_DEV_IOC_BACKING_CLOSE of linux/fuse.h. */
  private static final long REGISTER = 0x4010e501L;

  private static final long UNREGISTER = 0x4004e502L;

  /** struct fuse_backing_map: descriptor, flags, padding. */
  private static final int MAP_BYTES = 16;

  private final int device;
  private final FuseMetrics metrics;
  private final MountState state;
  private final ThreadLocal<Long> scratch =
      ThreadLocal.withInitial(() -> NativeMemory.allocate(MAP_BYTES));
  private final ConcurrentMap<Long, InodeOpens> inodes = new ConcurrentHashMap<>();

  /**
   * The open count and backing file of an inode.
   *
   * @param backingId the kernel's backing file id, or 0 if this process serves the reads
   * @param saved the backing id for a successor; null if there is none
   */
  private record InodeOpens(int count, int backingId, @Nullable StateRecord saved) {
    InodeOpens plus(int more) {
      return new InodeOpens(count + more, backingId, saved);
    }
  }

  /**
   * Creates the tracker for one mount.
   *
   * @param device the mount's /dev/fuse file descriptor
   * @param inherited the inode of each handle of earlier workers. Backing ids belong to the
   *     connection, so theirs are still valid
   */
  PassthroughFiles(int device, FuseMetrics metrics, MountState state, List<InodeId> inherited) {
    this.device = device;
    this.metrics = metrics;
    this.state = state;
    for (InodeId inode : inherited) {
      inodes.merge(inode.value(), new InodeOpens(1, 0, null), (opens, one) -> opens.plus(1));
    }
    for (StateRecord saved : state.inherited(RecordKind.BACKING_FILE)) {
      InodeOpens opens = inodes.get(saved.get(0));
      if (opens == null) {
        release(saved);
      } else {
        inodes.put(saved.get(0), new InodeOpens(opens.count, (int) saved.get(1), saved));
      }
    }
  }

  private InodeOpens firstOpen(long inode, int backingId) {
    return new InodeOpens(
        1, backingId, backingId == 0 ? null : state.add(RecordKind.BACKING_FILE, inode, backingId));
  }

  private void release(StateRecord saved) {
    int backingId = (int) saved.get(1);
    saved.remove(); // first, because the kernel reuses ids
    unregister(backingId);
  }

  /**
   * Verifies that the kernel accepts backing files from a directory.
   *
   * @throws IOException if it does not; the message suggests a fix
   */
  void check(Path directory) throws IOException {
    int file = LibC.INSTANCE.open(directory.toString(), TMPFILE_FLAGS, OWNER_ONLY);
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
    unregister(registered);
  }

  /**
   * Records an open of the inode, which must be paired with {@link #close}.
   *
   * @param local supplies a local file with exactly the inode's content, or null
   * @return the kernel's backing file id, or 0 if this process serves the reads
   */
  int open(long inode, Supplier<@Nullable CachedPlainFile> local) {
    // Register outside the map's lock, which opens of other files share: this may need an RPC or
    // block on a hung disk.
    int first = inodes.containsKey(inode) ? 0 : register(local.get());
    int registered =
        inodes.compute(
                inode, (id, opens) -> opens == null ? firstOpen(inode, first) : opens.plus(1))
            .backingId;
    if (first > 0 && first != registered) {
      unregister(first); // another thread won the race
    }
    if (registered > 0) {
      metrics.openedLocally();
    }
    return registered;
  }

  /** Returns whether that was the last open of the inode. */
  boolean close(long inode) {
    return inodes.computeIfPresent(
            inode,
            (id, opens) -> {
              if (opens.count > 1) {
                return opens.plus(-1);
              }
              if (opens.saved != null) {
                release(opens.saved);
              }
              return null;
            })
        == null;
  }

  /**
   * Registers the local copy as a backing file. Returns 0 if there is no copy, or it has since been
   * deleted or replaced.
   */
  private int register(@Nullable CachedPlainFile copy) {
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

  /** Returns the kernel's backing file id, or a negated errno. */
  private int register(int file) {
    long map = scratch.get();
    NativeMemory.clear(map, MAP_BYTES);
    NativeMemory.putInt(map, file);
    int registered = LibC.INSTANCE.ioctl(device, REGISTER, map);
    return registered >= 0 ? registered : -Errno.last();
  }

  private void unregister(int registered) {
    long number = scratch.get();
    NativeMemory.putInt(number, registered);
    LibC.INSTANCE.ioctl(device, UNREGISTER, number);
  }
}
