package io.curvefs.client.vfs;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Decides when stat(2) may be served from the attributes that the kernel and the mount have cached.
 * Thread-safe.
 *
 * <p>Invariant for regular files: a stat of a path shows every change that returned before it
 * began. The kernel keeps only leased attributes, and a recall invalidates them before it is
 * acknowledged. Without a lease, the call's LOOKUP fetches them, or its GETATTR if the name is
 * still pinned.
 *
 * <p>Invariant for directories: stat never confirms an outdated listing. A directory's attributes
 * are current from each listing until they show another mtime. They cannot always be current,
 * because Linux sends the same GETATTR for a permission check: every path through a directory that
 * other hosts keep changing would cost a request.
 *
 * <p>The kernel's timeout is the only bound if a lease is given up without a recall, as for a new
 * leader, or if a recall overtakes a reply that Linux applies regardless: that to a SETATTR, or one
 * that adds the inode to its cache.
 */
public final class AttributeCachePolicy {
  /** The mtime of a directory that was not cached. It matches any other. */
  private static final long UNKNOWN = Long.MIN_VALUE;

  private final NamespaceClient namespace;
  private final InodeId root;
  private final Consumer<InodeId> invalidateInKernel;
  private final boolean isEnabled;

  /** The mtime of each directory when its latest listing began. */
  private final Cache<InodeId, Long> listed =
      Caffeine.newBuilder().maximumSize(KernelNodes.NODES_MAX).executor(Runnable::run).build();

  /**
   * Creates the policy of a mount whose root is the given directory.
   *
   * @param skipsOpens whether the mount has the option {@code no_open}
   * @param invalidateInKernel must not block, or need a lock that a system call holds
   */
  public AttributeCachePolicy(
      NamespaceClient namespace,
      InodeId root,
      boolean skipsOpens,
      Consumer<InodeId> invalidateInKernel) {
    MetaOptions options = namespace.options();
    this.namespace = namespace;
    this.root = root;
    this.invalidateInKernel = invalidateInKernel;
    // Other mounts have asked for fewer requests, or cache no unleased attributes at all.
    this.isEnabled =
        !skipsOpens
            && options.leases()
            && !namespace.cachePolicy().cachesUnleasedOpens()
            && !options.attributeTimeout().isZero()
            && options.attributeTimeout().compareTo(MetaOptions.DEFAULTS.attributeTimeout()) <= 0;
  }

  /** To be called after the mount's cache has ended an inode's lease. Does not block. */
  public void onLeaseEnded(InodeId inode, boolean isRecall) {
    if (isEnabled && isRecall) {
      invalidateInKernel.accept(inode);
    }
  }

  /** To be called before a directory is read from its start. */
  public void beforeListing(InodeId directory) {
    if (!isEnabled) {
      return;
    }
    // Read under the entry's lock, so that a concurrent listing cannot store an older time.
    listed.asMap().compute(directory, (same, earlier) -> mtimeOf(namespace.lastCached(same)));
    Attributes last = namespace.lastCached(directory);
    if (last == null || !namespace.outlastsKernelTimeout(last)) {
      invalidateInKernel.accept(directory);
    }
  }

  /**
   * To be called before the attributes for a LOOKUP are read from the cache.
   *
   * @param start the result of {@link NamespaceClient#beginCall} before the name was resolved
   */
  public void beforeLookupReply(InodeId inode, long start) throws ErrorCodeException {
    if (!isEnabled || namespace.hasCurrentAttributes(inode, start)) {
      return;
    }
    Attributes last = namespace.lastCached(inode);
    if (last == null || last.isRegular()) {
      namespace.freshAttributes(inode);
    }
  }

  /** To be called before the attributes for a GETATTR are read from the cache. */
  public void beforeGetattr(InodeId inode) throws ErrorCodeException {
    Attributes last = isEnabled ? namespace.lastCached(inode) : null;
    if (last == null
        || !(last.isRegular() ? namespace.mayBePinned(inode) : confirmsListing(last))) {
      return;
    }
    try {
      if (inode.equals(root)) {
        // The caller fetches expired attributes, and an outage must not cost each call two waits.
        if (namespace.leasedAttributes(root) == null && namespace.hasValidAttributes(root)) {
          namespace.freshAttributesOrLast(root, AttributeOperations.ROOT_ATTRIBUTES_TIMEOUT);
        }
      } else if (!namespace.hasCurrentAttributes(inode, namespace.beginCall())) {
        namespace.freshAttributes(inode);
      }
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOENT) { // the caller decides what a removed inode shows
        throw e;
      }
    }
  }

  /**
   * Returns how long the kernel may cache attributes. The timeout starts now: nothing that can
   * block may precede the reply.
   *
   * @param ordinary the mount's {@code attr_timeout}
   */
  public Duration timeout(Attributes inode, Duration ordinary) {
    boolean needsLease = isEnabled && (inode.isRegular() || confirmsListing(inode));
    return needsLease && !namespace.outlastsKernelTimeout(inode) ? Duration.ZERO : ordinary;
  }

  private boolean confirmsListing(Attributes directory) {
    Long mtime = listed.getIfPresent(directory.id());
    return mtime != null && (mtime == UNKNOWN || mtime == mtimeOf(directory));
  }

  private static long mtimeOf(@Nullable Attributes inode) {
    return inode == null
        ? UNKNOWN
        : TimeUnit.SECONDS.toNanos(inode.mtimeSeconds()) + inode.mtimeNanos();
  }
}
