package io.curvefs.metaserver.coordinator;

import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.metaserver.transaction.GroupPort;
import io.curvefs.proto.ActivateFileSystem;
import io.curvefs.proto.BeginDeleteFileSystem;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.CreateFileSystem;
import io.curvefs.proto.CreateFsRequest;
import io.curvefs.proto.DropFileSystem;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ForgetFileSystem;
import io.curvefs.proto.FormCluster;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.proto.Session;
import io.curvefs.proto.SetBucketKeysRequest;
import io.curvefs.proto.SetBucketRequest;
import io.curvefs.proto.SetObjectStore;
import io.curvefs.rpc.Deadline;
import io.curvefs.time.WallClock;
import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ScheduledExecutorService;
import java.util.regex.Pattern;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The coordinator's long-running work: forming the cluster, creating and deleting file systems, and
 * spreading them over a growing cluster. Every step is idempotent and records its result in the
 * tables, so a new leader resumes where the old one stopped. All work runs on one thread.
 */
public final class FileSystemJobs extends Jobs {
  private static final Logger log = LoggerFactory.getLogger(FileSystemJobs.class);
  private static final Duration STEP_MAX = Duration.ofSeconds(20);

  /** Maximum row-deletion batches in a group before yielding to the next file system. */
  private static final int DROPS_PER_TURN = 100;

  /**
   * After a failure, a file system is skipped for this multiple of the time that the attempt took,
   * so that a hanging bucket uses only a small part of the thread's time.
   */
  private static final int REST_FACTOR = 10;

  /** More partitions than groups, so that they can be redistributed later. */
  private static final int PARTITIONS_MIN = 12;

  /** Usable as a directory name, in a URL and in an object key. */
  static final Pattern NAME = Pattern.compile("[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?");

  private final Coordinator coordinator;
  private final Steps steps;
  private final Growth growth;
  private final BucketAccess buckets;
  private final List<GroupInfo> firstGroups;

  /** The {@link System#nanoTime} until which each file system whose work failed is skipped. */
  private final Map<Integer, Long> restsUntil = new HashMap<>();

  /**
   * In-flight creations by UUID, and bucket changes by request. Deduplicates the retries of clients
   * that wait for a long time.
   */
  private final Map<Object, CompletableFuture<CoordinateReply>> underWay =
      new ConcurrentHashMap<>();

  /**
   * Creates the jobs.
   *
   * @param firstGroups the data groups to create if the cluster is not formed yet
   */
  public FileSystemJobs(
      Coordinator coordinator,
      GroupPort groups,
      BucketAccess buckets,
      List<GroupInfo> firstGroups,
      WallClock clock,
      ScheduledExecutorService thread) {
    super(thread);
    this.coordinator = coordinator;
    this.steps = new Steps(coordinator, groups, clock);
    this.growth = new Growth(coordinator, steps);
    this.buckets = buckets;
    this.firstGroups = firstGroups;
  }

  @Override
  void work() {
    Coordinator.Reign reign = coordinator.reign();
    if (reign == null) {
      return;
    }
    Steps.attempt("file systems", () -> resumeAll(reign));
  }

  private void resumeAll(Coordinator.Reign reign) throws IOException {
    CoordinatorTables tables = coordinator.tables();
    if (!tables.isFormed()) {
      form(reign);
      return;
    }
    Steps.attempt("adding Raft groups", () -> growth.formGroups(reign));
    for (FileSystem fileSystem : tables.fileSystems()) {
      long begun = System.nanoTime();
      Long rest = restsUntil.get(fileSystem.getId());
      if (rest != null && begun - rest < 0) {
        continue;
      }
      restsUntil.remove(fileSystem.getId());
      if (!Steps.attempt(
          "file system '" + fileSystem.getName() + "'", () -> resume(reign, fileSystem))) {
        long now = System.nanoTime();
        restsUntil.put(fileSystem.getId(), now + REST_FACTOR * (now - begun));
      }
    }
  }

  private void form(Coordinator.Reign reign) throws IOException {
    String uuid = UUID.randomUUID().toString();
    steps.propose(
        reign,
        CoordinatorChange.newBuilder()
            .setFormCluster(FormCluster.newBuilder().setUuid(uuid).addAllGroups(firstGroups)));
    log.info("formed cluster {} with {} data groups", uuid, firstGroups.size());
  }

  private void resume(Coordinator.Reign reign, FileSystem fileSystem) throws IOException {
    switch (fileSystem.getState()) {
      case CREATING -> makePartitions(reign, fileSystem);
      case DELETING -> removeSome(reign, fileSystem);
      case ACTIVE -> growth.spread(reign, fileSystem);
      case STATE_UNKNOWN, UNRECOGNIZED -> {
        // nothing to do
      }
    }
  }

  private void makePartitions(Coordinator.Reign reign, FileSystem fileSystem) throws IOException {
    for (int i = 0; i < fileSystem.getPartitionGroupsCount(); i++) {
      steps.createPartition(fileSystem.getPartitionGroups(i), fileSystem.getId(), i, STEP_MAX);
    }
    steps.propose(
        reign,
        CoordinatorChange.newBuilder()
            .setActivateFileSystem(ActivateFileSystem.newBuilder().setId(fileSystem.getId())));
    log.info("file system '{}' created", fileSystem.getName());
  }

  private void removeSome(Coordinator.Reign reign, FileSystem fileSystem) throws IOException {
    if (!isWithoutObjects(fileSystem)) {
      wake();
      return;
    }
    for (GroupInfo group : coordinator.tables().groups()) {
      DropFileSystem.Builder drop = DropFileSystem.newBuilder().setFileSystem(fileSystem.getId());
      for (int drops = 0; ; drops++) {
        ParticipateRequest.Builder request =
            ParticipateRequest.newBuilder().setDropFileSystem(drop);
        Outcome dropped = steps.ask(group.getId(), request, STEP_MAX).getOutcome();
        if (dropped.getKind() != Outcome.Kind.MORE) {
          break;
        }
        if (drops == DROPS_PER_TURN) {
          wake();
          return;
        }
        drop.setAfter(dropped.getDropped());
      }
    }
    // A running compaction may have written more objects until its group dropped the rows.
    if (!isWithoutObjects(fileSystem)) {
      wake();
      return;
    }
    CoordinatorChange.Builder forget =
        CoordinatorChange.newBuilder()
            .setForgetFileSystem(ForgetFileSystem.newBuilder().setId(fileSystem.getId()));
    for (int drops = 0;
        steps.propose(reign, forget).getKind() == CoordinatorOutcome.Kind.MORE;
        drops++) {
      if (drops == DROPS_PER_TURN) {
        wake();
        return;
      }
    }
    log.info("file system '{}' deleted", fileSystem.getName());
  }

  /**
   * Deletes a batch of the file system's objects, if it owns any, and returns whether none remain.
   */
  private boolean isWithoutObjects(FileSystem fileSystem) throws IOException {
    return fileSystem.hasVolumeStorage()
        || ParkedBucket.of(fileSystem) != null
        || buckets.deleteSome(fileSystem);
  }

  /** Creates a file system. Completes when it can be mounted. */
  CompletableFuture<CoordinateReply> create(Coordinator.Reign reign, CreateFsRequest request) {
    return once(request.getUuid(), () -> make(reign, request));
  }

  private void make(Coordinator.Reign reign, CreateFsRequest request) throws IOException {
    if (!NAME.matcher(request.getName()).matches()) {
      throw new RefusedException(
          Refusal.BAD_REQUEST,
          "'"
              + request.getName()
              + "' is not a valid file system name: use 1 to 63 lower-case letters, digits and"
              + " inner hyphens");
    }
    CoordinatorService.requireTrash(request.getTrashSeconds());
    CoordinatorTables tables = Steps.await(coordinator.read(), Deadline.in(STEP_MAX));
    if (request.hasVolumeStorage() && request.hasObjectStore()) {
      throw new RefusedException(
          Refusal.BAD_REQUEST,
          "a file system uses either a bucket or volumes, not both: specify one");
    }
    FileSystem existing = tables.fileSystem(request.getName());
    if (existing != null) {
      if (!existing.getUuid().equals(request.getUuid())) {
        throw nameTaken(request.getName());
      }
      resume(reign, existing); // a retry of the same request
      return;
    }
    requireNewUuid(request.getUuid(), tables);
    if (!request.getCacheCluster().isEmpty()
        && tables.cacheCluster(request.getCacheCluster()) == null) {
      throw CacheClusters.noSuch(request.getCacheCluster(), tables);
    }
    FileSystem wanted = wanted(request, tables.groups());
    if (wanted.hasVolumeStorage()) {
      FileSystemVolumes.require(
          VolumeRules.problem(wanted.getVolumeStorage(), tables.fileSystems()));
    } else if (ParkedBucket.of(wanted) == null) {
      // if detached, the loader has already checked the bucket
      wanted = wanted.toBuilder().setObjectStore(checked(buckets::claim, wanted)).build();
    }
    CoordinatorOutcome outcome =
        steps.propose(
            reign,
            CoordinatorChange.newBuilder()
                .setCreateFileSystem(CreateFileSystem.newBuilder().setFileSystem(wanted)));
    if (outcome.getKind() == CoordinatorOutcome.Kind.NAME_TAKEN) {
      throw nameTaken(request.getName());
    }
    if (outcome.getKind() == CoordinatorOutcome.Kind.NO_CACHE_CLUSTER) {
      throw CacheClusters.noSuch(request.getCacheCluster(), coordinator.tables());
    }
    if (outcome.getKind() == CoordinatorOutcome.Kind.BAD_VOLUMES) {
      throw new RefusedException(Refusal.BAD_VOLUME, outcome.getDetail());
    }
    makePartitions(reign, wanted.toBuilder().setId(outcome.getId()).build());
  }

  /**
   * Rejects a duplicate UUID: two file systems with the same object prefix would delete each
   * other's objects.
   */
  private static void requireNewUuid(String uuid, CoordinatorTables tables)
      throws RefusedException {
    for (FileSystem other : tables.fileSystems()) {
      if (other.getUuid().equals(uuid)) {
        throw new RefusedException(
            Refusal.IN_USE,
            "file system '%s' already has the UUID %s: use that one"
                .formatted(other.getName(), uuid));
      }
    }
  }

  /** Changes a file system's bucket credentials after verifying that they work. */
  CompletableFuture<CoordinateReply> setKeys(
      Coordinator.Reign reign, SetBucketKeysRequest request) {
    NextObjectStore next =
        fileSystem -> {
          FileSystem.Builder changed = fileSystem.toBuilder();
          changed
              .getObjectStoreBuilder()
              .setAccessKey(request.getAccessKey())
              .setSecretKey(request.getSecretKey());
          return buckets.claim(changed.build());
        };
    return once(request, () -> setObjectStore(reign, request.getFileSystem(), next));
  }

  /**
   * Changes a file system's bucket configuration after verifying that its objects are there. If the
   * bucket name is the text of a {@link ParkedBucket}, the file system releases its objects. If the
   * file system is identified by the address of one, it takes ownership of them again.
   */
  CompletableFuture<CoordinateReply> setBucket(Coordinator.Reign reign, SetBucketRequest request) {
    ParkedBucket parked = ParkedBucket.parse(request.getBucket());
    if (parked != null) {
      return once(request, () -> release(reign, request.getFileSystem(), parked));
    }
    NextObjectStore next =
        fileSystem -> {
          ObjectStoreConfig changed = changed(fileSystem.getObjectStore(), request);
          return ParkedBucket.of(fileSystem) == null
              ? buckets.recognise(fileSystem, changed)
              : changed;
        };
    return once(request, () -> setObjectStore(reign, request.getFileSystem(), next));
  }

  /** Releases a file system's objects without contacting the bucket, which may be unavailable. */
  private void release(Coordinator.Reign reign, String name, ParkedBucket parked)
      throws IOException {
    CoordinatorTables tables = Steps.await(coordinator.read(), Deadline.in(STEP_MAX));
    FileSystem fileSystem = tables.requireFileSystem(name);
    ObjectStoreConfig store = fileSystem.getObjectStore();
    if (parked.equals(ParkedBucket.of(fileSystem))) {
      return; // retried request
    }
    requireActive(fileSystem);
    if (!store.getBucket().equals(parked.bucket())) {
      throw new RefusedException(
          Refusal.WRONG_STATE,
          "file system '" + name + "' does not own objects in bucket " + parked.bucket());
    }
    List<Session> sessions = tables.sessionsOf(fileSystem.getId());
    if (sessions.isEmpty()) {
      propose(reign, fileSystem, store.toBuilder().setBucket(parked.text()).build());
      sessions = coordinator.tables().sessionsOf(fileSystem.getId());
      if (sessions.isEmpty()) {
        log.info("file system '{}' has released its objects", name);
        return;
      }
      propose(reign, fileSystem, store); // roll back: a mount opened a session in the meantime
    }
    throw mounted(name, sessions);
  }

  private static void requireActive(FileSystem fileSystem) throws RefusedException {
    if (fileSystem.getState() != FileSystem.State.ACTIVE) {
      throw new RefusedException(
          Refusal.WRONG_STATE,
          "file system '" + fileSystem.getName() + "' is being created or deleted");
    }
  }

  /**
   * Resolves a file system by name or address.
   *
   * @param address a name, or a {@link ParkedBucket#address}
   */
  private static FileSystem addressed(CoordinatorTables tables, String address)
      throws RefusedException {
    String name = ParkedBucket.nameIn(address);
    FileSystem fileSystem = tables.requireFileSystem(name);
    ParkedBucket parked = ParkedBucket.of(fileSystem);
    if (!address.equals(name) && (parked == null || !address.equals(parked.address(name)))) {
      throw new RefusedException(
          Refusal.WRONG_STATE,
          "file system '" + name + "' was changed concurrently: see 'curvefs fs list'");
    }
    return fileSystem;
  }

  private static ObjectStoreConfig changed(ObjectStoreConfig now, SetBucketRequest request) {
    ObjectStoreConfig.Builder next =
        ObjectStoreConfig.newBuilder()
            .setBucket(request.hasBucket() ? request.getBucket() : now.getBucket())
            .setEndpoint(request.hasEndpoint() ? request.getEndpoint() : now.getEndpoint())
            .setRegion(request.hasRegion() ? request.getRegion() : now.getRegion())
            .setAccessKey(request.hasAccessKey() ? request.getAccessKey() : now.getAccessKey())
            .setSecretKey(request.hasSecretKey() ? request.getSecretKey() : now.getSecretKey());
    if (request.hasVirtualHost()) {
      next.setVirtualHost(request.getVirtualHost());
    }
    return next.build();
  }

  /** Computes and verifies a new bucket configuration; fails if it is unusable. */
  @FunctionalInterface
  private interface NextObjectStore {
    ObjectStoreConfig of(FileSystem fileSystem) throws IOException;
  }

  private void setObjectStore(Coordinator.Reign reign, String address, NextObjectStore next)
      throws IOException {
    CoordinatorTables tables = Steps.await(coordinator.read(), Deadline.in(STEP_MAX));
    FileSystem fileSystem = addressed(tables, address);
    if (fileSystem.hasVolumeStorage()) {
      throw new RefusedException(
          Refusal.BAD_REQUEST,
          "file system '" + fileSystem.getName() + "' is on volumes and has no bucket");
    }
    ParkedBucket parked = ParkedBucket.of(fileSystem);
    if (parked != null) {
      requireActive(fileSystem); // otherwise its ongoing deletion would delete the objects
      if (address.equals(fileSystem.getName())) {
        throw new RefusedException(Refusal.WRONG_STATE, parked.explain(address));
      }
    }
    propose(reign, fileSystem, checked(next, fileSystem));
  }

  private void propose(Coordinator.Reign reign, FileSystem fileSystem, ObjectStoreConfig store)
      throws IOException {
    CoordinatorOutcome outcome =
        steps.propose(
            reign,
            CoordinatorChange.newBuilder()
                .setSetObjectStore(
                    SetObjectStore.newBuilder()
                        .setFileSystem(fileSystem.getId())
                        .setObjectStore(store)));
    if (outcome.getKind() != CoordinatorOutcome.Kind.DONE) {
      throw coordinator.tables().noSuchFileSystem(fileSystem.getName());
    }
  }

  private static ObjectStoreConfig checked(NextObjectStore next, FileSystem fileSystem)
      throws RefusedException {
    try {
      return next.of(fileSystem);
    } catch (IOException e) {
      throw new RefusedException(Refusal.BAD_OBJECT_STORE, String.valueOf(e.getMessage()));
    }
  }

  private static RefusedException nameTaken(String name) {
    return new RefusedException(
        Refusal.NAME_TAKEN, "file system '" + name + "' already exists: choose another name");
  }

  private static FileSystem wanted(CreateFsRequest request, List<GroupInfo> groups) {
    FileSystem.Builder fileSystem =
        FileSystem.newBuilder()
            .setName(request.getName())
            .setUuid(request.getUuid())
            .setCacheCluster(request.getCacheCluster())
            .setTrashSeconds(request.getTrashSeconds());
    if (request.hasVolumeStorage()) {
      fileSystem.setVolumeStorage(
          request.getVolumeStorage().toBuilder()
              .clearVolumes()
              .addAllVolumes(
                  VolumeRules.merged(List.of(), request.getVolumeStorage().getVolumesList())));
    } else {
      fileSystem.setObjectStore(request.getObjectStore());
    }
    for (int i = 0; i < Math.max(PARTITIONS_MIN, groups.size()); i++) {
      fileSystem.addPartitionGroups(groups.get(i % groups.size()).getId());
    }
    return fileSystem.build();
  }

  /**
   * Starts deleting a file system. Its contents are deleted in the background, except objects that
   * it does not own.
   *
   * @param name a name, or a {@link ParkedBucket#address}
   */
  CompletableFuture<CoordinateReply> delete(Coordinator.Reign reign, String name) {
    return onThread(() -> beginDelete(reign, name));
  }

  private CoordinateReply beginDelete(Coordinator.Reign reign, String address) throws IOException {
    CoordinatorTables tables = Steps.await(coordinator.read(), Deadline.in(STEP_MAX));
    FileSystem fileSystem = addressed(tables, address);
    String name = fileSystem.getName();
    CoordinatorOutcome outcome =
        steps.propose(
            reign,
            CoordinatorChange.newBuilder()
                .setBeginDeleteFileSystem(
                    BeginDeleteFileSystem.newBuilder().setId(fileSystem.getId())));
    switch (outcome.getKind()) {
      case DONE -> wake();
      case MOUNTED -> throw mounted(name, tables.sessionsOf(fileSystem.getId()));
      default ->
          throw new RefusedException(
              Refusal.WRONG_STATE, "file system '" + name + "' is being created");
    }
    Duration quarantine = Duration.ofSeconds(fileSystem.getVolumeStorage().getQuarantineSeconds());
    return CoordinateReply.newBuilder()
        .setWritesMillis(
            fileSystem.hasVolumeStorage()
                ? reign.lost().mayWriteFor(fileSystem.getId(), quarantine).toMillis()
                : 0)
        .build();
  }

  private static RefusedException mounted(String name, List<Session> sessions) {
    List<String> where = sessions.stream().map(s -> s.getHost() + ":" + s.getMountPoint()).toList();
    return new RefusedException(
        Refusal.MOUNTED,
        ("file system '%s' is mounted (%s): unmount it first; the session of a dead"
                + " client expires after %s s")
            .formatted(name, String.join(", ", where), Coordinator.LEASE.toSeconds()));
  }

  /** Runs a job, or joins the one already in flight under the same key. */
  private CompletableFuture<CoordinateReply> once(Object key, Steps.Work job) {
    Answer done =
        () -> {
          job.run();
          return CoordinateReply.getDefaultInstance();
        };
    CompletableFuture<CoordinateReply> reply =
        underWay.computeIfAbsent(key, asked -> onThread(done));
    reply.whenComplete((answer, failure) -> underWay.remove(key, reply));
    return reply;
  }

  @FunctionalInterface
  private interface Answer {
    CoordinateReply get() throws IOException;
  }

  private CompletableFuture<CoordinateReply> onThread(Answer job) {
    return CompletableFuture.supplyAsync(
        () -> {
          try {
            return job.get();
          } catch (IOException e) {
            throw new CompletionException(e);
          }
        },
        thread);
  }
}
