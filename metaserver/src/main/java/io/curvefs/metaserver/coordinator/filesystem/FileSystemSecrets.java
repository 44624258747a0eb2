package io.curvefs.metaserver.coordinator.filesystem;

import io.curvefs.proto.BucketKeys;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Grant;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.Site;
import io.curvefs.proto.Volume;
import io.curvefs.space.VolumeUri;

/** Decides which of a file system's secrets a response contains. Has no side effects. */
public final class FileSystemSecrets {
  private FileSystemSecrets() {}

  /** Returns the file system with the secrets that a token may have. */
  public static FileSystem visibleTo(Grant grant, FileSystem fileSystem) {
    FileSystem.Builder visible = fileSystem.toBuilder();
    if (fileSystem.getSourcesCount() > 0) {
      visible.setCallerToken(grant.getId());
    }
    if (!grant.getReadOnly()) {
      return visible.build();
    }
    // a nonce lets its holder import through another user's writable mount
    visible.getSourcesBuilderList().forEach(ImportSource.Builder::clearNonce);
    if (!fileSystem.hasReadOnlyKeys()) {
      return visible.build();
    }
    BucketKeys keys = fileSystem.getReadOnlyKeys();
    String writeKey = fileSystem.getObjectStore().getAccessKey();
    visible
        .getObjectStoreBuilder()
        .setAccessKey(keys.getAccessKey())
        .setSecretKey(keys.getSecretKey());
    for (ImportSource.Builder source : visible.getSourcesBuilderList()) {
      if (source.getInheritsKeys()
          || (!writeKey.isEmpty() && source.getStore().getAccessKey().equals(writeKey))) {
        source
            .getStoreBuilder()
            .setAccessKey(keys.getAccessKey())
            .setSecretKey(keys.getSecretKey());
      }
    }
    for (Site.Builder site : visible.getSitesBuilderList()) {
      if (!writeKey.isEmpty() && site.getReplica().getAccessKey().equals(writeKey)) {
        site.getReplicaBuilder()
            .setAccessKey(keys.getAccessKey())
            .setSecretKey(keys.getSecretKey());
      }
    }
    return visible.build();
  }

  /** Returns the file system for listings, which show only whether it has read-only keys. */
  public static FileSystem redacted(FileSystem fileSystem) {
    FileSystem.Builder without = fileSystem.toBuilder();
    without.getObjectStoreBuilder().clearSecretKey().clearAccessKey();
    if (fileSystem.hasReadOnlyKeys()) {
      without.setReadOnlyKeys(BucketKeys.getDefaultInstance());
    }
    for (ImportSource.Builder source : without.getSourcesBuilderList()) {
      source.clearNonce().getStoreBuilder().clearSecretKey().clearAccessKey();
    }
    for (Site.Builder site : without.getSitesBuilderList()) {
      if (site.hasReplica()) {
        site.getReplicaBuilder().clearSecretKey().clearAccessKey();
      }
    }
    if (fileSystem.hasVolumeStorage()) {
      for (Volume.Builder volume : without.getVolumeStorageBuilder().getVolumesBuilderList()) {
        volume.setUri(VolumeUri.redacted(volume.getUri()));
      }
    }
    return without.build();
  }
}
