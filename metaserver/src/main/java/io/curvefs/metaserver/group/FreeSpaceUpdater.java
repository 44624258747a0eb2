package io.curvefs.metaserver.group;

import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.space.FreeBlockAllocator;
import io.curvefs.metaserver.space.VolumePool;
import io.curvefs.metaserver.state.BlockRangeProtoConverter;
import io.curvefs.metaserver.state.VolumeSpaceRows;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.proto.BlockGroup;
import io.curvefs.proto.BorrowBlocks;
import io.curvefs.proto.DropBlockGroups;
import io.curvefs.proto.Effect;
import io.curvefs.proto.HoldBlockGroups;
import io.curvefs.proto.LendBlocks;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Mutation;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.ReturnBorrowed;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.space.BlockRange;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Updates the leader's free space with the outcome of log entries that affect it. An entry with an
 * unknown outcome ends the term, which discards the free-space state.
 */
record FreeSpaceUpdater(FreeBlockAllocator space, RowView rows) {
  /**
   * Returns a future that completes with the same outcome after the free space has been updated.
   */
  CompletableFuture<Outcome> follow(LogEntry entry, CompletableFuture<Outcome> outcome) {
    if (entry.hasMutation()) {
      return followMutation(entry.getMutation(), outcome);
    }
    if (entry.hasHoldBlockGroups()) {
      return outcome.whenComplete((done, failure) -> hold(entry.getHoldBlockGroups(), done));
    }
    if (entry.hasDropBlockGroups()) {
      return outcome.whenComplete((done, failure) -> drop(entry.getDropBlockGroups()));
    }
    if (entry.hasDropFileSystem()) {
      int fileSystem = entry.getDropFileSystem().getFileSystem();
      return outcome.whenComplete((done, failure) -> space.removeFileSystem(fileSystem));
    }
    if (entry.hasReleaseQuarantine()) {
      int fileSystem = entry.getReleaseQuarantine().getFileSystem();
      return outcome.whenComplete((done, failure) -> free(fileSystem, done));
    }
    return followLoan(entry, outcome);
  }

  private CompletableFuture<Outcome> followLoan(
      LogEntry entry, CompletableFuture<Outcome> outcome) {
    if (entry.hasLendBlocks()) {
      LendBlocks lend = entry.getLendBlocks();
      return outcome.whenComplete(
          (done, failure) ->
              settle(
                  lend.getFileSystem(),
                  BlockRangeProtoConverter.of(lend.getRangesList()),
                  done,
                  failure));
    }
    if (entry.hasBorrowBlocks()) {
      return outcome.whenComplete((done, failure) -> borrow(entry.getBorrowBlocks(), done));
    }
    if (entry.hasReturnBorrowed()) {
      return outcome.whenComplete(
          (done, failure) -> returnBorrowed(entry.getReturnBorrowed(), done, failure));
    }
    if (entry.hasEndLoans()) {
      int fileSystem = entry.getEndLoans().getFileSystem();
      return outcome.whenComplete((done, failure) -> free(fileSystem, done));
    }
    return outcome;
  }

  private void borrow(BorrowBlocks borrow, @Nullable Outcome outcome) {
    if (outcome != null && outcome.getKind() == Outcome.Kind.APPLIED) {
      for (BlockGroup group : borrow.getGroupsList()) {
        VolumePool pool = new VolumePool(borrow.getFileSystem(), group.getPoolSet());
        space.holdBorrowed(pool, group.getAddress(), group.getBlocks());
      }
      free(borrow.getFileSystem(), outcome);
    }
  }

  private void returnBorrowed(
      ReturnBorrowed back, @Nullable Outcome outcome, @Nullable Throwable failure) {
    List<BlockRange> ranges = BlockRangeProtoConverter.of(back.getRangesList());
    settle(back.getFileSystem(), ranges, outcome, failure);
    VolumeSpaceRows held = new VolumeSpaceRows(rows, back.getFileSystem());
    for (BlockRange range : ranges) {
      long address = VolumeSpaceRows.groupOf(range.address());
      if (held.heldBlockGroup(address) == null) {
        space.removeBorrowed(back.getFileSystem(), address);
      }
    }
  }

  private CompletableFuture<Outcome> followMutation(
      Mutation mutation, CompletableFuture<Outcome> outcome) {
    List<BlockRange> taken = new ArrayList<>();
    boolean returns = false;
    for (Effect effect : mutation.getEffectsList()) {
      if (effect.hasReserveBlocks()) {
        taken.addAll(BlockRangeProtoConverter.of(effect.getReserveBlocks().getRangesList()));
      }
      returns |= effect.hasReturnBlocks();
    }
    if (taken.isEmpty() && !returns) {
      return outcome;
    }
    return outcome.whenComplete(
        (done, failure) -> {
          if (!taken.isEmpty()) {
            settle(mutation.getFileSystem(), taken, done, failure);
          }
          free(mutation.getFileSystem(), done);
        });
  }

  /**
   * Returns the blocks taken for an entry to the free space, unless the rows now record them as
   * used.
   */
  private void settle(
      int fileSystem,
      List<BlockRange> taken,
      @Nullable Outcome outcome,
      @Nullable Throwable failure) {
    if (outcome == null) {
      // After any other failure, the entry may or may not be in the log, and the term ends.
      if (failure != null && RpcErrors.unwrap(failure) instanceof ErrorCodeException) {
        space.release(fileSystem, taken);
      }
    } else if (outcome.getKind() != Outcome.Kind.APPLIED) {
      space.releaseIfUnused(fileSystem, taken, rows);
    }
  }

  private void free(int fileSystem, @Nullable Outcome outcome) {
    if (outcome != null && outcome.getKind() == Outcome.Kind.APPLIED) {
      space.release(fileSystem, BlockRangeProtoConverter.of(outcome.getFreedList()));
    }
  }

  private void hold(HoldBlockGroups hold, @Nullable Outcome outcome) {
    if (outcome != null && outcome.getKind() == Outcome.Kind.APPLIED) {
      for (BlockGroup group : hold.getGroupsList()) {
        VolumePool pool = new VolumePool(hold.getFileSystem(), group.getPoolSet());
        space.hold(pool, group.getAddress(), group.getBlocks());
      }
    }
  }

  private void drop(DropBlockGroups drop) {
    VolumeSpaceRows held = new VolumeSpaceRows(rows, drop.getFileSystem());
    for (long address : drop.getAddressesList()) {
      space.finishClose(drop.getFileSystem(), address, held.heldBlockGroup(address) == null);
    }
  }
}
