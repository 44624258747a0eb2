package io.curvefs.metaserver.server;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.coordinator.filesystem.CoordinatorBucketClient;
import io.curvefs.metaserver.gc.ObjectStoreProvider;
import io.curvefs.metaserver.store.UnownedBucketMarker;
import io.curvefs.objectstore.BackupHistory;
import io.curvefs.objectstore.BucketOwnership;
import io.curvefs.objectstore.BucketProbe;
import io.curvefs.objectstore.KeyProbe;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectListPage;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.proto.BucketKeys;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.runtime.time.HostClock;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Holds one lazily created object store client per file system. Thread-safe. */
final class BucketClientCache
    implements ObjectStoreProvider, CoordinatorBucketClient, AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(BucketClientCache.class);
  private static final int OBJECTS_PER_STEP = 1000;

  private final Map<ObjectStoreConfig, ObjectStore> stores = new ConcurrentHashMap<>();
  private final ObjectStoreFactory factory;
  private final Scheduler clock;
  private final Supplier<String> clusterUuid;

  /** The {@link HostClock#nanoTime} before the last successful ownership check, by file system. */
  private final Map<Integer, Long> ownershipChecked = new ConcurrentHashMap<>();

  private final Map<Integer, HistoryCheck> historyChecks = new ConcurrentHashMap<>();

  /** The result of a search for backups after {@code knownUpTo}, which began at {@code nanos}. */
  private record HistoryCheck(String knownUpTo, long nanos, boolean foundLater) {}

  BucketClientCache(ServerEnvironment environment, Supplier<String> clusterUuid) {
    this.factory = environment.objectStores();
    this.clock = environment.scheduler();
    this.clusterUuid = clusterUuid;
  }

  @Override
  public ObjectStore of(FileSystem fileSystem) throws IOException {
    try {
      return stores.computeIfAbsent(fileSystem.getObjectStore(), this::open);
    } catch (IllegalArgumentException e) {
      throw new IOException(e.getMessage(), e);
    }
  }

  /** Like {@link #of}, but blocks to check that no other cluster has recovered the file system. */
  ObjectStore ofOwned(FileSystem fileSystem) throws IOException {
    long now = clock.nanoTime();
    Long checked = ownershipChecked.get(fileSystem.getId());
    if (checked == null || now - checked >= BucketOwnership.LEASE.toNanos()) {
      ownership(fileSystem).requireNotRevoked();
      ownershipChecked.put(fileSystem.getId(), now);
    }
    return of(fileSystem);
  }

  /**
   * Like {@link #ofOwned}, but also fails while the bucket has a later history.
   *
   * @param fileSystem may be stale, so that the cluster's own newest backup looks like one
   * @param current asks the coordinator for the row; it is called only to rule that out
   */
  ObjectStore forDeletion(FileSystem fileSystem, BackupHistory.RowSource current)
      throws IOException {
    ObjectStore store = ofOwned(fileSystem);
    long now = clock.nanoTime();
    String knownUpTo = BackupHistory.knownUpTo(fileSystem);
    HistoryCheck check = historyChecks.get(fileSystem.getId());
    if (check == null
        || !check.knownUpTo.equals(knownUpTo)
        || now - check.nanos >= BucketOwnership.LEASE.toNanos()) {
      boolean foundLater =
          BackupHistory.findLater(store, () -> fileSystem).isPresent()
              && BackupHistory.findLater(store, current).isPresent();
      check = new HistoryCheck(knownUpTo, now, foundLater);
      historyChecks.put(fileSystem.getId(), check);
    }
    if (check.foundLater) {
      throw new ErrorCodeException(ErrorCode.BUSY, "the bucket has a later history");
    }
    return store;
  }

  /**
   * Like {@link #of}, but also opens a revoked bucket, so that the backlog of small writes drains
   * and a dump can save them. The new owner never reuses their names.
   */
  ObjectStore forInlineBlocks(FileSystem fileSystem) throws IOException {
    UnownedBucketMarker marker = UnownedBucketMarker.of(fileSystem);
    if (marker == null || marker.reason() != UnownedBucketMarker.Reason.REVOKED) {
      return of(fileSystem);
    }
    FileSystem.Builder attached = fileSystem.toBuilder();
    attached.getObjectStoreBuilder().setBucket(marker.bucket());
    return of(attached.build());
  }

  BucketOwnership ownership(FileSystem fileSystem) throws IOException {
    String cluster = clusterUuid.get();
    if (cluster.isEmpty()) {
      throw new ErrorCodeException(ErrorCode.BUSY, "the metaserver is still joining its cluster");
    }
    return new BucketOwnership(of(fileSystem), fileSystem.getUuid(), cluster);
  }

  private ObjectStore open(ObjectStoreConfig config) {
    return factory.open(config, S3ConnectionLimits.METASERVER);
  }

  @Override
  public ObjectStoreConfig claim(FileSystem fileSystem) throws IOException {
    String uuid = fileSystem.getUuid();
    try {
      ObjectStoreConfig found =
          factory.detectFeatures(
              factory.detectAddressingStyle(fileSystem.getObjectStore(), uuid), uuid);
      // not cached, because the configuration may prove invalid
      try (ObjectStore store = open(found)) {
        String marker =
            "{\"format\": 1, \"name\": \"%s\", \"uuid\": \"%s\"}\n"
                .formatted(fileSystem.getName(), uuid);
        store.putAndWait(
            ObjectKeys.marker(uuid),
            List.of(ByteBuffer.wrap(marker.getBytes(StandardCharsets.UTF_8))));
      }
      return found;
    } catch (IllegalArgumentException e) {
      throw new IOException(e.getMessage(), e);
    }
  }

  @Override
  public void requireNoHarmfulRule(FileSystem fileSystem) throws IOException {
    Optional<String> rule;
    try (ObjectStore store = open(fileSystem.getObjectStore())) {
      rule = store.findHarmfulRule(ObjectKeys.prefix(fileSystem.getUuid()));
    } catch (ObjectStoreException e) {
      log.info("the lifecycle rules are not checked: {}", e.getMessage());
      return;
    }
    if (rule.isPresent()) {
      throw new IOException(
          ("in bucket '%s', %s, which would destroy the file system: remove the rule, or limit it to"
                  + " another prefix; see 'Lifecycle rules' in docs/operating/s3.md")
              .formatted(fileSystem.getObjectStore().getBucket(), rule.get()));
    }
  }

  @Override
  public void unclaim(FileSystem fileSystem) throws IOException {
    try (ObjectStore store = open(fileSystem.getObjectStore())) {
      store.delete(List.of(ObjectKeys.marker(fileSystem.getUuid())));
    }
  }

  @Override
  public KeyProbe keyProbe() {
    return factory.keyProbe();
  }

  @Override
  public ObjectStoreConfig verifyNewLocation(FileSystem fileSystem, ObjectStoreConfig next)
      throws IOException {
    String uuid = fileSystem.getUuid();
    try {
      ObjectStoreConfig found = factory.detectAddressingStyle(next, uuid);
      ObjectStoreConfig.Builder before = fileSystem.getObjectStore().toBuilder();
      if (found.getOptions().getSdkClient()) { // the built-in client may be unable to list it
        before.getOptionsBuilder().setSdkClient(true);
      }
      try (ObjectStore store = open(found)) {
        new BucketContentCheck(
                fileSystem, S3Location.of(found).display() + "/" + found.getBucket(), store)
            .requireObjectsOf(factory, before.build());
      }
      return factory.detectFeatures(found, uuid);
    } catch (IllegalArgumentException e) {
      throw new IOException(e.getMessage(), e);
    }
  }

  private static ObjectStoreConfig withKeys(FileSystem fileSystem, BucketKeys keys) {
    return fileSystem.getObjectStore().toBuilder()
        .setAccessKey(keys.getAccessKey())
        .setSecretKey(keys.getSecretKey())
        .build();
  }

  @Override
  public void verifyReadable(FileSystem fileSystem, BucketKeys keys) throws IOException {
    String marker = ObjectKeys.marker(fileSystem.getUuid());
    ObjectStoreConfig config = withKeys(fileSystem, keys);
    try {
      factory.requireListable(config, marker);
      try (ObjectStore store = open(config)) {
        Optional<ObjectListPage.ListedObject> found = BucketProbe.findNew(store, marker, clock);
        if (found.isEmpty()) {
          throw new IOException("the marker object " + marker + " was not found");
        }
        store.get(
            marker, Math.toIntExact(found.get().bytes()), 0, 1, List.of(ByteBuffer.allocate(1)));
      }
    } catch (IllegalArgumentException e) {
      throw new IOException(e.getMessage(), e);
    }
  }

  @Override
  public boolean deleteBatch(FileSystem fileSystem) throws IOException {
    ObjectStore store = of(fileSystem);
    try {
      if (ownership(fileSystem).status() == BucketOwnership.Status.REVOKED) {
        return true;
      }
      // The coordinator accepts a deletion before its first search for a later history has ended.
      if (BackupHistory.findLater(store, () -> fileSystem).isPresent()) {
        log.warn(
            "the objects of '{}' are kept, because the bucket has a later history: '{}' returns it",
            fileSystem.getName(),
            BackupHistory.recoverCommand(fileSystem.getObjectStore(), fileSystem.getUuid()));
        return true;
      }
      ObjectListPage page =
          store.list(ObjectKeys.prefix(fileSystem.getUuid()), null, OBJECTS_PER_STEP);
      store.delete(page.objects().stream().map(ObjectListPage.ListedObject::key).toList());
      return !page.more();
    } catch (ObjectStoreException e) {
      if (e.kind() == ObjectStoreException.Kind.NO_SUCH_BUCKET) {
        return true; // no bucket, so no objects remain
      }
      throw e;
    }
  }

  @Override
  public void close() {
    stores.values().forEach(ObjectStore::close);
  }
}
