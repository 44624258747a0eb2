package io.curvefs.e2e.workflows;

import static io.curvefs.localcluster.LocalClusterArguments.line;

import io.curvefs.client.process.ProcessExitWaiter;
import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.objectstore.testing.HttpFaultProxy;
import java.time.Duration;
import java.util.List;

/** The host that fails: a mount, and its own link to the object store. Not thread-safe. */
final class Victim {
  private final Mount mount;
  private final HttpFaultProxy link;
  private List<Long> stopped = List.of();

  Victim(Mount mount, HttpFaultProxy link) {
    this.mount = mount;
    this.link = link;
  }

  void crash() {
    mount.kill();
    Shell.run("umount", "--lazy", mount.root()).ok();
  }

  void boot() {
    regainStore();
    mount.mount();
  }

  void stall() {
    stopped = List.of(mount.supervisor().pid(), mount.pid());
    Shell.run(line("kill", "-STOP", stopped).toArray()).ok();
  }

  /** Does nothing unless the host is stalled. */
  void wake() {
    regainStore();
    if (!stopped.isEmpty()) {
      Shell.run(line("kill", "-CONT", stopped).toArray()).ok();
      stopped = List.of();
    }
  }

  /** Stops the mount as a service manager does, and returns when it has exited. */
  void terminate() {
    ProcessHandle supervisor = mount.supervisor();
    supervisor.destroy();
    Await.until(
        "the mount's exit", Duration.ofMinutes(2), () -> ProcessExitWaiter.hasExited(supervisor));
  }

  void killWorker() {
    mount.killWorker();
    mount.awaitServing();
  }

  void loseStore() {
    link.inject(HttpFaultProxy.Fault.ERROR_500, HttpFaultProxy.ALWAYS);
  }

  void regainStore() {
    link.heal();
  }
}
