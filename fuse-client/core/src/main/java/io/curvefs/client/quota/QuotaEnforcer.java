package io.curvefs.client.quota;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.curvefs.client.file.FileAttributeView;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.session.RpcFutures;
import io.curvefs.client.meta.usage.FileSystemUsage;
import io.curvefs.client.meta.usage.QuotaClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.InodeExtras;
import io.curvefs.proto.Quota;
import io.curvefs.proto.QuotaUse;
import io.curvefs.runtime.time.PoolSize;
import io.netty.util.concurrent.DefaultThreadFactory;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.LongSupplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Enforces directory quotas on this mount's writes and creates. Adds local growth to the usage
 * reported by the metaservers, and refreshes that usage in the background every second while it
 * grows. An operation waits for a refresh only in a tree that was idle, or before it is rejected.
 * Sends no requests outside trees with a quota. Thread-safe.
 */
public final class QuotaEnforcer {
  private static final Logger log = LoggerFactory.getLogger(QuotaEnforcer.class);

  private static final long FRESH_NANOS = TimeUnit.SECONDS.toNanos(1);

  /** Older usage is not relied on. Exceeds the age that it reaches while a tree keeps growing. */
  private static final long IDLE_NANOS = TimeUnit.SECONDS.toNanos(5);

  /** The most refreshes that one operation waits for. */
  private static final int WAITS_MAX = 4;

  private static final int REFRESH_THREADS = 16;

  /**
   * Timeout of a usage query. Writes continue with the last known usage while a Raft group is
   * unresponsive.
   */
  private static final Duration QUERY_TIMEOUT = Duration.ofSeconds(2);

  private static final int TREES_MAX = 10_000;

  private final NamespaceClient namespace;
  private final MetaClient meta;
  private final Function<InodeId, @Nullable FileAttributeView> openFiles;
  private final Executor refreshes;
  private final LongSupplier nanoClock;

  private final Cache<Long, DirectoryQuota> trees =
      Caffeine.newBuilder().maximumSize(TREES_MAX).build();

  /**
   * Creates the enforcer.
   *
   * @param openFiles finds a file that may have uncommitted data
   */
  public QuotaEnforcer(
      NamespaceClient namespace,
      MetaClient meta,
      Function<InodeId, @Nullable FileAttributeView> openFiles) {
    this(namespace, meta, openFiles, refreshThreads(), System::nanoTime);
  }

  public QuotaEnforcer(
      NamespaceClient namespace,
      MetaClient meta,
      Function<InodeId, @Nullable FileAttributeView> openFiles,
      Executor refreshes,
      LongSupplier nanoClock) {
    this.refreshes = refreshes;
    this.nanoClock = nanoClock;
    this.namespace = namespace;
    this.meta = meta;
    this.openFiles = openFiles;
  }

  /** Idle threads end, so the pool needs no shutdown. It has at most one task for each quota. */
  private static Executor refreshThreads() {
    ThreadPoolExecutor pool =
        new ThreadPoolExecutor(
            PoolSize.of(REFRESH_THREADS),
            PoolSize.of(REFRESH_THREADS),
            2,
            TimeUnit.SECONDS,
            new LinkedBlockingQueue<>(),
            new DefaultThreadFactory("quota-refresh", true));
    pool.allowCoreThreadTimeOut(true);
    return pool;
  }

  /** Charges inodes and their bytes that are about to be created in a directory. */
  public void chargeCreate(InodeId parent, long bytes, int inodes) throws ErrorCodeException {
    charge(treesOf(parent), bytes, inodes, null);
  }

  /** Whether any quota covers the directory. */
  boolean covers(InodeId directory) throws ErrorCodeException {
    return !treesOf(directory).isEmpty();
  }

  /** Charges a file's growth, if any, before it is extended to {@code end}. */
  public void chargeGrowth(FileAttributeView file, long end) throws ErrorCodeException {
    List<Long> counting = treesOf(file.inode());
    if (!counting.isEmpty()) {
      chargeGrowth(counting, file.withUncommitted(() -> namespace.lastKnown(file.inode())), end);
    }
  }

  /** Like {@link #chargeGrowth(FileAttributeView, long)}, for a file without uncommitted data. */
  public void chargeGrowth(InodeId file, long end) throws ErrorCodeException {
    List<Long> counting = treesOf(file);
    if (!counting.isEmpty()) {
      chargeGrowth(counting, namespace.lastKnown(file), end);
    }
  }

  private void chargeGrowth(List<Long> directories, Attributes file, long end)
      throws ErrorCodeException {
    long more = end - file.quotaBytes();
    if (more > 0) {
      charge(directories, more, 0, file.id());
    }
  }

  /**
   * Charges an entry that is about to move to another directory. The contents of a moved directory
   * are counted afterwards.
   *
   * @throws ErrorCodeException EXDEV if a directory would leave a quota with a snapshot limit,
   *     because it may contain snapshots. mv(1) then copies it without them
   */
  public void chargeMove(InodeId parent, ByteString name, InodeId newParent)
      throws ErrorCodeException {
    List<Long> entered = new ArrayList<>(treesOf(newParent));
    boolean leavesLimit = false;
    for (long directory : treesOf(parent)) {
      leavesLimit |=
          !entered.contains(directory)
              && extrasOf(new InodeId(directory)).getQuota().hasSnapshotBytesMax();
    }
    if (!entered.isEmpty() || leavesLimit) {
      Attributes moved = namespace.attributes(namespace.child(parent, name));
      if (moved.isDirectory() && leavesLimit) {
        throw new ErrorCodeException(ErrorCode.EXDEV);
      }
      entered.removeAll(moved.extras().getTreesList());
      charge(entered, moved.quotaBytes(), 1, null);
    }
  }

  /** Returns the quota directories that cover an inode. */
  private List<Long> treesOf(InodeId inode) throws ErrorCodeException {
    return extrasOf(inode).getTreesList();
  }

  /**
   * The inode may be gone: the kernel or a process can hold it longer than this mount caches its
   * attributes.
   */
  private InodeExtras extrasOf(InodeId inode) throws ErrorCodeException {
    try {
      return namespace.lastKnown(inode).extras();
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOENT) {
        throw e;
      }
      return InodeExtras.getDefaultInstance(); // the operation itself will fail with ENOENT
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
  public FileSystemUsage effectiveUsage(InodeId inode, FileSystemUsage whole)
      throws ErrorCodeException {
    List<Long> directories = namespace.attributes(inode).extras().getTreesList();
    if (directories.isEmpty()) {
      return whole;
    }
    FileSystemUsage least = whole;
    for (QuotaUse use : new QuotaClient(meta).count(directories, QUERY_TIMEOUT).uses().values()) {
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

  /** The limit and usage of one quota. Its monitor is never held during a request or a wait. */
  private final class DirectoryQuota {
    private final long directory;

    @GuardedBy("this")
    private Quota quota = Quota.getDefaultInstance();

    @GuardedBy("this")
    private long bytesUsed;

    @GuardedBy("this")
    private long inodesUsed;

    @GuardedBy("this")
    private long refreshedAt = nanoClock.getAsLong() - IDLE_NANOS;

    @GuardedBy("this")
    private boolean hasRefreshFailed;

    @GuardedBy("this")
    private @Nullable CompletableFuture<Boolean> running;

    /** Charged since the latest refresh began, whose result may or may not include it. */
    @GuardedBy("this")
    private long recentBytes;

    @GuardedBy("this")
    private long recentInodes;

    /** Files whose growth may not be known to the metaservers yet, with a count of charges. */
    private final Map<InodeId, Long> grown = new ConcurrentHashMap<>();

    DirectoryQuota(long directory) {
      this.directory = directory;
    }

    void charge(long bytes, int inodes, @Nullable InodeId file) throws ErrorCodeException {
      boolean isConfirmed = false; // by a refresh that began during this call
      for (int waits = 0; ; waits++) {
        CompletableFuture<Boolean> awaited;
        synchronized (this) {
          long age = nanoClock.getAsLong() - refreshedAt;
          boolean isUsable = age < IDLE_NANOS || hasRefreshFailed || waits > 0;
          if (isUsable && fits(bytes, inodes, bytesUsed, inodesUsed)) {
            if (age >= FRESH_NANOS) {
              startRefresh(false); // first, so that this charge is added to its result
            }
            add(bytes, inodes, file);
            return;
          }
          boolean mayFit =
              !hasRefreshFailed
                  && fits(bytes, inodes, bytesUsed - recentBytes, inodesUsed - recentInodes);
          if ((isConfirmed && !mayFit) || waits == WAITS_MAX) {
            throw new ErrorCodeException(
                directory == InodeId.ROOT.value() ? ErrorCode.ENOSPC : ErrorCode.EDQUOT);
          }
          isConfirmed = running == null || waits > 0;
          awaited = startRefresh(true);
        }
        RpcFutures.await(meta.scheduler(), awaited);
      }
    }

    @GuardedBy("this")
    private void add(long bytes, int inodes, @Nullable InodeId file) {
      bytesUsed += bytes;
      inodesUsed += inodes;
      recentBytes += bytes;
      recentInodes += inodes;
      if (file != null) {
        grown.merge(file, 1L, Long::sum);
      }
    }

    @GuardedBy("this")
    private boolean fits(long bytes, int inodes, long bytesBefore, long inodesBefore) {
      return (bytes == 0 || bytes <= remaining(quota.getBytesMax(), bytesBefore))
          && (inodes == 0 || inodes <= remaining(quota.getInodesMax(), inodesBefore));
    }

    /**
     * Returns the refresh in progress, after starting one if there is none.
     *
     * @param mayReject whether an operation may be rejected because of the result
     */
    @GuardedBy("this")
    @CanIgnoreReturnValue
    private CompletableFuture<Boolean> startRefresh(boolean mayReject) {
      if (running == null) {
        recentBytes = 0;
        recentInodes = 0;
        running = CompletableFuture.supplyAsync(() -> refresh(mayReject), refreshes);
      }
      return running;
    }

    /** Returns whether all groups responded. */
    private boolean refresh(boolean mayReject) {
      QuotaUse use = null;
      try {
        // First, so that data committed meanwhile is not missed.
        Map<InodeId, Long> files = uncommitted();
        if (mayReject) {
          dropDeparted(files);
        }
        long uncommitted = files.values().stream().mapToLong(Long::longValue).sum();
        QuotaUse committed =
            new QuotaClient(meta)
                .count(List.of(directory), QUERY_TIMEOUT)
                .uses()
                .getOrDefault(new InodeId(directory), QuotaUse.getDefaultInstance());
        use = committed.toBuilder().setBytes(committed.getBytes() + uncommitted).build();
      } catch (ErrorCodeException e) {
        log.warn(
            "cannot refresh the quota usage of directory {}; enforcing the quota with stale usage: {}",
            directory,
            e.getMessage());
      } finally {
        endRefresh(use);
      }
      return use != null;
    }

    private synchronized void endRefresh(@Nullable QuotaUse use) {
      if (use != null) {
        quota = use.getQuota();
        bytesUsed = use.getBytes() + recentBytes;
        inodesUsed = use.getInodes() + recentInodes;
      }
      hasRefreshFailed = use == null;
      refreshedAt = nanoClock.getAsLong();
      running = null;
    }

    /**
     * Drops the files that any mount has removed, replaced or moved out of the tree. Their last
     * known attributes do not show that, and a journal can hold their data for long.
     */
    private void dropDeparted(Map<InodeId, Long> files) throws ErrorCodeException {
      files
          .keySet()
          .retainAll(
              meta.reads().inodes(files.keySet(), QUERY_TIMEOUT).stream()
                  .map(fetched -> fetched.attributes())
                  .filter(
                      file -> file.nlink() > 0 && file.extras().getTreesList().contains(directory))
                  .map(Attributes::id)
                  .collect(Collectors.toSet()));
    }

    /** Returns the uncommitted growth of each file that has any. */
    private Map<InodeId, Long> uncommitted() throws ErrorCodeException {
      Map<InodeId, Long> bytes = new HashMap<>();
      for (Map.Entry<InodeId, Long> charged : new HashMap<>(grown).entrySet()) {
        InodeId inode = charged.getKey();
        FileAttributeView file = openFiles.apply(inode);
        Attributes committed = file == null ? null : namespace.lastKnown(inode);
        if (file == null || committed == null || committed.nlink() == 0) {
          grown.remove(inode, charged.getValue());
        } else {
          long more = file.withUncommitted(() -> committed).quotaBytes() - committed.quotaBytes();
          if (more != 0) {
            bytes.put(inode, more);
          }
        }
      }
      return bytes;
    }
  }
}
