package io.curvefs.client.pagecache;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BooleanSupplier;

/**
 * Keeps a reader from combining two versions of a file, if its open was served from a cache without
 * being revalidated. For example, with {@code open_cache}, a reader could otherwise get the first
 * half of a file from old cached pages, and the second half from the version that another host has
 * written since. Thread-safe.
 *
 * <p>Invariant: such a reader gets data and lengths only of the data version that the kernel had at
 * the open, and ESTALE otherwise. The error repeats until the file is opened again, because the
 * kernel hides a failed read-ahead and retries it. The next open sees the current file.
 */
public final class StaleReadGuard {
  private static final int UNREADABLE_MAX = 10_000;

  /** The default {@code attr_timeout}, which applies until a file can be leased. */
  private static final Duration UNLEASED_TIMEOUT = MetaOptions.DEFAULTS.attributeTimeout();

  private final NamespaceClient namespace;
  private final Scheduler scheduler;
  private final PageCache cache;
  private final PendingUploads pending;
  private final Set<InodeId> expiring = ConcurrentHashMap.newKeySet();

  /** Files whose data is gone, and whose cached names may therefore belong to other files now. */
  private final Cache<InodeId, Boolean> unreadable =
      Caffeine.newBuilder().maximumSize(UNREADABLE_MAX).executor(Runnable::run).build();

  /**
   * Reports which lengths the kernel was given for data that is still in other hosts' write-back
   * journals.
   */
  public interface PendingUploads {
    boolean isPending(Attributes file);

    /**
     * Returns whether the kernel was given the file's current length at the given data version,
     * while that length still included pending data.
     */
    boolean wasShownAt(long dataVersion, Attributes file);
  }

  public StaleReadGuard(
      NamespaceClient namespace, Scheduler scheduler, PageCache cache, PendingUploads pending) {
    this.namespace = namespace;
    this.scheduler = scheduler;
    this.cache = cache;
    this.pending = pending;
  }

  /**
   * Makes the kernel's attributes of changing files expire early, if the kernel sends no opens. The
   * next open(2) then requests the attributes and gets the new content, instead of an error.
   */
  public void start() {
    if (cache.kernel().skipsOpens()) {
      namespace.limitTimeoutUntilLeased(UNLEASED_TIMEOUT);
      namespace.addChangeListener(
          inode -> {
            if (!cache.versions().versionsOf(inode).equals(CachedVersions.NOTHING)) {
              cache.invalidateAttributes(inode);
            }
          });
    }
  }

  /** Records attributes that are about to be returned to the kernel. */
  public void recordAttributes(Attributes now) {
    cache.versions().recordAttributes(now);
    InodeId inode = now.id();
    if (cache.kernel().skipsOpens()
        && now.isRegular()
        && namespace.awaitsLease(now)
        && expiring.add(inode)) {
      scheduler.after(UNLEASED_TIMEOUT).execute(() -> expire(inode));
    }
  }

  private void expire(InodeId inode) {
    expiring.remove(inode);
    cache.invalidateAttributes(inode);
  }

  /** Fails if a handle must not read the file at the version of these attributes. */
  public void check(CachedHandle open, Attributes now) throws ErrorCodeException {
    if (open.isOutdatedBy(now)) {
      throw changed(now.id());
    }
  }

  /**
   * Like {@link #check}, for a kernel that sends no opens. A failure also invalidates the kernel's
   * attributes. The next open(2) therefore requests them, which drops the pages and ends the error.
   */
  public void checkUnopened(Attributes now) throws ErrorCodeException {
    CachedVersions cached = cache.versions().versionsOf(now.id());
    long version = now.dataVersion();
    long length = cached.lastLength();
    if (!cached.hasPagesOtherThan(version)
        && (length == version || length == CachedVersions.NONE)) {
      return;
    }
    // A new version is no conflict if it only comes from the progress of another host's upload: the
    // kernel has no pages of other versions, and the file still has the pending length that the
    // kernel was given.
    if (cached.hasPagesOtherThan(length) || !pending.wasShownAt(length, now)) {
      cache.invalidateAttributes(now.id());
      throw changed(now.id());
    }
    if (!pending.isPending(now)) {
      cache.versions().restore(now.id(), version, version);
    }
  }

  /**
   * Like {@link NamespaceClient#attributes}. If that takes a request, the response verifies the
   * earlier opens of the same version, so that their readers can follow a file that grows later.
   */
  public Attributes attributesOfOpenFile(InodeId inode) throws ErrorCodeException {
    CachedFile file = cache.find(inode);
    List<CachedHandle> earlier =
        file == null
                || !namespace.cachePolicy().cachesUnleasedOpens()
                || namespace.hasValidAttributes(inode)
            ? List.of()
            : file.unverifiedHandles();
    if (file == null || earlier.isEmpty()) {
      return namespace.attributes(inode);
    }
    Attributes fetched = namespace.freshAttributes(inode);
    file.onVerified(earlier, fetched.dataVersion());
    return fetched;
  }

  private static ErrorCodeException changed(InodeId inode) {
    return new ErrorCodeException(
        ErrorCode.ESTALE, "another host has changed inode " + inode + ": open it again");
  }

  /** Like {@link #check}, for the length that a reader has requested. */
  public void checkLength(CachedHandle open) throws ErrorCodeException {
    if (open.isUnverified) {
      check(open, cache.reported(attributesOfOpenFile(open.file().inode)));
    }
  }

  /** Fails once after a file was unreadable, so that the kernel looks its path up again. */
  public void beforeOpen(InodeId inode) throws ErrorCodeException {
    if (unreadable.asMap().remove(inode) != null) {
      throw new ErrorCodeException(ErrorCode.ESTALE);
    }
  }

  /**
   * Returns the error for a failed read. If the file was removed, or is an import whose object has
   * changed, that is ESTALE, and the next open does not use the caches that led to it.
   */
  public ErrorCodeException onReadFailed(InodeId inode, ErrorCodeException failure) {
    boolean isRemoved = failure.errorCode() == ErrorCode.ENOENT;
    if (!isRemoved && failure.errorCode() != ErrorCode.ESTALE) {
      return failure;
    }
    if (cache.kernel().skipsOpens() || namespace.cachePolicy().cachesUnleasedOpens()) {
      namespace.expire(inode);
      unreadable.put(inode, true);
      cache.invalidateAttributes(inode);
    }
    return isRemoved
        ? new ErrorCodeException(ErrorCode.ESTALE, "another host has removed inode " + inode)
        : failure;
  }

  /**
   * Fails with ESTALE for a file that has been removed and is not in use here, if the kernel sends
   * no opens. Nothing would keep the file's data from being deleted while a new reader uses it. The
   * error makes the kernel look up the path again.
   */
  public void checkLinked(Attributes file, BooleanSupplier isInUse) throws ErrorCodeException {
    if (cache.kernel().skipsOpens()
        && file.isRegular()
        && file.nlink() == 0
        && !isInUse.getAsBoolean()) {
      throw new ErrorCodeException(ErrorCode.ESTALE);
    }
  }
}
