package io.curvefs.client.epochs;

import io.curvefs.client.bench.MountProbe;
import io.curvefs.client.bench.MountRequests;
import io.curvefs.client.bench.PageCache;
import io.curvefs.client.installation.Children;
import io.curvefs.client.installation.Installation;
import io.curvefs.client.installation.ProcessEnd;
import io.curvefs.client.installation.Trees;
import io.curvefs.client.mount.MountHandle;
import io.curvefs.client.mount.MountPoint;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collection;
import java.util.Optional;

/** A mount with a cache directory of its own, which stands for a host. */
final class Host implements AutoCloseable {
  private static final Duration END_MAX = Duration.ofSeconds(30);

  private final Installation installation;
  private final Path root;
  private final Path cache;
  private final MountHandle mount;
  private final MountProbe probe;

  /**
   * @param root where it is mounted
   * @param cache its cache directory
   */
  Host(Installation installation, Path root, Path cache) throws IOException {
    this.root = root;
    this.cache = cache;
    this.installation = installation;
    this.mount = MountHandle.containing(root);
    this.probe = new MountProbe(mount);
  }

  Path root() {
    return root;
  }

  /** What it has asked of others so far. */
  MountRequests requests() throws IOException {
    return probe.read().requests();
  }

  /** Nothing is cached on this host any more. */
  void makeCold() throws IOException {
    mount.dropCaches();
    // A remount changes nothing here, but the kernel forgets what it knows of the mount and nobody
    // uses. The variable has mount(8) make the call of old, which lets FUSE's options pass.
    installation.run("env", "LIBMOUNT_FORCE_MOUNT2=always", "mount", "-i", "-o", "remount", root);
    Children.pause(MountProbe.KERNEL_MILLIS);
  }

  /**
   * Content that is cached on this host is on its disk alone, and not in the kernel's cache of
   * that.
   *
   * @param files that the kernel may have pages of
   */
  void makeDiskWarm(Collection<Path> files) throws IOException {
    PageCache.dropMany(files);
    mount.dropMemory();
    PageCache.dropMany(Trees.files(cache).keySet());
    Children.pause(MountProbe.KERNEL_MILLIS);
  }

  /** Unmounts, and waits for the end of the process. */
  @Override
  public void close() throws IOException {
    Optional<ProcessHandle> process = ProcessHandle.of(mount.pid());
    if (!MountPoint.unmount(root)) {
      throw new IOException(root + " cannot be unmounted: is it in use?");
    }
    if (process.isPresent() && !ProcessEnd.await(process.get(), END_MAX)) {
      throw new IOException("the process of the mount at " + root + " does not exit");
    }
  }
}
