package io.curvefs.client.fuse.jnr;

import com.google.protobuf.ByteString;
import io.curvefs.cache.queue.AbandonableCallRunner;
import io.curvefs.client.vfs.CloseToOpenNameResolver;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.Callable;

/**
 * Removes stale entries from the kernel's dentry cache. The kernel may need the directory's lock,
 * which the waiting request can hold, so the call runs on a separate thread. Thread-safe.
 */
final class DentryInvalidator implements CloseToOpenNameResolver.EntryInvalidator {
  private static final Duration WAIT_MAX = Duration.ofSeconds(1);

  private final KernelNotifier kernel;
  private final InodeId root;

  DentryInvalidator(KernelNotifier kernel, InodeId root) {
    this.kernel = kernel;
    this.root = root;
  }

  /**
   * Invalidates an entry and waits for that. The calling thread must not be serving a request of
   * the kernel.
   */
  boolean invalidateBlocking(InodeId parent, ByteString name) {
    long directory = parent.equals(root) ? FuseRequestRunner.KERNEL_ROOT : parent.value();
    kernel.invalidateEntry(directory, name);
    return true;
  }

  @Override
  public boolean invalidate(InodeId parent, ByteString name) {
    Callable<Boolean> call = () -> invalidateBlocking(parent, name);
    try {
      AbandonableCallRunner.await(
          "the kernel", AbandonableCallRunner.start("fuse-invalidate-entry", call), WAIT_MAX);
      return true;
    } catch (IOException e) {
      return false; // it completes once the lock is free
    }
  }
}
