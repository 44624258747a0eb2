package io.curvefs.admin.status;

import io.curvefs.admin.support.JsonObject;
import io.curvefs.proto.Client;
import io.curvefs.proto.MountCacheReport;
import io.curvefs.proto.MountTrouble;
import io.curvefs.proto.Session;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalDouble;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.ToLongFunction;
import java.util.stream.Collectors;

/** Some of a cluster's mounts, with the sums of what their last heartbeats reported. */
public record MountSet(List<Client> mounts) {
  /** A mount sends a heartbeat every 4 s. */
  private static final Duration SILENT_AFTER = Duration.ofSeconds(10);

  /** Keeps the status from flapping while calls fail or stall now and then. */
  static final Duration TROUBLE_CURRENT_FOR = Duration.ofMinutes(1);

  /** The size of a cache, and the reads that it has served since each mount's worker started. */
  public record CacheUsage(long bytes, long bytesMax, long hits, long misses) {
    /** Returns the share of the reads that were hits, unless there were no reads. */
    public OptionalDouble hitRate() {
      return hits + misses == 0
          ? OptionalDouble.empty()
          : OptionalDouble.of((double) hits / (double) (hits + misses));
    }

    JsonObject toJson() {
      return new JsonObject()
          .with("used_bytes", bytes)
          .with("bytes_max", bytesMax)
          .with("hits", hits)
          .with("misses", misses);
    }
  }

  /** Leaves out the sessions of commands, and a mount's further sessions for slice ids. */
  public static MountSet of(List<Client> clients) {
    Map<List<Object>, Client> byProcess = new LinkedHashMap<>();
    for (Client client : clients) {
      Session session = client.getSession();
      if (session.getMountPoint().startsWith("/")) {
        byProcess.merge(
            List.of(session.getHost(), session.getPid(), session.getMountPoint()),
            client,
            (one, other) ->
                other.hasCaches() || other.getStagedBytes() > one.getStagedBytes() ? other : one);
      }
    }
    return new MountSet(List.copyOf(byProcess.values()));
  }

  public Map<String, MountSet> byHost() {
    return groupedBy(Session::getHost);
  }

  public Map<String, MountSet> byVersion() {
    return groupedBy(session -> session.getVersion().isEmpty() ? "earlier" : session.getVersion());
  }

  private Map<String, MountSet> groupedBy(Function<Session, String> key) {
    return mounts.stream()
        .collect(
            Collectors.groupingBy(
                mount -> key.apply(mount.getSession()),
                TreeMap::new,
                Collectors.collectingAndThen(Collectors.toList(), MountSet::new)));
  }

  public MountSet where(Predicate<Client> condition) {
    return new MountSet(mounts.stream().filter(condition).toList());
  }

  public int size() {
    return mounts.size();
  }

  /** Returns the mounts that have missed two heartbeats. */
  public MountSet silent() {
    return where(mount -> mount.getHeartbeatAgeMillis() >= SILENT_AFTER.toMillis());
  }

  /** Returns the mounts that have a {@linkplain #currentTroubles current trouble}. */
  public MountSet troubled() {
    return where(mount -> !currentTroubles(mount).isEmpty());
  }

  /** Returns the troubles of the last minute. A stall already names a store that causes it. */
  static List<MountTrouble> currentTroubles(Client mount) {
    List<MountTrouble> current =
        mount.getTroubles().getTroublesList().stream()
            .filter(trouble -> trouble.getAgeSeconds() < TROUBLE_CURRENT_FOR.toSeconds())
            .toList();
    return current.stream()
        .filter(
            trouble ->
                trouble.getKind() != MountTrouble.Kind.UNUSABLE_STORE
                    || current.stream()
                        .filter(other -> other.getKind() == MountTrouble.Kind.STALLED_CALLS)
                        .noneMatch(stall -> stall.getCause().contains(trouble.getCause())))
        .toList();
  }

  /** Returns how far the clock that is most wrong is ahead of the metaservers', or 0. */
  public long clockOffsetMillis() {
    return mounts.stream()
        .map(mount -> mount.getWorker().getClockOffsetMillis())
        .max(Comparator.comparingLong(Math::abs))
        .orElse(0L);
  }

  /** Returns the size of the write-back data that is not uploaded yet. */
  public long pendingBytes() {
    return mounts.stream().mapToLong(Client::getStagedBytes).sum();
  }

  public long runningWarmups() {
    return sum(MountCacheReport::getRunningWarmups);
  }

  public long failedWarmups() {
    return sum(MountCacheReport::getFailedWarmups);
  }

  /** Counts the size of a disk cache once, even if several mounts of its host share it. */
  public CacheUsage diskCaches() {
    return new CacheUsage(
        sumOfDisks(MountCacheReport::getDiskBytes),
        sumOfDisks(MountCacheReport::getDiskBytesMax),
        sum(MountCacheReport::getDiskHits),
        sum(MountCacheReport::getDiskMisses));
  }

  /** Returns the size of the pinned data in the disk caches. */
  public long pinnedBytes() {
    return sumOfDisks(MountCacheReport::getDiskPinnedBytes);
  }

  private long sumOfDisks(ToLongFunction<MountCacheReport> value) {
    Map<List<Object>, Long> disks = new HashMap<>();
    for (Client mount : mounts) {
      disks.merge(
          List.of(mount.getSession().getHost(), mount.getCaches().getDiskId()),
          value.applyAsLong(mount.getCaches()),
          Math::max);
    }
    return disks.values().stream().mapToLong(Long::longValue).sum();
  }

  long sum(ToLongFunction<MountCacheReport> value) {
    return mounts.stream().map(Client::getCaches).mapToLong(value).sum();
  }
}
