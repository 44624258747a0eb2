package io.curvefs.e2e.mount;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.OrdinaryUser;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Users who start all the jobs that they may cannot harm another user of a small mount. */
@Timeout(300)
@Tag("extended")
class JobFloodTest {
  private static final Path FLOOD =
      Checkout.HOME.resolve("end-to-end/src/test/resources/jobs/flood.py");
  private static final int JOB_THREADS_MAX = 384;

  /** Those of FUSE, the network and the JVM. */
  private static final int OTHER_THREADS_MAX = 128;

  private final Cluster cluster = SharedCluster.get();
  private final List<Process> floods = new ArrayList<>();

  private Mount mount;

  @BeforeEach
  void start() {
    Shell.bash(cluster.directory(), "chmod 755 .");
    String fileSystem = SharedCluster.newFileSystemWithoutSmallWrites();
    mount = cluster.mount(fileSystem, "memory_limit=1G", "allow_other");
  }

  @AfterEach
  void stop() {
    floods.forEach(flood -> flood.destroyForcibly().onExit().join());
    mount.forget();
  }

  private void flood(int uid, int orderLength) throws IOException {
    Process flood =
        Checkout.process(
                List.of(
                    "python3",
                    "-I",
                    FLOOD.toString(),
                    Integer.toString(uid),
                    Integer.toString(orderLength)))
            .directory(mount.root().toFile())
            .redirectError(ProcessBuilder.Redirect.INHERIT)
            .start();
    floods.add(flood);
    assertThat(flood.inputReader(UTF_8).readLine()).contains("already running or queued");
  }

  private long workerStatus(String field) {
    String script = "awk '/^%s:/ {print $2}' /proc/%d/status".formatted(field, mount.pid());
    return Long.parseLong(Shell.bash(cluster.directory(), script).strip());
  }

  @Test
  @Tag("long")
  void a_fifth_user_reads_writes_and_warms_up_while_four_fill_the_budget() throws Exception {
    floodAndWork(5000);
  }

  @Test
  @Tag("long")
  void the_same_holds_with_orders_that_are_longer_than_the_largest_window() throws Exception {
    floodAndWork(101_000);
  }

  private void floodAndWork(int orderLength) throws Exception {
    Shell.bash(
        mount.root(),
        """
        chmod 755 . && mkdir data && for i in $(seq 0 99); do echo $i > data/$i; done
        for uid in 6100{1..5}; do install -d -o $uid $uid; done
        head -c 8M /dev/urandom > 61005/input
        """);
    mount.dropCaches();
    long worker = mount.pid();
    Path home = cluster.directory().resolve("fifth-user-" + mount.fileSystem());
    try (OrdinaryUser fifth = new OrdinaryUser(61005, 61005, home, cluster, mount)) {
      for (int uid = 61001; uid <= 61004; uid++) {
        flood(uid, orderLength);
        assertThat(workerStatus("Threads")).isLessThan(JOB_THREADS_MAX + OTHER_THREADS_MAX);
      }
      String own = mount.path("61005").toString();

      fifth.run(List.of("curvefs", "warmup", "add", own)).ok();
      fifth.sh("cd " + own + " && dd if=input of=output bs=1M conv=fsync && cmp input output").ok();
    }

    Map<String, Double> now = mount.statistics();
    assertThat(floods).allMatch(Process::isAlive);
    assertThat(now.get("curvefs.jobbudget.waiting")).isGreaterThan(100);
    assertThat(now.get("curvefs.jobbudget.memory.bytes"))
        .isBetween(32.0 * (1 << 20), 96.0 * (1 << 20));
    assertThat(now.get("curvefs.jobbudget.threads.limit")).isLessThanOrEqualTo(JOB_THREADS_MAX);
    assertThat(workerStatus("Threads")).isLessThan(JOB_THREADS_MAX + OTHER_THREADS_MAX);
    assertThat(workerStatus("VmHWM")).as("KiB").isLessThan(1 << 20);
    assertThat(mount.pid()).isEqualTo(worker);
    assertThat(mount.log()).doesNotContain("OutOfMemoryError", "internal error", "unexpectedly");
  }
}
