package io.curvefs.client.vfs;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.StateRecord;
import io.curvefs.client.vfs.PathWalkDentryTracker.Dentry;
import io.curvefs.client.vfs.PathWalkDentryTracker.DentryKey;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Resolves names for the kernel, and extends close-to-open consistency from inodes to paths.
 *
 * <p>The kernel caches directory entries, so an open can reach an inode through a name that another
 * host has since given to something else. {@link #validate} therefore checks every cached entry
 * that leads to the inode, which costs no request while a lease covers it. If one is stale, the
 * open fails with ESTALE and Linux walks the path again, but only once. For that retry to succeed,
 * each ESTALE starts a <i>retry period</i> for the whole mount, in which names without a lease are
 * looked up at the metaserver, are not cached by the kernel, and keep their file open briefly.
 *
 * <p>Thread ids only shorten a wait: in its own pid namespace a mount sees 0 for every caller.
 * Thread-safe.
 */
public final class CloseToOpenNameResolver {
  /** Long enough for a path walk on a slow cluster. */
  public static final Duration RETRY_PERIOD = Duration.ofSeconds(10);

  /** NAME_MAX of Linux. */
  private static final int NAME_BYTES_MAX = 255;

  /** Maximum lookup attempts for a file that other mounts keep replacing. */
  private static final int LOOKUPS_MAX = 100;

  private final QueuedLookupDetector queuedLookups = new QueuedLookupDetector();
  private final NamespaceClient namespace;
  private final AttributeSource source;
  private final OpenRetryInodeHolds lookedUp;
  private final RetryingThreads retrying;
  private volatile long retryPeriodEnd = System.nanoTime();
  private volatile @Nullable KernelDentryAccess kernel;

  /** Supplies attributes as this mount reports them. */
  @FunctionalInterface
  interface AttributeSource {
    Attributes attributes(InodeId inode) throws ErrorCodeException;
  }

  /** Removes an entry from the kernel's cache. */
  @FunctionalInterface
  public interface EntryInvalidator {
    /**
     * Waits for a short time at most: the kernel may need a lock that the caller's request holds.
     *
     * @return whether the entry is gone
     */
    boolean invalidate(InodeId parent, ByteString name);
  }

  private record KernelDentryAccess(PathWalkDentryTracker dentries, EntryInvalidator invalidator) {}

  CloseToOpenNameResolver(NamespaceClient namespace, AttributeSource source) {
    this.namespace = namespace;
    this.source = source;
    this.lookedUp = new OpenRetryInodeHolds(namespace);
    this.retrying = new RetryingThreads(namespace.state());
    if (!retrying.all().isEmpty()) {
      startRetryPeriod();
    }
  }

  /** Starts tracking the entries that the kernel caches, unless opens may be that stale anyway. */
  public void track(EntryInvalidator invalidator) {
    MetaOptions options = namespace.options();
    if (options.openCache().compareTo(options.entryTimeout()) < 0) {
      int sizeMax = Math.max(options.knownFiles(), MetaOptions.KNOWN_FILES);
      PathWalkDentryTracker dentries =
          new PathWalkDentryTracker(
              options.entryTimeout(), sizeMax, System::nanoTime, namespace.state());
      // The id 0 would exempt every caller.
      dentries.inherit(retrying.all().stream().filter(id -> id != 0).collect(Collectors.toSet()));
      kernel = new KernelDentryAccess(dentries, invalidator);
    } else {
      namespace.state().inherited(RecordKind.KERNEL_DENTRY).forEach(StateRecord::remove);
    }
  }

  /** See {@link PathWalkClock#observe}. */
  public void observeRequests(long oldestStart) {
    KernelDentryAccess tracked = kernel;
    if (tracked != null) {
      tracked.dentries.walkClock.observe(oldestStart);
    }
  }

  /** Returns the inode that a name resolves to, possibly from the cache. */
  InodeId child(InodeId parent, ByteString name) throws ErrorCodeException {
    if (name.size() > NAME_BYTES_MAX) {
      throw new ErrorCodeException(ErrorCode.ENAMETOOLONG);
    }
    return namespace.child(parent, name);
  }

  /**
   * Serves a lookup; {@link #mayCache} follows.
   *
   * @param thread the caller's thread id, or 0 if unknown
   * @throws ErrorCodeException ENOENT if there is no such name; ESTALE if the path to the directory
   *     is stale, so that the name may exist where the path leads now
   */
  public Attributes lookup(InodeId parent, ByteString name, int thread) throws ErrorCodeException {
    queuedLookups.observe(parent, name);
    try {
      return find(parent, name);
    } catch (ErrorCodeException e) {
      if (e.errorCode() == ErrorCode.ENOENT && mayHaveUsedStalePath(parent, thread)) {
        throw new ErrorCodeException(ErrorCode.ESTALE);
      }
      throw e;
    }
  }

  private boolean mayHaveUsedStalePath(InodeId directory, int thread) throws ErrorCodeException {
    List<Dentry> stale = dropStaleEntries(directory, thread);
    if (thread != 0) {
      return !stale.isEmpty();
    }
    if (stale.isEmpty()) {
      return queuedLookups.mayHaveBeenQueued(directory);
    }
    queuedLookups.expectRetry(directory, stale.stream().map(dentry -> dentry.name).toList());
    return true;
  }

  private Attributes find(InodeId parent, ByteString name) throws ErrorCodeException {
    if (!isRetryPeriod() || namespace.isLeased(parent, name) || name.size() > NAME_BYTES_MAX) {
      InodeId cached = child(parent, name);
      try {
        Attributes found = source.attributes(cached);
        if (found.nlink() > 0) {
          return found;
        }
      } catch (ErrorCodeException e) {
        if (e.errorCode() != ErrorCode.ENOENT) {
          throw e;
        }
      }
    }
    return lookupAndHold(parent, name);
  }

  /** Looks a name up at the metaserver; its file stays available for the open that follows. */
  Attributes lookupAndHold(InodeId parent, ByteString name) throws ErrorCodeException {
    for (int attempts = 1; ; attempts++) {
      InodeId child = namespace.fetchChild(parent, name);
      try {
        lookedUp.hold(namespace.attributes(child));
        return source.attributes(child);
      } catch (ErrorCodeException e) {
        if (e.errorCode() != ErrorCode.ENOENT || attempts == LOOKUPS_MAX) {
          throw e;
        }
      }
    }
  }

  /** The attributes of a symbolic link, even if it was removed just after its lookup. */
  Attributes link(InodeId inode) throws ErrorCodeException {
    Attributes held = lookedUp.held(inode);
    return held != null ? held : namespace.attributes(inode);
  }

  /** Whether the kernel may cache an entry that it is about to get. If so, the entry is tracked. */
  public boolean mayCache(InodeId parent, ByteString name, Attributes child) {
    boolean cached = !isRetryPeriod() || namespace.isLeased(parent, name);
    KernelDentryAccess tracked = kernel;
    if (tracked != null && (child.isRegular() || namespace.options().validatesWholePaths())) {
      DentryKey key = new DentryKey(parent, name);
      if (cached) {
        tracked.dentries.add(key, child.id(), namespace.versionWithName(parent, name, child));
      } else {
        tracked.dentries.addUncached(key, child.id());
      }
    }
    return cached;
  }

  /** This mount has removed a name. */
  public void removed(InodeId parent, ByteString name) {
    KernelDentryAccess tracked = kernel;
    if (tracked != null) {
      tracked.dentries.remove(new DentryKey(parent, name));
    }
  }

  /** This mount has renamed or exchanged entries; the kernel moves its cached ones along. */
  public void renamed(
      InodeId parent, ByteString name, InodeId newParent, ByteString newName, boolean exchanged) {
    KernelDentryAccess tracked = kernel;
    if (tracked == null) {
      return;
    }
    DentryKey from = new DentryKey(parent, name);
    DentryKey to = new DentryKey(newParent, newName);
    InodeId moved = tracked.dentries.remove(from);
    InodeId replaced = tracked.dentries.remove(to);
    if (moved != null) {
      tracked.dentries.add(to, moved, 0);
    }
    if (replaced != null && exchanged) {
      tracked.dentries.add(from, replaced, 0);
    }
  }

  /**
   * Checks that the kernel has not reached an inode through a stale entry.
   *
   * @param thread the caller's thread id, or 0 if unknown
   * @throws ErrorCodeException ESTALE if it may have
   */
  public void validate(InodeId inode, int thread) throws ErrorCodeException {
    if (!dropStaleEntries(inode, thread).isEmpty()) {
      throw new ErrorCodeException(ErrorCode.ESTALE);
    }
  }

  /** Invalidates and returns the stale entries that lead to an inode. */
  private List<Dentry> dropStaleEntries(InodeId inode, int thread) throws ErrorCodeException {
    KernelDentryAccess tracked = kernel;
    if (tracked == null) {
      return List.of();
    }
    List<Dentry> stale = new ArrayList<>();
    for (Dentry dentry : tracked.dentries.leadingTo(inode)) {
      if (!dentry.isRetriedBy(thread)
          && !namespace.resolvesTo(
              dentry.name.parent(), dentry.name.name(), dentry.child, dentry.childVersion)) {
        stale.add(dentry);
      }
    }
    if (stale.isEmpty()) {
      return stale;
    }
    stale.forEach(tracked.dentries::reportingStale);
    startRetryPeriod();
    for (Dentry dentry : stale) {
      if (tracked.dentries.isCached(dentry)
          && tracked.invalidator.invalidate(dentry.name.parent(), dentry.name.name())) {
        tracked.dentries.dropped(dentry);
      }
    }
    letRetryPass(tracked.dentries, stale, thread);
    return stale;
  }

  /**
   * Lets the kernel's retry pass validation. The retry can legitimately reach the same inode: by
   * its new name, from a working directory or through /proc/PID/fd. It must not fail again, while
   * other callers that used the stale entry must still fail. A caller without a thread id waits
   * until the entry is no longer checked.
   */
  private static void letRetryPass(PathWalkDentryTracker dentries, List<Dentry> stale, int thread) {
    if (thread != 0) {
      stale.forEach(dentry -> dentry.retriedBy(thread));
    } else {
      dentries.retire(stale);
    }
  }

  /**
   * To be called before any request fails with ESTALE.
   *
   * @param thread the caller's thread id, or 0 if unknown
   */
  public void expectRetry(int thread) {
    startRetryPeriod();
    retrying.add(thread);
  }

  /** Whether an open may be the retry after an ESTALE. Call it once for each open. */
  public boolean isRetry(int thread) {
    return retrying.take(thread);
  }

  private void startRetryPeriod() {
    retryPeriodEnd = System.nanoTime() + RETRY_PERIOD.toNanos();
  }

  private boolean isRetryPeriod() {
    return retryPeriodEnd - System.nanoTime() > 0;
  }
}
