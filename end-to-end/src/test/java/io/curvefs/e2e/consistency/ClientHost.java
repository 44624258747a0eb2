package io.curvefs.e2e.consistency;

import static io.curvefs.localcluster.LocalClusterArguments.line;

import io.curvefs.client.control.MountControlClient;
import io.curvefs.client.process.CurvefsHome;
import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.KubeNode;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Shell;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/** A mount and the workers that use it. A kill ends both, and a start brings both back. */
final class ClientHost implements Node {
  private static final Duration TIMEOUT = Duration.ofMinutes(3);

  private final String name;
  private final Path mountPoint;
  private final Program mount;
  private final Workers workers;
  private final List<String> roles = new ArrayList<>();
  private volatile boolean mounted;

  ClientHost(Testbed testbed, String fileSystem, MountConfig config, Workers workers) {
    this.workers = workers;
    name = config.host();
    Path directory = testbed.directory().resolve(fileSystem);
    mountPoint = directory.resolve(name + ".mount");
    // A new mount namespace is avoided: it would keep the mounts of concurrent tests alive.
    List<String> launcher =
        line(
            testbed.launcher(name),
            "CURVEFS_CRASHES_MAX=1000", // tests kill workers as soon as they serve
            config.ownPidNamespace() ? List.of("unshare", "--pid", "--kill-child") : List.of());
    List<String> options =
        line("cache_dir=" + directory.resolve(name + ".cache"), "mount_wait=120", config.options());
    List<String> arguments =
        line(
            List.of("mount", testbed.metaserverAddresses() + "/" + fileSystem, mountPoint),
            List.of("--foreground", "-o", String.join(",", options)));
    mount = new Program(launcher, directory.resolve(name), "mounted", arguments);
  }

  String name() {
    return name;
  }

  Path mountPoint() {
    return mountPoint;
  }

  /** Starts a worker for each role, now and after every restart. */
  void work(List<String> more) {
    roles.addAll(more);
    more.forEach(role -> workers.start(this, role));
  }

  @Override
  public void start() {
    Shell.run("mkdir", "-p", mountPoint).ok();
    mount.start();
    mounted = true;
    roles.forEach(role -> workers.start(this, role));
  }

  @Override
  public void kill() {
    if (mounted) {
      mounted = false;
      long killedAt = System.nanoTime();
      mount.kill();
      // A dead host has no kernel. Here, a thread that waits for a page keeps the connection open.
      workers.crash(
          name,
          killedAt,
          () -> Shell.run("umount", "--force", "--lazy", "--no-canonicalize", mountPoint).ok());
    }
  }

  /** Sends SIGKILL to the mount's worker, serving or still starting. Programs keep running. */
  void killMountWorker() {
    Await.until("a worker of " + name, TIMEOUT, () -> mountWorker().isPresent());
    ProcessHandle worker = mountWorker().orElseThrow();
    long killedAt = System.nanoTime();
    worker.destroyForcibly();
    Mount.awaitEnd(worker);
    workers.recordFault("restart", name, killedAt);
  }

  private Optional<ProcessHandle> mountWorker() {
    return mount
        .process()
        .descendants()
        .filter(process -> KubeNode.arguments(process).contains(CurvefsHome.MAIN_CLASS))
        .findFirst();
  }

  /** Returns once the mount has answered a request. */
  void awaitServing() {
    Shell.run("timeout", TIMEOUT.toSeconds(), "getfattr", "-n", "curvefs.pid", mountPoint).ok();
  }

  boolean hasSentSmallWrites() {
    return statistic("curvefs.small.writes") > 0;
  }

  double statistic(String name) {
    try {
      return MountControlClient.containing(mountPoint).statistics().getOrDefault(name, 0.0);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** Unmounts, and waits until the mount has uploaded everything and exited. */
  void unmount() {
    ProcessHandle process = mount.process();
    Shell.run("umount", mountPoint).ok();
    mounted = false;
    Mount.awaitEnd(process);
  }

  @Override
  public void signal(String signal) {
    mount.signal(signal);
  }
}
