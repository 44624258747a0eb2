package io.curvefs.metaserver.backup;

import com.google.protobuf.ByteString;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.proto.BackupRow;
import io.curvefs.proto.BucketKeys;
import io.curvefs.proto.BucketOptions;
import io.curvefs.proto.Cluster;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.PreparedTransaction;
import io.curvefs.proto.Site;
import io.curvefs.slice.ImportSources;
import java.io.IOException;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The allow-list of rows and fields for a backup in a bucket. Everyone with the bucket's keys can
 * read such a backup, so it has no secret and no metadata of another file system. Immutable.
 */
public final class BucketBackupRows {
  /** Replaces a source's access key, so that a recovery knows that the source needs keys. */
  static final String OMITTED_KEY = "omitted";

  private final int fileSystem;
  private final List<ByteString> copied;
  private final ByteString prepared = ByteString.copyFrom(RowKeys.prepared());
  private final ByteString cluster = ByteString.copyFrom(RowKeys.cluster());
  private final ByteString settings;

  public BucketBackupRows(int fileSystem) {
    this.fileSystem = fileSystem;
    this.settings = ByteString.copyFrom(RowKeys.fileSystem(fileSystem));
    this.copied =
        Stream.concat(
                RowKeys.tablesOf(fileSystem).stream(),
                Stream.of(RowKeys.partitions(fileSystem), RowKeys.decisions()))
            .map(ByteString::copyFrom)
            .toList();
  }

  /** Returns the key prefixes of the rows that a backup needs. */
  public List<ByteString> prefixes() {
    return Stream.concat(copied.stream(), Stream.of(prepared, cluster, settings)).toList();
  }

  /** Returns the row as it may be stored, or null if it must be left out. */
  @Nullable BackupRow filter(BackupRow row) throws IOException {
    ByteString key = row.getKey();
    for (ByteString prefix : copied) {
      if (key.byteAt(0) == prefix.byteAt(0) && key.startsWith(prefix)) {
        return row;
      }
    }
    if (key.startsWith(prepared)) {
      return PreparedTransaction.parseFrom(row.getValue()).getFileSystem() == fileSystem
          ? row
          : null;
    }
    if (key.equals(cluster)) {
      return row.toBuilder()
          .setValue(allowed(Cluster.parseFrom(row.getValue())).toByteString())
          .build();
    }
    if (key.equals(settings)) {
      return row.toBuilder()
          .setValue(allowed(FileSystem.parseFrom(row.getValue())).toByteString())
          .build();
    }
    return null;
  }

  private static Cluster allowed(Cluster cluster) {
    return Cluster.newBuilder()
        .setUuid(cluster.getUuid())
        .setNextSession(cluster.getNextSession())
        .setSessionIdOffset(cluster.getSessionIdOffset())
        .setFormatVersion(cluster.getFormatVersion())
        .build();
  }

  private static FileSystem allowed(FileSystem stored) {
    FileSystem.Builder allowed =
        FileSystem.newBuilder()
            .setId(stored.getId())
            .setName(stored.getName())
            .setUuid(stored.getUuid())
            .setState(stored.getState())
            .setObjectStore(allowed(stored.getObjectStore()))
            .setCreated(stored.getCreated())
            .setSliceSecondsMin(stored.getSliceSecondsMin())
            .addAllPartitionGroups(stored.getPartitionGroupsList())
            .setCacheCluster(stored.getCacheCluster())
            .setTrashSeconds(stored.getTrashSeconds())
            .setWriteBack(stored.getWriteBack())
            .setOwnerQuotas(stored.getOwnerQuotas())
            .setBackupIntervalSeconds(stored.getBackupIntervalSeconds());
    stored.getSourcesList().forEach(source -> allowed.addSources(allowed(source)));
    stored.getSitesList().forEach(site -> allowed.addSites(allowed(site)));
    if (stored.hasSmallWrites()) {
      allowed.setSmallWrites(stored.getSmallWrites());
    }
    if (stored.getHolds().hasLimitSeconds()) {
      allowed.getHoldsBuilder().setLimitSeconds(stored.getHolds().getLimitSeconds());
    }
    if (stored.hasWritebackRetentionSeconds()) {
      allowed.setWritebackRetentionSeconds(stored.getWritebackRetentionSeconds());
    }
    if (stored.hasReadsTrackedSince()) {
      allowed.setReadsTrackedSince(stored.getReadsTrackedSince());
    }
    if (stored.hasReadOnlyKeys()) {
      allowed.setReadOnlyKeys(BucketKeys.getDefaultInstance());
    }
    return allowed.build();
  }

  private static Site.Builder allowed(Site site) {
    Site.Builder allowed =
        Site.newBuilder()
            .setName(site.getName())
            .setCacheCluster(site.getCacheCluster())
            .setEndpoint(site.getEndpoint());
    return site.hasReplica() ? allowed.setReplica(allowed(site.getReplica())) : allowed;
  }

  private static ImportSource allowed(ImportSource source) {
    String accessKey = source.getStore().getAccessKey().isEmpty() ? "" : OMITTED_KEY;
    return ImportSources.withUsers(ImportSource.newBuilder(), source.getUsers())
        .setToken(source.getToken())
        .setId(source.getId())
        .setStore(allowed(source.getStore()).setAccessKey(accessKey))
        .setPrefix(source.getPrefix())
        .setAnonymous(source.getAnonymous())
        .setCreated(source.getCreated())
        .setInheritsKeys(source.getInheritsKeys())
        .setProfile(source.getProfile())
        .addAllFormerLocations(source.getFormerLocationsList())
        .build();
  }

  private static ObjectStoreConfig.Builder allowed(ObjectStoreConfig store) {
    ObjectStoreConfig.Builder allowed =
        ObjectStoreConfig.newBuilder()
            .setBucket(store.getBucket())
            .setEndpoint(store.getEndpoint())
            .setRegion(store.getRegion())
            .setVirtualHost(store.getVirtualHost())
            .setUploadChecksum(store.getUploadChecksum());
    if (store.hasOptions()) {
      BucketOptions options = store.getOptions();
      allowed
          .getOptionsBuilder()
          .setSse(options.getSse())
          .setSseKmsKeyId(options.getSseKmsKeyId()) // the name of a key, not the key
          .setStorageClass(options.getStorageClass())
          .setRequesterPays(options.getRequesterPays())
          .setSdkClient(options.getSdkClient());
    }
    return allowed;
  }
}
