package io.curvefs.client.vfs;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.FileSystemUsage;
import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Quota;
import io.curvefs.proto.QuotaUse;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.Iterator;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Enforces directory quotas on this mount's writes and creates. Adds local growth to the usage
 * reported by the metaservers, and refreshes that usage every second while it grows and before
 * rejecting an operation. It therefore misses data that other mounts committed within the last
 * second or have not committed yet. Sends no requests outside trees with a quota. Thread-safe.
 */
final class QuotaEnforcer {
  private static final Logger log = LoggerFactory.getLogger(QuotaEnforcer.class);

  private static final long FRESH_NANOS = TimeUnit.SECONDS.toNanos(1);

  /**
   * Timeout of a usage query. Writes continue with the last known usage while a Raft group is
   * unresponsive.
   */
  private static final Duration QUERY_TIMEOUT = Duration.ofSeconds(2);

  private static final int TREES_MAX = 10_000;

  private final NamespaceClient namespace;
  private final OpenFiles files;

  private final Cache<Long, DirectoryQuota> trees =
      Caffeine.newBuilder().maximumSize(TREES_MAX).build();

  QuotaEnforcer(NamespaceClient namespace, OpenFiles files) {
    this.namespace = namespace;
    this.files = files;
  }

  /** Charges inodes and their bytes that are about to be created in a directory. */
  void chargeCreate(InodeId parent, long bytes, int inodes) throws ErrorCodeException {
    charge(treesOf(parent), bytes, inodes, null);
  }

  /** Whether any quota covers the directory. */
  boolean covers(InodeId directory) throws ErrorCodeException {
    return !treesOf(directory).isEmpty();
  }

  /** Charges a file's growth, if any, before it is extended to {@code end}. */
  void chargeGrowth(FileIo file, long end) throws ErrorCodeException {
    List<Long> counting = treesOf(file.inode());
    if (!counting.isEmpty()) {
      long more = end - file.withUncommitted(() -> namespace.lastKnown(file.inode())).quotaBytes();
      if (more > 0) {
        charge(counting, more, 0, file.inode());
      }
    }
  }

  /**
   * Charges an entry that is about to move to another directory. The contents of a moved directory
   * are counted afterwards.
   */
  void chargeMove(InodeId parent, ByteString name, InodeId newParent) throws ErrorCodeException {
    List<Long> entered = new ArrayList<>(treesOf(newParent));
    if (!entered.isEmpty()) {
      Attributes moved = namespace.attributes(namespace.child(parent, name));
      entered.removeAll(moved.extras().getTreesList());
      charge(entered, moved.quotaBytes(), 1, null);
    }
  }

  /**
   * Returns the quota directories that cover an inode. The inode may be gone: the kernel or a
   * process can hold it longer than this mount caches its attributes.
   */
  private List<Long> treesOf(InodeId inode) throws ErrorCodeException {
    try {
      return namespace.lastKnown(inode).extras().getTreesList();
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOENT) {
        throw e;
      }
      return List.of(); // the operation itself will fail with ENOENT
    }
  }

  private void charge(List<Long> directories, long bytes, int inodes, @Nullable InodeId file)
      throws ErrorCodeException {
    for (long directory : directories) {
      trees.get(directory, DirectoryQuota::new).charge(bytes, inodes, file);
    }
  }

  /**
   * Returns the usage that {@code df} shows at an inode: that of the enclosing quota, or of the
   * file system, with the least remaining.
   */
  FileSystemUsage effectiveUsage(InodeId inode, FileSystemUsage whole) throws ErrorCodeException {
    List<Long> directories = namespace.attributes(inode).extras().getTreesList();
    if (directories.isEmpty()) {
      return whole;
    }
    FileSystemUsage least = whole;
    for (QuotaUse use :
        namespace.meta().quotas().count(directories, QUERY_TIMEOUT).uses().values()) {
      Quota quota = use.getQuota();
      if (remaining(quota.getBytesMax(), use.getBytes())
          < remaining(least.bytesMax(), least.bytes())) {
        least =
            new FileSystemUsage(
                use.getBytes(), least.inodes(), quota.getBytesMax(), least.inodesMax());
      }
      if (remaining(quota.getInodesMax(), use.getInodes())
          < remaining(least.inodesMax(), least.inodes())) {
        least =
            new FileSystemUsage(
                least.bytes(), use.getInodes(), least.bytesMax(), quota.getInodesMax());
      }
    }
    return least;
  }

  private static long remaining(long max, long used) {
    return max == 0 ? Long.MAX_VALUE : max - used;
  }

  /** The limit and usage of one quota. Its monitor is held during a refresh. */
  private final class DirectoryQuota {
    private final long directory;

    @GuardedBy("this")
    private Quota quota = Quota.getDefaultInstance();

    @GuardedBy("this")
    private long bytesUsed;

    @GuardedBy("this")
    private long inodesUsed;

    @GuardedBy("this")
    private long freshUntil = System.nanoTime();

    /** Files whose local growth may not be known to the metaservers yet. */
    @GuardedBy("this")
    private final Set<InodeId> grown = new HashSet<>();

    DirectoryQuota(long directory) {
      this.directory = directory;
    }

    synchronized void charge(long bytes, int inodes, @Nullable InodeId file)
        throws ErrorCodeException {
      if (System.nanoTime() - freshUntil >= 0 || !fits(bytes, inodes)) {
        refresh();
      }
      if (!fits(bytes, inodes)) {
        throw new ErrorCodeException(
            directory == InodeId.ROOT.value() ? ErrorCode.ENOSPC : ErrorCode.EDQUOT);
      }
      bytesUsed += bytes;
      inodesUsed += inodes;
      if (file != null) {
        grown.add(file);
      }
    }

    @GuardedBy("this")
    private boolean fits(long bytes, int inodes) {
      return (bytes == 0 || bytes <= remaining(quota.getBytesMax(), bytesUsed))
          && (inodes == 0 || inodes <= remaining(quota.getInodesMax(), inodesUsed));
    }

    @GuardedBy("this")
    private void refresh() {
      try {
        long uncommitted = uncommitted(); // first, so that data committed meanwhile is not missed
        QuotaUse use =
            namespace
                .meta()
                .quotas()
                .count(List.of(directory), QUERY_TIMEOUT)
                .uses()
                .getOrDefault(new InodeId(directory), QuotaUse.getDefaultInstance());
        quota = use.getQuota();
        bytesUsed = use.getBytes() + uncommitted;
        inodesUsed = use.getInodes();
      } catch (ErrorCodeException e) {
        log.warn(
            "cannot refresh the quota usage of directory {}; enforcing the quota with stale usage: {}",
            directory,
            e.getMessage());
      }
      freshUntil = System.nanoTime() + FRESH_NANOS;
    }

    @GuardedBy("this")
    private long uncommitted() throws ErrorCodeException {
      long bytes = 0;
      for (Iterator<InodeId> each = grown.iterator(); each.hasNext(); ) {
        InodeId inode = each.next();
        FileIo file = files.find(inode);
        Attributes committed = file == null ? null : namespace.lastKnown(inode);
        if (file == null || committed == null || committed.nlink() == 0) {
          each.remove();
        } else {
          bytes += file.withUncommitted(() -> committed).quotaBytes() - committed.quotaBytes();
        }
      }
      return bytes;
    }
  }
}
