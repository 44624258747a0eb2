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
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Decides when stat(2) may be served from the attributes that the kernel and the mount have cached.
 * Thread-safe.
 *
 * <p>Invariant for regular files: a stat of a path shows every change that returned before it
 * began. The kernel keeps only leased attributes, and a recall invalidates them before it is
 * acknowledged. Without a lease, the call's LOOKUP fetches them, or its GETATTR if the name is
 * still pinned. A file that is open on this host keeps the kernel's timeout, because Linux ignores
 * the length of a short read that overlaps an invalidation, and would return zeros instead.
 *
 * <p>A directory's attributes are current while it is leased. Without a lease they cannot always be
 * current, because Linux sends the same GETATTR for a permission check: every path through a
 * directory that other hosts keep changing would cost a request. They are therefore fetched only
 * while they would confirm this host's last listing, and at most {@link #FETCHES_MAX} times.
 *
 * <p>The kernel's timeout is the only bound if a lease is given up without a recall, as for a new
 * leader, or if a recall overtakes a reply that Linux applies regardless: that to a SETATTR, or one
 * that adds the inode to its cache.
 */
public final class AttributeCachePolicy {
  /** The mtime of a directory that was not cached. It matches any other. */
  private static final long UNKNOWN = Long.MIN_VALUE;

  /** Covers several imports of a Python process, each of which walks the path a few times. */
  private static final int FETCHES_MAX = 32;

  private final NamespaceClient namespace;
  private final InodeId root;
  private final Consumer<InodeId> invalidateInKernel;
  private final Predicate<InodeId> isOpen;
  private final boolean isEnabled;

  private final Cache<InodeId, Listing> listed =
      Caffeine.newBuilder().maximumSize(KernelNodes.NODES_MAX).executor(Runnable::run).build();

  /**
   * A directory's latest listing.
   *
   * @param mtime the directory's mtime when the listing began
   * @param fetches counts the requests for its attributes since then, or since its last recall
   */
  private record Listing(long mtime, AtomicInteger fetches) {}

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
      Predicate<InodeId> isOpen,
      Consumer<InodeId> invalidateInKernel) {
    MetaOptions options = namespace.options();
    this.namespace = namespace;
    this.root = root;
    this.isOpen = isOpen;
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
    if (isEnabled && isRecall && !isOpen.test(inode)) {
      Listing listing = listed.getIfPresent(inode);
      if (listing != null) {
        listing.fetches.set(0);
      }
      invalidateInKernel.accept(inode);
    }
  }

  /** To be called before a directory is read from its start. */
  public void beforeListing(InodeId directory) {
    if (!isEnabled) {
      return;
    }
    // Read under the entry's lock, so that a concurrent listing cannot store an older time.
    listed
        .asMap()
        .compute(
            directory,
            (same, earlier) ->
                new Listing(mtimeOf(namespace.lastCached(same)), new AtomicInteger()));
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
    if (!isEnabled || isOpen.test(inode) || namespace.hasCurrentAttributes(inode, start)) {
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
        || !(last.isRegular() ? namespace.mayBePinned(inode) : confirmsListing(last))
        || isOpen.test(inode)) {
      return;
    }
    try {
      if (inode.equals(root)) {
        // The caller fetches expired attributes, and an outage must not cost each call two waits.
        if (namespace.leasedAttributes(root) == null && namespace.hasValidAttributes(root)) {
          countFetch(root);
          namespace.freshAttributesOrLast(root, AttributeOperations.ROOT_ATTRIBUTES_TIMEOUT);
        }
      } else if (!namespace.hasCurrentAttributes(inode, namespace.beginCall())) {
        countFetch(inode);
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
    boolean needsLease =
        isEnabled && (inode.isRegular() ? !isOpen.test(inode.id()) : confirmsListing(inode));
    return needsLease && !namespace.outlastsKernelTimeout(inode) ? Duration.ZERO : ordinary;
  }

  private boolean confirmsListing(Attributes directory) {
    Listing listing = listed.getIfPresent(directory.id());
    return listing != null
        && listing.fetches.get() < FETCHES_MAX
        && (listing.mtime == UNKNOWN || listing.mtime == mtimeOf(directory));
  }

  private void countFetch(InodeId inode) {
    Listing listing = listed.getIfPresent(inode);
    if (listing != null) {
      listing.fetches.incrementAndGet();
    }
  }

  private static long mtimeOf(@Nullable Attributes inode) {
    return inode == null
        ? UNKNOWN
        : TimeUnit.SECONDS.toNanos(inode.mtimeSeconds()) + inode.mtimeNanos();
  }
}
