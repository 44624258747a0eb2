package io.curvefs.e2e.volume.crash;

import io.curvefs.client.control.MountControlClient;
import io.curvefs.client.process.ProcessExitWaiter;
import io.curvefs.localcluster.ForcedUnmount;
import io.curvefs.runtime.fault.CrashPointFile;
import io.curvefs.runtime.rpc.Deadline;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;

/** A mount that is killed and restarted at the same mount point. Thread-safe. */
final class CrashTestMount implements KillableProcess {
  private static final long POLL_MILLIS = 50;

  /** Longer than any restart after a kill takes. */
  private static final Duration RESTART_TIMEOUT = Duration.ofMinutes(10);

  private final Path root;
  private final CrashPointFile crashPointFile;
  private final CrashTestCluster cluster;

  private volatile ProcessHandle process;
  private volatile boolean knownDead;

  CrashTestMount(Path root, CrashPointFile crashPointFile, CrashTestCluster cluster)
      throws IOException {
    this.root = root;
    this.crashPointFile = crashPointFile;
    this.cluster = cluster;
    cluster.mountAt(root, crashPointFile);
    this.process = mountProcess(root);
  }

  private static ProcessHandle mountProcess(Path root) throws IOException {
    return ProcessHandle.of(MountControlClient.containing(root).pid())
        .orElseThrow(() -> new IOException("the mount at " + root + " exited early"));
  }

  Path root() {
    return root;
  }

  @Override
  public String name() {
    return root.getFileName().toString();
  }

  @Override
  public CrashPointFile wish() {
    return crashPointFile;
  }

  @Override
  public boolean isAlive() {
    return !knownDead && process.isAlive();
  }

  @Override
  public synchronized void kill() throws IOException {
    knownDead = true;
    // Kill before any access to the mount, which could block waiting for the metaservers.
    process.destroyForcibly();
    ForcedUnmount.remove(root);
  }

  @Override
  public synchronized void restart() throws IOException {
    cluster.mountAt(root, crashPointFile);
    process = mountProcess(root);
    knownDead = false;
  }

  /** Waits until the mount is running. */
  void awaitAlive() throws IOException {
    Deadline deadline = Deadline.in(RESTART_TIMEOUT);
    while (!deadline.hasPassed()) {
      if (isAlive()) {
        return;
      }
      ProcessExitWaiter.pause(POLL_MILLIS);
    }
    throw new IOException(name() + " died and was not restarted: --keep preserves its log");
  }

  /** Drops the caches of the kernel and the mount. */
  synchronized void dropCaches() throws IOException {
    MountControlClient.containing(root).dropCaches();
  }
}
