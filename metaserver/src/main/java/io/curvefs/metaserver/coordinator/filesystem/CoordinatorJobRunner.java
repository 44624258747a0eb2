package io.curvefs.metaserver.coordinator.filesystem;

import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.leader.Coordinator.LeaderTerm;
import io.curvefs.metaserver.coordinator.leader.JobStepRunner;
import io.curvefs.metaserver.coordinator.leader.PeriodicCoordinatorJob;
import io.curvefs.metaserver.coordinator.membership.ClusterExpander;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.metaserver.node.RandomUuids;
import io.curvefs.metaserver.store.UnownedBucketMarker;
import io.curvefs.metaserver.transaction.GroupLeaderClient;
import io.curvefs.proto.ActivateFileSystem;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.DropFileSystem;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FormCluster;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.proto.PurgeFileSystem;
import io.curvefs.runtime.time.WallClock;
import io.curvefs.slice.FormatVersion;
import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ScheduledExecutorService;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The coordinator's long-running work: forming the cluster, creating and deleting file systems, and
 * spreading them over a growing cluster. Every step is idempotent and records its result in the
 * tables, so a new leader resumes where the old one stopped. All work runs on one thread, which
 * {@link FileSystemRequestHandler} and {@link BucketRequestHandler} share.
 */
public final class CoordinatorJobRunner extends PeriodicCoordinatorJob {
  private static final Logger log = LoggerFactory.getLogger(CoordinatorJobRunner.class);
  private static final Duration STEP_TIMEOUT = Duration.ofSeconds(20);

  /** Maximum row-deletion batches in a group before yielding to the next file system. */
  private static final int DROPS_PER_TURN = 100;

  /**
   * After a failure, a file system is skipped for this multiple of the time that the attempt took,
   * so that a hanging bucket uses only a small part of the thread's time.
   */
  private static final int BACKOFF_FACTOR = 10;

  private final Coordinator coordinator;
  private final JobStepRunner steps;
  private final ClusterExpander growth;
  private final CoordinatorBucketClient buckets;
  private final List<GroupInfo> firstGroups;

  /**
   * The {@link io.curvefs.runtime.time.HostClock#nanoTime} until which each file system whose work
   * failed is skipped.
   */
  private final Map<Integer, Long> backoffUntil = new HashMap<>();

  /**
   * In-flight creations by UUID, and other changes by request. Deduplicates the retries of clients
   * that wait for a long time.
   */
  private final Map<Object, CompletableFuture<CoordinateReply>> inFlight =
      new ConcurrentHashMap<>();

  /**
   * Creates the jobs.
   *
   * @param firstGroups the data groups to create if the cluster is not formed yet
   */
  public CoordinatorJobRunner(
      Coordinator coordinator,
      GroupLeaderClient groups,
      CoordinatorBucketClient buckets,
      List<GroupInfo> firstGroups,
      WallClock clock,
      ScheduledExecutorService thread) {
    super(thread);
    this.coordinator = coordinator;
    this.steps = new JobStepRunner(coordinator, groups, clock);
    this.growth = new ClusterExpander(coordinator, steps);
    this.buckets = buckets;
    this.firstGroups = firstGroups;
  }

  @Override
  protected void work() {
    LeaderTerm leaderTerm = coordinator.leaderTerm();
    if (leaderTerm == null) {
      return;
    }
    JobStepRunner.attempt("file systems", () -> resumeAll(leaderTerm));
  }

  private void resumeAll(LeaderTerm leaderTerm) throws IOException {
    CoordinatorTables tables = coordinator.tables();
    if (!tables.isFormed()) {
      form(leaderTerm);
      return;
    }
    JobStepRunner.attempt("adding Raft groups", () -> growth.formGroups(leaderTerm));
    for (FileSystem fileSystem : tables.fileSystems()) {
      long begun = coordinator.scheduler().nanoTime();
      Long backoffEnd = backoffUntil.get(fileSystem.getId());
      if (backoffEnd != null && begun - backoffEnd < 0) {
        continue;
      }
      backoffUntil.remove(fileSystem.getId());
      if (!JobStepRunner.attempt(
          "file system '" + fileSystem.getName() + "'", () -> resume(leaderTerm, fileSystem))) {
        long now = coordinator.scheduler().nanoTime();
        backoffUntil.put(fileSystem.getId(), now + BACKOFF_FACTOR * (now - begun));
      }
    }
  }

  private void form(LeaderTerm leaderTerm) throws IOException {
    String uuid = RandomUuids.next(coordinator.scheduler().random()).toString();
    steps.propose(
        leaderTerm,
        CoordinatorChange.newBuilder()
            .setFormatVersion(FormatVersion.PREVIOUS)
            .setFormCluster(FormCluster.newBuilder().setUuid(uuid).addAllGroups(firstGroups)));
    log.info("formed cluster {} with {} data groups", uuid, firstGroups.size());
  }

  void resume(LeaderTerm leaderTerm, FileSystem fileSystem) throws IOException {
    switch (fileSystem.getState()) {
      case CREATING -> makePartitions(leaderTerm, fileSystem);
      case DELETING -> continueDeletion(leaderTerm, fileSystem);
      case ACTIVE -> growth.spread(leaderTerm, fileSystem);
      case STATE_UNKNOWN, UNRECOGNIZED -> {
        // nothing to do
      }
    }
  }

  void makePartitions(LeaderTerm leaderTerm, FileSystem fileSystem) throws IOException {
    for (int i = 0; i < fileSystem.getPartitionGroupsCount(); i++) {
      steps.createPartition(fileSystem.getPartitionGroups(i), fileSystem.getId(), i, STEP_TIMEOUT);
    }
    steps.propose(
        leaderTerm,
        CoordinatorChange.newBuilder()
            .setActivateFileSystem(ActivateFileSystem.newBuilder().setId(fileSystem.getId())));
    log.info("file system '{}' created", fileSystem.getName());
  }

  private void continueDeletion(LeaderTerm leaderTerm, FileSystem fileSystem) throws IOException {
    if (!deleteObjectBatch(fileSystem)) {
      wake();
      return;
    }
    for (GroupInfo group : coordinator.tables().groups()) {
      DropFileSystem.Builder drop = DropFileSystem.newBuilder().setFileSystem(fileSystem.getId());
      for (int drops = 0; ; drops++) {
        ParticipateRequest.Builder request =
            ParticipateRequest.newBuilder().setDropFileSystem(drop);
        Outcome dropped = steps.send(group.getId(), request, STEP_TIMEOUT).getOutcome();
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
    if (!deleteObjectBatch(fileSystem)) {
      wake();
      return;
    }
    CoordinatorChange.Builder forget =
        CoordinatorChange.newBuilder()
            .setPurgeFileSystem(PurgeFileSystem.newBuilder().setId(fileSystem.getId()));
    for (int drops = 0;
        steps.propose(leaderTerm, forget).getKind() == CoordinatorOutcome.Kind.MORE;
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
  private boolean deleteObjectBatch(FileSystem fileSystem) throws IOException {
    return fileSystem.hasVolumeStorage()
        || UnownedBucketMarker.of(fileSystem) != null
        || buckets.deleteBatch(fileSystem);
  }

  JobStepRunner steps() {
    return steps;
  }

  CoordinatorBucketClient buckets() {
    return buckets;
  }

  CoordinatorTables readTables() throws IOException {
    return coordinator.await(coordinator.read(), STEP_TIMEOUT);
  }

  /** Runs a job, or joins the one already in flight under the same key. */
  CompletableFuture<CoordinateReply> runDeduplicated(Object key, JobStepRunner.RetryableTask job) {
    return callDeduplicated(
        key,
        () -> {
          job.run();
          return CoordinateReply.getDefaultInstance();
        });
  }

  /** Like {@link #runDeduplicated}, for a job that has a result. */
  CompletableFuture<CoordinateReply> callDeduplicated(Object key, Callable<CoordinateReply> job) {
    CompletableFuture<CoordinateReply> reply =
        inFlight.computeIfAbsent(key, asked -> onThread(job));
    reply.whenComplete((answer, failure) -> inFlight.remove(key, reply));
    return reply;
  }

  CompletableFuture<CoordinateReply> onThread(Callable<CoordinateReply> job) {
    return CompletableFuture.supplyAsync(
        () -> {
          try {
            return job.call();
          } catch (Exception e) {
            throw new CompletionException(e);
          }
        },
        thread);
  }
}
