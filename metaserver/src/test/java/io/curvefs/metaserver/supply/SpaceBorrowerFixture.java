package io.curvefs.metaserver.supply;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.space.AllocationRequest;
import io.curvefs.metaserver.space.VolumePool;
import io.curvefs.metaserver.state.BlockRangeProtoConverter;
import io.curvefs.metaserver.state.SpaceAudit;
import io.curvefs.metaserver.state.VolumeSpaceRows;
import io.curvefs.metaserver.store.RowSnapshot;
import io.curvefs.metaserver.supply.SpaceBorrower.BorrowResult;
import io.curvefs.metaserver.testing.Invariants;
import io.curvefs.metaserver.testing.LocalGroup;
import io.curvefs.metaserver.testing.MemoryBlockGroups;
import io.curvefs.metaserver.transaction.ParticipantRequestHandler;
import io.curvefs.proto.BlockGroup;
import io.curvefs.proto.Effect;
import io.curvefs.proto.EndLoans;
import io.curvefs.proto.HoldBlockGroups;
import io.curvefs.proto.Loan;
import io.curvefs.proto.LoanCheck;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.proto.RenewLoans;
import io.curvefs.proto.RequestLoan;
import io.curvefs.proto.ReserveBlocks;
import io.curvefs.proto.ReturnBlocks;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import io.curvefs.space.BlockRange;
import io.curvefs.testing.TestSeed;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.io.TempDir;

/** Raft groups that lend each other blocks, by a way on which messages can get lost. */
abstract class SpaceBorrowerFixture {
  static final int GROUPS = 3;

  /** Of each raft group's only block group. */
  static final int BLOCKS = 200;

  static final int GROWN = 77;

  static final VolumePool POOL = new VolumePool(LocalGroup.FILE_SYSTEM, "");

  @TempDir Path directory;
  final Map<Integer, LocalGroup> groups = new TreeMap<>();
  final Map<Integer, List<BlockRange>> reserved = new TreeMap<>();
  final long seed = TestSeed.get();
  final Random random = new Random(seed);
  final Way way = new Way();
  private long nanos;
  final SpaceBorrower loans =
      new SpaceBorrower(way, () -> nanos, Scheduler.SYSTEM.after(Duration.ofMillis(1)));

  /** Asks the groups here, now and then in vain, twice, or long after. */
  final class Way implements BlockLoanClient {
    boolean faulty;
    int silent;

    /** Whether requests that end loans are kept in {@link #late}. */
    boolean delaysReturns;

    final Deque<Runnable> late = new ArrayDeque<>();

    @Override
    public List<RaftGroupId> others(int fileSystem, RaftGroupId borrower) {
      return groups.keySet().stream()
          .filter(id -> id != borrower.value())
          .map(RaftGroupId::new)
          .toList();
    }

    private CompletableFuture<ParticipateReply> ask(
        RaftGroupId lender, ParticipateRequest.Builder request) {
      if (lender.value() == silent) {
        return lost();
      }
      ParticipateRequest sent = request.setTime(WallClock.SYSTEM.now()).build();
      if (delaysReturns && sent.hasEndLoans()) {
        late.add(() -> handle(lender, sent).join());
        return CompletableFuture.completedFuture(ParticipateReply.getDefaultInstance());
      }
      int fault = faulty ? random.nextInt(8) : -1;
      switch (fault) {
        case 0 -> {
          return lost();
        }
        case 1 -> {
          return handle(lender, sent).thenCompose(answer -> lost());
        }
        case 2 -> late.add(() -> handle(lender, sent).join());
        case 3 -> {
          return handle(lender, sent).thenCompose(first -> handle(lender, sent));
        }
        default -> {
          // it arrives once
        }
      }
      return handle(lender, sent);
    }

    private CompletableFuture<ParticipateReply> handle(
        RaftGroupId lender, ParticipateRequest sent) {
      LocalGroup local = groups.get(lender.value());
      return ParticipantRequestHandler.handle(local.group(), sent, Runnable::run)
          .whenComplete(
              (answer, failure) ->
                  loans.returnBorrowed(local.group(), local.leadership(), LocalGroup.FILE_SYSTEM));
    }

    private <T> CompletableFuture<T> lost() {
      return CompletableFuture.failedFuture(new ErrorCodeException(ErrorCode.UNREACHABLE, "lost"));
    }

    @Override
    public CompletableFuture<Loan> lend(RaftGroupId lender, RequestLoan ask) {
      return this.ask(lender, ParticipateRequest.newBuilder().setRequestLoan(ask))
          .thenApply(ParticipateReply::getLoan);
    }

    @Override
    public CompletableFuture<Loan> renew(RaftGroupId lender, RenewLoans renew) {
      return ask(lender, ParticipateRequest.newBuilder().setRenewLoans(renew))
          .thenApply(ParticipateReply::getLoan);
    }

    @Override
    public CompletableFuture<Void> end(RaftGroupId lender, EndLoans end) {
      return ask(lender, ParticipateRequest.newBuilder().setEndLoans(end)).thenApply(done -> null);
    }
  }

  @BeforeEach
  void start() throws Exception {
    for (int id = 1; id <= GROUPS; id++) {
      LocalGroup local = new LocalGroup(directory.resolve("group" + id), new RaftGroupId(id));
      groups.put(id, local);
      reserved.put(id, new ArrayList<>());
      local.apply(
          LogEntry.newBuilder()
              .setHoldBlockGroups(
                  HoldBlockGroups.newBuilder()
                      .setFileSystem(LocalGroup.FILE_SYSTEM)
                      .addGroups(
                          BlockGroup.newBuilder()
                              .setAddress(
                                  MemoryBlockGroups.FIRST
                                      + (long) id * MemoryBlockGroups.GROUP_BLOCKS)
                              .setBlocks(BLOCKS))));
    }
  }

  @AfterEach
  void stop() {
    groups.values().forEach(LocalGroup::close);
  }

  static <T> T get(CompletableFuture<T> future) throws Exception {
    return future.get(60, TimeUnit.SECONDS);
  }

  long free(int id) {
    return groups.get(id).leadership().space().free(POOL);
  }

  BorrowResult reserve(int id, int blocks) throws Exception {
    return reserve(id, POOL, blocks);
  }

  /** Reserves blocks as a client's request does; borrows when there are too few. */
  BorrowResult reserve(int id, VolumePool pool, int blocks) throws Exception {
    LocalGroup local = groups.get(id);
    while (true) {
      List<BlockRange> taken =
          local
              .leadership()
              .space()
              .allocate(pool, new AllocationRequest(blocks, blocks, 0, 1000, false));
      if (!taken.isEmpty()) {
        ReserveBlocks.Builder reserve = ReserveBlocks.newBuilder();
        taken.forEach(range -> reserve.addRanges(BlockRangeProtoConverter.message(range)));
        Outcome outcome = local.apply(Effect.newBuilder().setReserveBlocks(reserve));
        assertThat(outcome.getKind()).as("seed %d", seed).isEqualTo(Outcome.Kind.APPLIED);
        reserved.get(id).addAll(taken);
        return BorrowResult.SOME;
      }
      nanos += TimeUnit.SECONDS.toNanos(1);
      BorrowResult supplied = borrow(id, pool, blocks);
      if (supplied != BorrowResult.SOME) {
        return supplied;
      }
    }
  }

  BorrowResult borrow(int id, VolumePool pool, int blocks) throws Exception {
    LocalGroup local = groups.get(id);
    return get(loans.borrow(local.group(), local.leadership(), pool, blocks));
  }

  void free(int id, BlockRange range) throws Exception {
    groups
        .get(id)
        .apply(
            Effect.newBuilder()
                .setReturnBlocks(
                    ReturnBlocks.newBuilder().addRanges(BlockRangeProtoConverter.message(range))));
    reserved.get(id).remove(range);
  }

  void freeAll(int id) throws Exception {
    for (BlockRange range : List.copyOf(reserved.get(id))) {
      free(id, range);
    }
  }

  void reconcile(int id) throws Exception {
    LocalGroup local = groups.get(id);
    get(loans.reconcile(local.group(), local.leadership(), LocalGroup.FILE_SYSTEM));
  }

  void giveBack(int id) throws Exception {
    LocalGroup local = groups.get(id);
    local.leadership().space().requestReturn(POOL);
    get(loans.returnBorrowed(local.group(), local.leadership(), LocalGroup.FILE_SYSTEM));
  }

  /** What is lent of one group to another, as each of them says. */
  List<LoanCheck> loansOf(int id) {
    return SpaceAudit.check(groups.get(id).group().rows(), LocalGroup.FILE_SYSTEM).getLoansList();
  }

  void checkRows() {
    Set<Long> all = new HashSet<>();
    for (int id = 1; id <= GROUPS; id++) {
      // Of one moment: what was asked for may still be given back.
      try (RowSnapshot rows = groups.get(id).group().raft().freezeRows()) {
        Invariants.checkSpace(LocalGroup.FILE_SYSTEM, rows);
      } catch (AssertionError e) {
        throw new AssertionError("seed " + seed, e);
      }
      for (BlockRange range : reserved.get(id)) {
        for (int i = 0; i < range.count(); i++) {
          assertThat(all.add(range.address() + i)).as("seed %d: %s twice", seed, range).isTrue();
        }
      }
    }
  }

  void grow(int id) throws Exception {
    groups
        .get(id)
        .apply(
            LogEntry.newBuilder()
                .setHoldBlockGroups(
                    HoldBlockGroups.newBuilder()
                        .setFileSystem(LocalGroup.FILE_SYSTEM)
                        .addGroups(
                            BlockGroup.newBuilder()
                                .setAddress(
                                    MemoryBlockGroups.FIRST
                                        + (long) id * MemoryBlockGroups.GROUP_BLOCKS)
                                .setBlocks(BLOCKS + GROWN))));
  }

  VolumeSpaceRows rows(int id) {
    return new VolumeSpaceRows(groups.get(id).group().rows(), LocalGroup.FILE_SYSTEM);
  }

  static long count(List<BlockRange> ranges) {
    return ranges.stream().mapToLong(BlockRange::count).sum();
  }
}
