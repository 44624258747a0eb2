package io.curvefs.admin.status;

import io.curvefs.admin.cache.MemcachedProbe.ProbeResult;
import io.curvefs.admin.cluster.JobRankingReport;
import io.curvefs.admin.cluster.ReportedClusterStatus;
import io.curvefs.admin.status.FileSystemDetails.JournalLocation;
import io.curvefs.admin.status.MountSet.CacheUsage;
import io.curvefs.proto.MountCacheReport;
import io.curvefs.proto.VanishedMount;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * The state of a whole cluster at one time. A part that is null or absent did not respond, and has
 * an entry in {@code missing}.
 *
 * @param details by the name of the file system; only active ones have any
 * @param missing the cause for each part that is unknown, by the part's name
 */
public record ClusterOverview(
    Instant time,
    ReportedClusterStatus cluster,
    Map<String, FileSystemDetails> details,
    @Nullable MountSet mounts,
    List<VanishedMount> vanishedMounts,
    List<SharedCache> sharedCaches,
    @Nullable JobRankingReport jobs,
    Map<String, MissingPart> missing) {
  /** The name of the part that lists the file systems. */
  public static final String FILE_SYSTEMS = "the file systems";

  /**
   * Why a part is unknown.
   *
   * @param isDenied whether the token does not allow the part
   */
  public record MissingPart(String reason, boolean isDenied) {}

  /** A memcached cluster, and what its servers have answered this host. */
  public record SharedCache(String name, List<ProbeResult> servers) {
    public long respondingServers() {
      return servers.stream().filter(ProbeResult::isResponsive).count();
    }
  }

  /** Returns the mounts, or none if they are unknown. */
  public MountSet knownMounts() {
    return mounts == null ? new MountSet(List.of()) : mounts;
  }

  /** Returns the size of the responding servers, and the hits that the mounts have counted. */
  public CacheUsage usageOf(SharedCache cache) {
    MountSet users =
        knownMounts().where(mount -> mount.getCaches().getSharedCache().equals(cache.name()));
    return new CacheUsage(
        cache.servers().stream().mapToLong(ProbeResult::bytesUsed).sum(),
        cache.servers().stream().mapToLong(server -> server.capacity().totalBytes()).sum(),
        users.sum(MountCacheReport::getSharedHits),
        users.sum(MountCacheReport::getSharedMisses));
  }

  /** Returns the hosts whose write-back journals have files to upload, but are not mounted. */
  public Set<String> lostHosts() {
    return details.values().stream()
        .flatMap(fileSystem -> fileSystem.lostFiles().keySet().stream())
        .map(JournalLocation::host)
        .collect(Collectors.toCollection(TreeSet::new));
  }
}
