package io.curvefs.metaserver.service;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.group.PartitionPlacement;
import io.curvefs.metaserver.session.InodeLeaseTable;
import io.curvefs.metaserver.supply.BlockGroupAcquirer;
import io.curvefs.metaserver.supply.SpaceBorrower;
import io.curvefs.metaserver.testing.LocalGroup;
import io.curvefs.metaserver.testing.MemoryBlockGroups;
import io.curvefs.metaserver.testing.NoLenders;
import io.curvefs.metaserver.testing.OneGroup;
import io.curvefs.metaserver.transaction.GroupLeaderClient;
import io.curvefs.metaserver.transaction.ParticipantRequestHandler;
import io.curvefs.metaserver.transaction.TransactionDriver;
import io.curvefs.metaserver.transaction.TransactionFinisher;
import io.curvefs.proto.Create;
import io.curvefs.proto.FileType;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.MutationScope;
import io.curvefs.proto.Rename;
import io.curvefs.proto.Target;
import io.curvefs.proto.Unlink;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ScheduledExecutorService;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Mutations of leased inodes, on a real log. */
@Timeout(120)
class MutationRecallsTest {
  private static final SessionId SESSION = new SessionId(3);
  private static final Target TARGET =
      Target.newBuilder()
          .setFileSystem(LocalGroup.FILE_SYSTEM)
          .setGroup(1)
          .setSession(SESSION.value())
          .build();
  private static final PartitionPlacement PLACEMENT = new OneGroup(null);

  @TempDir Path directory;
  private final BlockingQueue<Runnable> attempts = new LinkedBlockingQueue<>();
  private int sequence;
  private LocalGroup local;
  private NamespaceService service;
  private final ScheduledExecutorService timer = Executors.newScheduledThreadPool(1);

  @BeforeEach
  void start() throws Exception {
    local = new LocalGroup(directory);
    GroupLeaderClient self =
        (group, request, deadline) ->
            ParticipantRequestHandler.handle(local.group(), request, timer);
    service =
        new NamespaceService(
            PLACEMENT,
            session -> CompletableFuture.completedFuture(true),
            new TransactionDriver(
                PLACEMENT, self, new TransactionFinisher(Scheduler.SYSTEM, self), Scheduler.SYSTEM),
            timer,
            timer,
            attempts::add,
            new BlockGroupAcquirer(
                new MemoryBlockGroups(0, 1),
                new SpaceBorrower(new NoLenders(), Scheduler.SYSTEM),
                System::nanoTime),
            timer);
  }

  @AfterEach
  void stop() {
    local.close();
    timer.shutdownNow();
  }

  private InodeLeaseTable leases() {
    return local.leadership().leases();
  }

  private CompletableFuture<MutateReply> send(MutateRequest.Builder request) {
    request
        .setTarget(TARGET)
        .setTime(WallClock.SYSTEM.now())
        .setSequence(++sequence)
        .setLease(leases().renew(SESSION).lease());
    return service.mutate(local.group(), request.build(), Deadline.in(Duration.ofMinutes(1)));
  }

  /** Creates an entry in the root. The session gets leases on both inodes. */
  private long create(String name, FileType type) throws Exception {
    Create.Builder create =
        Create.newBuilder()
            .setParent(InodeId.ROOT.value())
            .setName(ByteString.copyFromUtf8(name))
            .setType(type);
    return send(MutateRequest.newBuilder().setCreate(create)).get().getInode().getId();
  }

  private CompletableFuture<MutateReply> unlink(String name, long expected) {
    return send(
        MutateRequest.newBuilder()
            .setUnlink(
                Unlink.newBuilder()
                    .setParent(InodeId.ROOT.value())
                    .setName(ByteString.copyFromUtf8(name)))
            .setScope(
                MutationScope.newBuilder().addInodes(InodeId.ROOT.value()).addInodes(expected)));
  }

  @Test
  void the_sender_gets_a_recall_only_if_its_mutation_exceeds_its_scope() throws Exception {
    long first = create("first", FileType.REGULAR);
    unlink("first", first).get();
    long second = create("second", FileType.REGULAR);
    assertThat(local.group().recalls().recalls()).isZero();

    CompletableFuture<MutateReply> reply = unlink("second", first);
    InodeLeaseTable.PendingRecalls pending = leases().pendingRecalls(SESSION);
    assertThat(pending.inodes()).contains(new InodeId(second));
    leases().acknowledgeRecall(SESSION, pending.number());
    assertThat(reply.get().getChangedList()).contains(second);
  }

  @Test
  void a_transaction_that_waits_for_a_holder_releases_its_thread() throws Exception {
    ByteString name = ByteString.copyFromUtf8("moved");
    create("moved", FileType.DIRECTORY);
    long target = create("target", FileType.DIRECTORY);
    CompletableFuture<MutateReply> reply =
        send(
            MutateRequest.newBuilder()
                .setRename(
                    Rename.newBuilder()
                        .setParent(InodeId.ROOT.value())
                        .setName(name)
                        .setNewParent(target)
                        .setNewName(name)));
    attempts.take().run();
    assertThat(reply).isNotDone();
    attempts.take().run(); // finds the recall stalled

    leases().acknowledgeRecall(SESSION, leases().pendingRecalls(SESSION).number());
    reply.whenComplete((done, failure) -> attempts.add(() -> {}));
    while (!reply.isDone()) {
      attempts.take().run();
    }
    assertThat(reply).isCompleted();
    assertThat(local.group().recalls().recalls()).isEqualTo(1);
  }
}
