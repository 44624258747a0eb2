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
 * Keeps what this mount writes and creates within the quotas of its trees. It adds its own growth
 * to what the metaservers have counted, and asks them again each second while it grows, and before
 * it refuses. So it misses what other mounts have committed within a second, or not yet. Nothing is
 * asked outside of trees with a quota. Thread-safe.
 */
final class Quotas {
  private static final Logger log = LoggerFactory.getLogger(Quotas.class);

  private static final long FRESH_NANOS = TimeUnit.SECONDS.toNanos(1);

  /** Writes go on with the last figures while a raft group does not answer. */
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

  /** An inode is about to be made in a directory. */
  void create(InodeId parent) throws RefusedException {
    take(treesOf(parent), 0, 1, null);
  }

  /** A file is about to reach to there, if it does not yet. */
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
   * A name is about to go into another directory. What a moved directory has is counted afterwards.
   */
  void move(InodeId parent, ByteString name, InodeId newParent) throws RefusedException {
    List<Long> entered = new ArrayList<>(treesOf(newParent));
    if (!entered.isEmpty()) {
      Attributes moved = namespace.attributes(namespace.child(parent, name));
      entered.removeAll(moved.extras().getTreesList());
      take(entered, moved.charge(), 1, null);
    }
  }

  /** The kernel may keep an inode, and a program a file, longer than this mount its attributes. */
  private List<Long> treesOf(InodeId inode) throws RefusedException {
    try {
      return namespace.lastKnown(inode).extras().getTreesList();
    } catch (RefusedException e) {
      if (e.refusal() != Refusal.ENOENT) {
        throw e;
      }
      return List.of(); // what is done with it is refused for that
    }
  }

  private void take(List<Long> directories, long bytes, int inodes, @Nullable InodeId file)
      throws RefusedException {
    for (long directory : directories) {
      trees.get(directory, Tree::new).take(bytes, inodes, file);
    }
  }

  /**
   * What {@code df} shows at an inode: of the quotas above it and the file system, where least is
   * left.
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

  /** One quota. Its monitor is held while it is asked for. */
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

    /** Files that have grown here by more than the metaservers may know. */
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
        long uncommitted = uncommitted(); // first: what is committed meanwhile must not be missed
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
