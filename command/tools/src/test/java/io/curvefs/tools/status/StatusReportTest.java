package io.curvefs.tools.status;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.admin.cluster.JobRankingReport;
import io.curvefs.admin.cluster.ReportedClusterStatus;
import io.curvefs.admin.status.ClusterOverview;
import io.curvefs.admin.status.ClusterOverview.MissingPart;
import io.curvefs.admin.status.FileSystemDetails;
import io.curvefs.admin.status.MountSet;
import io.curvefs.admin.status.MountSet.CacheUsage;
import io.curvefs.admin.status.StatusFindings;
import io.curvefs.admin.status.StatusJson;
import io.curvefs.admin.status.UsageTotals;
import io.curvefs.admin.volume.HeldSpaceReport;
import io.curvefs.proto.BackupStatus;
import io.curvefs.proto.BalanceReply;
import io.curvefs.proto.Client;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileSystemStatus;
import io.curvefs.proto.JobLoad;
import io.curvefs.proto.JobRanking;
import io.curvefs.proto.JobRates;
import io.curvefs.proto.MountCacheReport;
import io.curvefs.proto.MountTrouble;
import io.curvefs.proto.MountTrouble.Kind;
import io.curvefs.proto.MountTroubles;
import io.curvefs.proto.MountWorker;
import io.curvefs.proto.Quota;
import io.curvefs.proto.QuotaUse;
import io.curvefs.proto.RankedJob;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.Routing;
import io.curvefs.proto.Session;
import io.curvefs.proto.Timestamp;
import io.curvefs.proto.VanishedMount;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Checks the findings, the text and the page for clusters that are too large to start. */
class StatusReportTest {
  private static final long GIB = 1L << 30;

  private final List<Client> clients = new ArrayList<>();
  private final List<FileSystemStatus> fileSystems = new ArrayList<>();
  private final Map<String, FileSystemDetails> details = new TreeMap<>();
  private final Map<String, MissingPart> missing = new TreeMap<>();
  private final List<VanishedMount> vanished = new ArrayList<>();
  private final JobRanking.Builder jobs = JobRanking.newBuilder();

  private static Client.Builder mount(String host, String mountPoint, long diskId) {
    return Client.newBuilder()
        .setSession(
            Session.newBuilder().setHost(host).setMountPoint(mountPoint).setVersion("0.9.0"))
        .setCaches(
            MountCacheReport.newBuilder()
                .setDiskId(diskId)
                .setDiskBytes(GIB)
                .setDiskBytesMax(4 * GIB)
                .setDiskHits(9)
                .setDiskMisses(1));
  }

  private void addFileSystem(String name, BackupStatus.Builder backup, QuotaUse... quotas) {
    fileSystems.add(
        FileSystemStatus.newBuilder()
            .setFileSystem(FileSystem.newBuilder().setName(name).setState(FileSystem.State.ACTIVE))
            .setBackup(backup)
            .build());
    ReadReply usage =
        ReadReply.newBuilder().setUsedBytes(1023 * GIB).setUsedInodes(1_000_000_000).build();
    details.put(
        name,
        new FileSystemDetails(
            new UsageTotals(List.of(usage)),
            List.of(quotas),
            List.of(),
            new HeldSpaceReport(List.of()),
            Map.of()));
  }

  private ClusterOverview overview() {
    return new ClusterOverview(
        Instant.EPOCH,
        new ReportedClusterStatus(
            List.of(),
            Routing.getDefaultInstance(),
            BalanceReply.getDefaultInstance(),
            fileSystems,
            null),
        details,
        MountSet.of(clients),
        vanished,
        List.of(),
        new JobRankingReport(jobs.build(), Map.of()),
        missing);
  }

  private List<String> problems() {
    return new StatusFindings(overview()).problems();
  }

  @Test
  void a_thousand_hosts_with_hostile_names_fit_on_one_screen_and_stay_text() {
    String name = "</title><img src=x>\u001b[2J\n" + "long".repeat(40);
    for (int i = 0; i < 1000; i++) {
      clients.add(
          mount(name + i, "/mnt", 1)
              .setHeartbeatAgeMillis(i < 100 ? 15_000 : 0)
              .setStagedBytes(i < 100 ? 1 : 0)
              .build());
      addFileSystem(name + i, BackupStatus.newBuilder().setIntervalSeconds(3600));
      jobs.addJobs(
          RankedJob.newBuilder().setFileSystem(name).setLoad(JobLoad.newBuilder().setJob(name)));
    }
    StatusFindings findings = new StatusFindings(overview());

    String text = StatusText.render(overview(), findings);
    assertThat(text.lines()).hasSizeLessThan(50).allMatch(line -> line.length() <= 100);
    assertThat(text)
        .startsWith("1 problem\n")
        .contains("1,000 on 1,000 hosts", "'curvefs fs list' shows the other rows");
    assertThat(text).doesNotContain("\u001b");
    String page = StatusPage.render(overview(), findings, null);
    assertThat(page).doesNotContain("<img", "\u001b").contains("&lt;img", "no heartbeat: 100");
    assertThat(page.split("class=\"host good\"", -1)).hasSize(901);
  }

  @Test
  void pins_count_once_for_each_cache_directory() {
    clients.add(mount("gpu2", "/train", 1).build());
    assertThat(StatusText.render(overview(), new StatusFindings(overview())))
        .doesNotContain("pinned");
    for (String point : List.of("/train", "/home")) {
      Client.Builder mount = mount("gpu1", point, 1);
      mount.getCachesBuilder().setDiskPinnedBytes(GIB);
      clients.add(mount.build());
    }

    assertThat(StatusText.render(overview(), new StatusFindings(overview())))
        .contains("1.0 GiB is pinned on gpu1:");
  }

  @Test
  void a_shared_cache_directory_counts_once_and_commands_and_extra_sessions_not_at_all() {
    clients.add(mount("gpu1", "/train", 1).clearCaches().build());
    clients.add(mount("gpu1", "/train", 1).build());
    clients.add(mount("gpu1", "/home", 1).build());
    clients.add(mount("gpu1", "/scratch", 3).build());
    clients.add(mount("gpu2", "/train", 1).build());
    clients.add(mount("admin", "gc", 0).clearCaches().build());

    assertThat(overview().knownMounts().size()).isEqualTo(4);
    assertThat(overview().knownMounts().diskCaches())
        .isEqualTo(new CacheUsage(3 * GIB, 12 * GIB, 36, 4));
  }

  @ParameterizedTest
  @CsvSource({"3600, 7200, 0", "3600, 7201, 1", "0, 172800, 0", "0, 172801, 1"})
  void a_backup_is_late_after_two_intervals_or_two_days(long interval, long age, int problems) {
    addFileSystem(
        "train",
        BackupStatus.newBuilder()
            .setNewest(Timestamp.getDefaultInstance())
            .setIntervalSeconds(interval)
            .setAgeSeconds(age));

    assertThat(problems())
        .hasSize(problems)
        .allMatch(one -> one.contains("'curvefs fs backup train'"));
  }

  @ParameterizedTest
  @CsvSource({"1, 94, 0", "1, 95, 1", "7, 100, 0"})
  void only_a_full_quota_of_the_root_is_a_problem_of_the_cluster(
      long directory, long used, int problems) {
    addFileSystem(
        "train",
        BackupStatus.newBuilder(),
        QuotaUse.newBuilder()
            .setDirectory(directory)
            .setBytes(used)
            .setQuota(Quota.newBuilder().setBytesMax(100))
            .build());

    assertThat(problems()).hasSize(problems);
  }

  @Test
  void a_file_system_that_was_never_meant_to_have_backups_is_no_problem() {
    addFileSystem("scratch", BackupStatus.newBuilder().setAgeSeconds(30 * 86_400));

    assertThat(problems()).isEmpty();
    assertThat(new StatusFindings(overview()).notes())
        .singleElement()
        .asString()
        .contains("no backup");
  }

  @Test
  void a_part_that_does_not_respond_is_named_and_the_rest_is_shown() {
    addFileSystem("train", BackupStatus.newBuilder().setIntervalSeconds(3600));
    missing.put("the shared caches", new MissingPart("no response within 10 s", false));

    assertThat(StatusText.render(overview(), new StatusFindings(overview())))
        .contains("cannot show the shared caches (no response", "1023.0 GiB");
  }

  @Test
  void the_plots_of_a_month_begin_at_the_start_and_stay_small() {
    ActivityHistory history = new ActivityHistory();
    for (int second = 0; second < 31 * 86_400; second += 5) {
      history.add(Instant.ofEpochSecond(second), JobRates.getDefaultInstance());
    }

    assertThat(history.charts()).contains(">Jan 29<", "d=\"M0.00 ").hasSizeLessThan(100_000);
    assertThat(history.charts().split("h0", -1)).as("five lines without gaps").hasSize(6);
  }

  @Test
  void a_note_names_the_hosts_whose_clock_is_off_by_a_second_or_more() {
    Map.of("fast", 2_000, "near", -900, "right", 0, "slow", -59_990)
        .forEach(
            (host, millis) ->
                clients.add(
                    mount(host, "/mnt", 1)
                        .setWorker(MountWorker.newBuilder().setClockOffsetMillis(millis))
                        .build()));
    StatusFindings findings = new StatusFindings(overview());

    assertThat(findings.notes())
        .anyMatch(note -> note.contains("on fast (2 s ahead), slow (60 s behind), whose mounts"));
    assertThat(findings.problems()).noneMatch(problem -> problem.contains("clock"));
    assertThat(StatusJson.of(overview(), findings).toString())
        .containsPattern("host=slow[^}]*clock_offset_seconds=-59.99");
  }

  private static MountTroubles trouble(Kind kind, String cause, long age) {
    return MountTroubles.newBuilder()
        .addTroubles(
            MountTrouble.newBuilder()
                .setKind(kind)
                .setCause(cause)
                .setAgeSeconds(age)
                .setWaitSeconds(45))
        .build();
  }

  @ParameterizedTest
  @CsvSource({
    "FAILED_CALLS, 59, 1, 'calls failed on gpu1:/train, last 59s ago: why'",
    "FAILED_CALLS, 60, 0, 'earlier, calls failed on gpu1:/train, last 60s ago: why'",
    "STALLED_CALLS, 0, 1, 'calls stalled for 45s on gpu1:/train, last 0s ago: why'",
    "STALLED_CALLS, 60, 0, 'earlier, calls stalled for 45s on gpu1:/train, last 60s ago: why'",
    "UNUSABLE_STORE, 0, 1, 'the object store is unusable for gpu1:/train: why'",
    "KIND_UNSPECIFIED, 0, 1, 'there is trouble on gpu1:/train: why'"
  })
  void a_trouble_is_a_problem_for_a_minute_and_then_a_note(
      Kind kind, long age, int problems, String line) {
    clients.add(mount("gpu1", "/train", 1).setTroubles(trouble(kind, "why", age)).build());
    clients.add(mount("gpu1", "/home", 1).build());
    StatusFindings findings = new StatusFindings(overview());

    assertThat(findings.problems()).hasSize(problems);
    assertThat(problems == 0 ? findings.notes() : findings.problems()).containsExactly(line);
    assertThat(StatusPage.render(overview(), findings, null).contains("class=\"host bad\""))
        .isEqualTo(problems > 0);
  }

  @Test
  void a_thousand_mounts_with_one_cause_share_a_line_and_hide_no_other_cause() {
    for (int i = 0; i < 1000; i++) {
      String cause = "reading 'data/%x' failed (request id 4F%dAB): check the keys".formatted(i, i);
      clients.add(
          mount("gpu" + i, "/mnt", 1).setTroubles(trouble(Kind.FAILED_CALLS, cause, 0)).build());
    }
    clients.add(
        mount("cpu", "/mnt", 1)
            .setTroubles(trouble(Kind.FAILED_CALLS, "set the clock", 0))
            .build());

    assertThat(problems()).hasSize(2);
    assertThat(problems().get(0)).contains("and 997 more", "; on gpu0: reading 'data/0' failed");
    assertThat(problems().get(1)).contains("cpu:/mnt", "set the clock");
  }

  @Test
  void mounts_that_fail_to_read_different_imported_files_share_a_line() {
    for (String key : List.of("cats/tabby.jpg", "dogs/great dane.jpg", "o'hare (east).png")) {
      String cause =
          "cannot read s3://pets/%s: reading '%s' failed: the object is archived"
              .formatted(key, key);
      clients.add(
          mount("gpu" + clients.size(), "/mnt", 1)
              .setTroubles(trouble(Kind.FAILED_CALLS, cause, 0))
              .build());
    }

    assertThat(problems()).hasSize(1);
  }

  @Test
  void a_silent_or_vanished_mount_is_named_but_is_a_problem_only_with_pending_data() {
    clients.add(mount("gpu1", "/home", 1).build());
    clients.add(mount("gpu1", "/train", 1).setHeartbeatAgeMillis(15_000).build());
    vanished.add(
        VanishedMount.newBuilder()
            .setHost("gpu2")
            .setMountPoint("/mnt")
            .setAgeSeconds(7200)
            .build());
    StatusFindings findings = new StatusFindings(overview());

    assertThat(StatusText.render(overview(), findings))
        .startsWith("Healthy")
        .contains("the heartbeats of gpu1:/train have stopped", "gpu2:/mnt (2h ago)");
    assertThat(StatusPage.render(overview(), findings, null)).contains("no heartbeat: /train<");

    clients.add(
        mount("gpu3", "/train", 1).setHeartbeatAgeMillis(15_000).setStagedBytes(GIB).build());
    assertThat(problems()).singleElement().asString().contains("of gpu3:/train have", "1.0 GiB");
  }

  @Test
  void a_mount_that_has_noticed_a_rollback_is_a_problem_while_it_reports_that() {
    VanishedMount.Builder lost =
        VanishedMount.newBuilder().setHost("gpu2").setMountPoint("/mnt").setHasLostHistory(true);
    vanished.add(lost.setAgeSeconds(5).build());
    assertThat(problems()).singleElement().asString().contains("gpu2:/mnt", "cluster rebuild");

    vanished.set(0, lost.setAgeSeconds(60).build());
    assertThat(problems()).isEmpty();
  }

  @ParameterizedTest
  @CsvSource({"true, try again with an admin token", "false, try again in a few seconds"})
  void an_admin_token_is_advised_only_if_the_token_was_refused(boolean isDenied, String advice) {
    missing.put("the jobs", new MissingPart("why", isDenied));

    assertThat(problems()).singleElement().asString().contains(advice);
    assertThat(problems().get(0).contains("token")).isEqualTo(isDenied);
  }

  @Test
  void a_job_has_its_busiest_host() {
    jobs.addJobs(RankedJob.newBuilder().setHosts(8).setBusiestHost("gpu7"));

    assertThat(StatusText.render(overview(), new StatusFindings(overview())))
        .contains("BUSIEST", "gpu7");
  }

  @ParameterizedTest
  @CsvSource({"0, 12:00:30", "600, 12:05", "86400, 18:00"})
  void the_plots_have_round_clock_times(long seconds, String label) {
    ActivityHistory history = new ActivityHistory();
    Instant start = Instant.parse("2027-01-06T12:00:07Z");
    history.add(start, JobRates.getDefaultInstance());
    history.add(start.plusSeconds(seconds), JobRates.getDefaultInstance());

    assertThat(history.charts()).contains(">" + label + "<", ">UTC<");
  }
}
