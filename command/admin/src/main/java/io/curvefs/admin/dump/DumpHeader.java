package io.curvefs.admin.dump;

import io.curvefs.metaserver.store.UnownedBucketMarker;
import io.curvefs.posix.AccessTimes;
import io.curvefs.proto.BucketOptions;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.QuotaUse;
import io.curvefs.proto.Timestamp;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The first line of a dump.
 *
 * @param uuid the prefix of the file system's objects
 * @param cluster the UUID of the source cluster
 * @param time the point in time that the dump captures
 * @param bucket null for a file system on volumes
 * @param nextSession higher than every session ID of the source cluster
 * @param release the ID of the release of its objects; null if the file system still owned them
 * @param sources the import sources
 * @param writebackRetentionSeconds null for the default
 * @param readsTrackedSince see {@code FileSystem.reads_tracked_since}; null if reads did not update
 *     access times. A parsed header has 0, because a dump has the access times that programs see
 * @param ownerQuotas the limits of users and groups, without usage
 */
public record DumpHeader(
    String name,
    String uuid,
    String cluster,
    Timestamp time,
    @Nullable DumpedBucket bucket,
    int trashSeconds,
    boolean smallWrites,
    int backupIntervalSeconds,
    int nextSession,
    @Nullable String release,
    List<DumpedSource> sources,
    @Nullable Integer writebackRetentionSeconds,
    @Nullable Long readsTrackedSince,
    List<QuotaUse> ownerQuotas) {
  /** The version that dumps are written in. All earlier ones can be loaded. */
  static final int VERSION_MAX = 6;

  public DumpHeader {
    sources = List.copyOf(sources);
    ownerQuotas = List.copyOf(ownerQuotas);
  }

  public static DumpHeader of(
      FileSystem fileSystem,
      String cluster,
      Timestamp time,
      int nextSession,
      List<QuotaUse> ownerQuotas) {
    UnownedBucketMarker parked = UnownedBucketMarker.of(fileSystem);
    ObjectStoreConfig store = fileSystem.getObjectStore();
    return new DumpHeader(
        fileSystem.getName(),
        fileSystem.getUuid(),
        cluster,
        time,
        fileSystem.hasVolumeStorage()
            ? null
            : new DumpedBucket(
                parked == null ? store.getBucket() : parked.bucket(),
                store.getEndpoint(),
                store.getRegion(),
                store.getVirtualHost(),
                store.getOptions()),
        fileSystem.getTrashSeconds(),
        fileSystem.getSmallWrites().getEnabled(),
        fileSystem.getBackupIntervalSeconds(),
        nextSession,
        parked != null && parked.reason() == UnownedBucketMarker.Reason.RELEASED
            ? parked.token()
            : null,
        fileSystem.getSourcesList().stream().map(DumpedSource::of).toList(),
        fileSystem.hasWritebackRetentionSeconds()
            ? Integer.valueOf(fileSystem.getWritebackRetentionSeconds())
            : null,
        fileSystem.hasReadsTrackedSince() ? Long.valueOf(fileSystem.getReadsTrackedSince()) : null,
        ownerQuotas);
  }

  /** Whether its access times miss more than a day of reads, if they are loaded at this time. */
  boolean omitsReads(Timestamp now) {
    return readsTrackedSince == null
        || now.getSeconds() - time.getSeconds() > AccessTimes.PERIOD_SECONDS;
  }

  /** Returns the sources whose keys must be given again after a load into this bucket. */
  public List<DumpedSource> sourcesWithoutKeys(ObjectStoreConfig store) {
    return sources.stream().filter(source -> source.needsKeys(store)).toList();
  }

  /** The location of the objects. It never includes access keys. */
  public record DumpedBucket(
      String name, String endpoint, String region, boolean virtualHost, BucketOptions options) {

    /** Creates a location without options. */
    public DumpedBucket(String name, String endpoint, String region, boolean virtualHost) {
      this(name, endpoint, region, virtualHost, BucketOptions.getDefaultInstance());
    }

    boolean hasOptions() {
      return !options.equals(BucketOptions.getDefaultInstance());
    }
  }
}
