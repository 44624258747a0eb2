package io.curvefs.metaserver.coordinator.filesystem;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.leader.Coordinator.LeaderTerm;
import io.curvefs.metaserver.coordinator.leader.JobStepRunner;
import io.curvefs.metaserver.coordinator.table.BucketBackupChanges;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.metaserver.coordinator.table.IdFloors;
import io.curvefs.metaserver.coordinator.table.ReadOnlyKeyChanges;
import io.curvefs.metaserver.coordinator.table.ResourceNames;
import io.curvefs.metaserver.coordinator.table.SmallWritesChanges;
import io.curvefs.metaserver.coordinator.table.VolumeRules;
import io.curvefs.metaserver.store.UnownedBucketMarker;
import io.curvefs.proto.BeginDeleteFileSystem;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.CreateFsRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.Session;
import io.curvefs.proto.SetTrash;
import io.curvefs.proto.SetTrashRequest;
import io.curvefs.slice.FormatVersion;
import io.curvefs.slice.PendingWrites;
import io.curvefs.slice.SmallWritesStates;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * Handles the requests that create and delete file systems and change some of their settings.
 * Creation and deletion begin on the thread of {@link CoordinatorJobRunner}, which resumes them
 * after a failure. Non-blocking. Thread-safe.
 */
public final class FileSystemRequestHandler {
  /** Splits can spread a file system over this many leaders. An idle partition is only one row. */
  private static final int PARTITIONS_MIN = 24;

  private static final int TRASH_SECONDS_MAX = 3653 * 24 * 3600;

  private final Coordinator coordinator;
  private final CoordinatorJobRunner jobs;
  private final JobStepRunner steps;
  private final CoordinatorBucketClient buckets;

  public FileSystemRequestHandler(Coordinator coordinator, CoordinatorJobRunner jobs) {
    this.coordinator = coordinator;
    this.jobs = jobs;
    this.steps = jobs.steps();
    this.buckets = jobs.buckets();
  }

  /** Creates a file system. Completes when it can be mounted. */
  public CompletableFuture<CoordinateReply> create(
      LeaderTerm leaderTerm, CreateFsRequest request, StorageKeyGuard keys) {
    return jobs.runDeduplicated(request.getUuid(), () -> make(leaderTerm, request, keys));
  }

  private void make(LeaderTerm leaderTerm, CreateFsRequest request, StorageKeyGuard keys)
      throws IOException {
    ResourceNames.requireValid(request.getName(), "file system");
    validateTrashSeconds(request.getTrashSeconds());
    CoordinatorTables tables = jobs.readTables();
    if (request.hasVolumeStorage() && request.hasObjectStore()) {
      throw new ErrorCodeException(
          ErrorCode.BAD_REQUEST,
          "a file system uses either a bucket or volumes, not both: specify one");
    }
    FileSystem existing = tables.fileSystem(request.getName());
    if (existing != null) {
      if (!existing.getUuid().equals(request.getUuid())) {
        throw nameTaken(request.getName());
      }
      jobs.resume(leaderTerm, existing); // a retry of the same request
      return;
    }
    requireNewUuid(request.getUuid(), tables);
    if (!request.getCacheCluster().isEmpty()
        && tables.cacheCluster(request.getCacheCluster()) == null) {
      throw CacheClusterRequestHandler.noSuch(request.getCacheCluster(), tables);
    }
    FileSystem wanted = newFileSystem(request, tables.groups());
    if (wanted.hasReadOnlyKeys()) {
      ReadOnlyKeyChanges.validate(wanted.getReadOnlyKeys(), wanted);
    }
    if (wanted.hasVolumeStorage()) {
      VolumeRequestHandler.require(
          VolumeRules.problem(wanted.getVolumeStorage(), tables.fileSystems()));
    } else if (UnownedBucketMarker.of(wanted) == null) {
      wanted = claim(wanted, tables, keys);
    } else {
      keys.requireSafe(tables, wanted); // the loader has already checked the bucket
    }
    if (request.getSmallWrites() && SmallWritesStates.isEligible(wanted)) {
      wanted = SmallWritesChanges.enabledFromStart(wanted);
    }
    if (request.getUntrackedReads()
        && tables.cluster().getFormatVersion() > FormatVersion.PREVIOUS) {
      wanted =
          wanted.toBuilder()
              .setReadsTrackedSince(coordinator.scheduler().now().getSeconds())
              .build();
    }
    CoordinatorChange.Builder change =
        IdFloors.create(wanted, request.getSliceSecondsMin(), coordinator.idSeconds());
    BucketBackupChanges.enable(change, request);
    CoordinatorOutcome outcome = steps.propose(leaderTerm, change);
    if (outcome.getKind() == CoordinatorOutcome.Kind.NAME_TAKEN) {
      throw nameTaken(request.getName());
    }
    if (outcome.getKind() == CoordinatorOutcome.Kind.NO_CACHE_CLUSTER) {
      throw CacheClusterRequestHandler.noSuch(request.getCacheCluster(), coordinator.tables());
    }
    if (outcome.getKind() == CoordinatorOutcome.Kind.BAD_VOLUMES) {
      throw new ErrorCodeException(ErrorCode.BAD_VOLUME, outcome.getDetail());
    }
    jobs.makePartitions(leaderTerm, wanted.toBuilder().setId(outcome.getId()).build());
  }

  /** Writes the marker, on which all other keys are then tested. */
  private FileSystem claim(FileSystem wanted, CoordinatorTables tables, StorageKeyGuard keys)
      throws ErrorCodeException {
    FileSystem claimed =
        wanted.toBuilder()
            .setObjectStore(ObjectStoreUpdate.checked(buckets::claim, wanted))
            .build();
    try {
      requireNoHarmfulRule(claimed);
      ReadOnlyKeyChanges.verify(buckets::verifyReadable, claimed, claimed.getReadOnlyKeys());
      keys.requireSafe(tables, claimed);
      return claimed;
    } catch (ErrorCodeException e) {
      try {
        buckets.unclaim(claimed);
      } catch (IOException second) {
        e.addSuppressed(second);
      }
      throw e;
    }
  }

  private void requireNoHarmfulRule(FileSystem fileSystem) throws ErrorCodeException {
    try {
      buckets.requireNoHarmfulRule(fileSystem);
    } catch (IOException e) {
      throw new ErrorCodeException(ErrorCode.BAD_OBJECT_STORE, String.valueOf(e.getMessage()));
    }
  }

  /**
   * Rejects a duplicate UUID: two file systems with the same object prefix would delete each
   * other's objects.
   */
  private static void requireNewUuid(String uuid, CoordinatorTables tables)
      throws ErrorCodeException {
    for (FileSystem other : tables.fileSystems()) {
      if (other.getUuid().equals(uuid)) {
        throw new ErrorCodeException(
            ErrorCode.IN_USE,
            "file system '%s' already has the UUID %s: use that one"
                .formatted(other.getName(), uuid));
      }
    }
  }

  private static ErrorCodeException nameTaken(String name) {
    return new ErrorCodeException(
        ErrorCode.NAME_TAKEN, "file system '" + name + "' already exists: choose another name");
  }

  private static FileSystem newFileSystem(CreateFsRequest request, List<GroupInfo> groups) {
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
    if (request.hasReadOnlyKeys()) {
      fileSystem.setReadOnlyKeys(request.getReadOnlyKeys());
    }
    for (int i = 0; i < Math.max(PARTITIONS_MIN, groups.size()); i++) {
      fileSystem.addPartitionGroups(groups.get(i % groups.size()).getId());
    }
    // only a load creates a file system that does not own its objects
    if (UnownedBucketMarker.of(fileSystem.build()) != null) {
      fileSystem.setHasEarlierHistory(true).setRestoredMillis(PendingWrites.NOT_MOUNTED_YET);
    }
    return fileSystem.build();
  }

  /**
   * Starts deleting a file system. Its contents are deleted in the background, except objects that
   * it does not own.
   *
   * @param name a name, or a {@link UnownedBucketMarker#address}
   */
  public CompletableFuture<CoordinateReply> delete(LeaderTerm leaderTerm, String name) {
    return jobs.onThread(() -> beginDelete(leaderTerm, name));
  }

  private CoordinateReply beginDelete(LeaderTerm leaderTerm, String address) throws IOException {
    CoordinatorTables tables = jobs.readTables();
    FileSystem fileSystem = addressed(tables, address);
    String name = fileSystem.getName();
    CoordinatorOutcome outcome =
        steps.propose(
            leaderTerm,
            CoordinatorChange.newBuilder()
                .setBeginDeleteFileSystem(
                    BeginDeleteFileSystem.newBuilder().setId(fileSystem.getId())));
    switch (outcome.getKind()) {
      case DONE -> jobs.wake();
      case MOUNTED -> throw mounted(coordinator, name, tables.sessionsOf(fileSystem.getId()));
      default ->
          throw new ErrorCodeException(
              ErrorCode.WRONG_STATE, "file system '" + name + "' is being created");
    }
    Duration quarantine = Duration.ofSeconds(fileSystem.getVolumeStorage().getQuarantineSeconds());
    return CoordinateReply.newBuilder()
        .setWritesMillis(
            fileSystem.hasVolumeStorage()
                ? leaderTerm.lost().mayWriteFor(fileSystem.getId(), quarantine).toMillis()
                : 0)
        .build();
  }

  public CompletableFuture<CoordinateReply> setTrash(LeaderTerm leaderTerm, SetTrashRequest request)
      throws ErrorCodeException {
    validateTrashSeconds(request.getSeconds());
    String name = request.getFileSystem();
    SetTrash.Builder set = SetTrash.newBuilder().setSeconds(request.getSeconds());
    return coordinator.read(
        tables -> {
          set.setFileSystem(tables.requireFileSystem(name).getId());
          return coordinator.change(
              leaderTerm,
              CoordinatorChange.newBuilder().setSetTrash(set),
              outcome -> coordinator.tables().noSuchFileSystem(name));
        });
  }

  public CompletableFuture<CoordinateReply> setWritebackRetention(
      LeaderTerm leaderTerm, SetTrashRequest request) throws ErrorCodeException {
    validateTrashSeconds(request.getSeconds());
    String name = request.getFileSystem();
    SetTrash.Builder set = SetTrash.newBuilder().setSeconds(request.getSeconds());
    return coordinator.read(
        tables -> {
          set.setFileSystem(tables.requireFileSystem(name).getId());
          return coordinator.change(
              leaderTerm,
              CoordinatorChange.newBuilder().setSetWritebackRetention(set),
              outcome -> coordinator.tables().noSuchFileSystem(name));
        });
  }

  public CompletableFuture<CoordinateReply> enableOwnerQuotas(LeaderTerm leaderTerm, String name) {
    return coordinator.read(
        tables -> {
          FileSystem fileSystem = tables.requireFileSystem(name);
          if (tables.cluster().getFormatVersion() <= FormatVersion.PREVIOUS) {
            throw new ErrorCodeException(
                ErrorCode.WRONG_STATE,
                "quotas of users and groups need format version 13: upgrade all metaservers, and see 'curvefs cluster format-version'");
          }
          return coordinator.change(
              leaderTerm,
              CoordinatorChange.newBuilder().setEnableOwnerQuotas(fileSystem.getId()),
              outcome -> coordinator.tables().noSuchFileSystem(name));
        });
  }

  /** Validates a trash retention period, which may be at most ten years. */
  private static void validateTrashSeconds(int seconds) throws ErrorCodeException {
    if (seconds < 0 || seconds > TRASH_SECONDS_MAX) {
      throw new ErrorCodeException(
          ErrorCode.BAD_REQUEST,
          "the trash retention period must be 0 to "
              + TRASH_SECONDS_MAX
              + " seconds, not "
              + seconds);
    }
  }

  /**
   * Resolves a file system by name or address.
   *
   * @param address a name, or a {@link UnownedBucketMarker#address}
   */
  static FileSystem addressed(CoordinatorTables tables, String address) throws ErrorCodeException {
    String name = UnownedBucketMarker.nameIn(address);
    FileSystem fileSystem = tables.requireFileSystem(name);
    UnownedBucketMarker parked = UnownedBucketMarker.of(fileSystem);
    if (!address.equals(name) && (parked == null || !address.equals(parked.address(name)))) {
      throw new ErrorCodeException(
          ErrorCode.WRONG_STATE,
          "file system '" + name + "' was changed concurrently: see 'curvefs fs list'");
    }
    return fileSystem;
  }

  static ErrorCodeException mounted(Coordinator coordinator, String name, List<Session> sessions) {
    List<String> where = sessions.stream().map(s -> s.getHost() + ":" + s.getMountPoint()).toList();
    return new ErrorCodeException(
        ErrorCode.MOUNTED,
        ("file system '%s' is mounted (%s): unmount it first; the session of a dead"
                + " client expires after %s s")
            .formatted(name, String.join(", ", where), coordinator.sessionLease().toSeconds()));
  }
}
