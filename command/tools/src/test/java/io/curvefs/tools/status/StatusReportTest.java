package io.curvefs.tools.status;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.admin.cluster.JobRankingReport;
import io.curvefs.admin.cluster.ReportedClusterStatus;
import io.curvefs.admin.status.ClusterOverview;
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
import io.curvefs.proto.MountWorker;
import io.curvefs.proto.Quota;
import io.curvefs.proto.QuotaUse;
import io.curvefs.proto.RankedJob;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.Routing;
import io.curvefs.proto.Session;
import io.curvefs.proto.Timestamp;
import java.time.Duration;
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
  private final Map<String, String> missing = new TreeMap<>();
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
      clients.add(mount(name + i, "/mnt", 1).setHeartbeatAgeMillis(i < 100 ? 15_000 : 0).build());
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
    missing.put("the shared caches", "no response within 10 s");

    assertThat(StatusText.render(overview(), new StatusFindings(overview())))
        .contains("cannot show the shared caches (no response", "1023.0 GiB");
  }

  @Test
  void the_plots_of_a_month_begin_at_the_start_and_stay_small() {
    ActivityHistory history = new ActivityHistory();
    for (int second = 0; second < 31 * 86_400; second += 5) {
      history.add(Duration.ofSeconds(second), JobRates.getDefaultInstance());
    }

    assertThat(history.charts()).contains("30 d", "d=\"M0.00 ").hasSizeLessThan(100_000);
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
}
