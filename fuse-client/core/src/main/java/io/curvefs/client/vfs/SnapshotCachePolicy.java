package io.curvefs.client.vfs;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.lease.KernelNameTracker;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Inode;
import java.time.Duration;
import java.util.List;

/**
 * Decides what the kernel may cache of snapshots. Only its deletion changes a complete snapshot, so
 * the kernel keeps its names, missing names, listings and file attributes for {@link #TIMEOUT}.
 *
 * <p>Invariant: the kernel has valid attributes of a snapshot's directory only while the directory
 * is {@linkplain NamespaceClient#pinInode pinned}, and so cannot be removed. Linux checks the
 * permissions of a directory before it resolves any name in it, even a cached one. Once a deletion
 * has returned, that check sends a GETATTR, which fails. No cached name is therefore reachable,
 * even from a working directory inside the snapshot. Thread-safe.
 *
 * <p>Invalidating the names at a deletion would not reach a mount that is partitioned or whose
 * worker is down. The ordinary rules apply while a snapshot is being built, and to a directory that
 * is the root of the mount, whose GETATTR succeeds even during an outage.
 */
public final class SnapshotCachePolicy {
  public static final Duration TIMEOUT = Duration.ofHours(1);

  private final NamespaceClient namespace;
  private final InodeId root;
  private final boolean isEnabled;

  /** The generations of directories that are known to be in a complete snapshot. */
  private final Cache<InodeId, Integer> complete =
      Caffeine.newBuilder().maximumSize(KernelNodes.NODES_MAX).executor(Runnable::run).build();

  /** Creates the policy of a mount whose root is the given directory. */
  public SnapshotCachePolicy(NamespaceClient namespace, InodeId root) {
    MetaOptions options = namespace.options();
    this.namespace = namespace;
    this.root = root;
    // Other mounts have no pins, or have asked for particular timeouts.
    this.isEnabled =
        namespace.cachePolicy().areNamesCurrent()
            && !options.entryTimeout().isZero()
            && !options.attributeTimeout().isZero();
  }

  /**
   * Excludes the root of the mount. {@link AttributeOperations} answers for it even during an
   * outage, so its permission check cannot protect cached names.
   */
  private boolean covers(Attributes inode) {
    return isEnabled && inode.isInSnapshot() && !inode.id().equals(root);
  }

  /**
   * Returns how long the kernel may cache attributes and the ACL. The timeout starts now: nothing
   * that can block may precede the reply.
   *
   * <p>A file of an incomplete snapshot needs no exception. Its name has a short timeout, and each
   * lookup replaces the attributes.
   *
   * @param ordinary the timeout outside snapshots
   */
  public Duration attributeTimeout(Attributes inode, Duration ordinary) {
    if (!covers(inode)) {
      return ordinary;
    }
    if (!inode.isDirectory()) {
      return TIMEOUT;
    }
    if (!namespace.pinInode(inode.id())) {
      return Duration.ZERO;
    }
    Duration max = KernelNameTracker.TIMEOUT_MAX;
    return ordinary.compareTo(max) < 0 ? ordinary : max;
  }

  /**
   * Call it before the reply to a GETATTR.
   *
   * @throws ErrorCodeException ENOENT for a directory of a deleted snapshot, even if it is open
   */
  public void rejectIfDeleted(Attributes found) throws ErrorCodeException {
    if (!covers(found) || !found.isDirectory()) {
      return;
    }
    Attributes leased = namespace.leasedAttributes(found.id());
    if ((leased != null ? leased : namespace.freshAttributes(found.id())).nlink() == 0) {
      throw new ErrorCodeException(ErrorCode.ENOENT);
    }
  }

  /** Whether a directory is in a snapshot to which nothing will be added. May send requests. */
  public boolean isComplete(InodeId directory) {
    Attributes last = namespace.lastCached(directory);
    return last != null && isComplete(last);
  }

  boolean isComplete(Attributes directory) {
    if (!covers(directory)) {
      return false;
    }
    try {
      Attributes highest = directory;
      while (!isKnownComplete(highest)) {
        Attributes parent = namespace.attributes(new InodeId(highest.parent()));
        if (parent.isInSnapshot()) {
          highest = parent;
        } else if (isCompleteTop(highest.id())) {
          complete.put(highest.id(), highest.generation());
          break;
        } else {
          return false;
        }
      }
      if (!highest.id().equals(directory.id())) {
        complete.put(directory.id(), directory.generation());
      }
      return true;
    } catch (ErrorCodeException e) {
      return false; // the ordinary timeouts are always correct
    }
  }

  private boolean isKnownComplete(Attributes directory) {
    Integer generation = complete.getIfPresent(directory.id());
    return generation != null && generation == directory.generation();
  }

  /** A snapshot job adds the description last. Bypasses the cache, which lacks it. */
  private boolean isCompleteTop(InodeId id) throws ErrorCodeException {
    Inode top = namespace.remover().inodes(List.of(id)).get(id.value());
    return top != null && top.getExtras().getSnapshot().hasInfo();
  }

  /**
   * Whether the kernel may keep the name of an inode whose directory {@link #isComplete}. A file's
   * attributes must be current, because they may have been read before that. Sends no request.
   */
  boolean mayKeepName(Attributes child) {
    if (child.isDirectory()) {
      return true;
    }
    Attributes leased = namespace.leasedAttributes(child.id());
    return leased != null && leased.version() == child.version();
  }

  /**
   * Whether a name that a later lookup does not find will never exist. With negative_timeout, that
   * lookup could return a result from before the snapshot was complete.
   */
  public boolean areMissingNamesFinal(InodeId directory) {
    return namespace.options().negativeTimeout().isZero() && isComplete(directory);
  }
}
