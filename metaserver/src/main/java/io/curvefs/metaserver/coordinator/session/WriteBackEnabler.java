package io.curvefs.metaserver.coordinator.session;

import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.leader.Coordinator.LeaderTerm;
import io.curvefs.metaserver.coordinator.leader.JobStepRunner;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.metaserver.transaction.GroupLeaderClient;
import io.curvefs.proto.AdvanceWriteBack;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.EnablePendingWrites;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileSystem.WriteBack;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.proto.Session;
import io.curvefs.runtime.rpc.Deadline;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Enables pending marks in a file system when a mount reports a write-back journal. The next
 * heartbeat repeats an attempt that failed. Non-blocking. Thread-safe.
 *
 * <p>Invariant: the state becomes ENABLED only after every group has logged that marks may exist,
 * so every leader of every later term knows it. A group that is formed after ENABLING logs it with
 * its first partition.
 */
public final class WriteBackEnabler {
  private static final Logger log = LoggerFactory.getLogger(WriteBackEnabler.class);
  private static final Duration ATTEMPT_TIMEOUT = Duration.ofSeconds(10);

  private final Coordinator coordinator;
  private final JobStepRunner steps;

  /** The file systems with an attempt in progress, which all their mounts share. */
  private final Set<Integer> running = ConcurrentHashMap.newKeySet();

  public WriteBackEnabler(Coordinator coordinator, GroupLeaderClient groups) {
    this.coordinator = coordinator;
    this.steps = new JobStepRunner(coordinator, groups, coordinator::now);
  }

  void onJournal(LeaderTerm term, CoordinatorTables tables, int sessionId) {
    Session session = tables.session(sessionId);
    FileSystem fileSystem =
        session == null || session.getReadOnly()
            ? null
            : tables.fileSystem(session.getFileSystem());
    if (fileSystem == null
        || fileSystem.getWriteBack() == WriteBack.ENABLED
        || !running.add(fileSystem.getId())) {
      return;
    }
    int id = fileSystem.getId();
    var unused =
        advance(term, id, WriteBack.ENABLING)
            .thenCompose(enabling -> notifyGroups(id))
            .thenCompose(notified -> advance(term, id, WriteBack.ENABLED))
            .whenComplete(
                (enabled, failure) -> {
                  running.remove(id);
                  if (failure == null) {
                    log.info("write-back is enabled in '{}'", fileSystem.getName());
                    term.settings().begin(id);
                  } else {
                    log.info(
                        "cannot enable write-back in '{}', will retry: {}",
                        fileSystem.getName(),
                        JobStepRunner.describeFailure(failure));
                  }
                });
  }

  private CompletableFuture<?> advance(LeaderTerm term, int fileSystem, WriteBack state) {
    CoordinatorChange.Builder change =
        CoordinatorChange.newBuilder()
            .setAdvanceWriteBack(
                AdvanceWriteBack.newBuilder().setFileSystem(fileSystem).setState(state));
    return coordinator.propose(term, change);
  }

  private CompletableFuture<?> notifyGroups(int fileSystem) {
    Deadline deadline = Deadline.in(coordinator.scheduler(), ATTEMPT_TIMEOUT);
    ParticipateRequest.Builder enable =
        ParticipateRequest.newBuilder()
            .setEnablePendingWrites(EnablePendingWrites.newBuilder().setFileSystem(fileSystem));
    return CompletableFuture.allOf(
        coordinator.tables().groups().stream()
            .map(group -> steps.send(group.getId(), enable, deadline))
            .toArray(CompletableFuture<?>[]::new));
  }
}
