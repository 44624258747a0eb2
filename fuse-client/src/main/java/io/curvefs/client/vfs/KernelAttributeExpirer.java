package io.curvefs.client.vfs;

import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.id.InodeId;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;

/**
 * Ends the attribute timeout of files that are changing, for a kernel that sends no opens. The next
 * open then requests the attributes and gets the new content. A change that this class misses is
 * left to {@link StaleReadGuard}. Thread-safe.
 */
final class KernelAttributeExpirer {
  /** The default {@code attr_timeout}, which applies until a file can be leased. */
  private static final Duration TIMEOUT = MetaOptions.DEFAULTS.attributeTimeout();

  private static final Executor AFTER_TIMEOUT =
      CompletableFuture.delayedExecutor(TIMEOUT.toNanos(), TimeUnit.NANOSECONDS, Runnable::run);

  private final NamespaceClient namespace;
  private final KernelCacheTracker kernelCache;
  private final Set<InodeId> expiring = ConcurrentHashMap.newKeySet();

  KernelAttributeExpirer(NamespaceClient namespace, KernelCacheTracker kernelCache) {
    this.namespace = namespace;
    this.kernelCache = kernelCache;
  }

  void start() {
    namespace.limitTimeoutUntilLeased(TIMEOUT);
    namespace.addChangeListener(this::onChange);
    kernelCache.setReplyListener(this::onReply);
  }

  /** Handles the recall that precedes another mount's change. */
  private void onChange(InodeId inode) {
    if (!kernelCache.versionsOf(inode).equals(KernelCacheTracker.CachedVersions.NOTHING)) {
      kernelCache.invalidateAttributes(inode);
    }
  }

  /** Handles the attributes of a regular file that are about to be returned to the kernel. */
  private void onReply(Attributes file) {
    if (namespace.awaitsLease(file) && expiring.add(file.id())) {
      AFTER_TIMEOUT.execute(() -> expire(file.id()));
    }
  }

  private void expire(InodeId inode) {
    expiring.remove(inode);
    kernelCache.invalidateAttributes(inode);
  }
}
