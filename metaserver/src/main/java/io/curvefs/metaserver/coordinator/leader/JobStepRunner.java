package io.curvefs.metaserver.coordinator.leader;

import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.transaction.GroupLeaderClient;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.CreatePartition;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the steps of the coordinator's background jobs. Every wait has a timeout, and one failed
 * task does not abort the others. Thread-safe.
 */
public record JobStepRunner(Coordinator coordinator, GroupLeaderClient groups, WallClock clock) {
  private static final Logger log = LoggerFactory.getLogger(JobStepRunner.class);
  private static final Duration PROPOSAL_TIMEOUT = Duration.ofSeconds(20);

  /** A task that is retried in a later round if it fails. */
  @FunctionalInterface
  public interface RetryableTask {
    void run() throws IOException;
  }

  /**
   * Runs a task and logs any failure.
   *
   * @param what a description of the task for the log
   * @return whether the task succeeded
   */
  public static boolean attempt(String what, RetryableTask work) {
    try {
      work.run();
      return true;
    } catch (ErrorCodeException e) {
      log.info("{}: the coordinator will retry later: {}", what, e.getMessage());
    } catch (IOException | RuntimeException e) {
      log.warn("{}: coordinator task failed and will be retried", what, e);
    }
    return false;
  }

  /** Sends a request to a group's leader without waiting. */
  public CompletableFuture<ParticipateReply> send(
      int group, ParticipateRequest.Builder request, Deadline deadline) {
    return groups.send(new RaftGroupId(group), request.setTime(clock.now()).build(), deadline);
  }

  /** Sends a request to a group's leader and waits for the response. */
  public ParticipateReply send(int group, ParticipateRequest.Builder request, Duration timeout)
      throws IOException {
    Deadline deadline = Deadline.in(coordinator.scheduler(), timeout);
    return coordinator.await(send(group, request, deadline), deadline.left());
  }

  public void createPartition(int group, int fileSystem, int partition, Duration timeout)
      throws IOException {
    FileSystem stored = coordinator.tables().fileSystem(fileSystem);
    CreatePartition.Builder create =
        CreatePartition.newBuilder()
            .setFileSystem(fileSystem)
            .setPartition(partition)
            .setPendingWrites(
                stored != null && stored.getWriteBack() != FileSystem.WriteBack.UNUSED);
    send(group, ParticipateRequest.newBuilder().setCreatePartition(create), timeout);
  }

  /** Proposes a change to the coordinator's tables and waits for the outcome. */
  public CoordinatorOutcome propose(Coordinator.LeaderTerm reign, CoordinatorChange.Builder change)
      throws IOException {
    return coordinator.await(coordinator.propose(reign, change), PROPOSAL_TIMEOUT);
  }

  /** Proposes independent changes together and waits for all of them. */
  public void proposeAll(Coordinator.LeaderTerm reign, List<CoordinatorChange.Builder> changes)
      throws IOException {
    CompletableFuture<?>[] outcomes =
        changes.stream()
            .map(change -> coordinator.propose(reign, change))
            .toArray(CompletableFuture<?>[]::new);
    coordinator.await(CompletableFuture.allOf(outcomes), PROPOSAL_TIMEOUT);
  }

  /** Returns a user-facing description of the failure. */
  public static String describeFailure(Throwable failure) {
    Throwable cause = RpcErrors.unwrap(failure);
    return cause instanceof ErrorCodeException refused
        ? String.valueOf(refused.getMessage())
        : String.valueOf(cause);
  }
}
