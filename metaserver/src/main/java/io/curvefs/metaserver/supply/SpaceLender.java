package io.curvefs.metaserver.supply;

import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.space.FreeBlockAllocator;
import io.curvefs.metaserver.space.VolumePool;
import io.curvefs.metaserver.state.BlockRangeProtoConverter;
import io.curvefs.metaserver.state.VolumeSpaceRows;
import io.curvefs.metaserver.store.RowSnapshot;
import io.curvefs.proto.BlockGroup;
import io.curvefs.proto.HeldBlockGroup;
import io.curvefs.proto.LendBlocks;
import io.curvefs.proto.Loan;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.RenewLoans;
import io.curvefs.proto.RequestLoan;
import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeLayout;
import io.curvefs.space.VolumeSet;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.stream.LongStream;

/**
 * The lender's side of {@link SpaceBorrower}: runs on a Raft group's leader and handles other
 * groups' requests for free blocks. Never blocks. Thread-safe.
 */
public final class SpaceLender {
  /** Maximum number of ranges per loan. Each takes about 12 bytes in the log entry. */
  static final int RANGES_MAX = 4096;

  /** 2 GiB. */
  private static final int BLOCKS_MAX = 16 * VolumeLayout.GROUP_BLOCKS;

  private SpaceLender() {}

  /**
   * Lends the requested number of blocks, or half of the free blocks if that is more.
   *
   * @param readers the executor for large row scans
   */
  public static CompletableFuture<Loan> lend(
      MetadataRaftGroup group, LeaderState leadership, RequestLoan request, Executor readers) {
    VolumePool pool =
        new VolumePool(
            request.getFileSystem(), request.getPoolSet(), VolumeSet.of(request.getVolumesList()));
    FreeBlockAllocator space = leadership.space();
    // A loan request implies that the coordinator has no block group left, so spare blocks are
    // needed in this group too.
    space.setExhausted(pool, true);
    int half = (int) Math.min(BLOCKS_MAX, space.free(pool) / 2);
    List<BlockRange> ranges =
        space.allocateForLoan(
            pool,
            Math.max(half, Math.min(BLOCKS_MAX, Math.max(1, request.getBlocks()))),
            RANGES_MAX);
    if (ranges.isEmpty()) {
      // Allocation also returns nothing once the term has ended, so confirm leadership.
      return group
          .barrier(leadership)
          .thenApplyAsync(passed -> refusal(group, leadership, pool, request), readers);
    }
    LendBlocks.Builder lend =
        LendBlocks.newBuilder()
            .setFileSystem(request.getFileSystem())
            .setBorrower(request.getBorrower())
            .addAllRanges(ranges.stream().map(BlockRangeProtoConverter::message).toList());
    return group
        .proposeNow(leadership, LogEntry.newBuilder().setLendBlocks(lend))
        .thenApply(
            outcome ->
                outcome.getKind() == Outcome.Kind.APPLIED
                    ? loan(
                        group,
                        request.getFileSystem(),
                        new VolumeSpaceRows.LentBlocks(ranges, outcome.getNumber()))
                    : Loan.getDefaultInstance());
  }

  private static Loan refusal(
      MetadataRaftGroup group, LeaderState leadership, VolumePool pool, RequestLoan request) {
    if (request.getFromBackups()) {
      leadership.backupSpace().requestRelease(pool);
    }
    try (RowSnapshot now = group.raft().freezeRows()) {
      ReclaimableSpaceChecker resting =
          new ReclaimableSpaceChecker(now, group.rows(), leadership.opens(), pool);
      return Loan.newBuilder()
          .setAvailability(availability(resting, leadership, pool, request))
          .setBalance(resting.loanBalance())
          .setHeldForBackups(leadership.backupSpace().blocks(pool) > 0)
          .build();
    }
  }

  private static Loan.Availability availability(
      ReclaimableSpaceChecker resting,
      LeaderState leadership,
      VolumePool pool,
      RequestLoan request) {
    if (leadership.space().freeBorrowed(pool) > 0) {
      leadership.space().requestReturn(pool);
      return Loan.Availability.RETURNING;
    }
    if (leadership.space().free(pool) > 0) {
      return Loan.Availability.RETURNING; // blocks were freed after the allocation attempt
    }
    if (resting.hasFree(1)) {
      return Loan.Availability.RETURNING;
    }
    if (resting.hasPendingFrees()) {
      return Loan.Availability.QUARANTINED;
    }
    if (!resting.isInTrash()) {
      if (resting.isReserved()) {
        return Loan.Availability.RESERVED;
      }
      return resting.isHeldOpen() ? Loan.Availability.HELD_OPEN : Loan.Availability.NOTHING;
    }
    if (request.getFromTrash()) {
      leadership.space().requestTrashPurge(pool, request.getBlocks());
      return Loan.Availability.QUARANTINED;
    }
    return Loan.Availability.IN_TRASH;
  }

  private static Loan loan(
      MetadataRaftGroup group, int fileSystem, VolumeSpaceRows.LentBlocks lent) {
    Loan.Builder loan = Loan.newBuilder().setNumber(lent.lastNumber());
    VolumeSpaceRows rows = new VolumeSpaceRows(group.rows(), fileSystem);
    LongStream addresses =
        lent.ranges().stream()
            .mapToLong(range -> VolumeSpaceRows.groupOf(range.address()))
            .distinct();
    for (long address : addresses.toArray()) {
      HeldBlockGroup held = rows.heldBlockGroup(address);
      if (held != null) {
        loan.addGroups(
            BlockGroup.newBuilder()
                .setAddress(address)
                .setBlocks(held.getBlocks())
                .setPoolSet(held.getPoolSet()));
      }
    }
    lent.ranges().forEach(range -> loan.addRanges(BlockRangeProtoConverter.message(range)));
    return loan.build();
  }

  /** Lists the blocks lent to a borrower and, if requested, gives them all a new loan number. */
  public static CompletableFuture<Loan> renew(
      MetadataRaftGroup group, LeaderState leadership, RenewLoans renew) {
    int fileSystem = renew.getFileSystem();
    VolumeSpaceRows rows = new VolumeSpaceRows(group.rows(), fileSystem);
    if (renew.getOnlyList()) {
      return group
          .barrier(leadership)
          .thenApply(passed -> loan(group, fileSystem, rows.lentTo(renew.getBorrower())));
    }
    LendBlocks.Builder again =
        LendBlocks.newBuilder()
            .setFileSystem(fileSystem)
            .setBorrower(renew.getBorrower())
            .setRenew(true);
    return group
        .proposeNow(leadership, LogEntry.newBuilder().setLendBlocks(again))
        .thenApply(done -> loan(group, fileSystem, rows.lentTo(renew.getBorrower())));
  }
}
