package io.curvefs.metaserver.coordinator.filesystem;

import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.proto.BucketKeys;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Grant;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.Site;
import io.curvefs.slice.ImportSources;
import java.util.ArrayList;
import java.util.List;

/**
 * One pair of stored keys that a token receives. Pure.
 *
 * @param name names the keys in a message
 * @param command the command that replaces them
 * @param store the keys, and the bucket that they are meant for
 * @param prefix the objects that they are meant for
 */
record ReceivedKeys(String name, String command, ObjectStoreConfig store, String prefix) {
  /** Returns every pair that a token receives, once for each place that it is meant for. */
  static List<ReceivedKeys> of(Grant grant, FileSystem fileSystem) {
    if (FileSystemSecrets.refusal(grant, fileSystem).isPresent()) {
      return List.of();
    }
    List<ReceivedKeys> all = new ArrayList<>();
    String name = fileSystem.getName();
    if (!grant.getReadOnly() && !fileSystem.getObjectStore().getAccessKey().isEmpty()) {
      all.add(
          new ReceivedKeys(
              "the keys of '%s'".formatted(name),
              "curvefs fs set %s --access-key KEY".formatted(name),
              fileSystem.getObjectStore(),
              ObjectKeys.prefix(fileSystem.getUuid())));
    }
    if (!fileSystem.getReadOnlyKeys().getAccessKey().isEmpty()) {
      all.add(readOnlyKeysOf(fileSystem));
    }
    all.addAll(ofSourcesAndReplicas(fileSystem));
    return all;
  }

  static ReceivedKeys readOnlyKeysOf(FileSystem fileSystem) {
    BucketKeys keys = fileSystem.getReadOnlyKeys();
    return new ReceivedKeys(
        "the read-only keys of '%s'".formatted(fileSystem.getName()),
        readOnlyKeysCommand(fileSystem),
        fileSystem.getObjectStore().toBuilder()
            .setAccessKey(keys.getAccessKey())
            .setSecretKey(keys.getSecretKey())
            .build(),
        ObjectKeys.prefix(fileSystem.getUuid()));
  }

  static String readOnlyKeysCommand(FileSystem fileSystem) {
    return "curvefs fs set %s --read-only-access-key KEY".formatted(fileSystem.getName());
  }

  /** Returns the keys of sources and bucket replicas that are not those of the file system. */
  static List<ReceivedKeys> ofSourcesAndReplicas(FileSystem fileSystem) {
    List<ReceivedKeys> all = new ArrayList<>();
    String name = fileSystem.getName();
    for (ImportSource source : fileSystem.getSourcesList()) {
      if (!source.getInheritsKeys() && hasOtherKeys(source.getStore(), fileSystem)) {
        String url = ImportSources.url(source);
        all.add(
            new ReceivedKeys(
                "the keys of the source %s of '%s'".formatted(url, name),
                "curvefs source set %s %s --access-key KEY".formatted(name, url),
                source.getStore(),
                source.getPrefix()));
      }
    }
    for (Site site : fileSystem.getSitesList()) {
      if (hasOtherKeys(site.getReplica(), fileSystem)) {
        all.add(
            new ReceivedKeys(
                "the keys of the replica of '%s' at site '%s'".formatted(name, site.getName()),
                "curvefs site add %s --fs %s --replace --replica s3://%s --replica-access-key KEY"
                    .formatted(site.getName(), name, site.getReplica().getBucket()),
                site.getReplica(),
                ObjectKeys.prefix(fileSystem.getUuid())));
      }
    }
    return all;
  }

  private static boolean hasOtherKeys(ObjectStoreConfig store, FileSystem fileSystem) {
    String key = store.getAccessKey();
    return !key.isEmpty()
        && !key.equals(fileSystem.getObjectStore().getAccessKey())
        && !key.equals(fileSystem.getReadOnlyKeys().getAccessKey());
  }

  @Override
  public String toString() {
    return name;
  }
}
