package io.curvefs.metaserver.gc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.group.PartitionPlacement;
import io.curvefs.metaserver.service.NamespaceService;
import io.curvefs.metaserver.space.VolumePool;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.supply.BlockGroupAcquirer;
import io.curvefs.metaserver.supply.BlockGroupSource;
import io.curvefs.metaserver.supply.SpaceBorrower;
import io.curvefs.metaserver.testing.Invariants;
import io.curvefs.metaserver.testing.LocalGroup;
import io.curvefs.metaserver.testing.MemoryBlockGroups;
import io.curvefs.metaserver.testing.NoLenders;
import io.curvefs.metaserver.testing.OneGroup;
import io.curvefs.metaserver.transaction.GroupLeaderClient;
import io.curvefs.metaserver.transaction.TransactionDriver;
import io.curvefs.metaserver.transaction.TransactionFinisher;
import io.curvefs.proto.AssignBlockGroups;
import io.curvefs.proto.BlockExtent;
import io.curvefs.proto.BlockGroup;
import io.curvefs.proto.BlockRange;
import io.curvefs.proto.ChunkBlocks;
import io.curvefs.proto.CommitBlocks;
import io.curvefs.proto.Create;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileType;
import io.curvefs.proto.GetSpace;
import io.curvefs.proto.HoldsReply;
import io.curvefs.proto.ListBlockGroupsRequest;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.ReleaseBlockGroups;
import io.curvefs.proto.Reserve;
import io.curvefs.proto.ReturnBlocks;
import io.curvefs.proto.SpaceUsage;
import io.curvefs.proto.Target;
import io.curvefs.proto.Volume;
import io.curvefs.proto.VolumeStorage;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.io.TempDir;

/** A raft group with a file system on volumes, and a client of it. */
abstract class SpaceFixture {
  static final String POOL_SET = "fast";
  static final VolumePool POOL = new VolumePool(LocalGroup.FILE_SYSTEM, POOL_SET);
  static final int SESSION = 5;
  static final int REST_SECONDS = 30;
  static final long FIRST = MemoryBlockGroups.FIRST;
  static final int GROUP_BLOCKS = MemoryBlockGroups.GROUP_BLOCKS;
  private static final VolumeStorage VOLUMES =
      VolumeStorage.newBuilder()
          .setPoolSet(POOL_SET)
          .setQuarantineSeconds(REST_SECONDS)
          .addVolumes(Volume.newBuilder().setNumber(1).setPoolSet(POOL_SET))
          .addVolumes(Volume.newBuilder().setNumber(2).setPoolSet("slow"))
          .build();
  static final FileSystem FILE_SYSTEM =
      FileSystem.newBuilder().setId(LocalGroup.FILE_SYSTEM).setVolumeStorage(VOLUMES).build();

  @TempDir Path directory;
  LocalGroup local;
  MemoryBlockGroups coordinator = new MemoryBlockGroups(4, GROUP_BLOCKS);
  private NamespaceService service;
  private long nanos;
  private final QuarantineReleaser rested =
      new QuarantineReleaser(() -> nanos, fileSystem -> HoldsReply.getDefaultInstance());
  final ExecutorService threads = Executors.newFixedThreadPool(2);
  private final ScheduledExecutorService timer = Executors.newScheduledThreadPool(1);
  long sequence;

  private static final PartitionPlacement PLACEMENT = new OneGroup(VOLUMES);

  @BeforeEach
  void start() throws Exception {
    local = new LocalGroup(directory);
    use(coordinator);
  }

  void use(MemoryBlockGroups other) {
    coordinator = other;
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
            threads,
            threads,
            threads,
            new BlockGroupAcquirer(
                coordinator,
                new SpaceBorrower(
                    new NoLenders(), () -> nanos, Scheduler.SYSTEM.after(Duration.ofMillis(300))),
                () -> nanos),
            timer);
  }

  @AfterEach
  void stop() {
    Invariants.checkSpace(LocalGroup.FILE_SYSTEM, local.group().rows());
    local.close();
    threads.shutdownNow();
    timer.shutdownNow();
  }

  MutateReply mutate(MutateRequest.Builder request) throws Exception {
    return service
        .mutate(
            local.group(),
            request
                .setTarget(
                    Target.newBuilder()
                        .setFileSystem(LocalGroup.FILE_SYSTEM)
                        .setGroup(1)
                        .setSession(SESSION))
                .setTime(WallClock.SYSTEM.now())
                .setSequence(++sequence)
                .build(),
            Deadline.in(Duration.ofSeconds(10)))
        .get(60, TimeUnit.SECONDS);
  }

  ReadReply read(ReadRequest.Builder request) throws Exception {
    return service
        .read(
            local.group(),
            request
                .setTarget(
                    Target.newBuilder()
                        .setFileSystem(LocalGroup.FILE_SYSTEM)
                        .setGroup(1)
                        .setSession(SESSION))
                .build(),
            Deadline.in(Duration.ofSeconds(10)))
        .get(60, TimeUnit.SECONDS);
  }

  long create(String name) throws Exception {
    return mutate(
            MutateRequest.newBuilder()
                .setCreate(
                    Create.newBuilder()
                        .setParent(InodeId.ROOT.value())
                        .setName(ByteString.copyFromUtf8(name))
                        .setType(FileType.REGULAR)
                        .setMode(0644)))
        .getInode()
        .getId();
  }

  MutateReply reserve(long inode, int blocks, int blocksMin) throws Exception {
    return mutate(
        MutateRequest.newBuilder()
            .setReserve(
                Reserve.newBuilder().setInode(inode).setBlocks(blocks).setBlocksMin(blocksMin)));
  }

  /** Makes the ranges the begin of a file. */
  MutateReply commit(long inode, List<BlockRange> ranges) throws Exception {
    CommitBlocks.Builder commit = CommitBlocks.newBuilder().setInode(inode);
    long at = 0;
    for (BlockRange range : ranges) {
      int done = 0;
      while (done < range.getCount()) {
        int place = (int) (at % 16_384);
        int part = Math.min(range.getCount() - done, 16_384 - place);
        commit.addChunks(
            ChunkBlocks.newBuilder()
                .setIndex((int) (at / 16_384))
                .addBlocks(
                    BlockExtent.newBuilder()
                        .setChunkBlock(place)
                        .setCount(part)
                        .setAddress(range.getAddress() + done)));
        done += part;
        at += part;
      }
    }
    return mutate(MutateRequest.newBuilder().setCommitBlocks(commit.setLength(at * 4096)));
  }

  void giveBack(List<BlockRange> ranges) throws Exception {
    mutate(
        MutateRequest.newBuilder().setReturnBlocks(ReturnBlocks.newBuilder().addAllRanges(ranges)));
  }

  void releaseRested() throws Exception {
    rested.sampleAppliedIndex(local.group(), local.leadership());
    rested.release(local.group(), local.leadership(), FILE_SYSTEM);
    local.discardRested();
    while (rested.release(local.group(), local.leadership(), FILE_SYSTEM)) {
      // more steps
    }
  }

  void pass(int seconds) {
    nanos += TimeUnit.SECONDS.toNanos(seconds);
  }

  long index() {
    return ByteBuffer.wrap(local.group().rows().get(RowKeys.appliedIndex())).getLong();
  }

  long free() {
    return local.leadership().space().free(POOL);
  }

  SpaceUsage usage() throws Exception {
    return read(ReadRequest.newBuilder().setGetSpace(GetSpace.getDefaultInstance())).getSpace(0);
  }

  static void assertRefused(ErrorCode refusal, Work work) {
    assertThatThrownBy(work::run)
        .isInstanceOf(ExecutionException.class)
        .hasCauseInstanceOf(ErrorCodeException.class)
        .satisfies(
            e -> assertThat(((ErrorCodeException) e.getCause()).errorCode()).isEqualTo(refusal));
  }

  interface Work {
    void run() throws Exception;
  }

  /** A coordinator whose list comes when it is told to. */
  final class SlowList implements BlockGroupSource {
    final CompletableFuture<List<BlockGroup>> list = new CompletableFuture<>();

    @Override
    public CompletableFuture<List<BlockGroup>> assign(AssignBlockGroups assign) {
      return coordinator.assign(assign);
    }

    @Override
    public CompletableFuture<Void> release(ReleaseBlockGroups release) {
      return coordinator.release(release);
    }

    @Override
    public CompletableFuture<List<BlockGroup>> list(ListBlockGroupsRequest asked) {
      return list;
    }
  }

  // ---- moving ----

  static BlockRange range(long address, int count) {
    return BlockRange.newBuilder().setAddress(address).setCount(count).build();
  }

  MutateReply commit(CommitBlocks.Builder commit) throws Exception {
    return mutate(MutateRequest.newBuilder().setCommitBlocks(commit));
  }
}
