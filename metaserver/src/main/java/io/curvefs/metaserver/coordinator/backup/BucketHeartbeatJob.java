package io.curvefs.metaserver.coordinator.backup;

import io.curvefs.id.SessionId;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.leader.Coordinator.LeaderTerm;
import io.curvefs.metaserver.coordinator.leader.JobStepRunner;
import io.curvefs.metaserver.coordinator.leader.PeriodicCoordinatorJob;
import io.curvefs.metaserver.gc.ObjectStoreProvider;
import io.curvefs.metaserver.store.UnownedBucketMarker;
import io.curvefs.metaserver.transaction.GroupLeaderClient;
import io.curvefs.objectstore.BackupHistory;
import io.curvefs.objectstore.BucketOwnership;
import io.curvefs.objectstore.BucketOwnership.Status;
import io.curvefs.proto.CloseSession;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.Session;
import io.curvefs.proto.SetObjectStore;
import java.io.IOException;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.ScheduledExecutorService;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Shows {@code curvefs recover} that this cluster still uses its buckets, and gives up a file
 * system that another cluster has recovered. See {@link BucketOwnership}. Also reports a later
 * history to the backup job, which may have no backup to write for hours.
 */
public final class BucketHeartbeatJob extends PeriodicCoordinatorJob {
  private static final Logger log = LoggerFactory.getLogger(BucketHeartbeatJob.class);

  private final Coordinator coordinator;
  private final JobStepRunner steps;
  private final ObjectStoreProvider buckets;
  private final BucketBackupJob backups;
  private final HeartbeatContent content;
  private final Executor calls;

  /** The latest heartbeat of each file system that owns its objects. */
  private final Map<Integer, Attempt> attempts = new HashMap<>();

  private record Attempt(long startNanos, CompletableFuture<Optional<Status>> result) {
    boolean found(Status status) {
      return result.getNow(Optional.empty()).equals(Optional.of(status));
    }

    boolean isNextDue(FileSystem fileSystem, long nowNanos) {
      return found(Status.UNTRACKED)
          ? fileSystem.getBucketBackup().hasTime()
          : result.isDone()
              && nowNanos - startNanos >= BucketOwnership.HEARTBEAT_INTERVAL.toNanos();
    }
  }

  /**
   * Creates the job.
   *
   * @param calls runs at most one blocking call for each file system; the caller shuts it down
   */
  public BucketHeartbeatJob(
      Coordinator coordinator,
      GroupLeaderClient groups,
      ObjectStoreProvider buckets,
      BucketBackupJob backups,
      HeartbeatContent content,
      ScheduledExecutorService thread,
      Executor calls) {
    super(thread);
    this.coordinator = coordinator;
    this.steps = new JobStepRunner(coordinator, groups, coordinator.scheduler());
    this.buckets = buckets;
    this.backups = backups;
    this.content = content;
    this.calls = calls;
  }

  @Override
  protected void work() {
    LeaderTerm term = coordinator.leaderTerm();
    if (term == null) {
      attempts.clear();
    } else {
      JobStepRunner.attempt("bucket heartbeats", () -> checkAll(term));
    }
  }

  private void checkAll(LeaderTerm term) throws IOException {
    Set<Integer> owners = new HashSet<>();
    for (FileSystem fileSystem : coordinator.tables().fileSystems()) {
      UnownedBucketMarker marker = UnownedBucketMarker.of(fileSystem);
      if (marker != null && marker.reason() == UnownedBucketMarker.Reason.REVOKED) {
        closeSessions(term, fileSystem);
      } else if (marker == null
          && !fileSystem.hasVolumeStorage()
          && fileSystem.getState() == FileSystem.State.ACTIVE) {
        owners.add(fileSystem.getId());
        check(term, fileSystem);
      }
    }
    attempts.keySet().retainAll(owners);
  }

  private void check(LeaderTerm term, FileSystem fileSystem) throws IOException {
    Attempt last = attempts.get(fileSystem.getId());
    if (last != null && last.found(Status.REVOKED)) {
      giveUp(term, fileSystem);
    } else if (last == null || last.isNextDue(fileSystem, coordinator.scheduler().nanoTime())) {
      String cluster = coordinator.tables().cluster().getUuid();
      attempts.put(
          fileSystem.getId(),
          new Attempt(
              coordinator.scheduler().nanoTime(),
              CompletableFuture.supplyAsync(() -> send(fileSystem, cluster), calls)));
    }
  }

  /** Returns the cluster's status, or nothing if the bucket is unavailable. */
  private Optional<Status> send(FileSystem fileSystem, String cluster) {
    try {
      BucketOwnership ownership =
          new BucketOwnership(buckets.of(fileSystem), fileSystem.getUuid(), cluster);
      Status status = ownership.status();
      if (status == Status.REVOKED
          || (status == Status.UNTRACKED && !fileSystem.getBucketBackup().hasTime())) {
        return Optional.of(status);
      }
      ownership.writeHeartbeat(content.next(fileSystem));
      backups.reportLaterBackup(
          fileSystem,
          BackupHistory.findLater(ownership.store(), () -> currentRow(fileSystem)).orElse(""));
      return Optional.of(Status.OWNER);
    } catch (IOException | RuntimeException e) {
      log.warn(
          "file system '{}': the bucket heartbeat failed: {}",
          fileSystem.getName(),
          e.getMessage());
      return Optional.empty();
    }
  }

  private FileSystem currentRow(FileSystem fileSystem) throws IOException {
    return coordinator
        .await(coordinator.read(), BucketOwnership.HEARTBEAT_INTERVAL)
        .requireFileSystem(fileSystem.getName());
  }

  private void giveUp(LeaderTerm term, FileSystem fileSystem) throws IOException {
    ObjectStoreConfig store = fileSystem.getObjectStore();
    UnownedBucketMarker marker =
        UnownedBucketMarker.withNewToken(
            UnownedBucketMarker.Reason.REVOKED,
            store.getBucket(),
            coordinator.scheduler().random());
    SetObjectStore.Builder detach =
        SetObjectStore.newBuilder()
            .setFileSystem(fileSystem.getId())
            .setObjectStore(store.toBuilder().setBucket(marker.text()));
    steps.propose(term, CoordinatorChange.newBuilder().setSetObjectStore(detach));
    log.error("{}", marker.explain(fileSystem.getName()));
    wake();
  }

  /** Stops the mounts, because the new owner would treat whatever they write as leaked objects. */
  private void closeSessions(LeaderTerm term, FileSystem fileSystem) throws IOException {
    for (Session session : coordinator.tables().sessionsOf(fileSystem.getId())) {
      steps.propose(
          term,
          CoordinatorChange.newBuilder()
              .setCloseSession(CloseSession.newBuilder().setId(session.getId())));
      term.leases().end(new SessionId(session.getId()));
    }
  }
}
