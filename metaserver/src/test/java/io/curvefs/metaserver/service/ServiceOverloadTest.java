package io.curvefs.metaserver.service;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.group.PartitionPlacement;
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
import io.curvefs.proto.GetInodes;
import io.curvefs.proto.ListDirectory;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Target;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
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

/** Which requests a group's leader serves while it has a backlog. */
@Timeout(120)
class ServiceOverloadTest {
  private static final Target TARGET =
      Target.newBuilder().setFileSystem(LocalGroup.FILE_SYSTEM).setGroup(1).setSession(3).build();
  private static final PartitionPlacement PLACEMENT = new OneGroup(null);
  private static final ReadRequest STAT =
      ReadRequest.newBuilder()
          .setTarget(TARGET)
          .setGetInodes(GetInodes.newBuilder().addIds(InodeId.ROOT.value()))
          .build();
  private static final ReadRequest LIST =
      ReadRequest.newBuilder()
          .setTarget(TARGET)
          .setListDirectory(ListDirectory.newBuilder().setInode(InodeId.ROOT.value()))
          .build();

  private final Deadline deadline = Deadline.in(Duration.ofMinutes(10));
  private final BlockingQueue<Runnable> readers = new LinkedBlockingQueue<>();
  private int creates;
  private LocalGroup local;
  private NamespaceService service;
  private final ScheduledExecutorService timer = Executors.newScheduledThreadPool(1);

  @BeforeEach
  void start(@TempDir Path directory) throws Exception {
    local = new LocalGroup(directory);
    GroupLeaderClient otherGroups =
        (group, request, deadline) ->
            CompletableFuture.failedFuture(
                new ErrorCodeException(ErrorCode.UNREACHABLE, "no other group"));
    service =
        new NamespaceService(
            PLACEMENT,
            session -> CompletableFuture.completedFuture(true),
            new TransactionDriver(
                PLACEMENT,
                otherGroups,
                new TransactionFinisher(Scheduler.SYSTEM, otherGroups),
                Scheduler.SYSTEM),
            readers::add,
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
  void a_stat_does_not_queue_behind_listings() throws Exception {
    CompletableFuture<ReadReply> listing = service.read(local.group(), LIST, deadline);

    assertThat(service.read(local.group(), STAT, deadline).get().getInodesCount()).isEqualTo(1);

    assertThat(listing).isNotDone();
    readers.take().run();
    assertThat(listing.get().getEnd()).isTrue();
  }

  @Test
  void a_listing_that_expires_in_the_queue_is_rejected() throws Exception {
    CompletableFuture<ReadReply> listing =
        service.read(local.group(), LIST, Deadline.in(Duration.ZERO));

    readers.take().run();

    assertThatThrownBy(listing::get).hasMessageContaining("overloaded");
  }

  @Test
  void mutations_are_rejected_while_the_raft_backlog_is_full() throws Exception {
    create().get();
    local.group().raft().pauseProposals().get();
    List<CompletableFuture<MutateReply>> admitted = new ArrayList<>();
    for (int i = 0; i < NamespaceService.RAFT_BACKLOG_MAX; i++) {
      admitted.add(create());
    }

    assertThatThrownBy(create()::get).hasMessageContaining("overloaded");

    assertThat(admitted).noneMatch(CompletableFuture::isDone);
    assertThat(service.read(local.group(), STAT, deadline).get().getInodesCount()).isEqualTo(1);
  }

  private CompletableFuture<MutateReply> create() {
    creates++;
    Create.Builder create =
        Create.newBuilder()
            .setParent(InodeId.ROOT.value())
            .setName(ByteString.copyFromUtf8("f" + creates))
            .setType(FileType.REGULAR);
    return service.mutate(
        local.group(),
        MutateRequest.newBuilder()
            .setTarget(TARGET)
            .setTime(WallClock.SYSTEM.now())
            .setSlot(creates == 1 ? 0 : 1)
            .setSequence(1)
            .setCreate(create)
            .build(),
        deadline);
  }
}
