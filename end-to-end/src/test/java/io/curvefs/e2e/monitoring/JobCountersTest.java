package io.curvefs.e2e.monitoring;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.control.MountControlClient;
import io.curvefs.client.control.activity.JobActivity;
import io.curvefs.client.control.activity.MountActivity;
import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.Memcached;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Python;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import io.curvefs.runtime.metrics.ServiceTier;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HexFormat;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** The counters by job of a real mount, with real cgroups and users. */
@Timeout(300)
@Tag("extended")
class JobCountersTest {
  private static final int BYTES = 12 << 20;
  private static final Duration TIMEOUT = Duration.ofSeconds(60);
  private static final String READ = "dd if=data of=/dev/null bs=128k iflag=direct status=none";

  private static Cluster cluster;
  private static Mount mount;
  private static MountControlClient control;
  private static Path accessLog;

  @BeforeAll
  static void mount() throws IOException {
    cluster = SharedCluster.get();
    accessLog = cluster.directory().resolve("jobs-access.log");
    mount = cluster.mount(SharedCluster.newFileSystem(Storage.BUCKET), "access_log=" + accessLog);
    control = MountControlClient.containing(mount.root());
  }

  @AfterAll
  static void unmount() {
    mount.unmount();
  }

  private static JobActivity watch(String script) throws IOException {
    MountActivity before = control.activityOfSiblings();
    Shell.bash(mount.root(), script);
    return control.activity().job(before.caller()).since(before.job(before.caller()));
  }

  private static void assertServedBy(ServiceTier tier, JobActivity job) {
    assertThat(job.tier(tier).bytes()).as("%s of %s", tier, job).isEqualTo(BYTES);
    assertThat(job.total().bytes()).isEqualTo(BYTES);
    assertThat(job.tier(tier).waitSeconds()).isPositive();
    assertThat(job.tier(ServiceTier.METADATA).requests()).isPositive();
  }

  @Test
  void each_byte_is_charged_to_the_tier_that_loaded_it() throws IOException {
    assertServedBy(ServiceTier.WRITES, watch("dd if=/dev/urandom of=data bs=1M count=12"));
    control.dropCaches();
    assertServedBy(ServiceTier.STORE, watch(READ));
    Await.until(
        "the file is in memory",
        TIMEOUT,
        () -> watch(READ).tier(ServiceTier.MEMORY).bytes() == BYTES);

    InProcessCommand.curvefs("warmup", "add", mount.path("data")).ok();
    control.dropMemory();
    assertServedBy(ServiceTier.DISK, watch(READ));
    assertThat(mount.counted("curvefs.cache.disk.read.seconds")).isPositive();
    assertThat(mount.counted("curvefs.cache.disk.room.bytes")).isGreaterThan(BYTES);
    assertThat(mount.counted("curvefs.cache.disk.bytes.max")).isGreaterThan(BYTES);

    try (Memcached server = Memcached.start()) {
      cluster.cacheCluster("add", "jobs", server.address()).ok();
      cluster.cacheCluster("bind", "jobs", "--fs", mount.fileSystem()).ok();
      Await.until(
          "the mount has connected",
          TIMEOUT,
          () -> mount.counted("curvefs.memcached.memory.bytes.max") > 0);
      Await.until(
          "the file is in memcached",
          TIMEOUT,
          () -> {
            control.dropCaches();
            return watch(READ).tier(ServiceTier.MEMCACHED).bytes() == BYTES;
          });

      server.kill();
      control.dropCaches();
      assertServedBy(ServiceTier.STORE, watch(READ));
      Await.until(
          "the server is reported",
          TIMEOUT,
          () -> control.activity().memcachedDown().equals(List.of(server.address())));
      cluster.cacheCluster("unbind", "--fs", mount.fileSystem()).ok();
      cluster.cacheCluster("remove", "jobs").ok();
    }
  }

  /** Runs a process in a new cgroup, which makes a request and samples an unreadable directory. */
  private static List<String> jobsSeenBy(int uid, String cgroup) throws IOException {
    String hex =
        Shell.bash(
            mount.root(),
            """
        mkdir -p -m 0 unreadable
        top=$(findmnt -n -f -t cgroup2 -o TARGET)$(sed -n 's/^0:://p' /proc/self/cgroup)/curvefs-slurm-$$
        group=$top/%s
        mkdir -p "$group"
        trap 'rmdir "$group" "$top"' EXIT
        python3 -I -c '
        import os, pathlib, sys
        pathlib.Path(sys.argv[1]).write_text("0")
        os.setuid(%d)
        os.statvfs(".")
        print(os.getxattr("unreadable", "system.curvefs.activity").hex())
        ' "$group/cgroup.procs"
        """
                .formatted(cgroup, uid));
    return MountActivity.decode(HexFormat.of().parseHex(hex.strip())).jobs().stream()
        .map(job -> job.key().uid() + " " + job.key().label().replaceFirst("command \\d+ in ", ""))
        .toList();
  }

  @Test
  void users_and_pods_see_only_their_own_jobs() throws IOException {
    String pod = "0a1b2c3d-1111-2222-3333-444455556666";
    assertThat(jobsSeenBy(1001, "job_41")).containsExactly("1001 slurm job 41");
    assertThat(jobsSeenBy(1002, "job_42")).containsExactly("1002 slurm job 42");
    assertThat(jobsSeenBy(0, "pod" + pod)).containsExactly("0 pod " + pod);
    assertThat(jobsSeenBy(0, "other"))
        .contains("1001 slurm job 41", "1002 slurm job 42", "0 pod " + pod);
  }

  private static JsonNode profileByJob() {
    return JsonMapper.shared()
        .readTree(
            InProcessCommand.curvefs("profile", mount.root(), "--by=job", "--interval=1", "--json")
                .ok()
                .out());
  }

  private static boolean isRanked(int uid) {
    String meta = "--meta=" + cluster.addresses();
    return JsonMapper.shared()
        .readTree(InProcessCommand.curvefs("top", mount.fileSystem(), meta, "--json").ok().out())
        .path("jobs")
        .valueStream()
        .anyMatch(
            job ->
                job.path("uid").asInt(0) == uid
                    && job.path("meta_requests_per_second").asDouble() > 0);
  }

  @Test
  void profile_groups_threads_by_process_and_by_job() {
    try (Python python =
        new Python(
            """
        import os, threading, time
        def poll():
            while True:
                os.statvfs(".")
                time.sleep(0.02)
        """)) {
      python.run("os.chdir('%s')".formatted(mount.root()));
      python.run("os.setuid(1003)");
      python.run("threading.Thread(target=poll, daemon=True).start()");
      Await.until(
          "the request is logged", TIMEOUT, () -> Files.readString(accessLog).contains("uid:1003"));
      assertThat(accessLog).content().contains("[uid:1003,gid:0,pid:" + python.pid() + "]");

      Await.until(
          "the job is listed",
          TIMEOUT,
          () ->
              profileByJob()
                  .at("/intervals/0/lines")
                  .valueStream()
                  .anyMatch(
                      job ->
                          job.get("uid").asInt() == 1003
                              && job.at("/tiers/metadata/requests").asInt() > 0));
      Await.until(
          "a heartbeat has reported the job's metaserver requests", TIMEOUT, () -> isRanked(1003));
      Await.until(
          "the job is in the table",
          TIMEOUT,
          () ->
              InProcessCommand.curvefs(
                      "profile", mount.root(), "--by=job", "--interval=1", "--count=1")
                  .ok()
                  .out()
                  .contains("  1003  "));
    }
    assertThat(InProcessCommand.curvefs("profile", accessLog, "--by=job").oneLineError())
        .contains("a directory in a mount");
  }
}
