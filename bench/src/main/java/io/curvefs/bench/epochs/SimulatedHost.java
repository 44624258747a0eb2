package io.curvefs.bench.epochs;

import io.curvefs.cli.bench.KernelPageCacheDropper;
import io.curvefs.cli.bench.MountRequestCounts;
import io.curvefs.cli.bench.MountResourceSampler;
import io.curvefs.client.mount.MountControlClient;
import io.curvefs.client.mount.MountPointOperations;
import io.curvefs.localcluster.ChildProcesses;
import io.curvefs.localcluster.DirectoryTrees;
import io.curvefs.localcluster.LocalInstallation;
import io.curvefs.localcluster.ProcessExitWaiter;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collection;
import java.util.Optional;

/** Simulates a host with a mount that has its own cache directory. */
final class SimulatedHost implements AutoCloseable {
  private static final Duration EXIT_TIMEOUT = Duration.ofSeconds(30);

  private final LocalInstallation installation;
  private final Path root;
  private final Path cache;
  private final MountControlClient mount;
  private final MountResourceSampler probe;

  /** Attaches to the running mount with this mount point and cache directory. */
  SimulatedHost(LocalInstallation installation, Path root, Path cache) throws IOException {
    this.root = root;
    this.cache = cache;
    this.installation = installation;
    this.mount = MountControlClient.containing(root);
    this.probe = new MountResourceSampler(mount);
  }

  Path root() {
    return root;
  }

  /** Returns counts of the requests that the mount has sent so far. */
  MountRequestCounts requests() throws IOException {
    return probe.read().requests();
  }

  /** Drops all caches on this host. */
  void makeCold() throws IOException {
    mount.dropCaches();
    // The remount changes no options, but makes the kernel drop the mount's unused cache entries.
    // The variable makes mount(8) use the legacy system call, which accepts FUSE's options.
    installation.run("env", "LIBMOUNT_FORCE_MOUNT2=always", "mount", "-i", "-o", "remount", root);
    ChildProcesses.pause(MountResourceSampler.KERNEL_CACHE_EXPIRY_MILLIS);
  }

  /**
   * Drops the memory caches, so that cached data remains only in the disk cache and not in the page
   * cache.
   *
   * @param files files that may have pages in the page cache
   */
  void makeDiskWarm(Collection<Path> files) throws IOException {
    KernelPageCacheDropper.dropMany(files);
    mount.dropMemory();
    KernelPageCacheDropper.dropMany(DirectoryTrees.files(cache).keySet());
    ChildProcesses.pause(MountResourceSampler.KERNEL_CACHE_EXPIRY_MILLIS);
  }

  /** Unmounts and waits for the mount process to exit. */
  @Override
  public void close() throws IOException {
    Optional<ProcessHandle> process = ProcessHandle.of(mount.pid());
    if (!MountPointOperations.unmount(root)) {
      throw new IOException(root + " cannot be unmounted: is it in use?");
    }
    if (process.isPresent() && !ProcessExitWaiter.await(process.get(), EXIT_TIMEOUT)) {
      throw new IOException("the process of the mount at " + root + " does not exit");
    }
  }
}
