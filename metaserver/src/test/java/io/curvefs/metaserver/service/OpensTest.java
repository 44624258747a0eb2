package io.curvefs.metaserver.service;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.group.PartitionPlacement;
import io.curvefs.metaserver.session.SessionOpenInodeTracker;
import io.curvefs.metaserver.supply.BlockGroupAcquirer;
import io.curvefs.metaserver.supply.SpaceBorrower;
import io.curvefs.metaserver.testing.LocalGroup;
import io.curvefs.metaserver.testing.MemoryBlockGroups;
import io.curvefs.metaserver.testing.NoLenders;
import io.curvefs.metaserver.testing.OneGroup;
import io.curvefs.metaserver.transaction.GroupLeaderClient;
import io.curvefs.metaserver.transaction.TransactionDriver;
import io.curvefs.metaserver.transaction.TransactionFinisher;
import io.curvefs.proto.Create;
import io.curvefs.proto.FileType;
import io.curvefs.proto.KeepOpenRequest;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Open;
import io.curvefs.proto.OpenInode;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Target;
import io.curvefs.proto.Unlink;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** What a group's leader notes of the files that a session opens. */
@Timeout(120)
class OpensTest {
  private static final SessionId SESSION = new SessionId(3);
  private static final Target TARGET =
      Target.newBuilder()
          .setFileSystem(LocalGroup.FILE_SYSTEM)
          .setGroup(1)
          .setSession(SESSION.value())
          .build();
  private static final PartitionPlacement PLACEMENT = new OneGroup(null);

  @TempDir Path directory;
  private LocalGroup local;
  private NamespaceService service;
  private final ScheduledExecutorService timer = Executors.newScheduledThreadPool(1);

  @BeforeEach
  void start() throws Exception {
    local = new LocalGroup(directory);
    GroupLeaderClient nobody =
        (group, request, deadline) ->
            CompletableFuture.failedFuture(new ErrorCodeException(ErrorCode.UNREACHABLE, "nobody"));
    service =
        new NamespaceService(
            PLACEMENT,
            session -> CompletableFuture.completedFuture(true),
            new TransactionDriver(
                PLACEMENT,
                nobody,
                new TransactionFinisher(Scheduler.SYSTEM, nobody),
                Scheduler.SYSTEM),
            timer,
            timer,
            timer,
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

  @Test
  void a_create_that_comes_in_several_copies_opens_one_file() throws Exception {
    MutateRequest create =
        MutateRequest.newBuilder()
            .setTarget(TARGET)
            .setTime(WallClock.SYSTEM.now())
            .setSequence(1)
            .setCreate(
                Create.newBuilder()
                    .setParent(InodeId.ROOT.value())
                    .setName(ByteString.copyFromUtf8("f"))
                    .setType(FileType.REGULAR)
                    .setOpenNumber(1))
            .build();
    List<CompletableFuture<MutateReply>> copies = new ArrayList<>();
    for (int i = 0; i < 20; i++) {
      copies.add(service.mutate(local.group(), create, Deadline.in(Duration.ofSeconds(10))));
    }
    InodeId created = null;
    for (CompletableFuture<MutateReply> copy : copies) {
      created = new InodeId(copy.get(60, TimeUnit.SECONDS).getInode().getId());
    }

    SessionOpenInodeTracker opens = local.leadership().opens();
    assertThat(
            opens.isOpenBy(
                new SessionOpenInodeTracker.FileKey(LocalGroup.FILE_SYSTEM, created), SESSION))
        .isTrue();
    assertThat(opens.size()).isEqualTo(1);
  }

  @Test
  void an_unlinked_open_file_can_be_reopened_before_a_new_leader_has_the_sessions_report()
      throws Exception {
    ByteString name = ByteString.copyFromUtf8("f");
    Create.Builder create =
        Create.newBuilder()
            .setParent(InodeId.ROOT.value())
            .setName(name)
            .setType(FileType.REGULAR)
            .setOpenNumber(1);
    long file = mutate(1, MutateRequest.newBuilder().setCreate(create)).getInode().getId();
    mutate(
        2,
        MutateRequest.newBuilder()
            .setUnlink(Unlink.newBuilder().setParent(InodeId.ROOT.value()).setName(name)));
    local.restart();

    Open.Builder open = Open.newBuilder().setInode(file).setNumber(2).setKnowsSnapshots(true);
    assertThatThrownBy(() -> open(open))
        .satisfies(
            failure ->
                assertThat(((ErrorCodeException) failure.getCause()).errorCode())
                    .isEqualTo(ErrorCode.ENOENT));
    assertThat(open(open.setNumber(3).setReopens(true)).getInodes(0).getNlink()).isZero();
  }

  private MutateReply mutate(long sequence, MutateRequest.Builder request) throws Exception {
    request.setTarget(TARGET).setTime(WallClock.SYSTEM.now()).setSequence(sequence);
    return service
        .mutate(local.group(), request.build(), Deadline.in(Duration.ofSeconds(30)))
        .get(60, TimeUnit.SECONDS);
  }

  private ReadReply open(Open.Builder open) throws Exception {
    ReadRequest request = ReadRequest.newBuilder().setTarget(TARGET).setOpen(open).build();
    return service
        .read(local.group(), request, Deadline.in(Duration.ofSeconds(30)))
        .get(60, TimeUnit.SECONDS);
  }

  @Test
  void a_session_hears_that_a_file_it_holds_could_not_be_noted() throws Exception {
    SessionOpenInodeTracker opens = local.leadership().opens();
    SessionOpenInodeTracker.FileKey file =
        new SessionOpenInodeTracker.FileKey(LocalGroup.FILE_SYSTEM, new InodeId(7));
    KeepOpenRequest.Builder held =
        KeepOpenRequest.newBuilder()
            .setTarget(TARGET)
            .addOpened(OpenInode.newBuilder().setInode(7).setNumber(1));
    opens.tryBlockOpens(file);
    for (boolean whole : new boolean[] {false, true}) {
      assertThatThrownBy(() -> keepOpen(held.setFullList(whole)))
          .satisfies(
              failure ->
                  assertThat(((ErrorCodeException) failure.getCause()).errorCode())
                      .isEqualTo(ErrorCode.BUSY));
    }
    opens.unblockOpens(file);
    keepOpen(held);

    assertThat(opens.isOpenBy(file, SESSION)).isTrue();
  }

  private void keepOpen(KeepOpenRequest.Builder request) throws Exception {
    service.keepOpen(local.group(), request.build()).get(60, TimeUnit.SECONDS);
  }
}
