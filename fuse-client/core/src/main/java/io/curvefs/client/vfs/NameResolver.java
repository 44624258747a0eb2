package io.curvefs.client.vfs;

import com.google.protobuf.ByteString;
import io.curvefs.client.file.prefetch.DirectoryPrefetcher;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.LeasedEntry;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.MetadataCachePolicy;
import io.curvefs.client.meta.lease.KernelNameTracker;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.state.MountState;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.time.Scheduler;
import java.io.InterruptedIOException;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * Resolves names for the kernel, and decides how long it may cache them.
 *
 * <p>Invariant: once a change to a name has returned, no call that starts later on any host
 * resolves the old name. A lookup is answered under a lease or by the leader, and the kernel caches
 * only {@linkplain NamespaceClient#pinName pinned} names, which the leader does not change before
 * they have expired. {@link MetadataCachePolicy} lists the options that relax this. {@link
 * SnapshotCachePolicy} keeps the invariant for the names inside snapshots.
 *
 * <p>A call that overlaps a change can find its inode gone after the lookup. It gets ESTALE, and
 * Linux walks the path again, but only once. Each ESTALE therefore starts a <i>retry period</i>, in
 * which names without a lease keep their inode available briefly. If the retry fails too, it gets
 * ENOENT, as it would on a local file system. Thread-safe.
 *
 * <p>Linux does not retry {@code fstat}, or the last lookup of a call that creates a name, so in a
 * removed directory those get a link count of 0 and ENOENT. A retry can still fail with ESTALE if
 * the name has become a symbolic link or a special file, or if the mount cannot see the groups that
 * would grant access, or if it loses a second race with a removal after the retry period.
 */
public final class NameResolver {
  /**
   * Names are pinned in a directory that has been unchanged for this long, so that changes in an
   * active directory do not wait, or sooner in {@link PrivateDirectories}. Consistency depends
   * neither on this period nor on the wall clock.
   */
  private static final long QUIET_SECONDS = 10;

  /** A subdirectory of this age is pinned in any directory, because it may lead to a dataset. */
  private static final long QUIET_SUBDIRECTORY_SECONDS = 60;

  /** NAME_MAX of Linux. */
  private static final int NAME_BYTES_MAX = 255;

  /** Maximum lookup attempts for a file that other mounts keep replacing. */
  private static final int LOOKUPS_MAX = 100;

  private final NamespaceClient namespace;
  private final Scheduler scheduler;
  private final AttributeSource source;
  private final DirectoryPrefetcher code;
  private final KernelNodes nodes;
  private final SnapshotCachePolicy snapshots;
  private final AttributeCachePolicy attributePolicy;
  private final PendingDataLog pendingLog;
  private final WritebackSelector writeback;
  private final OpenRetryInodeHolds lookedUp;
  private final RetryingThreads retrying;
  private final PrivateDirectories privateDirectories;

  /** Supplies attributes as this mount reports them. */
  @FunctionalInterface
  interface AttributeSource {
    Attributes attributes(InodeId inode) throws ErrorCodeException;
  }

  /** Decides how long the kernel may cache the entries of one directory. */
  @FunctionalInterface
  public interface EntryTimeouts {
    /**
     * Returns the timeout, which starts now: nothing that can block may precede the reply.
     *
     * @param listed the entry, if a listing has just found it to be leased
     */
    Duration grant(ByteString name, Attributes child, @Nullable LeasedEntry listed);

    default Duration grant(ByteString name, Attributes child) {
      return grant(name, child, null);
    }
  }

  NameResolver(
      NamespaceClient namespace,
      MountState state,
      Scheduler scheduler,
      AttributeSource source,
      DirectoryPrefetcher code,
      KernelNodes nodes,
      SnapshotCachePolicy snapshots,
      AttributeCachePolicy attributePolicy,
      PendingDataLog pendingLog,
      WritebackSelector writeback,
      PrivateDirectories privateDirectories) {
    this.privateDirectories = privateDirectories;
    this.namespace = namespace;
    this.scheduler = scheduler;
    this.source = source;
    this.code = code;
    this.nodes = nodes;
    this.snapshots = snapshots;
    this.attributePolicy = attributePolicy;
    this.pendingLog = pendingLog;
    this.writeback = writeback;
    this.lookedUp = new OpenRetryInodeHolds(namespace, state, scheduler);
    this.retrying = new RetryingThreads(state, scheduler::nanoTime);
  }

  /** Returns the inode that a name resolves to, possibly from the cache. */
  public InodeId child(InodeId parent, ByteString name) throws ErrorCodeException {
    if (name.size() > NAME_BYTES_MAX) {
      throw new ErrorCodeException(ErrorCode.ENAMETOOLONG);
    }
    return namespace.child(parent, name);
  }

  /**
   * Serves a lookup.
   *
   * @throws ErrorCodeException ENOENT if there is no such name
   */
  public Attributes lookup(InodeId parent, ByteString name) throws ErrorCodeException {
    Attributes found = resolve(parent, name);
    if (!found.isDirectory()) {
      privateDirectories.onFileLookup(parent, found.id());
    }
    if (found.isRegular()) {
      code.onName(parent, name, found.id());
      pendingLog.onName(parent, name, found);
      writeback.onLookup(parent, name, found);
    }
    return found;
  }

  private Attributes resolve(InodeId parent, ByteString name) throws ErrorCodeException {
    if (!retrying.isRetryPeriod()
        || namespace.isLeased(parent, name)
        || name.size() > NAME_BYTES_MAX) {
      long start = namespace.beginCall();
      InodeId cached = child(parent, name);
      try {
        attributePolicy.beforeLookupReply(cached, start);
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
  public Attributes lookupAndHold(InodeId parent, ByteString name) throws ErrorCodeException {
    for (int attempts = 1; ; attempts++) {
      long start = namespace.beginCall();
      InodeId child = namespace.fetchChild(parent, name);
      try {
        attributePolicy.beforeLookupReply(child, start);
        Attributes found = namespace.attributes(child);
        lookedUp.hold(found);
        writeback.onLookup(parent, name, found);
        if (!found.isRegular() && areNamesCurrent()) {
          namespace.keepAfterRemoval(found);
        }
        return source.attributes(child);
      } catch (ErrorCodeException e) {
        if (e.errorCode() != ErrorCode.ENOENT || attempts == LOOKUPS_MAX) {
          throw e;
        }
      }
    }
  }

  /**
   * Looks up "." or ".." in a directory, or "." of any inode. The kernel uses this to resolve a
   * file handle (open_by_handle_at(2)) whose inode it has evicted.
   *
   * @throws ErrorCodeException ENOENT if the inode has no links left
   */
  public Attributes lookupDots(InodeId inode, boolean dotDot) throws ErrorCodeException {
    Attributes found = namespace.freshAttributes(inode);
    if (found.nlink() == 0) {
      throw new ErrorCodeException(ErrorCode.ENOENT);
    }
    boolean stays =
        !dotDot || !found.isDirectory() || inode.equals(nodes.inodeOf(KernelNodes.ROOT));
    return source.attributes(stays ? inode : new InodeId(found.parent()));
  }

  /**
   * Invalidates a cached entry that proved stale, so that the next {@link #lookup} queries the
   * metaserver.
   */
  public void invalidateName(InodeId parent, ByteString name) {
    namespace.invalidateName(parent, name);
  }

  /** Returns the target of a symbolic link, even if it was removed just after its lookup. */
  public ByteString readLink(InodeId inode) throws ErrorCodeException {
    Attributes held = lookedUp.held(inode);
    Attributes attributes = held != null ? held : namespace.attributes(inode);
    if (attributes.type() != FileType.SYMLINK) {
      throw new ErrorCodeException(ErrorCode.EINVAL);
    }
    return attributes.symlinkTarget();
  }

  /**
   * Returns the timeouts for one reply to the kernel.
   *
   * @param parentNode see {@link KernelNodes}
   * @param now the wall clock time
   * @param noOpen whether the kernel skips opens, so that no name needs to be current
   */
  public EntryTimeouts entryTimeouts(long parentNode, Timestamp now, boolean noOpen) {
    InodeId parent = nodes.inodeOf(parentNode);
    MetaOptions options = namespace.options();
    Duration pinned =
        options.entryTimeout().compareTo(KernelNameTracker.TIMEOUT_MAX) < 0
            ? options.entryTimeout()
            : KernelNameTracker.TIMEOUT_MAX;
    Attributes leased = namespace.leasedAttributes(parent);
    boolean isQuiet = leased != null && age(leased, now) > QUIET_SECONDS;
    boolean isImmutable = !noOpen && leased != null && snapshots.isComplete(leased);
    Runnable onPin = () -> nodes.onPin(parentNode);
    return (name, child, listed) -> {
      writeback.onLookup(parent, name, child);
      if (isImmutable && snapshots.mayKeepName(child)) {
        return SnapshotCachePolicy.TIMEOUT;
      }
      Duration unleased =
          noOpen
              ? options.entryTimeout()
              : namespace.cachePolicy().unleasedNameTimeout(child.isRegular());
      if (!unleased.isZero()) {
        return !retrying.isRetryPeriod() || namespace.isLeased(parent, name)
            ? unleased
            : Duration.ZERO;
      }
      boolean mayPin =
          isQuiet
              || (child.isDirectory()
                  && (age(child, now) > QUIET_SUBDIRECTORY_SECONDS
                      || privateDirectories.countLookup(child.id())));
      if (pinned.isZero()
          || !(mayPin || (leased != null && privateDirectories.shouldPin(leased, child)))) {
        return Duration.ZERO;
      }
      boolean isPinned =
          mayPin
              ? namespace.pinName(parent, name, child.id(), listed, onPin)
              : namespace.pinPrivateName(parent, name, child.id(), listed, onPin);
      return isPinned ? pinned : Duration.ZERO;
    };
  }

  /**
   * To be called after a removal or rename in a directory node. The kernel updates only that node,
   * so this waits until the names that it has cached in the directory's other nodes have expired.
   */
  public void awaitOtherNodes(long directory) throws InterruptedIOException {
    long nanos = nodes.nanosPinnedInOtherNodes(directory);
    if (nanos > 0) {
      namespace.pausePinning();
      scheduler.pause(Duration.ofNanos(nanos));
      if (Thread.currentThread().isInterrupted()) {
        throw new InterruptedIOException("interrupted while cached names were expiring");
      }
    }
  }

  /** A change time far in the future comes from a host with a wrong clock. */
  private static long age(Attributes inode, Timestamp now) {
    return Math.abs(now.getSeconds() - inode.ctimeSeconds());
  }

  /**
   * To be called before any request fails with ESTALE.
   *
   * @param thread the caller's thread id, or 0 if unknown
   */
  public void expectRetry(int thread) {
    retrying.add(thread);
  }

  /** Whether an open may be the retry after an ESTALE. Call it once for each open. */
  public boolean isRetry(int thread) {
    return retrying.take(thread);
  }

  /** Like {@link #isRetry}, without ending the thread's retry. */
  public boolean mayBeRetrying(int thread) {
    return retrying.contains(thread);
  }

  /**
   * Whether a request that has found its inode removed must fail with ENOENT, because the kernel
   * may have used its one retry. That is correct for a directory or a held inode: it either lost
   * its name during the call, or was reached through a descriptor or a working directory.
   *
   * @param isDirectory whether the kind of request shows that the inode was a directory
   */
  public boolean isRemovalFinal(int thread, long node, boolean isDirectory) {
    return areNamesCurrent()
        && retrying.isRetryPeriod()
        && retrying.contains(thread)
        && (isDirectory || nodes.isDirectory(node) || lookedUp.held(nodes.inodeOf(node)) != null);
  }

  /** Whether the mount's options keep the kernel from caching a name without a lease. */
  public boolean areNamesCurrent() {
    return namespace.cachePolicy().areNamesCurrent();
  }
}
