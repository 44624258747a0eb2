package io.curvefs.metaserver.coordinator.session;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.coordinator.CoordinatorFixture;
import io.curvefs.metaserver.coordinator.leader.JobStepRunner;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.FileSystem.WriteBack;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.ProtocolVersion;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.Test;

/** When a file system may get pending marks. */
class WriteBackEnablerTest extends CoordinatorFixture {
  private final BlockingQueue<CompletableFuture<ParticipateReply>> notifications =
      new LinkedBlockingQueue<>();

  @Override
  protected CompletableFuture<ParticipateReply> ask(
      RaftGroupId group, ParticipateRequest request, Deadline deadline) {
    if (!request.hasEnablePendingWrites()) {
      return super.ask(group, request, deadline);
    }
    CompletableFuture<ParticipateReply> reply = new CompletableFuture<>();
    notifications.add(reply);
    return reply;
  }

  private CoordinateReply serverHeartbeat(int id) throws Exception {
    CoordinateRequest.Builder request = CoordinateRequest.newBuilder();
    request
        .getServerHeartbeatBuilder()
        .getServerBuilder()
        .setId(id)
        .setProtocol(ProtocolVersion.CURRENT)
        .setHost("127.0.0.1")
        .setPort(id);
    return ask(request);
  }

  private void reportJournal(int session) throws Exception {

    CoordinateRequest.Builder request = CoordinateRequest.newBuilder();
    request
        .getHeartbeatBuilder()
        .setSession(session)
        .getJournalBuilder()
        .addWriters(session)
        .setAcceptsWrites(true);
    ask(request);
  }

  private WriteBack state() {
    return coordinator.tables().fileSystem("a").getWriteBack();
  }

  private void answerGroup() throws Exception {
    notifications.take().complete(ParticipateReply.getDefaultInstance());
  }

  @Test
  void marks_are_enabled_once_for_all_mounts_after_every_group_knows() throws Exception {
    create("a");
    List<Integer> mounts = new ArrayList<>();
    for (int i = 0; i < 10; i++) {
      mounts.add(open("a"));
    }
    long before = coordinator.raft().position().lastIndex();
    for (int mount : mounts) {
      reportJournal(mount);
    }
    answerGroup();
    reportJournal(mounts.get(0));
    assertThat(state()).isEqualTo(WriteBack.ENABLING);

    answerGroup();

    until(() -> state() == WriteBack.ENABLED);
    reportJournal(mounts.get(0));
    assertThat(notifications).isEmpty();
    assertThat(coordinator.raft().position().lastIndex() - before).isEqualTo(2);
  }

  @Test
  void a_journal_is_held_through_a_restart_of_its_worker_until_the_session_ends() throws Exception {
    create("a");
    int mount = open("a");
    reportJournal(mount);

    epochOfBeat(mount);
    assertThat(serverHeartbeat(1).getJournals().getWritersList()).containsExactly((long) mount);

    close(mount);
    assertThat(serverHeartbeat(1).getJournals().getWritersList()).isEmpty();
  }

  @Test
  void a_partition_that_is_created_meanwhile_enables_marks_in_its_group() throws Exception {
    create("a");
    List<Boolean> flags = new ArrayList<>();
    JobStepRunner steps =
        new JobStepRunner(
            coordinator,
            (group, request, deadline) -> {
              flags.add(request.getCreatePartition().getPendingWrites());
              return CompletableFuture.completedFuture(ParticipateReply.getDefaultInstance());
            },
            coordinator::now);
    int id = routing("a").getFileSystem().getId();
    steps.createPartition(3, id, 12, Duration.ofMinutes(1));
    reportJournal(open("a"));
    until(() -> state() == WriteBack.ENABLING);

    steps.createPartition(4, id, 13, Duration.ofMinutes(1));

    assertThat(flags).containsExactly(false, true);
  }
}
