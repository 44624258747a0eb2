package io.curvefs.client.quota;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.curvefs.client.file.FileAttributeView;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.FetchedAttributes;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.session.RpcFutures;
import io.curvefs.client.meta.usage.FileSystemUsage;
import io.curvefs.client.meta.usage.QuotaClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.posix.QuotaOwners;
import io.curvefs.posix.UsageAccounting;
import io.curvefs.proto.CreateOrBuilder;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeExtras;
import io.curvefs.proto.Quota;
import io.curvefs.proto.QuotaOwner;
import io.curvefs.proto.QuotaUse;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.SetAttributesOrBuilder;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Enforces the quotas of directories, users and groups on this mount's writes and creates. Adds
 * local growth to the usage reported by the metaservers, and refreshes that usage in the background
 * every second while it grows. An operation waits for a refresh only under a quota that was idle,
 * after a change of settings, or before it is rejected. Sends no requests outside trees with a
 * quota, unless the file system has quotas of owners. Thread-safe.
 */
public final class QuotaEnforcer {
  private static final Logger log = LoggerFactory.getLogger(QuotaEnforcer.class);

  private static final long FRESH_NANOS = TimeUnit.SECONDS.toNanos(1);

  /** Older usage is not relied on. Exceeds the age that it reaches while a tree keeps growing. */
  private static final long IDLE_NANOS = TimeUnit.SECONDS.toNanos(5);

  /** For an owner without a limit, whose new quota is announced as a change of settings. */
  private static final long UNLIMITED_FRESH_NANOS = TimeUnit.SECONDS.toNanos(60);

  private static final int SETGID = 02000;

  /** The most refreshes that one operation waits for. */
  private static final int WAITS_MAX = 4;

  /**
   * Timeout of a usage query. Writes continue with the last known usage while a Raft group is
   * unresponsive.
   */
  private static final Duration QUERY_TIMEOUT = Duration.ofSeconds(2);

  private static final int QUOTAS_MAX = 10_000;

  private final NamespaceClient namespace;
  private final MetaClient meta;
  private final Function<InodeId, @Nullable FileAttributeView> openFiles;
  private final Executor refreshes;
  private final LongSupplier nanoClock;

  private final Cache<QuotaScope, QuotaState> states =
      Caffeine.newBuilder().maximumSize(QUOTAS_MAX).build();

  /**
   * When the settings last changed, as {@link NamespaceClient#beginCall}. What is older is reread.
   */
  private volatile long settingsSequence;

  /** Inodes whose reread has timed out. Another attempt would delay every write in an outage. */
  private final Set<InodeId> unanswered =
      Collections.newSetFromMap(
          Caffeine.newBuilder().maximumSize(QUOTAS_MAX).<InodeId, Boolean>build().asMap());

  /**
   * Creates the enforcer.
   *
   * @param openFiles finds a file that may have uncommitted data
   */
  public QuotaEnforcer(
      NamespaceClient namespace,
      MetaClient meta,
      Function<InodeId, @Nullable FileAttributeView> openFiles) {
    this(namespace, meta, openFiles, meta.quotaRefreshes(), meta.scheduler()::nanoTime);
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
    meta.onSettings(
        () -> {
          settingsSequence = namespace.beginCall();
          unanswered.clear();
          return CompletableFuture.completedFuture(null);
        });
  }

  /** Charges an inode that is about to be created. */
  public void chargeCreate(CreateOrBuilder create) throws ErrorCodeException {
    InodeId parent = new InodeId(create.getParent());
    Attributes directory = find(parent);
    if (directory == null) {
      return;
    }
    if (!create.hasSnapshot()) {
      int gid = (directory.mode() & SETGID) != 0 ? directory.gid() : create.getGid();
      chargeOwners(ownersOf(create.getUid(), gid, InodeExtras.getDefaultInstance()), 0, 1, null);
    }
    charge(directory.extras().getTreesList(), 0, 1, null);
  }

  /** Charges inodes and their bytes that are about to be created to the quotas of a directory. */
  public void chargeCreate(InodeId parent, long bytes, int inodes) throws ErrorCodeException {
    charge(treesOf(parent), bytes, inodes, null);
  }

  /** Charges inodes that are about to be created or restored in a directory. */
  void chargeAll(InodeId parent, List<Inode> inodes) throws ErrorCodeException {
    long total = 0;
    Map<QuotaOwner, long[]> sums = new LinkedHashMap<>();
    for (Inode inode : inodes) {
      long bytes = UsageAccounting.bytes(inode.getType(), inode.getLength(), inode.getExtras());
      total += bytes;
      for (QuotaOwner owner : ownersOf(inode.getUid(), inode.getGid(), inode.getExtras())) {
        long[] bytesAndInodes = sums.computeIfAbsent(owner, absent -> new long[2]);
        bytesAndInodes[0] += bytes;
        bytesAndInodes[1]++;
      }
    }
    for (Map.Entry<QuotaOwner, long[]> sum : sums.entrySet()) {
      stateOf(sum.getKey()).charge(sum.getValue()[0], (int) sum.getValue()[1], null);
    }
    chargeCreate(parent, total, inodes.size());
  }

  /** Whether any quota would cover the inodes in the directory. */
  boolean covers(InodeId directory, List<Inode> inodes) throws ErrorCodeException {
    for (Inode inode : inodes) {
      if (hasLimitedOwner(inode)) {
        return true;
      }
    }
    return !treesOf(directory).isEmpty();
  }

  private boolean hasLimitedOwner(Inode inode) throws ErrorCodeException {
    for (QuotaOwner owner : ownersOf(inode.getUid(), inode.getGid(), inode.getExtras())) {
      if (stateOf(owner).hasLimit()) {
        return true;
      }
    }
    return false;
  }

  /** Charges a file's growth, if any, before it is extended to {@code end}. */
  public void chargeGrowth(FileAttributeView file, long end) throws ErrorCodeException {
    if (mayBeLimited(file.inode())) {
      chargeGrowth(file.withUncommitted(() -> namespace.lastKnown(file.inode())), end);
    }
  }

  /** Like {@link #chargeGrowth(FileAttributeView, long)}, for a file without uncommitted data. */
  public void chargeGrowth(InodeId file, long end) throws ErrorCodeException {
    if (mayBeLimited(file)) {
      chargeGrowth(namespace.lastKnown(file), end);
    }
  }

  private boolean mayBeLimited(InodeId inode) throws ErrorCodeException {
    Attributes file = find(inode);
    return file != null
        && (file.extras().getTreesCount() > 0 || meta.fileSystem().getOwnerQuotas());
  }

  private void chargeGrowth(Attributes file, long end) throws ErrorCodeException {
    long more = end - file.quotaBytes();
    if (more > 0) {
      chargeOwners(ownersOf(file.uid(), file.gid(), file.extras()), more, 0, file.id());
      charge(file.extras().getTreesList(), more, 0, file.id());
    }
  }

  /**
   * Charges an inode to the user or group that a change is about to give it. A change that only
   * root can make may exceed their quotas, as on ext4: mv(1) ignores its failure, and removes the
   * source all the same.
   */
  public void chargeOwnerChange(SetAttributesOrBuilder set) throws ErrorCodeException {
    chargeOwnerChange(set, /* rootMayExceed= */ true);
  }

  private void chargeOwnerChange(SetAttributesOrBuilder set, boolean rootMayExceed)
      throws ErrorCodeException {
    if (!(set.hasUid() || set.hasGid()) || !meta.fileSystem().getOwnerQuotas()) {
      return;
    }
    InodeId id = new InodeId(set.getInode());
    Attributes inode = withUncommitted(namespace.attributes(id));
    List<QuotaOwner> gaining =
        new ArrayList<>(
            ownersOf(
                set.hasUid() ? set.getUid() : inode.uid(),
                set.hasGid() ? set.getGid() : inode.gid(),
                inode.extras()));
    gaining.removeAll(ownersOf(inode.uid(), inode.gid(), inode.extras()));
    boolean needsRoot = inode.uid() == 0 || (set.hasUid() && set.getUid() != inode.uid());
    if (rootMayExceed && needsRoot) {
      for (QuotaOwner owner : gaining) {
        stateOf(owner).chargeEvenIfFull(inode.quotaBytes(), id);
      }
    } else {
      chargeOwners(gaining, inode.quotaBytes(), 1, id);
    }
  }

  /** Charges a directory to the user and group of the attributes that a batch gives it. */
  void chargeOwnerChange(InodeId directory, Inode wanted) throws ErrorCodeException {
    if (hasLimitedOwner(wanted)) {
      chargeOwnerChange(
          SetAttributes.newBuilder()
              .setInode(directory.value())
              .setUid(wanted.getUid())
              .setGid(wanted.getGid()),
          /* rootMayExceed= */ false);
    }
  }

  /** Returns how many more bytes the quota of a user or group allows. */
  long freeBytes(QuotaOwner owner) throws ErrorCodeException {
    QuotaUse use = new QuotaScope.Owner(owner).fetch(new QuotaClient(meta), QUERY_TIMEOUT);
    return remaining(use.getQuota().getBytesMax(), use.getBytes());
  }

  private Attributes withUncommitted(Attributes committed) throws ErrorCodeException {
    FileAttributeView file = openFiles.apply(committed.id());
    return file == null ? committed : file.withUncommitted(() -> committed);
  }

  /** Returns those owners of an inode that may have a quota. */
  private List<QuotaOwner> ownersOf(int uid, int gid, InodeExtras extras) {
    return meta.fileSystem().getOwnerQuotas()
        ? QuotaOwners.of(uid, gid, extras).stream().filter(QuotaOwners::canBeLimited).toList()
        : List.of();
  }

  private void chargeOwners(List<QuotaOwner> owners, long bytes, int inodes, @Nullable InodeId file)
      throws ErrorCodeException {
    for (QuotaOwner owner : owners) {
      stateOf(owner).charge(bytes, inodes, file);
    }
  }

  private QuotaState stateOf(QuotaOwner owner) {
    return states.get(new QuotaScope.Owner(owner), QuotaState::new);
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

  private InodeExtras extrasOf(InodeId inode) throws ErrorCodeException {
    Attributes found = find(inode);
    return found == null ? InodeExtras.getDefaultInstance() : found.extras();
  }

  /**
   * Returns null if the inode is gone: the kernel or a process can hold it longer than this mount
   * caches its attributes.
   */
  private @Nullable Attributes find(InodeId inode) throws ErrorCodeException {
    try {
      long settings = settingsSequence;
      if (!namespace.mayPredate(inode, settings) || unanswered.contains(inode)) {
        return namespace.lastKnown(inode);
      }
      Attributes found = namespace.freshAttributesOrLast(inode, QUERY_TIMEOUT);
      if (namespace.mayPredate(inode, settings)) {
        unanswered.add(inode);
      }
      return found;
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOENT) {
        throw e;
      }
      return null; // the operation itself will fail with ENOENT
    }
  }

  private void charge(List<Long> directories, long bytes, int inodes, @Nullable InodeId file)
      throws ErrorCodeException {
    for (long directory : directories) {
      states.get(new QuotaScope.Directory(directory), QuotaState::new).charge(bytes, inodes, file);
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
  private final class QuotaState {
    private final QuotaScope scope;

    /** The {@link #settingsSequence} at the start of the last refresh that has ended. */
    @GuardedBy("this")
    private long settingsSeen = -1;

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

    QuotaState(QuotaScope scope) {
      this.scope = scope;
    }

    boolean hasLimit() throws ErrorCodeException {
      charge(0, 0, null); // fetches the limit if necessary
      synchronized (this) {
        return !isUnlimited();
      }
    }

    @GuardedBy("this")
    private boolean isUnlimited() {
      return quota.getBytesMax() == 0 && quota.getInodesMax() == 0;
    }

    void charge(long bytes, int inodes, @Nullable InodeId file) throws ErrorCodeException {
      boolean isConfirmed = false; // by a refresh that began during this call
      for (int waits = 0; ; waits++) {
        CompletableFuture<Boolean> awaited;
        synchronized (this) {
          long age = nanoClock.getAsLong() - refreshedAt;
          boolean needsNoUsage =
              scope instanceof QuotaScope.Owner && isUnlimited() && !hasRefreshFailed;
          boolean isUsable =
              hasRefreshFailed
                  || waits > 1
                  || (settingsSeen == settingsSequence
                      && (age < IDLE_NANOS || needsNoUsage || waits > 0));
          if (isUsable && fits(bytes, inodes, bytesUsed, inodesUsed)) {
            if (age >= (needsNoUsage ? UNLIMITED_FRESH_NANOS : FRESH_NANOS)) {
              startRefresh(false); // first, so that this charge is added to its result
            }
            add(bytes, inodes, file);
            return;
          }
          boolean mayFit =
              !hasRefreshFailed
                  && fits(bytes, inodes, bytesUsed - recentBytes, inodesUsed - recentInodes);
          if ((isUsable && isConfirmed && !mayFit) || waits == WAITS_MAX) {
            throw new ErrorCodeException(scope.refusal());
          }
          isConfirmed = running == null || waits > 0;
          awaited = startRefresh(true);
        }
        RpcFutures.await(meta.scheduler(), awaited);
      }
    }

    void chargeEvenIfFull(long bytes, InodeId file) throws ErrorCodeException {
      charge(0, 0, null); // starts the refreshes, which also prune the grown files
      synchronized (this) {
        add(bytes, 1, file);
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
      long settings = settingsSequence;
      try {
        // First, so that data committed meanwhile is not missed.
        Map<InodeId, Long> files = uncommitted();
        if (mayReject) {
          dropDeparted(files);
        }
        long uncommitted = files.values().stream().mapToLong(Long::longValue).sum();
        QuotaUse committed = scope.fetch(new QuotaClient(meta), QUERY_TIMEOUT);
        use = committed.toBuilder().setBytes(committed.getBytes() + uncommitted).build();
      } catch (ErrorCodeException e) {
        log.warn(
            "cannot refresh the quota usage of {}; enforcing the quota with stale usage: {}",
            scope,
            e.getMessage());
      } finally {
        endRefresh(use, settings);
      }
      return use != null;
    }

    private synchronized void endRefresh(@Nullable QuotaUse use, long settings) {
      settingsSeen = settings;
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
      Set<InodeId> staying = new HashSet<>();
      for (FetchedAttributes fetched : meta.reads().inodes(files.keySet(), QUERY_TIMEOUT)) {
        Attributes file = fetched.attributes();
        if (file.nlink() > 0 && (scope.covers(file) || isGaining(file))) {
          staying.add(file.id());
        }
      }
      files.keySet().retainAll(staying);
    }

    /** Whether the file's next commit will give it to this owner. */
    private boolean isGaining(Attributes file) throws ErrorCodeException {
      return scope instanceof QuotaScope.Owner && scope.covers(withUncommitted(file));
    }

    private long bytesOf(Attributes file) {
      return scope.covers(file) ? file.quotaBytes() : 0;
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
          long more = bytesOf(file.withUncommitted(() -> committed)) - bytesOf(committed);
          if (more != 0) {
            bytes.put(inode, more);
          }
        }
      }
      return bytes;
    }
  }
}
