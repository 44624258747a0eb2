package io.curvefs.admin.status;

import io.curvefs.admin.cache.MemcachedProbe.ProbeResult;
import io.curvefs.admin.cluster.ClusterHealthReport;
import io.curvefs.admin.status.ClusterOverview.MissingPart;
import io.curvefs.admin.status.ClusterOverview.SharedCache;
import io.curvefs.admin.status.FileSystemDetails.LostData;
import io.curvefs.admin.support.BackupStatusReport;
import io.curvefs.admin.support.DurationFormat;
import io.curvefs.admin.volume.PoolSetUsage;
import io.curvefs.client.text.ByteSize;
import io.curvefs.id.InodeId;
import io.curvefs.posix.QuotaTotals;
import io.curvefs.proto.BackupStatus;
import io.curvefs.proto.BalanceStep;
import io.curvefs.proto.FileSystemStatus;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;

/**
 * Finds what an admin must fix in a {@link ClusterOverview}, and says how. What only one user must
 * fix, such as a full home directory or a failed warmup, is not a problem of the cluster.
 */
public final class StatusFindings {
  /** These two limits are also those of the alerts in docs/alerts.yml. */
  private static final Duration BACKUP_AGE_MAX_WITHOUT_SCHEDULE = Duration.ofDays(2);

  private static final Duration PENDING_AGE_MAX = Duration.ofHours(1);
  private static final Duration CLOCK_OFFSET_NOTED = Duration.ofSeconds(1);
  private static final double NEARLY_FULL = 0.95;
  private static final int NAMES_MAX = 3;

  private final List<String> problems;
  private final List<String> notes;

  public StatusFindings(ClusterOverview overview) {
    ClusterHealthReport health = new ClusterHealthReport(overview.cluster(), overview.time());
    problems = new ArrayList<>(health.problems());
    notes = new ArrayList<>(health.notes());
    problems.addAll(MountFindings.problems(overview.knownMounts(), overview.vanishedMounts()));
    notes.addAll(MountFindings.notes(overview.knownMounts(), overview.vanishedMounts()));
    overview
        .cluster()
        .fileSystems()
        .forEach(one -> LifecycleRuleProblem.of(one).ifPresent(problems::add));
    overview.details().forEach(this::checkJournals);
    checkClocks(overview.knownMounts());
    overview.details().forEach(this::checkSpace);
    overview.sharedCaches().forEach(this::checkSharedCache);
    overview.cluster().fileSystems().forEach(this::checkBackups);
    checkMissing(overview.missing());
    for (BalanceStep step : overview.cluster().balance().getInProgressList()) {
      if (step.getKind() == BalanceStep.Kind.SPLIT) {
        notes.add("group %d is being split".formatted(step.getGroup()));
      }
    }
  }

  /** Returns the problems with their fixes, the most urgent first. */
  public List<String> problems() {
    return List.copyOf(problems);
  }

  /** Returns the ongoing operations, and the warnings that need no action now. */
  public List<String> notes() {
    return List.copyOf(notes);
  }

  /** Returns the first few items, such as {@code gpu1, gpu2, gpu3 and 97 more}. */
  public static String someOf(Collection<?> items) {
    String first =
        items.stream().limit(NAMES_MAX).map(String::valueOf).collect(Collectors.joining(", "));
    return items.size() > NAMES_MAX
        ? first + " and " + (items.size() - NAMES_MAX) + " more"
        : first;
  }

  /** Returns a number with its noun, such as {@code 1 mount} or {@code 1,000 mounts}. */
  public static String counted(long number, String noun) {
    return String.format(Locale.ROOT, "%,d %s%s", number, noun, number == 1 ? "" : "s");
  }

  private void checkJournals(String name, FileSystemDetails details) {
    if (!details.lostFiles().isEmpty()) {
      LostData lost = details.lostFiles().values().stream().reduce(LostData::plus).orElseThrow();
      problems.add(
          ("'%s' lacks the write-back data of %s%s, whose journal is not mounted on %s: mount it there"
                  + " again, or if the host is lost, run 'curvefs writeback status DIR' for the files"
                  + " and the next step")
              .formatted(
                  name,
                  counted(lost.files(), "file"),
                  lost.bytes() == 0 ? "" : " (at least " + ByteSize.text(lost.bytes()) + ")",
                  someOf(details.lostFiles().keySet())));
    } else if (details.usage().pendingAge().compareTo(PENDING_AGE_MAX) > 0) {
      problems.add(
          "write-back data of '%s' has waited %s for its upload: 'curvefs writeback status DIR' shows the files and their hosts"
              .formatted(name, DurationFormat.approximate(details.usage().pendingAge())));
    }
  }

  /** Only a note, because the mounts correct their file times. */
  private void checkClocks(MountSet mounts) {
    List<String> hosts = new ArrayList<>();
    mounts
        .byHost()
        .forEach(
            (host, own) -> {
              long offset = own.clockOffsetMillis();
              if (Math.abs(offset) >= CLOCK_OFFSET_NOTED.toMillis()) {
                hosts.add(
                    String.format(
                        Locale.ROOT,
                        "%s (%,d s %s)",
                        host,
                        Math.round(Math.abs((double) offset) / 1000),
                        offset < 0 ? "behind" : "ahead"));
              }
            });
    if (!hosts.isEmpty()) {
      notes.add(
          "the clock differs from the metaservers' on %s, whose mounts correct their file times: synchronize the clocks"
              .formatted(someOf(hosts)));
    }
  }

  private void checkSpace(String name, FileSystemDetails details) {
    for (PoolSetUsage pool : details.volumes()) {
      if ((double) (pool.total() - pool.free()) >= NEARLY_FULL * (double) pool.total()) {
        problems.add(
            "the volumes of '%s' have only %s free in pool set '%s': remove files, or add a volume with 'curvefs volume add'"
                .formatted(name, PoolSetUsage.text(pool.free()), pool.poolSet()));
      }
    }
    if (details.quotas().stream()
        .anyMatch(
            quota ->
                quota.getDirectory() == InodeId.ROOT.value()
                    && QuotaTotals.fullness(quota) >= NEARLY_FULL)) {
      problems.add(
          "'%s' has nearly used up the quota of its root directory: remove files, or raise it with 'curvefs quota set'"
              .formatted(name));
    }
    details.heldSpace().holds().forEach(hold -> notes.add(hold.describe()));
  }

  private void checkSharedCache(SharedCache cache) {
    List<ProbeResult> down = cache.servers().stream().filter(one -> !one.isResponsive()).toList();
    if (!down.isEmpty()) {
      problems.add(
          ("memcached on %s does not respond (%s), so its part of '%s' is read from the store: start"
                  + " it, or run 'curvefs cachecluster remove-server %s %s'")
              .formatted(
                  someOf(down.stream().map(ProbeResult::server).toList()),
                  down.get(0).problem(),
                  cache.name(),
                  cache.name(),
                  down.get(0).server()));
    }
  }

  private void checkBackups(FileSystemStatus status) {
    BackupStatus backup = status.getBackup();
    String name = status.getFileSystem().getName();
    Duration age = Duration.ofSeconds(backup.getAgeSeconds());
    Duration interval = Duration.ofSeconds(backup.getIntervalSeconds());
    BackupStatusReport.salvage(status)
        .ifPresent(
            line -> {
              notes.remove(line);
              problems.add(line);
            });
    Optional<String> laterHistory = BackupStatusReport.laterHistory(status);
    if (laterHistory.isPresent()) {
      notes.remove(laterHistory.get());
      problems.add(laterHistory.get());
    } else if (status.hasBackup() && interval.isZero() && !backup.hasNewest()) {
      notes.add("'%s' has no backup, and its automatic backups are off".formatted(name));
    } else if (age.compareTo(
            interval.isZero() ? BACKUP_AGE_MAX_WITHOUT_SCHEDULE : interval.plus(interval))
        > 0) {
      Optional<String> failure = BackupStatusReport.failure(status);
      failure.ifPresent(notes::remove);
      problems.add(
          "the backup of '%s' is late, with none for %s: %srun 'curvefs fs backup %s'%s"
              .formatted(
                  name,
                  DurationFormat.approximate(age),
                  failure.isEmpty() ? "" : "fix its error (" + backup.getError() + "), then ",
                  name,
                  interval.isZero()
                      ? ", and schedule it with 'curvefs fs set " + name + " --backup-interval 1h'"
                      : ""));
    }
  }

  private void checkMissing(Map<String, MissingPart> missing) {
    boolean hasOtherProblems = !problems.isEmpty();
    for (boolean isDenied : List.of(false, true)) {
      Map<String, MissingPart> parts = new LinkedHashMap<>(missing);
      parts.values().removeIf(part -> part.isDenied() != isDenied);
      if (!parts.isEmpty()) {
        problems.add(
            "cannot show %s (%s): %s"
                .formatted(
                    someOf(parts.keySet()),
                    parts.values().iterator().next().reason(),
                    isDenied
                        ? "try again with an admin token"
                        : hasOtherProblems
                            ? "fix the other problems first"
                            : "try again in a few seconds, and see 'curvefs cluster'"));
      }
    }
  }
}
