package io.curvefs.metaserver.supply;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.error.ErrorCode;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.space.FreeBlockAllocator;
import io.curvefs.metaserver.space.VolumePool;
import io.curvefs.metaserver.state.BlockRangeProtoConverter;
import io.curvefs.metaserver.state.VolumeSpaceRows;
import io.curvefs.metaserver.store.RowSnapshot;
import io.curvefs.proto.BorrowBlocks;
import io.curvefs.proto.EndLoans;
import io.curvefs.proto.HeldBlockGroup;
import io.curvefs.proto.Loan;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.RenewLoans;
import io.curvefs.proto.RequestLoan;
import io.curvefs.proto.ReturnBorrowed;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.space.BlockRange;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Borrows free blocks from other Raft groups, so that a volume is full only when none of its blocks
 * is free. The lender first sets the blocks aside, and then the borrower records them. To return
 * them, the borrower first drops them, and then the lender frees them. A block therefore never
 * belongs to both. A crash between the steps leaves blocks that are lent but not borrowed; {@link
 * #reconcile} returns those.
 *
 * <p>Delayed duplicate messages are harmless: a duplicate loan request creates another loan, which
 * is returned, and a duplicate request to end loans does not affect loans made or renewed after it
 * was sent. A borrower's operations on one file system are serialized, because a loan in flight is
 * indistinguishable from a lost one. Never blocks. Thread-safe.
 *
 * <p>Filling a nearly full volume takes several loans of a few MiB.
 */
public final class SpaceBorrower {
  private static final Logger log = LoggerFactory.getLogger(SpaceBorrower.class);

  /**
   * Maximum number of rounds over all lenders while some report that borrowed blocks are being
   * returned.
   */
  private static final int ROUNDS_MAX = 10;

  /** Delay before the next round. Borrowers return blocks within a second. */
  private static final Duration PAUSE = Duration.ofMillis(300);

  /** How long the result that blocks will be freed soon is cached. */
  private static final Duration RESULT_TTL = Duration.ofMillis(500);

  private final BlockLoanClient lenders;
  private final LongSupplier nanoTime;
  private final Executor later;
  private final Map<BorrowerKey, Borrower> borrowers = new ConcurrentHashMap<>();

  private record BorrowerKey(RaftGroupId group, int fileSystem) {}

  /** The result of an attempt to borrow blocks. */
  public enum BorrowResult {
    /** Some blocks are now available. */
    SOME,
    /**
     * No blocks are available, but some that are quarantined in other groups will be freed soon.
     */
    SOON,
    /** The only reclaimable blocks belong to deleted files that are still open. */
    HELD_OPEN,
    NONE
  }

  /** The responses of lenders, ordered from worst to best. */
  private enum LenderResponse {
    NOTHING,
    HELD_OPEN,
    RESERVED,
    IN_TRASH,
    QUARANTINED,
    RETURNING,
    CAME;

    static LenderResponse of(Loan.Availability availability) {
      return switch (availability) {
        case HELD_OPEN -> HELD_OPEN;
        case RESERVED -> RESERVED;
        case IN_TRASH -> IN_TRASH;
        case QUARANTINED -> QUARANTINED;
        case RETURNING -> RETURNING;
        case NOTHING, UNRECOGNIZED -> NOTHING;
      };
    }
  }

  public SpaceBorrower(BlockLoanClient lenders, Scheduler scheduler) {
    this(lenders, scheduler::nanoTime, scheduler.after(PAUSE));
  }

  public SpaceBorrower(BlockLoanClient lenders, LongSupplier nanoTime, Executor later) {
    this.lenders = lenders;
    this.nanoTime = nanoTime;
    this.later = later;
  }

  /**
   * Borrows blocks from other Raft groups for a waiting request.
   *
   * @return a future that fails if no group lends blocks and a group that might have some is
   *     unreachable
   */
  public CompletableFuture<BorrowResult> borrow(
      MetadataRaftGroup group, LeaderState leadership, VolumePool pool, int blocks) {
    return borrower(group, leadership, pool.fileSystem()).borrow(pool, blocks);
  }

  /**
   * Returns free borrowed blocks to their lenders if another group needs them or this group has
   * enough of its own.
   */
  public CompletableFuture<@Nullable Void> returnBorrowed(
      MetadataRaftGroup group, LeaderState leadership, int fileSystem) {
    FreeBlockAllocator space = leadership.space();
    List<CompletableFuture<?>> all = new ArrayList<>();
    for (VolumePool pool : space.pools(fileSystem)) {
      long borrowed = space.freeBorrowed(pool);
      boolean wanted = space.pollReturnRequest(pool);
      if (borrowed > 0
          && (wanted || space.free(pool) - borrowed >= BlockGroupReconciler.FREE_BLOCKS_KEPT)) {
        all.add(borrower(group, leadership, fileSystem).returnBorrowed(pool));
      }
    }
    return allOf(all);
  }

  /** Gives back blocks that are lent to the Raft group but not recorded in its rows. */
  public CompletableFuture<@Nullable Void> reconcile(
      MetadataRaftGroup group, LeaderState leadership, int fileSystem) {
    return borrower(group, leadership, fileSystem).reconcile();
  }

  private Borrower borrower(MetadataRaftGroup group, LeaderState leadership, int fileSystem) {
    return borrowers.compute(
        new BorrowerKey(group.id(), fileSystem),
        (line, known) ->
            known != null && known.leadership == leadership
                ? known
                : new Borrower(group, leadership, fileSystem));
  }

  private static CompletableFuture<@Nullable Void> nothing() {
    return CompletableFuture.completedFuture(null);
  }

  static CompletableFuture<@Nullable Void> allOf(List<? extends CompletableFuture<?>> all) {
    return CompletableFuture.allOf(all.toArray(CompletableFuture[]::new)).thenApply(done -> null);
  }

  /** The borrowing state of one Raft group for one file system, in one term. */
  private final class Borrower {
    private final MetadataRaftGroup group;
    private final LeaderState leadership;
    private final int fileSystem;
    private final VolumeSpaceRows rows;

    /** Completes when all operations queued so far have completed. */
    @GuardedBy("this")
    private CompletableFuture<?> last = nothing();

    /** The latest borrow attempt for each pool. */
    @GuardedBy("this")
    private final Map<VolumePool, BorrowAttempt> borrowing = new HashMap<>();

    /** The highest loan number that each lender has reported. */
    private final Map<Integer, Long> numbers = new ConcurrentHashMap<>();

    Borrower(MetadataRaftGroup group, LeaderState leadership, int fileSystem) {
      this.group = group;
      this.leadership = leadership;
      this.fileSystem = fileSystem;
      this.rows = new VolumeSpaceRows(group.rows(), fileSystem);
    }

    /** Runs a step after all previously queued steps, whether they succeed or fail. */
    private synchronized <T> CompletableFuture<T> enqueue(Supplier<CompletableFuture<T>> step) {
      CompletableFuture<T> next =
          last.handle((done, failure) -> null).thenCompose(before -> step.get());
      last = next;
      return next;
    }

    // ---- borrowing ----

    /**
     * Never reports a full pool based on an attempt that started before this call, because blocks
     * may have been freed since.
     */
    synchronized CompletableFuture<BorrowResult> borrow(VolumePool pool, int blocks) {
      BorrowAttempt known = borrowing.get(pool);
      if (known == null || !known.isReusable()) {
        return begin(pool, blocks).result;
      }
      return known.result.thenCompose(
          supplied ->
              supplied == BorrowResult.NONE || supplied == BorrowResult.HELD_OPEN
                  ? after(known, pool, blocks).result
                  : CompletableFuture.completedFuture(supplied));
    }

    private synchronized BorrowAttempt after(BorrowAttempt old, VolumePool pool, int blocks) {
      BorrowAttempt latest = borrowing.get(pool);
      return latest == null || latest == old ? begin(pool, blocks) : latest;
    }

    @GuardedBy("this")
    private BorrowAttempt begin(VolumePool pool, int blocks) {
      BorrowAttempt begun = new BorrowAttempt(enqueue(() -> requestFromAll(pool, blocks, 1)));
      borrowing.put(pool, begun);
      return begun;
    }

    /** A loan request to all lenders, and the time at which it completed. */
    private final class BorrowAttempt {
      final CompletableFuture<BorrowResult> result;
      private volatile long completedAt;

      BorrowAttempt(CompletableFuture<BorrowResult> answer) {
        this.result =
            answer.whenComplete((supplied, failure) -> completedAt = nanoTime.getAsLong());
      }

      boolean isReusable() {
        return !result.isDone()
            || (!result.isCompletedExceptionally()
                && result.getNow(BorrowResult.SOON) == BorrowResult.SOON
                && nanoTime.getAsLong() - completedAt < RESULT_TTL.toNanos());
      }
    }

    private CompletableFuture<BorrowResult> requestFromAll(VolumePool pool, int blocks, int round) {
      List<Loan> refusals = new ArrayList<>();
      return requestFromAll(loanOf(pool, blocks), refusals)
          .thenCompose(
              best ->
                  switch (best) {
                    case CAME -> CompletableFuture.completedFuture(BorrowResult.SOME);
                    case NOTHING, HELD_OPEN, RESERVED, IN_TRASH -> {
                      if (leadership.space().free(pool) >= blocks) { // freed in the meantime
                        yield CompletableFuture.completedFuture(BorrowResult.SOME);
                      }
                      // The blocks that were being returned may have been lent by this group
                      // itself.
                      yield round > 1
                          ? CompletableFuture.completedFuture(BorrowResult.SOON)
                          : purgeTrash(pool, blocks, best, refusals);
                    }
                    case QUARANTINED ->
                        refusals.stream().anyMatch(Loan::getHeldForBackups)
                            ? requestFromAll(
                                    loanOf(pool, blocks).setFromBackups(true), new ArrayList<>())
                                .thenApply(
                                    again ->
                                        again == LenderResponse.CAME
                                            ? BorrowResult.SOME
                                            : BorrowResult.SOON)
                            : CompletableFuture.completedFuture(BorrowResult.SOON);
                    case RETURNING ->
                        round == ROUNDS_MAX
                            ? CompletableFuture.completedFuture(BorrowResult.SOON)
                            : afterPause(() -> requestFromAll(pool, blocks, round + 1));
                  });
    }

    private RequestLoan.Builder loanOf(VolumePool pool, int blocks) {
      return RequestLoan.newBuilder()
          .setFileSystem(fileSystem)
          .setPoolSet(pool.poolSet())
          .addAllVolumes(pool.volumes().numbers())
          .setBorrower(group.id().value())
          .setBlocks(blocks);
    }

    private CompletableFuture<LenderResponse> requestFromAll(
        RequestLoan.Builder request, List<Loan> refusals) {
      return requestFromNext(
          request.build(), lenders.others(fileSystem, group.id()), 0, refusals, null);
    }

    /**
     * Handles the case that no group has a free block and no other group will soon free blocks of
     * deleted data. Purges the oldest trash in this and the other groups, unless this group has
     * blocks that will be freed soon or a loan is in transit. Client reservations do not prevent
     * the purge, because active writers always hold some.
     *
     * @param others the best response of the other groups
     */
    private CompletableFuture<BorrowResult> purgeTrash(
        VolumePool pool, int blocks, LenderResponse others, List<Loan> refusals) {
      boolean isHere;
      try (RowSnapshot now = group.raft().freezeRows()) {
        ReclaimableSpaceChecker resting =
            new ReclaimableSpaceChecker(now, group.rows(), leadership.opens(), pool);
        if (resting.hasFree(blocks)
            || isLoanInTransit(resting, refusals)
            || resting.hasPendingFrees()) {
          return CompletableFuture.completedFuture(BorrowResult.SOON);
        }
        isHere = resting.isInTrash();
      }
      if (isHere) {
        leadership.space().requestTrashPurge(pool, blocks);
      }
      if (others == LenderResponse.IN_TRASH) {
        return requestFromAll(loanOf(pool, blocks).setFromTrash(true), new ArrayList<>())
            .thenApply(best -> best == LenderResponse.CAME ? BorrowResult.SOME : BorrowResult.SOON);
      }
      if (isHere || others == LenderResponse.RESERVED) {
        return CompletableFuture.completedFuture(BorrowResult.SOON);
      }
      return CompletableFuture.completedFuture(
          others == LenderResponse.HELD_OPEN ? BorrowResult.HELD_OPEN : BorrowResult.NONE);
    }

    /**
     * Blocks between a lender and a borrower are unused but free in neither group. Without such
     * blocks, the loan balances of all groups add up to zero.
     */
    private boolean isLoanInTransit(ReclaimableSpaceChecker own, List<Loan> refusals) {
      return refusals.stream().allMatch(Loan::hasBalance)
          && own.loanBalance() + refusals.stream().mapToLong(Loan::getBalance).sum() != 0;
    }

    private <T> CompletableFuture<T> afterPause(Supplier<CompletableFuture<T>> step) {
      return CompletableFuture.supplyAsync(step, later).thenCompose(begun -> begun);
    }

    /**
     * Tries the lenders in sequence until one lends blocks. An unresponsive lender does not fail a
     * request that another lender can satisfy, but it prevents the conclusion that no space is
     * left.
     *
     * @param refusals collects the responses without blocks
     * @param lenderFailure the failure of a lender that did not respond; null if all responded
     */
    private CompletableFuture<LenderResponse> requestFromNext(
        RequestLoan request,
        List<RaftGroupId> all,
        int next,
        List<Loan> refusals,
        @Nullable Throwable lenderFailure) {
      if (next == all.size()) {
        LenderResponse best =
            refusals.stream()
                .map(loan -> LenderResponse.of(loan.getAvailability()))
                .max(Comparator.naturalOrder())
                .orElse(LenderResponse.NOTHING);
        return lenderFailure == null
            ? CompletableFuture.completedFuture(best)
            : CompletableFuture.failedFuture(lenderFailure);
      }
      RaftGroupId lender = all.get(next);
      return lenders
          .lend(lender, request)
          .handle(
              (loan, failure) -> {
                if (loan == null) {
                  return requestFromNext(request, all, next + 1, refusals, failure);
                }
                if (loan.getRangesCount() > 0) {
                  return hold(lender, loan);
                }
                refusals.add(loan);
                return requestFromNext(request, all, next + 1, refusals, lenderFailure);
              })
          .thenCompose(answer -> answer);
    }

    private CompletableFuture<LenderResponse> hold(RaftGroupId lender, Loan loan) {
      log.debug(
          "group {}: borrowing {} ranges from group {}", group.id(), loan.getRangesCount(), lender);
      BorrowBlocks borrow =
          BorrowBlocks.newBuilder()
              .setFileSystem(fileSystem)
              .setLender(lender.value())
              .setNumber(loan.getNumber())
              .addAllGroups(loan.getGroupsList())
              .addAllRanges(loan.getRangesList())
              .build();
      return group
          .proposeNow(leadership, LogEntry.newBuilder().setBorrowBlocks(borrow))
          .thenCompose(
              outcome ->
                  outcome.getKind() == Outcome.Kind.APPLIED
                      ? CompletableFuture.completedFuture(LenderResponse.CAME)
                      : RpcErrors.failedWith(ErrorCode.BUSY, "a loan does not fit what is held"));
    }

    // ---- returning ----

    CompletableFuture<@Nullable Void> returnBorrowed(VolumePool pool) {
      return enqueue(
          () -> {
            List<BlockRange> free =
                leadership.space().allocateBorrowed(pool, SpaceLender.RANGES_MAX);
            return free.isEmpty() ? nothing() : returnBorrowed(free);
          });
    }

    private CompletableFuture<@Nullable Void> returnBorrowed(List<BlockRange> free) {
      Map<Integer, List<BlockRange>> byLender = new HashMap<>();
      for (BlockRange range : free) {
        HeldBlockGroup held = rows.heldBlockGroup(VolumeSpaceRows.groupOf(range.address()));
        if (held != null) {
          byLender.computeIfAbsent(held.getLender(), lender -> new ArrayList<>()).add(range);
        }
      }
      // Record the loan numbers first: they are stored in the rows that the return deletes.
      byLender.keySet().forEach(lender -> recordLoanNumber(lender, lastNumber(lender)));
      ReturnBorrowed.Builder back = ReturnBorrowed.newBuilder().setFileSystem(fileSystem);
      free.forEach(range -> back.addRanges(BlockRangeProtoConverter.message(range)));
      return group
          .proposeNow(leadership, LogEntry.newBuilder().setReturnBorrowed(back))
          .thenCompose(
              outcome -> {
                if (outcome.getKind() != Outcome.Kind.APPLIED) {
                  return nothing();
                }
                List<CompletableFuture<?>> all = new ArrayList<>();
                byLender.forEach((lender, ranges) -> all.add(end(lender, ranges)));
                return allOf(all);
              });
    }

    /** Returns the highest loan number of a lender that is recorded in the rows. */
    private long lastNumber(int lender) {
      return leadership.space().borrowedBlockGroups(fileSystem).stream()
          .map(rows::heldBlockGroup)
          .filter(Objects::nonNull)
          .filter(held -> held.getLender() == lender)
          .mapToLong(HeldBlockGroup::getAssignmentIndex)
          .max()
          .orElse(0);
    }

    private void recordLoanNumber(int lender, long number) {
      numbers.merge(lender, number, Math::max);
    }

    private CompletableFuture<@Nullable Void> end(int lender, List<BlockRange> ranges) {
      log.debug("group {}: returning {} ranges to group {}", group.id(), ranges.size(), lender);
      EndLoans.Builder end =
          EndLoans.newBuilder()
              .setFileSystem(fileSystem)
              .setBorrower(group.id().value())
              .setNumberMax(numbers.getOrDefault(lender, 0L));
      ranges.forEach(range -> end.addRanges(BlockRangeProtoConverter.message(range)));
      return lenders.end(new RaftGroupId(lender), end.build());
    }

    // ---- lost loans ----

    /**
     * Checks even if nothing was borrowed since the last run, because a former leader's loan
     * request may have arrived late.
     */
    CompletableFuture<@Nullable Void> reconcile() {
      return enqueue(
          () ->
              allOf(lenders.others(fileSystem, group.id()).stream().map(this::reconcile).toList()));
    }

    private CompletableFuture<@Nullable Void> reconcile(RaftGroupId lender) {
      RenewLoans.Builder renew =
          RenewLoans.newBuilder().setFileSystem(fileSystem).setBorrower(group.id().value());
      return lenders
          .renew(lender, renew.clone().setOnlyList(true).build())
          .thenCompose(
              listed -> {
                recordLoanNumber(lender.value(), listed.getNumber());
                return lost(lender, listed).isEmpty()
                    ? nothing()
                    : lenders
                        .renew(lender, renew.build())
                        .thenCompose(
                            // A later leader may have borrowed blocks that our rows do not show, so
                            // confirm leadership.
                            renewed ->
                                group
                                    .barrier(leadership)
                                    .thenCompose(passed -> returnLost(lender, renewed)));
              });
    }

    private CompletableFuture<@Nullable Void> returnLost(RaftGroupId lender, Loan renewed) {
      recordLoanNumber(lender.value(), renewed.getNumber());
      List<BlockRange> lost = lost(lender, renewed);
      if (lost.isEmpty()) {
        return nothing();
      }
      log.info(
          "group {}: {} ranges lent by group {} did not arrive; returning them",
          group.id(),
          lost.size(),
          lender);
      return end(lender.value(), lost);
    }

    /** Returns the ranges that are lent but not recorded in the rows. */
    private List<BlockRange> lost(RaftGroupId lender, Loan lent) {
      return BlockRangeProtoConverter.of(lent.getRangesList()).stream()
          .flatMap(range -> rows.notBorrowed(lender.value(), range).stream())
          .sorted(Comparator.naturalOrder())
          .toList();
    }
  }
}
