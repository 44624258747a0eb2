package io.curvefs.e2e.mount;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.runtime.rpc.testing.FreePorts;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** A worker is replaced when it hangs, and on a host that has changed since the mount. */
@Timeout(300)
@Tag("extended")
class WorkerReplacementTest {
  private static final Duration SOON = Duration.ofMinutes(2);

  @TempDir Path directory;

  /** Runs a script in which {@code $root} is the mount point and {@code attach OPTIONS} mounts. */
  private String run(Cluster cluster, Mount mount, String script) {
    String prelude =
        "root=%s; mkdir -p $root; attach() { %s %s/%s $root -o cache_size=0,$1; }\n"
            .formatted(mount.root(), Checkout.MOUNT, cluster.addresses(), mount.fileSystem());
    return Shell.bash(directory, prelude + script);
  }

  private void awaitLog(String file, String text) {
    Path log = directory.resolve(file);
    Await.until(text, SOON, () -> Files.exists(log) && Files.readString(log).contains(text));
  }

  @Test
  @Tag("long")
  void a_worker_restarts_on_a_host_that_has_changed() throws IOException {
    Cluster cluster = SharedCluster.get();
    Mount mount = cluster.unmounted(SharedCluster.newFileSystem());
    Files.writeString(directory.resolve("token"), SharedCluster.newToken(mount.fileSystem()));
    int port = FreePorts.pair();
    String script =
        """
        mkdir -p job/access tmp conda/bin
        touch credentials
        (
          export PATH=$PWD/conda/bin:$PATH LD_LIBRARY_PATH=$PWD/conda/lib JAVA_HOME=$root/jvm
          export AWS_SHARED_CREDENTIALS_FILE=$PWD/credentials
          CURVEFS_JAVA_FLAGS+=" -Djava.io.tmpdir=$PWD/tmp"
          cd job
          attach token_file=$OLDPWD/token,log_file=logs/log,access_log=access/log,metrics=127.0.0.1:%d
        )
        echo data > $root/file
        mv conda $root && ln -s $root/conda conda
        rm -r job tmp token credentials
        """;
    run(cluster, mount, script.formatted(port));
    ProcessHandle supervisor = mount.supervisor();
    long worker = mount.pid();
    try {
      Shell.bash(directory, "kill -STOP %d; kill -KILL %d".formatted(supervisor.pid(), worker));
      Await.until("the release of the port", SOON, () -> FreePorts.free(port));
      try (ServerSocket taken = new ServerSocket(port, 1, InetAddress.getLoopbackAddress())) {
        Shell.run("kill", "-CONT", supervisor.pid()).ok();
        awaitLog("job/logs/log", "served again");
        assertThat(directory.resolve("job/logs/log"))
            .content()
            .contains("killed by signal 9", taken.getLocalPort() + ": cannot listen")
            .contains("access_log=" + directory, "using the tokens", "credentials; using the copy");
      }
      assertThat(mount.path("file")).hasContent("data");
      assertThat(Path.of("/proc/" + mount.pid() + "/maps"))
          .content()
          .as("the native library needs no temporary file")
          .contains("-Linux/libjffi");
      mount.unmount();
    } finally {
      supervisor.descendants().forEach(ProcessHandle::destroyForcibly);
      supervisor.destroyForcibly();
    }
  }

  @Test
  void a_stopped_worker_is_replaced_and_thread_dumps_reach_the_log() {
    Cluster cluster = SharedCluster.get();
    Mount mount = cluster.unmounted(SharedCluster.newFileSystem());
    run(cluster, mount, "CURVEFS_HANG_SECONDS=5 attach log_file=log; echo data > $root/file");
    long worker = mount.pid();
    Path output = Path.of("/proc/" + worker + "/fd/1");
    Await.until("the redirection", SOON, () -> Files.isSameFile(output, directory.resolve("log")));
    Shell.run("kill", "-QUIT", worker).ok();
    awaitLog("log", "Full thread dump");

    Shell.run("kill", "-STOP", worker).ok();
    try {
      awaitLog("log", "served again");
    } finally {
      Shell.run("kill", "-CONT", worker);
    }

    assertThat(directory.resolve("log")).content().contains("is hung; killing it");
    assertThat(mount.path("file")).hasContent("data");
    mount.unmount();
  }

  @Test
  @Tag("long")
  void a_worker_that_waits_through_an_outage_is_kept() {
    try (Cluster cluster = new Cluster(1)) {
      cluster.createFileSystem("fs");
      Mount mount = cluster.unmounted("fs");
      run(cluster, mount, "CURVEFS_HANG_SECONDS=5 attach log_file=log");
      long worker = mount.pid();
      String outage =
          """
          servers='%d %d'
          kill -STOP $servers
          echo data > $root/file &
          sleep 15 # three times the limit for a silent worker
          waiting=$(jobs -pr)
          kill -CONT $servers
          wait $!
          test "$waiting" = $!
          """;

      run(cluster, mount, outage.formatted(cluster.metaserver(1).pid(), cluster.s3().pid()));

      assertThat(mount.pid()).isEqualTo(worker);
      assertThat(mount.path("file")).hasContent("data");
    }
  }
}
