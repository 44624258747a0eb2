package io.curvefs.client.fuse.jnr;

import com.google.protobuf.ByteString;
import io.curvefs.cache.queue.AbandonableCallRunner;
import io.curvefs.client.vfs.CloseToOpenNameResolver;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.time.Duration;
import java.util.Arrays;
import java.util.concurrent.Callable;

/**
 * Removes stale entries from the kernel's dentry cache. The kernel may need the directory's lock,
 * which the waiting request can hold, so the call runs on a separate thread. Thread-safe.
 */
final class DentryInvalidator implements CloseToOpenNameResolver.EntryInvalidator {
  private static final Duration WAIT_MAX = Duration.ofSeconds(1);

  private final LibFuse libFuse;
  private final long channel;
  private final InodeId root;

  DentryInvalidator(LibFuse libFuse, long channel, InodeId root) {
    this.libFuse = libFuse;
    this.channel = channel;
    this.root = root;
  }

  /** Invalidates an entry on this thread, which must not be serving a request of the kernel. */
  boolean invalidateBlocking(InodeId parent, ByteString name) {
    long directory = parent.equals(root) ? FuseRequestRunner.KERNEL_ROOT : parent.value();
    byte[] terminated = Arrays.copyOf(name.toByteArray(), name.size() + 1);
    libFuse.fuse_lowlevel_notify_inval_entry(channel, directory, terminated, name.size());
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
