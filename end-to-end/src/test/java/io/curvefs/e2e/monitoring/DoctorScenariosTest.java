package io.curvefs.e2e.monitoring;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cgroup;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.Memcached;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.objectstore.testing.HttpFaultProxy;
import io.curvefs.space.device.testing.LoopDevice;
import io.curvefs.testing.TestSeed;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.regex.Pattern;
import org.assertj.core.api.ListAssert;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInfo;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/**
 * Stages one bottleneck at a time on a real mount of a distant store. {@code curvefs doctor} must
 * name that one and no other. Each test prints its reports.
 */
@Timeout(300)
@Tag("extended")
class DoctorScenariosTest {
  private static final String FILE_SYSTEM = "doctor-scenarios";
  private static final String TRAIN = "end-to-end/src/test/resources/doctor/train.py";
  private static final String FEW_READERS = "Too few readers for the store's latency";
  private static final String COLD_READS = "The data is not cached";
  private static final Duration TIMEOUT = Duration.ofSeconds(60);

  /** The dataset is much larger, so that later epochs reach the other tiers. */
  private static final String SMALL_MEMORY = "memory_cache=16M";

  /** A job that any healthy cache keeps up with. */
  private static final String PACED = "--workers 8 --gpu 0.05";

  private static final String WHOLE_EPOCH = "--workers 32 --seconds 120";

  private static Cluster cluster;
  private static HttpFaultProxy store;
  private static Mount shared;

  @BeforeAll
  static void mount() throws IOException {
    cluster = SharedCluster.get();
    store = new HttpFaultProxy(cluster.endpoint());
    cluster
        .fs(
            "create",
            FILE_SYSTEM,
            "--bucket=" + Cluster.BUCKET,
            "--endpoint=" + store.endpoint(),
            "--access-key=" + Cluster.ACCESS_KEY,
            "--secret-key=" + Cluster.SECRET_KEY,
            Cluster.NO_SMALL_WRITES)
        .ok();
    shared = cluster.mount(FILE_SYSTEM, SMALL_MEMORY, "cache_populate=read", "cache_free=1M");
  }

  @AfterAll
  static void stop() throws IOException {
    shared.unmount();
    store.close();
  }

  @BeforeEach
  void startCold(TestInfo test) {
    System.out.println("=== " + test.getDisplayName());
    growDataset(test.getTags().contains("long") ? 1000 : 300);
    store.delay(Duration.ofMillis(100));
    shared.dropCaches();
  }

  /** The mount would prefetch a directory of up to 256 files. */
  private static void growDataset(int files) {
    store.delay(Duration.ZERO);
    Shell.bash(
        shared.root(),
        """
        umask 022
        mkdir -p images
        seq %d | xargs -P 8 -I N sh -c '[ -e images/Naa ] || head -c 5500K /dev/zero | split -b 110K - images/N'
        """
            .formatted(files / 50));
  }

  @AfterEach
  void stopThrottling() {
    store.limitRequests(Integer.MAX_VALUE);
    store.limitDownlink(0);
  }

  private static Mount newMount(String... options) {
    Mount mount = cluster.mount(FILE_SYSTEM, SMALL_MEMORY, String.join(",", options));
    // The first heartbeats of a mount take tens of milliseconds if they all compete with the job.
    Await.until("an idle round trip", TIMEOUT, () -> mount.counted("curvefs.meta.rtt.seconds") > 0);
    return mount;
  }

  private static String train(String options) {
    return "python3 -IS %s images --seed %d %s"
        .formatted(Checkout.HOME.resolve(TRAIN), TestSeed.get(), options);
  }

  private static void warmUp(Mount mount) {
    InProcessCommand.curvefs("warmup", "add", mount.path("images")).ok();
  }

  private static Report doctor(Mount mount, String command) {
    return Report.printed(
        Shell.tryBash(mount.root(), Checkout.CURVEFS + " doctor images -- " + command));
  }

  private record Report(String text) {
    /** A finding is a title, followed by indented lines that include the fix. */
    private static final Pattern FINDING = Pattern.compile("\n\n(.+)\n(?:  .+\n)+?  Fix: ");

    static Report printed(Shell.Result result) {
      System.out.println(result.ok().err());
      return new Report(result.err());
    }

    ListAssert<String> assertFindings() {
      return assertThat(FINDING.matcher(text).results().map(match -> match.group(1)).toList())
          .as("the findings of%s", text);
    }

    void assertStorageBound(String finding, String... details) {
      assertFindings().containsExactly(finding);
      assertThat(text.replaceAll("\\s+", " "))
          .contains("Storage is the bottleneck")
          .contains(details);
    }

    void assertNotStorageBound(String... findings) {
      assertFindings().containsExactly(findings);
      assertThat(text).contains("Storage is not the bottleneck");
    }
  }

  @Test
  void an_unprivileged_user_in_a_container_learns_that_one_reader_is_too_few(@TempDir Path root) {
    // On a busy host, the opens must not reach the share of the waiting that makes a finding.
    store.delay(Duration.ofMillis(500));
    String script =
        """
        set -e
        cd %1$s && chmod 755 . && mkdir images curvefs
        mount --bind -o ro %2$s images
        mount --bind -o ro %3$s curvefs
        umount --lazy %4$s
        exec setpriv --reuid 61001 --regid 61001 --clear-groups --no-new-privs \\
          unshare --map-root-user --pid --fork --mount-proc --cgroup --net \\
          env HOME=/nonexistent CURVEFS_LIB="$PWD/curvefs/dist/${CURVEFS_LIB##*/}" \\
          curvefs/bin/curvefs doctor images -- python3 -IS curvefs/%5$s images --seconds 10
        """
            .formatted(root, shared.path("images"), Checkout.HOME, shared.root(), TRAIN);
    Report.printed(Shell.inMountNamespace(script, shared))
        .assertStorageBound(
            FEW_READERS, "only 1 thread", "num_workers", "warmup add " + root.resolve("images"));
  }

  @Test
  @Tag("long")
  void a_job_that_computes_on_cold_data_has_no_finding() {
    doctor(shared, train("--cpu 2 --seconds 3")).assertNotStorageBound();
  }

  @Test
  @Tag("long")
  void more_readers_or_a_warmup_fix_too_few_readers() {
    doctor(shared, train("--workers 2")).assertStorageBound(FEW_READERS, "Use 16 or more");
    shared.dropCaches();
    doctor(shared, train("--workers 16")).assertStorageBound(COLD_READS, "curvefs warmup add");
    warmUp(shared);
    doctor(shared, train(PACED)).assertNotStorageBound();
  }

  @Test
  @Tag("long")
  void a_training_loop_that_reads_between_its_steps_has_too_few_readers() {
    doctor(shared, train("--gpu 0.13 --seconds 10")).assertStorageBound(FEW_READERS, "num_workers");
  }

  @Test
  @Tag("long")
  void a_cache_that_holds_a_third_of_the_dataset_is_too_small() {
    Mount mount = newMount("cache_size=36M", "cache_free=1M");
    doctor(mount, train(WHOLE_EPOCH + " --epochs 2"))
        .assertStorageBound("The disk cache is too small", "full at 36", "option cache_size");

    mount.upgrade("cache_size=1G").ok();
    warmUp(mount); // an epoch would not cache the blocks that overflow the disk's write queue
    doctor(mount, train(PACED)).assertNotStorageBound();
    mount.unmount();
  }

  @Test
  @Tag("long")
  void a_cache_disk_that_reads_4_mib_per_second_is_slow(@TempDir Path cache) throws IOException {
    try (LoopDevice disk = LoopDevice.over(cluster.newVolume("cache-disk", 512 << 20))) {
      Shell.run("mkfs.ext4", "-q", disk.path()).ok();
      Shell.run("mount", disk.path(), cache).ok();
      try {
        Mount mount = newMount("cache_dir=" + cache);
        warmUp(mount);
        try (Cgroup cgroup = Cgroup.limitingReads(disk.path(), 4 << 20)) {
          evictFromPageCache(cache);
          cgroup.add(mount.pid());
          doctor(mount, train("--workers 8"))
              .assertStorageBound("The cache disk is slow", cache.toString(), "option cache_dir");
        }
        doctor(mount, train(PACED)).assertNotStorageBound();
        mount.unmount();
      } finally {
        Shell.run("umount", "--lazy", cache).ok();
      }
    }
  }

  private static void evictFromPageCache(Path directory) {
    Shell.bash(
        directory,
        "sync -f . && find . -type f -size +64k -exec dd if={} iflag=nocache count=0 status=none ';'");
  }

  @Test
  @Tag("long")
  void a_store_that_answers_503_is_throttling() {
    store.limitRequests(40);
    doctor(shared, train("--workers 8"))
        .assertStorageBound("The object store is throttling requests", "503", "warmup");
  }

  @Test
  @Tag("long")
  void more_readers_are_not_advised_on_a_link_of_2_mb_per_second() {
    store.delay(Duration.ofMillis(30));
    store.limitDownlink(2_000_000);
    for (int workers : List.of(4, 16)) {
      shared.dropCaches();
      doctor(shared, train("--workers " + workers))
          .assertStorageBound("The link to the object store is saturated", "warmup add");
    }
  }

  @Test
  @Tag("long")
  void more_readers_are_not_advised_at_the_download_limit() {
    store.delay(Duration.ofMillis(30));
    Mount mount = newMount("cache_size=0", "download_limit=2M");
    doctor(mount, train("--workers 4"))
        .assertStorageBound("The mount is at its download limit", "download_limit");
    assertThat(mount.counted("curvefs.s3.download.limit.wait.seconds")).isPositive();
    mount.unmount();
  }

  @Test
  @Tag("long")
  void a_lock_that_is_held_on_another_mount_is_reported_without_its_file_or_holder() {
    Mount holder = cluster.mount(FILE_SYSTEM, SMALL_MEMORY, "cache_size=0");
    String blocking = "sh -c 'flock --timeout 5 private-name true; true'";
    String polling =
        """
        python3 -IS -c '
        import contextlib, fcntl, time
        file = open("private-name")
        for _ in range(25):
            with contextlib.suppress(BlockingIOError):
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            time.sleep(0.1)'""";
    for (String job : List.of(blocking, polling)) {
      Report report =
          Report.printed(
              Shell.tryBash(
                  shared.root(),
                  "exec 8>> %s && flock 8 && %s doctor images -- %s 8>&-"
                      .formatted(holder.path("private-name"), Checkout.CURVEFS, job)));
      report.assertStorageBound("The job waits for file locks", "flock or fcntl");
      assertThat(report.text()).doesNotContain("private-name", holder.root().toString());
    }
    holder.unmount();
  }

  @Test
  @Tag("long")
  void a_dead_memcached_server_is_named() {
    try (Memcached alive = Memcached.start("-m", "256");
        Memcached dead = Memcached.start("-m", "256")) {
      cluster.cacheCluster("add", "doctor", alive.address() + "," + dead.address()).ok();
      cluster.cacheCluster("bind", "doctor", "--fs", FILE_SYSTEM).ok();
      try {
        Mount mount = newMount("cache_size=0");
        String epoch = train(WHOLE_EPOCH);
        Shell.bash(mount.root(), epoch);
        String job = train(PACED);
        doctor(mount, job).assertNotStorageBound();

        dead.kill();
        doctor(mount, train("--workers 8"))
            .assertStorageBound(
                "A memcached server is down", dead.address() + " (1 of 2)", "Restart");

        dead.restart();
        Await.until(
            "the server is in service",
            TIMEOUT,
            () -> mount.counted("curvefs.memcached.servers.down") == 0);
        Shell.bash(mount.root(), epoch);
        doctor(mount, job).assertNotStorageBound();
        mount.unmount();
      } finally {
        cluster.cacheCluster("unbind", "--fs", FILE_SYSTEM).ok();
        cluster.cacheCluster("remove", "doctor").ok();
      }
    }
  }

  @Test
  @Tag("long")
  void a_cpu_limit_of_the_mount_is_not_mistaken_for_a_slow_disk() throws IOException {
    warmUp(shared);
    String job = train("--workers 8 --epochs 1000");
    try (Cgroup cgroup = Cgroup.limitingCpu(0.1)) {
      cgroup.add(shared.pid());
      doctor(shared, job)
          .assertStorageBound("The mount is at its CPU limit", "quota of 0.10 cores", "CPUQuota");
    }
    doctor(shared, train(PACED)).assertNotStorageBound();
  }

  @Test
  @Tag("long")
  void a_low_cpu_weight_of_the_mount_is_recognized_on_a_busy_host() throws IOException {
    warmUp(shared);
    try (Cgroup mounter = Cgroup.requestingCpu(0.1);
        Cgroup pod = Cgroup.requestingCpu(Runtime.getRuntime().availableProcessors())) {
      mounter.add(shared.pid());
      String script =
          """
          echo $$ > %s
          for core in $(seq $((2 * $(nproc)))); do yes > /dev/null & done
          trap 'kill $(jobs -p); wait' EXIT
          %s doctor images -- %s
          """
              .formatted(pod.processes(), Checkout.CURVEFS, train("--workers 8 --epochs 1000"));
      Report.printed(Shell.tryBash(shared.root(), script))
          .assertStorageBound("Other processes leave the mount too little CPU", "requests.cpu");
    }
  }

  @Test
  @Tag("long")
  void a_cpu_limit_of_the_job_is_not_blamed_on_storage() throws IOException {
    warmUp(shared);
    String job = train("--workers 4 --cpu 0.02");
    try (Cgroup cgroup = Cgroup.limitingCpu(0.1)) {
      doctor(shared, "sh -c 'echo $$ > %s && exec %s'".formatted(cgroup.processes(), job))
          .assertNotStorageBound("The job is at its CPU limit");
    }
    doctor(shared, job).assertNotStorageBound();
  }

  @Test
  @Tag("long")
  void a_job_that_waits_for_its_gpu_has_no_finding_although_another_job_is_slow() {
    CompletableFuture<Report> other =
        CompletableFuture.supplyAsync(() -> doctor(shared, train("--seconds 15 --seed 0")));
    Report report = doctor(shared, train("--workers 4 --gpu 3 --seconds 8"));
    other.join().assertStorageBound(FEW_READERS, "only 1 thread");
    report.assertNotStorageBound();
  }
}
