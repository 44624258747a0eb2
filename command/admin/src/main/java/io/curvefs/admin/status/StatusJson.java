package io.curvefs.admin.status;

import io.curvefs.admin.cache.MemcachedProbe;
import io.curvefs.admin.cluster.ClusterStatusFormatter;
import io.curvefs.admin.cluster.JobRankingReport;
import io.curvefs.admin.cluster.ReplicaCopyReport;
import io.curvefs.admin.cluster.ReportedClusterStatus;
import io.curvefs.admin.status.ClusterOverview.SharedCache;
import io.curvefs.admin.support.BackupStatusReport;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.volume.PoolSetUsage;
import io.curvefs.proto.Client;
import io.curvefs.proto.FileSystemStatus;
import io.curvefs.proto.GroupBalance;
import io.curvefs.proto.MountTrouble;
import io.curvefs.proto.VanishedMount;
import io.curvefs.slice.FormatHold;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;

/** The output of {@code curvefs status --json}. */
public final class StatusJson {
  private StatusJson() {}

  public static JsonObject of(ClusterOverview overview, StatusFindings findings) {
    ReportedClusterStatus cluster = overview.cluster();
    JsonObject json =
        new JsonObject()
            .with("time", overview.time().truncatedTo(ChronoUnit.SECONDS).toString())
            .with("healthy", findings.problems().isEmpty())
            .with("problems", findings.problems())
            .with("notes", findings.notes())
            .with(
                "missing",
                overview.missing().entrySet().stream()
                    .map(
                        part ->
                            new JsonObject()
                                .with("part", part.getKey())
                                .with("reason", part.getValue().reason()))
                    .toList())
            .with("metaservers", ClusterStatusFormatter.toJson(cluster.servers(), List.of()))
            .with(
                "groups",
                cluster.balance().getGroupsList().stream().map(StatusJson::group).toList())
            .with("copies", new ReplicaCopyReport(cluster.balance().getCopiesList()).toJson())
            .with(
                "file_systems",
                cluster.fileSystems().stream().map(status -> fileSystem(overview, status)).toList())
            .with(
                "shared_caches",
                overview.sharedCaches().stream()
                    .map(cache -> sharedCache(overview, cache))
                    .toList());
    json.putAll(ClusterStatusFormatter.toJson(FormatHold.of(cluster.routing())));
    MountSet mounts = overview.mounts();
    if (mounts != null) {
      json.with("mounts", mounts(new JsonObject(), mounts))
          .with("versions", mountsBy("version", mounts.byVersion()))
          .with("hosts", mountsBy("host", mounts.byHost()))
          .with("troubles", troubles(mounts))
          .with(
              "vanished_mounts",
              overview.vanishedMounts().stream().map(StatusJson::vanished).toList());
    }
    JobRankingReport jobs = overview.jobs();
    return jobs == null ? json : json.with("top", jobs.toJson());
  }

  private static List<JsonObject> troubles(MountSet mounts) {
    List<JsonObject> all = new ArrayList<>();
    for (Client mount : mounts.mounts()) {
      for (MountTrouble trouble : mount.getTroubles().getTroublesList()) {
        all.add(
            new JsonObject()
                .with("host", mount.getSession().getHost())
                .with("mount_point", mount.getSession().getMountPoint())
                .with("file_system", mount.getFileSystem())
                .with("kind", trouble.getKind().name().toLowerCase(Locale.ROOT))
                .with("cause", trouble.getCause())
                .with("age_seconds", trouble.getAgeSeconds()));
      }
    }
    return all;
  }

  private static JsonObject vanished(VanishedMount mount) {
    return new JsonObject()
        .with("host", mount.getHost())
        .with("mount_point", mount.getMountPoint())
        .with("file_system", mount.getFileSystem())
        .with("age_seconds", mount.getAgeSeconds());
  }

  private static JsonObject group(GroupBalance group) {
    return new JsonObject()
        .with("group", group.getGroup())
        .withIf(group.getLeader() != 0, "leader", group.getLeader())
        .with("servers", List.copyOf(group.getServersList()))
        .with("operations_per_second", group.getOperations())
        .with("inodes", group.getInodes())
        .with("bytes", group.getBytes());
  }

  private static JsonObject fileSystem(ClusterOverview overview, FileSystemStatus status) {
    JsonObject json =
        new JsonObject()
            .with("name", status.getFileSystem().getName())
            .with("state", status.getFileSystem().getState().name().toLowerCase(Locale.ROOT));
    if (status.hasBackup()) {
      BackupStatusReport.addTo(json, status);
    }
    FileSystemDetails details = overview.details().get(status.getFileSystem().getName());
    if (details == null) {
      return json;
    }
    UsageTotals usage = details.usage();
    json.putAll(usage.toJson());
    usage.garbage().ifPresent(rows -> json.put("garbage_entries", rows));
    details.fullestQuota().ifPresent(share -> json.put("fullest_quota_percent", 100 * share));
    return json.with("quotas", details.quotas().size())
        .with("trash_bytes", usage.trashBytes())
        .with("trash_inodes", usage.trashInodes())
        .with("trash_users", usage.trashUsers().stream().map(TrashUsageJson::of).toList())
        .with("held_bytes", usage.heldBytes())
        .with("pending_age_seconds", usage.pendingAge().toSeconds())
        .with("pool_sets", details.volumes().stream().map(PoolSetUsage::toJson).toList())
        .with(
            "lost_journals",
            details.lostFiles().entrySet().stream()
                .map(
                    journal ->
                        new JsonObject()
                            .with("host", journal.getKey().host())
                            .with("mount_point", journal.getKey().mountPoint())
                            .with("files", journal.getValue().files())
                            .with("bytes", journal.getValue().bytes()))
                .toList());
  }

  private static JsonObject sharedCache(ClusterOverview overview, SharedCache cache) {
    JsonObject json = new JsonObject().with("name", cache.name());
    json.putAll(overview.usageOf(cache).toJson());
    return json.with(
        "servers", cache.servers().stream().map(MemcachedProbe.ProbeResult::toJson).toList());
  }

  private static List<JsonObject> mountsBy(String key, Map<String, MountSet> sets) {
    return sets.entrySet().stream()
        .map(set -> mounts(new JsonObject().with(key, set.getKey()), set.getValue()))
        .toList();
  }

  private static JsonObject mounts(JsonObject json, MountSet mounts) {
    return json.with("mounts", mounts.size())
        .with("mounts_silent", mounts.silent().size())
        .with("mounts_troubled", mounts.troubled().size())
        .with("mounts_reporting_caches", mounts.where(Client::hasCaches).size())
        .with("clock_offset_seconds", (double) mounts.clockOffsetMillis() / 1000)
        .with("staged_bytes", mounts.pendingBytes())
        .with("disk_cache", mounts.diskCaches().toJson())
        .with("pinned_bytes", mounts.pinnedBytes())
        .with("running_warmups", mounts.runningWarmups())
        .with("failed_warmups", mounts.failedWarmups());
  }
}
