package io.curvefs.client.activity;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import io.curvefs.client.control.activity.CpuLimit;
import io.curvefs.client.control.activity.JobActivity;
import io.curvefs.client.control.activity.JobKey;
import io.curvefs.client.control.activity.MountActivity;
import io.curvefs.client.control.activity.TierUsage;
import io.curvefs.proto.JobLoad;
import io.curvefs.proto.JobLoadReport;
import io.curvefs.proto.JobRates;
import io.curvefs.runtime.metrics.JobLoads;
import io.curvefs.runtime.metrics.ServiceTier;
import io.curvefs.runtime.metrics.TierTrace;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import java.util.zip.GZIPInputStream;
import java.util.zip.GZIPOutputStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Accounting on a directory in the format of /proc, with a manual clock. */
@Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class JobAccountingTest {
  private static final long SECOND = 1_000_000_000;
  private static final String POD = "0a1b2c3d-1111-2222-3333-444455556666";
  private static final String HEX = "0123456789abcdef0123456789abcdef";
  private static final int ROOT_SHELL = 1;

  private final AtomicLong clock = new AtomicLong(-3 * SECOND);
  private Path proc;
  private JobAccounting accounting;
  private ActivitySampler sampler;

  @BeforeEach
  void start(@TempDir Path directory) throws IOException {
    proc = directory;
    write("self/mountinfo", "2 1 0:2 / " + proc + "/v2 rw - cgroup2 cgroup2 rw");
    process(ROOT_SHELL, 0, "0::/");
    accounting = new JobAccounting(proc, clock::get);
    sampler = new ActivitySampler(accounting, () -> Map.of("m", Double.NaN), Map.of(), List::of);
  }

  private void write(String name, String text) throws IOException {
    Files.createDirectories(Objects.requireNonNull(proc.resolve(name).getParent()));
    Files.writeString(proc.resolve(name), text + "\n");
  }

  private void process(int pid, int parent, String cgroups) throws IOException {
    write(
        pid + "/status",
        "Tgid:\t%d\nPPid:\t%d\nUid:\t7\t7\t7\t7\nCpus_allowed:\t1,0000000f".formatted(pid, parent));
    write(pid + "/cgroup", cgroups);
  }

  private JobAccounting.Recorder begin(int uid, int thread) {
    JobAccounting.Recorder request = accounting.newRecorder();
    request.begin(uid, thread, ServiceTier.MEMORY, clock.get());
    return request;
  }

  private void request(int uid, int thread) {
    begin(uid, thread).end(clock.addAndGet(1000));
  }

  private MountActivity sample() {
    return sampler.sample(0, ROOT_SHELL, false);
  }

  private Stream<String> seenBy(int uid, int thread) {
    return sampler.sample(uid, thread, false).jobs().stream()
        .map(job -> job.key().uid() + " " + job.key().label());
  }

  @ParameterizedTest
  @CsvSource({
    "6:freezer:/slurm_node1/uid_7/job_42/step_0, slurm job 42",
    "0::/system.slice/slurmstepd.scope/job_42/step_batch/user/task_0, slurm job 42",
    "0::/system.slice/slurmstepd.scope/sEKNKTV3WPV500/step_0/user/task_0, slurm job sEKNKTV3WPV500",
    "0::/system.slice/n1_slurmstepd.scope/sEKNKTV3WPV500/step_batch, slurm job sEKNKTV3WPV500",
    "0::/system.slice/slurmstepd.scope/system, other processes",
    "4:memory:/kubepods/burstable/pod" + POD + "/" + HEX + HEX + ", pod " + POD,
    "0::/../../kubepods-pod0a1b2c3d_1111_2222_3333_444455556666.slice/cri.scope, pod " + POD,
    "0::/system.slice/docker-" + HEX + HEX + ".scope, container 0123456789ab",
    "0::/user.slice/user-7.slice/job_3, other processes"
  })
  void the_cgroup_names_the_job(String cgroup, String label) throws IOException {
    process(10, 1, "8:pids:/\n" + cgroup);
    request(-1, 10); // as on a mount with idmap
    assertThat(seenBy(0, ROOT_SHELL)).containsExactly("7 " + label);
  }

  private double lockSeconds() throws IOException {
    return MountActivity.decode(sample().encode()).jobs().get(0).threadTimes().lockSeconds();
  }

  @Test
  void a_blocked_lock_request_counts_until_it_is_answered() throws IOException {
    process(10, 1, "0::/");
    write("10/schedstat", "0 0 0");
    CompletableFuture<Boolean> answered = new CompletableFuture<>();
    JobAccounting.Recorder request = begin(7, 10);
    request.waitsForLock(answered);
    request.end(clock.get());

    clock.addAndGet(300 * SECOND);
    assertThat(Math.round(lockSeconds())).isEqualTo(300);
    assertThat(sample().jobs().get(0).threads()).isEqualTo(1);
    assertThat(sample().inFlight()).isZero();
    answered.complete(true);
    clock.addAndGet(10 * SECOND);
    assertThat(Math.round(lockSeconds())).isEqualTo(300);
  }

  @Test
  void only_repeated_attempts_to_lock_one_file_count_as_a_wait() throws IOException {
    process(10, 1, "0::/");
    long[][] secondsAndInodes = {{0, 5}, {1, 5}, {1, 5}, {1, 6}, {5, 6}};
    for (long[] attempt : secondsAndInodes) {
      clock.addAndGet(attempt[0] * SECOND);
      JobAccounting.Recorder request = begin(7, 10);
      request.lockDenied(attempt[1]);
      request.end(clock.get());
    }
    assertThat(lockSeconds()).isEqualTo(2);
  }

  @Test
  void only_root_and_the_user_of_the_mount_see_its_cache_directory() throws IOException {
    write("self/status", "Uid:\t8\t8\t8\t8");
    ActivitySampler withCache =
        new ActivitySampler(accounting, Map::of, Map.of("cache_dir", "/private"), List::of);
    assertThat(
            Stream.of(0, 8, 7)
                .map(uid -> withCache.sample(uid, ROOT_SHELL, false).settings().get("cache_dir")))
        .containsExactly("/private", "/private", "the disk cache");
  }

  @Test
  void users_see_their_own_jobs_and_root_in_a_pod_sees_only_the_pod() throws IOException {
    process(10, 1, "0::/slurm/job_1");
    process(11, 1, "0::/slurm/job_2");
    process(12, 1, "0::/kubepods/pod" + POD);
    process(13, 1, "0::/kubepods/pod" + HEX);
    write("14/status", "Tgid:\t14\nUid:\t0\t0\t0\t0\nNSpid:\t14\t1");
    request(7, 10);
    request(8, 11);
    request(7, 12);
    request(0, 13);
    request(0, 0);

    assertThat(seenBy(0, ROOT_SHELL)).hasSize(5);
    assertThat(seenBy(7, ROOT_SHELL)).containsExactly("7 slurm job 1");
    assertThat(seenBy(0, 12)).containsExactly("7 pod " + POD);
    assertThat(seenBy(8, 12)).isEmpty();
    assertThat(seenBy(0, 14)).isEmpty();
    assertThat(seenBy(0, 0)).containsExactly("0 unknown callers");
  }

  @Test
  void overlapping_and_unfinished_requests_count_once_in_the_busy_time() throws IOException {
    process(10, 1, "0::/");
    process(11, 1, "0::/");
    write("10/schedstat", "5000000000 1000000000 1");
    List<JobAccounting.Recorder> requests = List.of(begin(7, 10), begin(7, 10), begin(7, 11));
    clock.addAndGet(SECOND);
    requests.forEach(request -> request.end(clock.get()));
    clock.addAndGet(SECOND);
    begin(7, 10);
    clock.addAndGet(4 * SECOND);
    write("10/schedstat", "7000000000 1500000000 1");

    JobActivity job = sample().jobs().get(0);
    assertThat(job.total()).isEqualTo(new TierUsage(3, 0, 3));
    assertThat(job.busySeconds()).isCloseTo(5, within(0.001));
    assertThat(job.threadTimes().waitSeconds()).isCloseTo(6, within(0.001));
    assertThat(job.threadTimes().cpuSeconds()).isEqualTo(2);
    assertThat(job.threadTimes().runQueueSeconds()).isEqualTo(0.5);
    assertThat(job.inFlight()).isEqualTo(1);
    assertThat(job.threads()).isEqualTo(1);
  }

  @Test
  void a_worker_counts_between_its_batches_but_an_occasional_caller_does_not() throws IOException {
    process(10, 1, "0::/");
    process(11, 1, "0::/");
    begin(7, 10).end(clock.addAndGet(5 * SECOND));
    request(7, 11);
    clock.addAndGet(10 * SECOND);
    assertThat(sample().jobs().get(0).threads()).isEqualTo(1);
    clock.addAndGet(20 * SECOND);
    assertThat(sample().jobs().get(0).threads()).isZero();
  }

  @Test
  void a_read_is_charged_to_its_farthest_tier_and_its_metaserver_calls_to_metadata() {
    JobAccounting.Recorder read = begin(0, ROOT_SHELL);
    TierTrace.current().waitedForMetadata(SECOND);
    TierTrace.current().served(ServiceTier.STORE, 10);
    TierTrace.current().served(ServiceTier.DISK, 20);
    read.end(clock.addAndGet(3 * SECOND));
    request(0, ROOT_SHELL);

    assertThat(sample().tiers())
        .containsEntry(ServiceTier.STORE, new TierUsage(1, 10, 2))
        .containsEntry(ServiceTier.DISK, new TierUsage(0, 20, 0))
        .containsEntry(ServiceTier.METADATA, new TierUsage(0, 0, 1));
  }

  @Test
  void a_thread_that_moves_to_another_job_is_noticed_when_its_lookup_expires() throws IOException {
    process(10, 1, "0::/slurm/job_1");
    request(7, 10);
    process(10, 1, "0::/slurm/job_2");
    request(7, 10);
    assertThat(seenBy(7, 10)).containsExactly("7 slurm job 1");
    clock.addAndGet(JobAccounting.ASSIGNMENT_NANOS);
    request(7, 10);
    assertThat(seenBy(7, 10)).containsExactly("7 slurm job 2", "7 slurm job 1");
  }

  @Test
  void running_descendants_of_the_samplers_parent_become_a_job_of_their_own() throws IOException {
    process(10, 1, "0::/");
    process(11, 10, "0::/");
    process(12, 11, "0::/");
    request(7, 12);
    process(13, 10, "0::/");
    JobKey command = sampler.sample(7, 13, true).caller();
    request(7, 12);
    request(7, 10);
    request(7, ROOT_SHELL);
    assertThat(sample().job(command).total().requests()).isEqualTo(1);
  }

  @Test
  void the_descendants_of_another_users_process_cannot_be_watched() throws IOException {
    write("10/status", "Uid:\t0\t0\t0\t0");
    process(11, 10, "0::/");
    assertThat(sampler.sample(7, 11, true).caller().watcher()).isZero();
  }

  @Test
  @Tag("extended")
  void the_tables_are_bounded_and_the_total_loses_no_request() throws IOException {
    int callers = JobAccounting.THREADS_MAX + 1;
    for (int uid = 0; uid < callers; uid++) {
      request(uid, 0);
    }
    assertThat(accounting.threads()).hasSizeLessThan(callers);
    assertThat(accounting.jobs.all()).hasSize(JobTable.JOBS_MAX + 1);
    assertThat(sample().jobs()).hasSize(ActivitySampler.JOBS_MAX);
    assertThat(sample().encode().length).isLessThan(32 << 10);

    JobAccounting.Recorder slow = begin(1, 0);
    clock.addAndGet(2 * JobTable.IDLE_NANOS);
    request(0, ROOT_SHELL);
    slow.end(clock.get());
    assertThat(sample().jobs()).hasSize(2);
    assertThat(sample().tier(ServiceTier.MEMORY).requests()).isEqualTo(callers + 2);
  }

  @Test
  void a_report_has_the_recent_rates_of_a_job_and_is_empty_once_it_is_idle() throws IOException {
    JobLoadReporter reporter = new JobLoadReporter(accounting);
    process(10, 1, "0::/slurm/job_1");
    process(11, 10, "0::/slurm/job_1");
    sampler.sample(7, 11, true); // the descendants of 10 are counted separately
    JobAccounting.Recorder read = begin(7, 10);
    TierTrace.current().sentMetadataRequest();
    TierTrace.current().served(ServiceTier.STORE, 400);
    TierTrace.current().served(ServiceTier.DISK, 999);
    read.end(clock.addAndGet(SECOND));
    JobAccounting.Recorder write = begin(7, 11);
    TierTrace.current().served(ServiceTier.WRITES, 80);
    write.end(clock.addAndGet(3 * SECOND));

    List<JobLoad> jobs = reporter.report().getJobsList();
    assertThat(jobs).extracting(JobLoad::getJob).containsExactly("slurm job 1");
    assertThat(jobs.get(0).getRates().getWaitSeconds()).isCloseTo(1, within(0.001));
    assertThat(jobs.get(0).getRates().toBuilder().clearWaitSeconds().build())
        .isEqualTo(
            JobRates.newBuilder()
                .setRequests(0.5)
                .setMetaRequests(0.25)
                .setStoreReadBytes(100)
                .setCacheReadBytes(249.75)
                .setWrittenBytes(20)
                .build());
    clock.addAndGet(4 * SECOND);
    assertThat(reporter.report().getJobs(0).getRates().getStoreReadBytes()).isEqualTo(50);
    clock.addAndGet(8 * SECOND);
    assertThat(reporter.report().getSerializedSize()).isZero();

    begin(7, 10); // never completes
    clock.addAndGet(12 * SECOND);
    assertThat(reporter.report().getJobs(0).getRates().getWaitSeconds())
        .isCloseTo(1, within(0.001));
  }

  @Test
  void a_report_is_bounded_keeps_the_busiest_job_of_each_measure_and_loses_no_request() {
    JobLoadReporter reporter = new JobLoadReporter(accounting);
    long start = clock.get();
    for (int uid = 100; uid < 300; uid++) {
      begin(uid, 0).end(clock.addAndGet(SECOND / 1000));
      begin(uid, 0).end(clock.addAndGet(SECOND / 1000));
    }
    JobAccounting.Recorder read = begin(1, 0);
    TierTrace.current().served(ServiceTier.STORE, 1);
    read.end(clock.addAndGet(SECOND / 1000));
    JobAccounting.Recorder lookup = begin(2, 0);
    TierTrace.current().sentMetadataRequest();
    lookup.end(clock.addAndGet(SECOND / 1000));
    begin(3, 0);
    clock.set(start + 4 * SECOND);

    JobLoadReport report = reporter.report();
    assertThat(report.getJobsList())
        .hasSize(JobLoads.REPORTED_JOBS_MAX)
        .extracting(JobLoad::getUid)
        .contains(1, 2, 3);
    assertThat(report.getSerializedSize()).isLessThan(1500);
    assertThat(
            report.getJobsList().stream()
                .map(JobLoad::getRates)
                .reduce(report.getUnlisted(), JobLoads::sum)
                .getRequests())
        .isEqualTo(402 / 4.0);
  }

  @Test
  void a_known_thread_takes_no_lock() {
    request(0, ROOT_SHELL);
    synchronized (accounting.jobs) {
      CompletableFuture.runAsync(() -> request(0, ROOT_SHELL)).join();
    }
    assertThat(sample().tier(ServiceTier.MEMORY).requests()).isEqualTo(2);
  }

  @Test
  void a_request_proceeds_while_its_lookup_hangs() throws Exception {
    process(10, 1, "");
    Path cgroup = proc.resolve("10/cgroup");
    Files.delete(cgroup);
    assertThat(new ProcessBuilder("mkfifo", cgroup.toString()).start().waitFor()).isZero();
    request(7, 10);
    assertThat(seenBy(0, ROOT_SHELL)).containsExactly("7 unknown callers");
    Files.newOutputStream(cgroup).close();
  }

  @Test
  void an_active_thread_is_looked_up_again_in_the_background() throws Exception {
    process(10, 1, "0::/slurm/job_1");
    request(7, 10);
    Path cgroup = proc.resolve("10/cgroup");
    Files.delete(cgroup);
    assertThat(new ProcessBuilder("mkfifo", cgroup.toString()).start().waitFor()).isZero();
    clock.addAndGet(5 * SECOND);

    request(7, 10);
    assertThat(seenBy(0, ROOT_SHELL)).containsExactly("7 slurm job 1");

    Files.writeString(cgroup, "0::/slurm/job_2\n");
    while (sample().job(new JobKey(7, "", "2", 0)).total().requests() == 0) {
      request(7, 10);
    }
  }

  @Test
  @Tag("extended")
  void the_lowest_cpu_quota_is_found_in_both_cgroup_versions() throws IOException {
    write("v2/a/cpu.max", "50000 100000");
    write("v2/a/cpu.stat", "nr_periods 10\nnr_throttled 4\nthrottled_usec 2000000");
    write("v2/a/b/cpu.max", "200000 100000");
    write("v2/a/b/c/cpu.max", "max 100000");
    process(10, 1, "0::/a/b/c");
    request(7, 10);
    assertThat(sample().jobs().get(0).cpu())
        .isEqualTo(new CpuLimit(5, proc + "/v2/a", 0.5, 10, 4, 2));

    write("v1/cpu.cfs_quota_us", "150000");
    write("v1/cpu.cfs_period_us", "100000");
    write("v1/cpu.stat", "nr_periods 9\nnr_throttled 3\nthrottled_time 1000000000");
    CpuCgroups hybrid =
        new CpuCgroups(
            "2 1 0:2 / /none rw - cgroup2 cgroup2 rw\n3 1 0:3 /docker/a %s/v1 rw - cgroup cgroup rw,cpu,cpuacct"
                .formatted(proc));
    assertThat(hybrid.limit("3:cpuset:/\n2:cpu,cpuacct:/docker/a\n0::/", 2))
        .isEqualTo(new CpuLimit(2, proc + "/v1", 1.5, 9, 3, 1));
    assertThat(hybrid.limit("2:cpu,cpuacct:/docker/b", 2).quotaCores()).isZero();
  }

  @Test
  void a_job_of_short_lived_processes_has_a_cpu_limit() throws IOException {
    write("v2/a/cpu.max", "50000 100000");
    process(10, 1, "0::/a");
    request(7, 10);
    Files.move(proc.resolve("10"), proc.resolve("exited"));
    assertThat(sample().jobs().get(0).threads()).isZero();
    assertThat(sample().jobs().get(0).cpu().quotaCores()).isEqualTo(0.5);
  }

  @Test
  void the_encoding_of_a_sample_is_frozen() throws IOException {
    JobKey key = new JobKey(7, "pod a", "42", 9);
    MountActivity sample =
        new MountActivity(
            1,
            Map.of("m", Double.NaN),
            Map.of("ro", "true"),
            List.of("h:1"),
            CpuLimit.UNKNOWN,
            Map.of(ServiceTier.STORE, new TierUsage(1, 2, 3)),
            4,
            key,
            List.of(JobActivity.idle(key)));
    assertThat(MountActivity.decode(sample.encode())).isEqualTo(sample);
    String frozen =
        """
            {"uptimeSeconds":1.0,"metrics":{"m":"NaN"},"settings":{"ro":"true"},"memcachedDown":["h:1"],
             "cpu":{"allowedCores":0,"cgroup":"","quotaCores":0.0,"periods":0,"throttledPeriods":0,
                    "throttledSeconds":0.0},
             "tiers":{"STORE":{"requests":1,"bytes":2,"waitSeconds":3.0}},"inFlight":4,
             "caller":{"uid":7,"sandbox":"pod a","slurmJob":"42","watcher":9},
             "jobs":[{"key":{"uid":7,"sandbox":"pod a","slurmJob":"42","watcher":9},
                      "tiers":{},"busySeconds":0.0,"inFlight":0,"threads":0,
                      "threadTimes":{"waitSeconds":0.0,"cpuSeconds":0.0,"runQueueSeconds":0.0,"lockSeconds":0.0},
                      "cpu":{"allowedCores":0,"cgroup":"","quotaCores":0.0,"periods":0,
                             "throttledPeriods":0,"throttledSeconds":0.0}}]}
            """;
    assertThat(new GZIPInputStream(new ByteArrayInputStream(sample.encode())))
        .asString(StandardCharsets.UTF_8)
        .isEqualToIgnoringWhitespace(frozen);
    assertThat(decode(frozen.replace(",\"lockSeconds\":0.0", "")))
        .as("release 0.4")
        .isEqualTo(sample);
    assertThat(decode(frozen.replace("lockSeconds", "unknown")))
        .as("a later release")
        .isEqualTo(sample);
  }

  private static MountActivity decode(String json) throws IOException {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    try (GZIPOutputStream gzip = new GZIPOutputStream(bytes)) {
      gzip.write(json.getBytes(StandardCharsets.UTF_8));
    }
    return MountActivity.decode(bytes.toByteArray());
  }
}
