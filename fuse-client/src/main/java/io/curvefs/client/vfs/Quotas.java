package io.curvefs.client.vfs;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.curvefs.client.content.FileContent;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.MetaClient;
import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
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
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Enforces directory quotas on this mount's writes and creates. Adds local growth to the usage
 * reported by the metaservers, and refreshes that usage every second while it grows and before
 * rejecting an operation. It therefore misses data that other mounts committed within the last
 * second or have not committed yet. Sends no requests outside trees with a quota. Thread-safe.
 */
final class Quotas {
  private static final Logger log = LoggerFactory.getLogger(Quotas.class);

  private static final long FRESH_NANOS = TimeUnit.SECONDS.toNanos(1);

  /**
   * Timeout of a usage query. Writes continue with the last known usage while a Raft group is
   * unresponsive.
   */
  private static final Duration ASK_MAX = Duration.ofSeconds(2);

  private static final int TREES_MAX = 10_000;

  private final NamespaceClient namespace;
  private final OpenFiles files;
  private final LongSupplier nanoTime;
  private final Cache<Long, Tree> trees = Caffeine.newBuilder().maximumSize(TREES_MAX).build();

  Quotas(NamespaceClient namespace, OpenFiles files, LongSupplier nanoTime) {
    this.namespace = namespace;
    this.files = files;
    this.nanoTime = nanoTime;
  }

  /** Charges an inode that is about to be created in a directory. */
  void create(InodeId parent) throws RefusedException {
    take(treesOf(parent), 0, 1, null);
  }

  /** Charges a file's growth, if any, before it is extended to {@code end}. */
  void lengthen(FileContent file, long end) throws RefusedException {
    List<Long> counting = treesOf(file.inode());
    if (!counting.isEmpty()) {
      long more = end - file.withUncommitted(() -> namespace.lastKnown(file.inode())).charge();
      if (more > 0) {
        take(counting, more, 0, file.inode());
      }
    }
  }

  /**
   * Charges an entry that is about to move to another directory. The contents of a moved directory
   * are counted afterwards.
   */
  void move(InodeId parent, ByteString name, InodeId newParent) throws RefusedException {
    List<Long> entered = new ArrayList<>(treesOf(newParent));
    if (!entered.isEmpty()) {
      Attributes moved = namespace.attributes(namespace.child(parent, name));
      entered.removeAll(moved.extras().getTreesList());
      take(entered, moved.charge(), 1, null);
    }
  }

  /**
   * Returns the quota directories that cover an inode. The inode may be gone: the kernel or a
   * process can hold it longer than this mount caches its attributes.
   */
  private List<Long> treesOf(InodeId inode) throws RefusedException {
    try {
      return namespace.lastKnown(inode).extras().getTreesList();
    } catch (RefusedException e) {
      if (e.refusal() != Refusal.ENOENT) {
        throw e;
      }
      return List.of(); // the operation itself will fail with ENOENT
    }
  }

  private void take(List<Long> directories, long bytes, int inodes, @Nullable InodeId file)
      throws RefusedException {
    for (long directory : directories) {
      trees.get(directory, Tree::new).take(bytes, inodes, file);
    }
  }

  /**
   * Returns the usage that {@code df} shows at an inode: that of the enclosing quota, or of the
   * file system, with the least remaining.
   */
  MetaClient.Usage within(InodeId inode, MetaClient.Usage whole) throws RefusedException {
    List<Long> directories = namespace.attributes(inode).extras().getTreesList();
    if (directories.isEmpty()) {
      return whole;
    }
    MetaClient.Usage least = whole;
    for (QuotaUse use : namespace.meta().quotas().count(directories, ASK_MAX).uses().values()) {
      Quota quota = use.getQuota();
      if (left(quota.getBytesMax(), use.getBytes()) < left(least.bytesMax(), least.bytes())) {
        least =
            new MetaClient.Usage(
                use.getBytes(), least.inodes(), quota.getBytesMax(), least.inodesMax());
      }
      if (left(quota.getInodesMax(), use.getInodes()) < left(least.inodesMax(), least.inodes())) {
        least =
            new MetaClient.Usage(
                least.bytes(), use.getInodes(), least.bytesMax(), quota.getInodesMax());
      }
    }
    return least;
  }

  private static long left(long max, long used) {
    return max == 0 ? Long.MAX_VALUE : max - used;
  }

  /** The limit and usage of one quota. Its monitor is held during a refresh. */
  private final class Tree {
    private final long directory;

    @GuardedBy("this")
    private Quota quota = Quota.getDefaultInstance();

    @GuardedBy("this")
    private long bytesUsed;

    @GuardedBy("this")
    private long inodesUsed;

    @GuardedBy("this")
    private long freshUntil = nanoTime.getAsLong();

    /** Files whose local growth may not be known to the metaservers yet. */
    @GuardedBy("this")
    private final Set<InodeId> grown = new HashSet<>();

    Tree(long directory) {
      this.directory = directory;
    }

    synchronized void take(long bytes, int inodes, @Nullable InodeId file) throws RefusedException {
      if (nanoTime.getAsLong() - freshUntil >= 0 || !hasRoom(bytes, inodes)) {
        ask();
      }
      if (!hasRoom(bytes, inodes)) {
        throw new RefusedException(
            directory == InodeId.ROOT.value() ? Refusal.ENOSPC : Refusal.EDQUOT);
      }
      bytesUsed += bytes;
      inodesUsed += inodes;
      if (file != null) {
        grown.add(file);
      }
    }

    @GuardedBy("this")
    private boolean hasRoom(long bytes, int inodes) {
      return (bytes == 0 || bytes <= left(quota.getBytesMax(), bytesUsed))
          && (inodes == 0 || inodes <= left(quota.getInodesMax(), inodesUsed));
    }

    @GuardedBy("this")
    private void ask() {
      try {
        long uncommitted = uncommitted(); // first, so that data committed meanwhile is not missed
        QuotaUse use =
            namespace
                .meta()
                .quotas()
                .count(List.of(directory), ASK_MAX)
                .uses()
                .getOrDefault(new InodeId(directory), QuotaUse.getDefaultInstance());
        quota = use.getQuota();
        bytesUsed = use.getBytes() + uncommitted;
        inodesUsed = use.getInodes();
      } catch (RefusedException e) {
        log.warn(
            "cannot refresh the quota usage of directory {}; enforcing the quota with stale usage: {}",
            directory,
            e.getMessage());
      }
      freshUntil = nanoTime.getAsLong() + FRESH_NANOS;
    }

    @GuardedBy("this")
    private long uncommitted() throws RefusedException {
      long bytes = 0;
      for (Iterator<InodeId> each = grown.iterator(); each.hasNext(); ) {
        InodeId inode = each.next();
        FileContent file = files.find(inode);
        Attributes committed = file == null ? null : namespace.lastKnown(inode);
        if (file == null || committed == null || committed.nlink() == 0) {
          each.remove();
        } else {
          bytes += file.withUncommitted(() -> committed).charge() - committed.charge();
        }
      }
      return bytes;
    }
  }
}
