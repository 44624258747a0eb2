package io.curvefs.metaserver.coordinator.filesystem;

import io.curvefs.metaserver.store.UnownedBucketMarker;
import io.curvefs.objectstore.KeyProbe;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Grant;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.slice.ImportSources;
import java.io.IOException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * A request that a store must deny to keys which a token receives. Names do not tell whether two
 * endpoints are one store, or what a policy allows, so the store is always asked. Immutable.
 */
public final class ForbiddenAccess {
  /** What the keys must not do. */
  public enum Kind {
    /** Keys of a read-only token upload or delete among the objects of its file system. */
    WRITE_BUCKET,
    /** Keys of a read-only token change the source or the replica that they are meant for. */
    WRITE_SOURCE,
    /** Keys of a token for one file system read the marker of another. */
    READ_OTHER
  }

  private final Kind kind;
  private final ReceivedKeys keys;
  private final String target;

  /** The target's bucket, with {@link #keys}. */
  private final ObjectStoreConfig store;

  /** The key to read, or the prefix to write below. */
  private final String path;

  private ForbiddenAccess(
      Kind kind, ReceivedKeys keys, String target, ObjectStoreConfig bucket, String path) {
    this.kind = kind;
    this.keys = keys;
    this.target = target;
    this.path = path;
    UnownedBucketMarker unowned = UnownedBucketMarker.parse(bucket.getBucket());
    this.store =
        bucket.toBuilder()
            .setBucket(unowned == null ? bucket.getBucket() : unowned.bucket())
            .setAccessKey(keys.store().getAccessKey())
            .setSecretKey(keys.store().getSecretKey())
            .build();
  }

  /**
   * Returns what a token's keys for one file system must not do.
   *
   * @param all the file systems of the cluster
   */
  public static List<ForbiddenAccess> of(Grant grant, FileSystem own, List<FileSystem> all) {
    List<ForbiddenAccess> forbidden = new ArrayList<>();
    for (ReceivedKeys keys : ReceivedKeys.of(grant, own)) {
      if (grant.getReadOnly()) {
        forbidden.add(writeBucket(keys, own));
        forbidden.add(
            new ForbiddenAccess(
                Kind.WRITE_SOURCE,
                keys,
                "bucket " + keys.store().getBucket(),
                keys.store(),
                keys.prefix()));
      }
      for (FileSystem other : all) {
        if (grant.getFileSystem() != 0 && hasForeignObjects(other, own)) {
          forbidden.add(
              new ForbiddenAccess(
                  Kind.READ_OTHER,
                  keys,
                  "the objects of file system '%s'".formatted(other.getName()),
                  other.getObjectStore(),
                  ObjectKeys.marker(other.getUuid())));
        }
      }
    }
    return distinct(forbidden);
  }

  /** Returns what a file system's read-only keys must not do, whichever tokens exist. */
  public static List<ForbiddenAccess> ofReadOnlyKeys(FileSystem fileSystem) {
    return fileSystem.getReadOnlyKeys().getAccessKey().isEmpty()
        ? List.of()
        : List.of(writeBucket(ReceivedKeys.readOnlyKeysOf(fileSystem), fileSystem));
  }

  private static ForbiddenAccess writeBucket(ReceivedKeys keys, FileSystem own) {
    return new ForbiddenAccess(
        Kind.WRITE_BUCKET,
        keys,
        "the bucket of '%s'".formatted(own.getName()),
        own.getObjectStore(),
        ObjectKeys.prefix(own.getUuid()));
  }

  private static boolean hasForeignObjects(FileSystem other, FileSystem own) {
    return !other.getUuid().equals(own.getUuid())
        && !other.hasVolumeStorage()
        && other.getState() != FileSystem.State.DELETING;
  }

  /** Keeps the first of those that send the same request. */
  static List<ForbiddenAccess> distinct(List<ForbiddenAccess> all) {
    Map<Object, ForbiddenAccess> byRequest = new LinkedHashMap<>();
    all.forEach(access -> byRequest.putIfAbsent(access.request(), access));
    return List.copyOf(byRequest.values());
  }

  /** Returns a value that is equal for all accesses that ask a store the same question. */
  public Object request() {
    return List.of(
        store.getAccessKey(),
        store.getSecretKey(),
        ImportSources.normalizeEndpoint(store.getEndpoint()),
        store.getBucket(),
        path);
  }

  public Kind kind() {
    return kind;
  }

  /** Asks the store, and fails if it gives no clear answer. */
  public boolean isGranted(KeyProbe probe) throws IOException {
    return kind == Kind.READ_OTHER ? probe.canRead(store, path) : probe.canWrite(store, path);
  }

  /** States that the store grants the access. */
  public String problem() {
    return "%s can %s %s".formatted(keys, kind == Kind.READ_OTHER ? "read" : "write to", target);
  }

  /** Says how to remove the access. */
  public String fix() {
    return "set keys that %s with '%s'"
        .formatted(
            kind == Kind.READ_OTHER ? "reach no other file system" : "can only list and read",
            keys.command());
  }

  @Override
  public String toString() {
    return problem();
  }
}
