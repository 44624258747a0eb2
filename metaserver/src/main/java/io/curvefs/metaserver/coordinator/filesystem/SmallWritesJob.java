package io.curvefs.metaserver.coordinator.filesystem;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.leader.Coordinator.LeaderTerm;
import io.curvefs.metaserver.coordinator.leader.JobStepRunner;
import io.curvefs.metaserver.coordinator.leader.PeriodicCoordinatorJob;
import io.curvefs.metaserver.coordinator.table.SmallWritesChanges;
import io.curvefs.metaserver.transaction.GroupLeaderClient;
import io.curvefs.proto.AdvanceSmallWrites;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.FenceSmallWrites;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.time.WallClock;
import io.curvefs.slice.SmallWritesStates;
import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ScheduledExecutorService;
import java.util.function.LongSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Suspends and resumes the small writes of each file system. A new leader continues from the
 * tables.
 *
 * <p>Invariant: the state becomes DRAINED only after every group of the file system has fenced the
 * epoch and then uploaded its backlog.
 *
 * <p>Small writes resume only some seconds after a command was last told to wait for a drain, so
 * that its retry finds them drained.
 */
public final class SmallWritesJob extends PeriodicCoordinatorJob {
  private static final Logger log = LoggerFactory.getLogger(SmallWritesJob.class);

  /** How long a suspension waits for a client's retry. A later retry only costs another drain. */
  static final Duration RETRY_WAIT = Duration.ofSeconds(5);

  private static final Duration ATTEMPT_TIMEOUT = Duration.ofSeconds(10);

  /** Has the leader of a group upload the inline blocks that it has accepted so far. */
  @FunctionalInterface
  public interface BacklogUpload {
    /** The future fails with the reason if any block of the file system remains. */
    CompletableFuture<?> run(RaftGroupId group, int fileSystem, Deadline deadline);
  }

  private record Drain(long epoch, CompletableFuture<?> result) {}

  private final Coordinator coordinator;
  private final JobStepRunner steps;
  private final BacklogUpload upload;
  private final LongSupplier nanoTime;

  /** When a suspension was last requested, by file system. */
  private final Map<Integer, Long> requestedAt = new ConcurrentHashMap<>();

  /** Why the last attempt of the current drain failed, by file system. */
  private final Map<Integer, String> problems = new ConcurrentHashMap<>();

  /** Attempts run asynchronously, so that a hanging bucket delays no other file system. */
  private final Map<Integer, Drain> drains = new HashMap<>();

  public SmallWritesJob(
      Coordinator coordinator,
      GroupLeaderClient groups,
      BacklogUpload upload,
      WallClock clock,
      LongSupplier nanoTime,
      ScheduledExecutorService thread) {
    super(thread);
    this.coordinator = coordinator;
    this.steps = new JobStepRunner(coordinator, groups, clock);
    this.upload = upload;
    this.nanoTime = nanoTime;
  }

  /** Requests the state DRAINED for a client that will retry. */
  void suspend(FileSystem fileSystem) {
    requestedAt.put(fileSystem.getId(), nanoTime.getAsLong());
    if (SmallWritesStates.isActive(fileSystem)) {
      wake();
    }
  }

  Optional<String> problem(FileSystem fileSystem) {
    return Optional.ofNullable(problems.get(fileSystem.getId()));
  }

  @Override
  protected void work() {
    LeaderTerm term = coordinator.leaderTerm();
    if (term == null) {
      problems.clear();
    } else {
      JobStepRunner.attempt("small writes", () -> advanceAll(term));
    }
  }

  private void advanceAll(LeaderTerm term) throws IOException {
    requestedAt.values().removeIf(at -> nanoTime.getAsLong() - at >= RETRY_WAIT.toNanos());
    for (FileSystem fileSystem : coordinator.tables().fileSystems()) {
      if (fileSystem.getState() == FileSystem.State.ACTIVE && isDue(fileSystem)) {
        advance(term, fileSystem);
      }
    }
  }

  private boolean isDue(FileSystem fileSystem) {
    boolean requested = requestedAt.containsKey(fileSystem.getId());
    return switch (fileSystem.getSmallWrites().getState()) {
      case ACTIVE -> requested;
      case DRAINING -> continueDrain(fileSystem);
      case DRAINED ->
          !requested && SmallWritesChanges.mayActivate(fileSystem, coordinator.tables());
      case UNRECOGNIZED -> false;
    };
  }

  private void advance(LeaderTerm term, FileSystem fileSystem) throws IOException {
    AdvanceSmallWrites.Builder advance =
        AdvanceSmallWrites.newBuilder()
            .setFileSystem(fileSystem.getId())
            .setFrom(fileSystem.getSmallWrites());
    steps.propose(term, CoordinatorChange.newBuilder().setAdvanceSmallWrites(advance));
    String name = fileSystem.getName();
    log.info(
        "small writes of '{}' are {}",
        name,
        coordinator.tables().requireFileSystem(name).getSmallWrites().getState());
    wake();
  }

  /** Returns whether the current epoch is drained. Otherwise ensures that an attempt is running. */
  private boolean continueDrain(FileSystem fileSystem) {
    int id = fileSystem.getId();
    long epoch = fileSystem.getSmallWrites().getEpoch();
    Drain drain = drains.get(id);
    if (drain == null || drain.epoch() != epoch || drain.result().isCompletedExceptionally()) {
      drain = new Drain(epoch, startDrain(fileSystem));
      drains.put(id, drain);
    }
    return drain.result().isDone() && !drain.result().isCompletedExceptionally();
  }

  @SuppressWarnings("FutureReturnValueIgnored") // the callback only reports the returned result
  private CompletableFuture<?> startDrain(FileSystem fileSystem) {
    int id = fileSystem.getId();
    Deadline deadline = Deadline.in(coordinator.scheduler(), ATTEMPT_TIMEOUT);
    ParticipateRequest.Builder fence =
        ParticipateRequest.newBuilder()
            .setFenceSmallWrites(
                FenceSmallWrites.newBuilder()
                    .setFileSystem(id)
                    .setEpoch(fileSystem.getSmallWrites().getEpoch()));
    CompletableFuture<?> all =
        CompletableFuture.allOf(
            fileSystem.getPartitionGroupsList().stream()
                .distinct()
                .map(
                    group ->
                        steps
                            .send(group, fence, deadline)
                            .thenCompose(
                                fenced -> upload.run(new RaftGroupId(group), id, deadline)))
                .toArray(CompletableFuture<?>[]::new));
    all.whenComplete(
        (done, failure) -> {
          if (failure == null) {
            problems.remove(id);
            wake();
          } else {
            problems.put(id, JobStepRunner.describeFailure(failure));
          }
        });
    return all;
  }
}
