package io.curvefs.tools.status;

import static io.curvefs.admin.status.StatusFindings.counted;

import io.curvefs.admin.cluster.BalanceSummary;
import io.curvefs.admin.cluster.ClusterStatusFormatter;
import io.curvefs.admin.cluster.JobRankingReport;
import io.curvefs.admin.cluster.ReplicaIntegrityReport;
import io.curvefs.admin.cluster.ReportedClusterStatus;
import io.curvefs.admin.cluster.ServerOverview;
import io.curvefs.admin.status.ClusterOverview;
import io.curvefs.admin.status.ClusterOverview.SharedCache;
import io.curvefs.admin.status.FileSystemDetails;
import io.curvefs.admin.status.MountSet;
import io.curvefs.admin.status.MountSet.CacheUsage;
import io.curvefs.admin.status.StatusFindings;
import io.curvefs.admin.status.UsageTotals;
import io.curvefs.admin.support.DurationFormat;
import io.curvefs.admin.volume.PoolSetUsage;
import io.curvefs.client.text.ByteSize;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileSystemStatus;
import io.curvefs.proto.JobRanking;
import io.curvefs.proto.JobRates;
import io.curvefs.proto.RankedJob;
import io.curvefs.proto.ServerBalance;
import io.curvefs.slice.FormatHold;
import io.curvefs.tools.status.StatusSection.Cell;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** Chooses the tables of the status. A part that is unknown or not in use has none. */
final class StatusSections {
  private StatusSections() {}

  /** Returns the sections. The first one is about the metaservers. */
  static List<StatusSection> of(ClusterOverview overview) {
    List<StatusSection> sections = new ArrayList<>(List.of(metaservers(overview)));
    if (!overview.missing().containsKey(ClusterOverview.FILE_SYSTEMS)) {
      sections.add(fileSystems(overview));
    }
    Optional.of(volumes(overview)).filter(one -> !one.rows().isEmpty()).ifPresent(sections::add);
    if (overview.mounts() != null) {
      sections.add(mounts(overview.knownMounts()));
      sections.add(caches(overview));
    }
    Optional.ofNullable(overview.jobs()).map(StatusSections::jobs).ifPresent(sections::add);
    return sections;
  }

  private static StatusSection metaservers(ClusterOverview overview) {
    ReportedClusterStatus cluster = overview.cluster();
    List<ServerOverview> servers = ServerOverview.allOf(cluster);
    String summary =
        "%d of %d up"
            .formatted(
                servers.stream().filter(ServerOverview::isResponding).count(), servers.size());
    List<String> lines = new ArrayList<>();
    if (cluster.problem() == null) {
      summary +=
          ", %s, %s"
              .formatted(
                  counted(cluster.routing().getGroupsCount(), "data group"),
                  ClusterStatusFormatter.line(FormatHold.of(cluster.routing())));
    }
    if (cluster.balance().getServersCount() > 1) {
      lines.add(new BalanceSummary(cluster.balance()).ratios());
    }
    ReplicaIntegrityReport.lastCheck(cluster, overview.time()).ifPresent(lines::add);
    return new StatusSection(
        "Metaservers",
        summary,
        List.of("ID", "ADDRESS", "STATE", "LEADS", "OPS/S", "INODES", "DISK FREE", "DISK USED"),
        servers.stream()
            .sorted(Comparator.comparing(ServerOverview::isHealthy))
            .map(StatusSections::serverRow)
            .toList(),
        "curvefs cluster",
        lines);
  }

  private static List<Cell> serverRow(ServerOverview server) {
    ServerBalance load = server.load();
    boolean hasLoad = server.isResponding() && load.hasHeartbeatAgeMillis();
    return List.of(
        server.id() == 0 ? Cell.NONE : Cell.of(Integer.toString(server.id())),
        Cell.name(server.address().toString()),
        Cell.of(server.state()),
        server.isResponding() ? Cell.count(server.leads().size()) : Cell.NONE,
        hasLoad ? Cell.count(load.getOperations()) : Cell.NONE,
        load.hasHeartbeatAgeMillis() ? Cell.count((double) load.getInodes()) : Cell.NONE,
        hasLoad && load.getDiskBytes() > 0
            ? Cell.bytes((double) load.getDiskFreeBytes())
            : Cell.NONE,
        Cell.percent(
            load.getDiskBytes() - load.getDiskFreeBytes(), hasLoad ? load.getDiskBytes() : 0));
  }

  private static StatusSection fileSystems(ClusterOverview overview) {
    Function<FileSystemStatus, Optional<FileSystemDetails>> detailsOf =
        status -> Optional.ofNullable(overview.details().get(status.getFileSystem().getName()));
    Comparator<FileSystemStatus> bySize =
        Comparator.comparing(
            status -> detailsOf.apply(status).map(one -> one.usage().bytes()).orElse(0L));
    List<FileSystemStatus> all = overview.cluster().fileSystems();
    return new StatusSection(
        "File systems",
        all.isEmpty() ? "none; 'curvefs fs create' makes one" : all.size() + " in total",
        List.of("NAME", "USED", "INODES", "QUOTA", "TRASH", "GARBAGE", "HELD", "BACKUP"),
        all.stream()
            .sorted(bySize.reversed())
            .map(status -> fileSystemRow(status, detailsOf.apply(status).orElse(null)))
            .toList(),
        "curvefs fs list",
        RetainedSpaceLines.trash(overview));
  }

  private static List<Cell> fileSystemRow(
      FileSystemStatus status, @Nullable FileSystemDetails details) {
    FileSystem fileSystem = status.getFileSystem();
    Cell name =
        Cell.name(
            fileSystem.getState() == FileSystem.State.ACTIVE
                ? fileSystem.getName()
                : fileSystem.getName()
                    + " ("
                    + fileSystem.getState().name().toLowerCase(Locale.ROOT)
                    + ")");
    Duration age = Duration.ofSeconds(status.getBackup().getAgeSeconds());
    Cell backup =
        status.getBackup().hasNewest()
            ? Cell.of(DurationFormat.approximate(age) + " ago")
            : status.hasBackup() ? Cell.of("none") : Cell.NONE;
    if (details == null) {
      return List.of(
          name, Cell.NONE, Cell.NONE, Cell.NONE, Cell.NONE, Cell.NONE, Cell.NONE, backup);
    }
    UsageTotals usage = details.usage();
    return List.of(
        name,
        Cell.bytes((double) usage.bytes()),
        Cell.count((double) usage.inodes()),
        Cell.percent(details.fullestQuota()),
        Cell.bytes((double) usage.trashBytes()),
        usage.garbage().isEmpty() ? Cell.NONE : Cell.count((double) usage.garbage().getAsLong()),
        Cell.bytes((double) usage.heldBytes()),
        backup);
  }

  private static StatusSection volumes(ClusterOverview overview) {
    List<List<Cell>> rows = new ArrayList<>();
    for (Map.Entry<String, FileSystemDetails> fileSystem : overview.details().entrySet()) {
      for (PoolSetUsage pool : fileSystem.getValue().volumes()) {
        rows.add(
            List.of(
                Cell.name(fileSystem.getKey()),
                Cell.name(pool.poolSet()),
                Cell.of(PoolSetUsage.text(pool.total())),
                Cell.of(PoolSetUsage.text(pool.free())),
                Cell.percent(pool.total() - pool.free(), pool.total())));
      }
    }
    return new StatusSection(
        "Volumes",
        counted(rows.size(), "pool set"),
        List.of("FILE SYSTEM", "POOL SET", "SIZE", "FREE", "USED"),
        rows,
        "curvefs volume usage NAME",
        List.of());
  }

  private static StatusSection mounts(MountSet mounts) {
    return new StatusSection(
        "Mounts",
        mounts.size() == 0
            ? "none"
            : Cell.count(mounts.size()).text() + " on " + counted(mounts.byHost().size(), "host"),
        List.of("VERSION", "MOUNTS", "NOT UPLOADED"),
        mounts.byVersion().entrySet().stream()
            .sorted(Comparator.comparing(version -> -version.getValue().size()))
            .map(
                version ->
                    List.of(
                        Cell.name(version.getKey()),
                        Cell.count(version.getValue().size()),
                        Cell.bytes((double) version.getValue().pendingBytes())))
            .toList(),
        "curvefs clients",
        List.of());
  }

  private static StatusSection caches(ClusterOverview overview) {
    MountSet mounts = overview.knownMounts();
    List<List<Cell>> rows = new ArrayList<>();
    int hosts = mounts.where(mount -> mount.getCaches().getDiskId() != 0).byHost().size();
    if (hosts > 0) {
      rows.add(cacheRow("disk caches", counted(hosts, "host"), mounts.diskCaches()));
    }
    for (SharedCache cache : overview.sharedCaches()) {
      String servers =
          cache.respondingServers() + " of " + counted(cache.servers().size(), "server");
      rows.add(cacheRow("memcached " + cache.name(), servers, overview.usageOf(cache)));
    }
    List<String> lines = new ArrayList<>(RetainedSpaceLines.pins(mounts));
    MountSet failed = mounts.where(mount -> mount.getCaches().getFailedWarmups() > 0);
    if (failed.size() > 0) {
      lines.add(
          "warmups have failed on %s: 'curvefs warmup list DIR' there shows why"
              .formatted(StatusFindings.someOf(failed.byHost().keySet())));
    }
    int unreported = mounts.where(mount -> !mount.hasCaches()).size();
    if (unreported > 0) {
      lines.add(
          "not counted: %s just started, or with a mount or metaserver before release 0.9"
              .formatted(counted(unreported, "mount")));
    }
    return new StatusSection(
        "Caches",
        "%s running, %d failed in the last day"
            .formatted(counted(mounts.runningWarmups(), "warmup"), mounts.failedWarmups()),
        List.of("CACHE", "ON", "SIZE", "CACHED", "USED", "HIT RATE"),
        rows,
        "curvefs cachecluster list",
        lines);
  }

  private static List<Cell> cacheRow(String name, String where, CacheUsage usage) {
    return List.of(
        Cell.name(name),
        Cell.of(where),
        Cell.bytes((double) usage.bytesMax()),
        Cell.bytes((double) usage.bytes()),
        Cell.percent(usage.bytes(), usage.bytesMax()),
        Cell.percent(usage.hitRate()));
  }

  private static StatusSection jobs(JobRankingReport report) {
    JobRanking ranking = report.ranking();
    JobRates total = ranking.getTotal();
    return new StatusSection(
        "Jobs",
        ranking.getJobsCount() == 0
            ? "none is active"
            : "%s active, which read %s/s and write %s/s"
                .formatted(
                    Cell.count(ranking.getJobsCount() + ranking.getJobsOmitted()).text(),
                    ByteSize.text(total.getCacheReadBytes() + total.getStoreReadBytes()),
                    ByteSize.text(total.getWrittenBytes())),
        List.of(
            "JOB", "USER", "FILE SYSTEM", "HOSTS", "BUSIEST", "REQUESTS/S", "READ/S", "WRITTEN/S"),
        ranking.getJobsList().stream().map(job -> jobRow(report, job)).toList(),
        "curvefs top",
        List.of());
  }

  private static List<Cell> jobRow(JobRankingReport report, RankedJob job) {
    JobRates rates = job.getLoad().getRates();
    return List.of(
        Cell.name(job.getLoad().getJob()),
        Cell.name(report.userOf(job)),
        Cell.name(job.getFileSystem()),
        Cell.count(job.getHosts()),
        Cell.name(job.getBusiestHost()),
        Cell.count(rates.getRequests()),
        Cell.bytes(rates.getCacheReadBytes() + rates.getStoreReadBytes()),
        Cell.bytes(rates.getWrittenBytes()));
  }
}
