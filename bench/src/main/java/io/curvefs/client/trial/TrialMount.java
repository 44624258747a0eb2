package io.curvefs.client.trial;

import io.curvefs.client.installation.AbandonedMount;
import io.curvefs.client.installation.Children;
import io.curvefs.client.mount.MountHandle;
import io.curvefs.fault.DeathWish;
import io.curvefs.rpc.Deadline;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;

/** A mount that is killed and restarted at the same mount point. Thread-safe. */
final class TrialMount implements Mortal {
  private static final long POLL_MILLIS = 50;

  /** Longer than any restart after a kill takes. */
  private static final Duration DEAD_MAX = Duration.ofMinutes(10);

  private final Path root;
  private final DeathWish wish;
  private final TrialCluster cluster;

  private volatile ProcessHandle process;
  private volatile boolean knownDead;

  TrialMount(Path root, DeathWish wish, TrialCluster cluster) throws IOException {
    this.root = root;
    this.wish = wish;
    this.cluster = cluster;
    cluster.mountAt(root, wish);
    this.process = serving(root);
  }

  private static ProcessHandle serving(Path root) throws IOException {
    return ProcessHandle.of(MountHandle.containing(root).pid())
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
  public DeathWish wish() {
    return wish;
  }

  @Override
  public boolean isAlive() {
    return !knownDead && process.isAlive();
  }

  @Override
  public synchronized void die() throws IOException {
    knownDead = true;
    // Kill before any access to the mount, which could block waiting for the metaservers.
    process.destroyForcibly();
    AbandonedMount.remove(root);
  }

  @Override
  public synchronized void live() throws IOException {
    cluster.mountAt(root, wish);
    process = serving(root);
    knownDead = false;
  }

  /** Waits until the mount is running. */
  void awaitAlive() throws IOException {
    Deadline deadline = Deadline.in(DEAD_MAX);
    while (!deadline.hasPassed()) {
      if (isAlive()) {
        return;
      }
      Children.pause(POLL_MILLIS);
    }
    throw new IOException(name() + " died and was not restarted: --keep preserves its log");
  }

  /** Drops the caches of the kernel and the mount. */
  synchronized void dropCaches() throws IOException {
    MountHandle.containing(root).dropCaches();
  }
}
