package io.curvefs.metaserver.coordinator.filesystem;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.BucketKeys;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Grant;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.Site;
import io.curvefs.proto.Volume;
import io.curvefs.space.VolumeUri;
import java.util.Optional;

/** Decides which of a file system's secrets a response contains. Has no side effects. */
public final class FileSystemSecrets {
  private FileSystemSecrets() {}

  /** Why a token cannot use a file system, and what an admin can do about it. */
  public record Refusal(String cause, String fix) {
    public String message() {
      return cause + ": an admin can " + fix;
    }
  }

  /** Returns a refusal if a token would need keys that it must not receive. */
  public static Optional<Refusal> refusal(Grant grant, FileSystem fileSystem) {
    if (!grant.getReadOnly()) {
      return Optional.empty();
    }
    String name = fileSystem.getName();
    if (fileSystem.getVolumeStorage().getVolumesList().stream()
        .anyMatch(volume -> !VolumeUri.redacted(volume.getUri()).equals(volume.getUri()))) {
      return Optional.of(
          new Refusal(
              "the volumes of '%s' have passwords that can write, which a read-only token must not receive"
                  .formatted(name),
              "create a token that may write with 'curvefs cluster token create --fs %s'"
                  .formatted(name)));
    }
    if (!fileSystem.getObjectStore().getAccessKey().isEmpty() && !fileSystem.hasReadOnlyKeys()) {
      return Optional.of(
          new Refusal(
              "'%s' has no read-only keys, and a read-only token must not receive its write keys"
                  .formatted(name),
              "set keys that can only list and read with '%s'"
                  .formatted(ReceivedKeys.readOnlyKeysCommand(fileSystem))));
    }
    if (grant.getFileSystem() == 0 && !ReceivedKeys.ofSourcesAndReplicas(fileSystem).isEmpty()) {
      // They are tested only for the tokens of their file system.
      return Optional.of(
          new Refusal(
              "a source or a replica of '%s' has its own keys, which a read-only token for the whole cluster does not receive"
                  .formatted(name),
              "create a token that receives them with 'curvefs cluster token create --fs %s --read-only'"
                  .formatted(name)));
    }
    return Optional.empty();
  }

  /**
   * Returns the file system with the secrets that a token may have.
   *
   * @throws ErrorCodeException if there is a {@link #refusal}
   */
  public static FileSystem visibleTo(Grant grant, FileSystem fileSystem) throws ErrorCodeException {
    Optional<Refusal> refusal = refusal(grant, fileSystem);
    if (refusal.isPresent()) {
      throw new ErrorCodeException(ErrorCode.NOT_GRANTED, refusal.get().message());
    }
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
