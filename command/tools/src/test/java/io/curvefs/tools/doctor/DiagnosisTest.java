package io.curvefs.tools.doctor;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.control.activity.CpuLimit;
import io.curvefs.client.control.activity.JobActivity;
import io.curvefs.client.control.activity.JobKey;
import io.curvefs.client.control.activity.MountActivity;
import io.curvefs.client.control.activity.ThreadTimes;
import io.curvefs.client.control.activity.TierUsage;
import io.curvefs.runtime.metrics.ServiceTier;
import io.curvefs.tools.doctor.DoctorReport.Finding;
import io.curvefs.tools.doctor.DoctorReport.Verdict;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Verdicts and findings for constructed samples of ten seconds. */
class DiagnosisTest {
  private static final JobKey SHELL = new JobKey(7, "", "", 0);
  private static final JobKey COMMAND = new JobKey(7, "", "", 99);
  private static final JobKey SLURM = new JobKey(7, "", "42", 0);
  private static final CpuLimit UNLIMITED = new CpuLimit(64, "", 0, 0, 0, 0);
  private static final String STARTED = "process.start.time.seconds";

  private final Map<String, Double> metrics = new HashMap<>();
  private final Map<String, String> settings = new HashMap<>();

  private static JobActivity job(
      JobKey key, ServiceTier tier, int threads, double wait, double cpu) {
    return new JobActivity(
        key,
        Map.of(tier, new TierUsage(200, 1 << 20, threads * wait)),
        wait,
        0,
        threads,
        new ThreadTimes(threads * wait, threads * cpu, 0),
        UNLIMITED);
  }

  private static JobActivity waitingFor(ServiceTier tier) {
    return job(COMMAND, tier, 1, 9, 1);
  }

  private MountActivity sample(Map<String, Double> values, JobActivity... jobs) {
    return new MountActivity(
        0,
        values,
        settings,
        List.of(),
        UNLIMITED,
        TierUsage.byTier(
            tier ->
                Stream.of(jobs).map(job -> job.tier(tier)).reduce(TierUsage.NONE, TierUsage::plus)),
        0,
        COMMAND,
        List.of(jobs));
  }

  private static DoctorReport report(Observation run) {
    return Diagnosis.of(run, "/mnt/my data\033", Instant.EPOCH, List.of());
  }

  private DoctorReport diagnose(JobActivity... jobs) {
    Observation run = new Observation(sample(Map.of()));
    run.add(sample(metrics, jobs), 10);
    return report(run);
  }

  private List<String> findings(JobActivity job) {
    return diagnose(job).findings().stream().map(Finding::id).toList();
  }

  @Test
  void read_ahead_during_computation_is_not_waiting() {
    DoctorReport report = diagnose(job(COMMAND, ServiceTier.STORE, 4, 9, 9.5));
    assertThat(report.verdict()).isEqualTo(Verdict.NOT_STORAGE_BOUND);
    assertThat(report.summary()).contains("4 threads", " 5 % of the time", "95 % computing");
    assertThat(report.findings()).isEmpty();
  }

  @Test
  void another_job_is_the_subject_only_if_an_idle_command_may_have_launched_it() {
    JobActivity slow = job(SLURM, ServiceTier.STORE, 1, 10, 0);
    assertThat(diagnose(slow, job(COMMAND, ServiceTier.DISK, 1, 1, 9)).verdict())
        .isEqualTo(Verdict.NOT_STORAGE_BOUND);
    assertThat(diagnose(slow).subject()).isEqualTo("slurm job 42");
    assertThat(diagnose(job(SHELL, ServiceTier.STORE, 1, 10, 0)).verdict()).isEqualTo(Verdict.IDLE);
  }

  @Test
  void waiting_for_any_tier_has_a_finding() {
    assertThat(Stream.of(ServiceTier.values()).flatMap(tier -> findings(waitingFor(tier)).stream()))
        .containsExactly(
            "cached_reads",
            "cached_reads",
            "memcached_reads",
            "few_readers",
            "slow_metadata",
            "slow_writes");
    assertThat(findings(job(COMMAND, ServiceTier.STORE, 64, 9, 0))).containsExactly("cold_reads");
  }

  @Test
  void the_distance_is_named_only_if_round_trips_explain_the_wait() {
    metrics.put("curvefs.meta.requests{operation=COMMIT}", 100.0);
    metrics.put("curvefs.meta.rtt.seconds", 0.001);
    assertThat(findings(waitingFor(ServiceTier.WRITES))).containsExactly("slow_writes");
    metrics.put("curvefs.meta.rtt.seconds", 0.06);
    assertThat(findings(waitingFor(ServiceTier.WRITES))).containsExactly("distance", "slow_writes");
    assertThat(diagnose(waitingFor(ServiceTier.METADATA)).findings().get(0).toString())
        .contains("takes 60 ms", "100 requests");
    assertThat(findings(waitingFor(ServiceTier.DISK))).containsExactly("cached_reads");
    metrics.put("curvefs.meta.requests{operation=COMMIT}", 5.0);
    metrics.put("curvefs.meta.requests{operation=KEEP_OPEN}", 100.0);
    assertThat(findings(waitingFor(ServiceTier.WRITES))).containsExactly("slow_writes");

    metrics.put("curvefs.s3.requests{verb=GET}", 100.0);
    metrics.put("curvefs.s3.answers.seconds{verb=GET}", 9.0);
    assertThat(findings(waitingFor(ServiceTier.STORE))).containsExactly("distance", "few_readers");
    metrics.put("curvefs.s3.requests{verb=GET}", 900.0); // the store is nearby
    assertThat(findings(waitingFor(ServiceTier.STORE))).containsExactly("few_readers");
  }

  @Test
  void more_readers_are_not_advised_at_a_limit() {
    metrics.put("curvefs.s3.bytes.received", 10e6);
    settings.put("download_limit", "1048576");
    assertThat(findings(waitingFor(ServiceTier.STORE))).containsExactly("download_limit");
    settings.clear();
    metrics.put("curvefs.s3.requests{verb=GET}", 200.0);
    metrics.put("curvefs.s3.throttled", 50.0);
    assertThat(findings(waitingFor(ServiceTier.STORE))).containsExactly("store_throttling");
  }

  private List<String> findingsOfDownloads(
      double bytes, double requests, double transfers, double busy) {
    metrics.put("curvefs.s3.bytes.received", bytes);
    metrics.put("curvefs.s3.answers.seconds{verb=GET}", requests);
    metrics.put("curvefs.s3.download.seconds", transfers);
    metrics.put("curvefs.s3.download.busy.seconds", busy);
    return findings(job(COMMAND, ServiceTier.STORE, 4, 9, 1));
  }

  @Test
  void more_readers_are_not_advised_on_a_saturated_link() {
    assertThat(findingsOfDownloads(20e6, 40, 30, 10))
        .as("shared")
        .containsExactly("saturated_link");
    assertThat(findingsOfDownloads(20e6, 40, 10, 10))
        .as("queued")
        .containsExactly("saturated_link");
    assertThat(findingsOfDownloads(20e6, 0, 80, 10))
        .as("unfinished")
        .containsExactly("saturated_link");
  }

  @Test
  void latency_and_the_limit_of_one_connection_are_not_a_saturated_link() {
    assertThat(findingsOfDownloads(20e6, 40, 10, 6)).as("gaps").containsExactly("few_readers");
    assertThat(findingsOfDownloads(2e8, 300, 50, 10)).as("latency").containsExactly("few_readers");
    assertThat(findingsOfDownloads(3e9, 40, 35, 10)).as("fast").containsExactly("few_readers");
    assertThat(findingsOfDownloads(20e6, 10, 9, 9)).as("serial").containsExactly("few_readers");
  }

  @Test
  void bursts_wait_for_the_download_limit_although_their_mean_rate_is_lower() {
    settings.put("download_limit", "4000000");
    metrics.put("curvefs.s3.download.limit.wait.seconds", 30.0);
    assertThat(findingsOfDownloads(20e6, 6, 1, 1)).containsExactly("download_limit");
  }

  private static JobActivity locking(Map<ServiceTier, TierUsage> tiers, double wait, double lock) {
    return new JobActivity(
        COMMAND, tiers, wait, 0, 1, new ThreadTimes(wait, 0, 0, lock), UNLIMITED);
  }

  @Test
  void a_job_that_waits_for_a_lock_is_neither_idle_nor_stalled() {
    DoctorReport report = diagnoseBetween(20, locking(Map.of(), 0, 9.5), 20);
    assertThat(report.verdict()).isEqualTo(Verdict.STORAGE_BOUND);
    assertThat(report.findings()).extracting(Finding::id).containsExactly("lock_waits");
    assertThat(report.findings().get(0).evidence()).contains("95 % of the time");
  }

  @Test
  void lock_waits_hide_only_the_tiers_that_hardly_matter() {
    Map<ServiceTier, TierUsage> store = waitingFor(ServiceTier.STORE).tiers();
    assertThat(findings(locking(store, 0.4, 9.5))).containsExactly("lock_waits");
    assertThat(findings(locking(store, 5, 4))).containsExactly("lock_waits", "few_readers");
    assertThat(findings(locking(store, 9, 0.5))).containsExactly("few_readers");
  }

  @Test
  void cached_epochs_do_not_hide_the_download_limit() {
    metrics.put("curvefs.s3.bytes.received", 10e6);
    settings.put("download_limit", "1048576");
    Observation run = new Observation(sample(Map.of()));
    run.add(sample(metrics, waitingFor(ServiceTier.STORE)), 10);
    run.add(run.last, 6);
    assertThat(report(run).findings()).extracting(Finding::id).containsExactly("download_limit");
  }

  @Test
  void waiting_40_percent_of_the_time_matters_unless_readers_are_idle() {
    assertThat(findings(job(COMMAND, ServiceTier.STORE, 1, 4, 0))).containsExactly("few_readers");
    assertThat(findings(job(COMMAND, ServiceTier.STORE, 8, 4, 6))).containsExactly("few_readers");
    assertThat(diagnose(job(COMMAND, ServiceTier.STORE, 8, 4, 6)).verdict())
        .isEqualTo(Verdict.STORAGE_BOUND);
    assertThat(diagnose(job(COMMAND, ServiceTier.STORE, 8, 4, 1)).verdict())
        .isEqualTo(Verdict.POSSIBLY_STORAGE_BOUND);
  }

  @Test
  void workers_that_mostly_wait_but_have_idle_time_may_keep_up() {
    DoctorReport report = diagnose(job(COMMAND, ServiceTier.STORE, 4, 6.5, 0.3));
    assertThat(report.verdict()).isEqualTo(Verdict.POSSIBLY_STORAGE_BOUND);
    assertThat(report.summary()).contains("keep up", "num_workers=0");
    assertThat(findings(job(COMMAND, ServiceTier.STORE, 4, 1.5, 0.3))).isEmpty();
  }

  @Test
  void a_single_thread_loses_all_of_its_waiting_time() {
    assertThat(diagnose(job(COMMAND, ServiceTier.STORE, 1, 2.8, 0)).verdict())
        .isEqualTo(Verdict.STORAGE_BOUND);
  }

  private DoctorReport diagnoseBetween(int secondsBefore, JobActivity job, int secondsAfter) {
    Observation run = new Observation(sample(Map.of()));
    run.add(run.last, secondsBefore);
    run.add(sample(metrics, job), 10);
    run.add(run.last, secondsAfter);
    return report(run);
  }

  @Test
  void a_cold_epoch_is_reported_if_it_costs_a_tenth_of_the_run() {
    JobActivity cold = job(COMMAND, ServiceTier.STORE, 4, 9, 0);
    DoctorReport report = diagnoseBetween(30, cold, 40);
    assertThat(report.verdict()).isEqualTo(Verdict.STORAGE_BOUND);
    assertThat(report.summary()).contains("10 of the 80 seconds", "90 % of the time");
    assertThat(report.findings()).extracting(Finding::id).containsExactly("few_readers");
    assertThat(diagnoseBetween(30, cold, 400).verdict()).isEqualTo(Verdict.NOT_STORAGE_BOUND);
  }

  @Test
  void shard_readers_that_take_turns_at_the_download_limit_are_storage_bound() {
    JobActivity readers = job(COMMAND, ServiceTier.STORE, 2, 6, 0);
    assertThat(diagnoseBetween(30, readers, 1).verdict()).isEqualTo(Verdict.POSSIBLY_STORAGE_BOUND);
    metrics.put("curvefs.s3.bytes.received", 10e6);
    settings.put("download_limit", "1048576");
    assertThat(diagnoseBetween(30, readers, 1).verdict()).isEqualTo(Verdict.STORAGE_BOUND);
  }

  private static JobActivity opening(int requests) {
    return new JobActivity(
        COMMAND,
        Map.of(ServiceTier.METADATA, new TierUsage(requests, 0, 0.1)),
        0.1,
        0,
        2,
        new ThreadTimes(0.1, 1, 0),
        UNLIMITED);
  }

  @Test
  void a_job_that_reads_from_the_page_cache_is_not_idle() {
    DoctorReport report = diagnose(opening(2047));
    assertThat(report.verdict()).isEqualTo(Verdict.NOT_STORAGE_BOUND);
    assertThat(report.summary()).contains("page cache");
    assertThat(diagnose(opening(30)).verdict()).isEqualTo(Verdict.IDLE);
  }

  @Test
  void workers_that_fill_their_queue_at_first_may_still_keep_up() {
    Observation run = new Observation(sample(Map.of()));
    run.add(sample(metrics, job(COMMAND, ServiceTier.STORE, 4, 4, 0)), 4);
    run.add(sample(metrics, job(COMMAND, ServiceTier.STORE, 4, 10, 0)), 11);
    assertThat(report(run).verdict()).isEqualTo(Verdict.POSSIBLY_STORAGE_BOUND);
  }

  @Test
  void a_long_startup_does_not_hide_a_cpu_limit() {
    JobActivity throttled =
        new JobActivity(
            COMMAND,
            Map.of(ServiceTier.DISK, new TierUsage(200, 1 << 20, 0.1)),
            0.1,
            0,
            1,
            new ThreadTimes(0.1, 2, 7),
            new CpuLimit(64, "", 0.2, 100, 100, 7));
    assertThat(diagnoseBetween(40, throttled, 1).findings())
        .extracting(Finding::id)
        .containsExactly("job_cpu_limit");
    metrics.put("process.cpu.seconds", 640.0);
    assertThat(diagnoseBetween(40, job(COMMAND, ServiceTier.DISK, 8, 3, 1), 1).findings())
        .extracting(Finding::id)
        .containsExactly("mount_cpu_limit");
  }

  @Test
  void a_mount_is_starved_if_waiting_for_a_core_explains_the_delay() {
    JobActivity job = job(COMMAND, ServiceTier.DISK, 8, 3, 1);
    metrics.put("curvefs.cache.disk.read.seconds", 20.0);
    metrics.put("process.cpu.seconds", 1.0);
    metrics.put("process.cpu.wait.seconds", 40.0);
    assertThat(findings(job)).containsExactly("mount_starved");
    assertThat(diagnose(job).verdict()).isEqualTo(Verdict.STORAGE_BOUND);
    assertThat(diagnose(job).findings().get(0).toString())
        .contains("0.10 of 64 cores", "4.0 of its threads", "requests.cpu", "CPUWeight");

    assertThat(findings(job(COMMAND, ServiceTier.STORE, 64, 9, 0))).containsExactly("cold_reads");
    metrics.put("process.cpu.seconds", 20.0);
    assertThat(findings(job)).as("it mostly runs").containsExactly("slow_cache_disk");
    metrics.put("process.cpu.seconds", 300.0);
    metrics.put("process.cpu.wait.seconds", 4000.0);
    assertThat(findings(job)).as("it has half of the host").containsExactly("slow_cache_disk");
  }

  @Test
  void the_sleep_of_a_job_is_not_taken_for_waiting_on_a_starved_mount() {
    JobActivity paced = job(COMMAND, ServiceTier.DISK, 7, 1.6, 0.3);
    metrics.put("process.cpu.seconds", 3.4);
    metrics.put("process.cpu.wait.seconds", 24.0);
    assertThat(diagnose(paced).verdict()).isEqualTo(Verdict.NOT_STORAGE_BOUND);
    assertThat(findings(paced)).isEmpty();

    metrics.put("process.cpu.wait.seconds", 70.0);
    assertThat(diagnose(paced).verdict()).isEqualTo(Verdict.STORAGE_BOUND);
    assertThat(findings(paced)).containsExactly("mount_starved");
  }

  @Test
  void the_slow_heartbeats_of_a_starved_mount_are_not_taken_for_distance() {
    metrics.put("curvefs.meta.rtt.seconds", 0.078);
    metrics.put("curvefs.meta.requests{operation=LOOKUP}", 100.0);
    metrics.put("process.cpu.seconds", 1.0);
    metrics.put("process.cpu.wait.seconds", 40.0);
    assertThat(findings(waitingFor(ServiceTier.METADATA))).containsExactly("mount_starved");
  }

  @Test
  void the_default_cache_size_is_noted_only_on_a_large_disk() {
    String note = "default size of 10.0 GiB, although its disks have room for 3.0 TiB";
    settings.put("cache_size", Long.toString(10L << 30));
    metrics.put("curvefs.cache.disk.room.bytes", (double) (3L << 40));
    assertThat(diagnose().toString()).contains(note);

    metrics.put("curvefs.cache.disk.room.bytes", 100e9);
    assertThat(diagnose().toString()).doesNotContain("default size");
    metrics.put("curvefs.cache.disk.room.bytes", 3e12);
    settings.put("cache_size", Long.toString(20L << 30));
    assertThat(diagnose().toString()).doesNotContain("default size");
  }

  @Test
  void idle_workers_do_not_hide_a_checkpoint_unless_they_continue_to_read() {
    Map<ServiceTier, TierUsage> tiers = new HashMap<>(waitingFor(ServiceTier.WRITES).tiers());
    ThreadTimes times = new ThreadTimes(9, 1, 0);
    assertThat(findings(new JobActivity(COMMAND, tiers, 9, 0, 17, times, UNLIMITED)))
        .containsExactly("slow_writes");
    tiers.put(ServiceTier.DISK, new TierUsage(200, 1 << 20, 0.1));
    assertThat(findings(new JobActivity(COMMAND, tiers, 9, 0, 17, times, UNLIMITED))).isEmpty();
  }

  @Test
  void a_busy_mount_is_not_blamed_for_a_job_that_hardly_waits() {
    metrics.put("process.cpu.seconds", 640.0);
    assertThat(findings(job(COMMAND, ServiceTier.DISK, 8, 0.1, 1))).isEmpty();
    assertThat(findings(job(COMMAND, ServiceTier.DISK, 8, 3, 1)))
        .containsExactly("mount_cpu_limit");
  }

  @Test
  void the_advised_readers_are_enough_although_some_finish_early() {
    assertThat(findings(job(COMMAND, ServiceTier.STORE, 15, 9, 0))).containsExactly("cold_reads");
  }

  @Test
  void requests_that_never_complete_count_as_waiting() {
    JobActivity stuck =
        new JobActivity(COMMAND, Map.of(), 10, 1, 1, new ThreadTimes(10, 0, 0), UNLIMITED);
    assertThat(findings(stuck)).containsExactly("stalled");
    metrics.put("curvefs.s3.outage.seconds", 7.0);
    assertThat(findings(stuck)).containsExactly("store_outage");
  }

  @Test
  void a_wait_for_the_upload_of_another_host_is_named_first() {
    metrics.put("curvefs.writeback.readers.waiting", 1.0);
    assertThat(findings(waitingFor(ServiceTier.METADATA))).startsWith("upload_waits");
    assertThat(findings(waitingFor(ServiceTier.STORE))).doesNotContain("upload_waits");
  }

  @Test
  void a_wait_for_quarantined_space_is_named_before_and_after_it_ends() {
    JobActivity stuck =
        new JobActivity(COMMAND, Map.of(), 10, 1, 1, new ThreadTimes(10, 0, 0), UNLIMITED);
    metrics.put("curvefs.volume.space.wait.seconds", 0.5);
    assertThat(findings(waitingFor(ServiceTier.WRITES))).containsExactly("slow_writes");

    metrics.put("curvefs.volume.space.wait.seconds", 8.0);
    assertThat(findings(stuck)).containsExactly("volume_quarantine");
    assertThat(findings(waitingFor(ServiceTier.WRITES))).containsExactly("volume_quarantine");
    assertThat(findings(waitingFor(ServiceTier.STORE))).containsExactly("few_readers");
  }

  /** Returns the findings of jobs with few and many threads that wait for each of the tiers. */
  private String advice(ServiceTier... tiers) {
    return Stream.of(tiers)
        .flatMap(tier -> Stream.of(waitingFor(tier), job(COMMAND, tier, 64, 9, 0)))
        .flatMap(job -> diagnose(job).findings().stream())
        .toList()
        .toString();
  }

  @Test
  void features_of_buckets_are_not_advised_on_volumes() {
    ServiceTier[] tiers = {
      ServiceTier.MEMORY, ServiceTier.STORE, ServiceTier.METADATA, ServiceTier.WRITES
    };
    String[] features = {"writeback", "snapshot", "passthrough", "warmup", "not cached"};
    assertThat(advice(tiers)).contains(features);

    metrics.put("curvefs.volume.reads", 0.0);
    assertThat(advice(tiers)).doesNotContain(features);
    settings.put("upload_limit", "1000");
    settings.put("cache_size", "0");
    assertThat(advice(tiers)).doesNotContain("upload_limit", "cache_size").contains("cache_dir");
    metrics.put("curvefs.cache.disk.bytes.max", 1e9);
    assertThat(advice(tiers)).contains("warmup", "not cached").doesNotContain("cache_dir");
  }

  @Test
  void the_advice_fits_the_caches_of_the_mount() {
    metrics.put("curvefs.s3.bytes.received", 10e6);
    metrics.put("curvefs.s3.throttled", 50.0);
    settings.put("download_limit", "1048576");
    settings.put("cache_size", "0");
    assertThat(advice(ServiceTier.STORE, ServiceTier.MEMORY))
        .contains("cache_size", "cachecluster")
        .doesNotContain("warmup", "passthrough");

    metrics.put("curvefs.memcached.servers", 2.0);
    assertThat(advice(ServiceTier.STORE)).contains("warmup").doesNotContain("cachecluster");
  }

  @Test
  void a_larger_disk_cache_is_advised_against_memcached_reads_only_if_it_is_full() {
    settings.put("cache_size", "10000");
    metrics.put("curvefs.cache.disk.bytes.max", 10000.0);
    metrics.put("curvefs.cache.bytes{tier=disk}", 100.0);
    assertThat(advice(ServiceTier.MEMCACHED))
        .contains("cache_duplicates")
        .doesNotContain("cache_size");

    metrics.put("curvefs.cache.bytes{tier=disk}", 10000.0);
    metrics.put("curvefs.cache.evictions{tier=disk}", 5.0);
    assertThat(advice(ServiceTier.MEMCACHED))
        .contains("raise cache_size")
        .doesNotContain("cache_duplicates");
  }

  @Test
  void a_journal_in_memory_is_noted() {
    assertThat(ReportText.render(diagnose(waitingFor(ServiceTier.STORE)))).doesNotContain("tmpfs");
    metrics.put("curvefs.writeback.journal.volatile", 1.0);
    assertThat(ReportText.render(diagnose(waitingFor(ServiceTier.STORE)))).contains("tmpfs");
  }

  @Test
  void the_text_escapes_the_path_and_quotes_it_in_commands() {
    metrics.put("curvefs.s3.bytes.received", 1e6);
    assertThat(ReportText.render(diagnose(waitingFor(ServiceTier.STORE))))
        .contains("45 ms", "\n    curvefs warmup add '/mnt/my data")
        .doesNotContain("\033");
  }

  @Test
  @Tag("extended")
  void a_long_run_with_restarts_is_bounded_and_loses_no_request() {
    int samples = 3000;
    Observation run = new Observation(sample(Map.of()));
    for (int i = 0; i < samples; i++) {
      JobActivity other = job(new JobKey(7, "", "" + i, 0), ServiceTier.DISK, 1, 1, 0);
      run.add(
          sample(Map.of(STARTED, (double) i), other, job(COMMAND, ServiceTier.STORE, 1, 0, 1)), 1);
    }
    DoctorReport report = report(run);
    assertThat(report.jobs()).hasSize(Observation.JOBS_MAX + 1);
    assertThat(report.tiers())
        .containsEntry(ServiceTier.STORE, new TierUsage(200L * samples, (long) samples << 20, 0));
    assertThat(report.intervals())
        .hasSizeBetween(Timeline.INTERVALS_MAX / 2, Timeline.INTERVALS_MAX)
        .allMatch(interval -> interval.seconds() <= 16);
    assertThat(
            report.intervals().stream()
                .mapToLong(interval -> interval.tier(ServiceTier.DISK).requests())
                .sum())
        .isEqualTo(200L * samples);
  }
}
