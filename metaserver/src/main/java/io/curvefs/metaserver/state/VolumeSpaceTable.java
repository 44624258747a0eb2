package io.curvefs.metaserver.state;

import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.BlockCount;
import io.curvefs.proto.BlockGroup;
import io.curvefs.proto.HeldBlockGroup;
import io.curvefs.space.BlockRange;
import io.curvefs.space.BlockRangeMap;
import io.curvefs.space.VolumeLayout;
import io.curvefs.space.allocator.Bitmap;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.function.ObjIntConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Updates the volume space rows: bitmaps, held block groups, reservations and quarantine.
 * Invariant: a bit is set exactly when its block is reserved, belongs to a file (including a
 * deleted file that is not yet freed) or is quarantined, and a block is in only one of these
 * states; each block group's counters are the sums. Blocks currently held by another Raft group are
 * reserved under its pseudo-session ({@link VolumeSpaceRows#holder}). File blocks are recorded only
 * in their chunks, so code that removes a block from a chunk must quarantine it in the same entry.
 */
final class VolumeSpaceTable {
  private final WriteSet rows;
  private final int fileSystem;
  private final long logIndex;
  private final VolumeSpaceRows space;
  private final List<BlockRange> freed = new ArrayList<>();

  VolumeSpaceTable(WriteSet rows, int fileSystem, long logIndex) {
    this.rows = rows;
    this.fileSystem = fileSystem;
    this.logIndex = logIndex;
    this.space = new VolumeSpaceRows(rows, fileSystem);
  }

  /** Returns the blocks whose bits this instance has cleared. */
  List<BlockRange> freed() {
    return freed;
  }

  /**
   * Fails unless the file system is in this group. A file system that is being dropped has already
   * lost some rows, so nothing else may touch them.
   */
  void requireFileSystem() throws StalePlanException {
    if (!NamespaceRows.isFileSystemHere(rows, fileSystem)) {
      throw StalePlanException.conflict("file system " + fileSystem + " is not in this group");
    }
  }

  /** Reserves free blocks for the session, numbered with this entry's log index. */
  void reserve(int session, BlockRange range) throws StalePlanException {
    reserve(session, range, logIndex);
  }

  private void reserve(int session, BlockRange range, long number) throws StalePlanException {
    if (!space.isFree(range)) {
      throw StalePlanException.conflict("not free: " + range);
    }
    for (BlockRange part : range.splitAtMultiplesOf(Bitmap.SEGMENT_BITS)) {
      byte[] segment = segment(part);
      int taken =
          Bitmap.wrapSegment(segment).set(VolumeSpaceRows.firstInSegment(part), part.count());
      if (taken != Bitmap.DONE) {
        throw new IllegalStateException("just now it was free: " + part);
      }
      rows.put(RowKeys.bitmapSegment(fileSystem, VolumeSpaceRows.segmentOf(part)), segment);
    }
    count(
        range,
        (group, blocks) -> {
          group.setUsed(group.getUsed() + blocks);
          countReserved(group, session, blocks);
        });
    putReservation(session, range, number);
  }

  private static void countReserved(HeldBlockGroup.Builder group, int session, int blocks) {
    group.setReserved(group.getReserved() + blocks);
    if (VolumeSpaceRows.groupOfHolder(session) != 0) {
      group.setUnavailable(group.getUnavailable() + blocks);
    }
  }

  /** Converts reserved blocks into file blocks. */
  void consumeReserved(int session, BlockRange range) throws StalePlanException {
    if (!space.isReserved(session, range)) {
      throw StalePlanException.conflict("not reserved: " + range);
    }
    takeReserved(session, range, Long.MAX_VALUE);
    count(range, (group, blocks) -> countReserved(group, session, -blocks));
  }

  /**
   * Frees the blocks of the range that the session has reserved.
   *
   * @param numberMax reservations with a higher number are skipped
   */
  void returnReserved(int session, BlockRange range, long numberMax) {
    for (BlockRange reserved : takeReserved(session, range, numberMax)) {
      count(reserved, (group, blocks) -> countReserved(group, session, -blocks));
      clear(reserved);
    }
  }

  /** Like {@link #returnReserved}, for blocks that a write may still reach. */
  void quarantineReserved(int session, List<BlockRange> ranges, long numberMax) {
    List<BlockRange> reserved = new ArrayList<>();
    ranges.forEach(range -> reserved.addAll(takeReserved(session, range, numberMax)));
    for (BlockRange range : reserved) {
      count(range, (group, blocks) -> countReserved(group, session, -blocks));
    }
    quarantine(reserved);
  }

  /**
   * Removes blocks from the session's reservation rows and returns those that were found.
   *
   * @param numberMax rows with a higher number are skipped
   */
  private List<BlockRange> takeReserved(int session, BlockRange range, long numberMax) {
    List<BlockRange> taken = new ArrayList<>();
    long at = range.address();
    long end = at + range.count();
    while (at < end) {
      BlockRange reserved = space.reservationAt(session, at);
      if (reserved == null) {
        BlockRange next = space.reservationAfter(session, at);
        at = next == null ? end : next.address();
        continue;
      }
      long reservedEnd = reserved.address() + reserved.count();
      long to = Math.min(end, reservedEnd);
      byte[] key = RowKeys.reservation(fileSystem, session, reserved.address());
      long number = VolumeSpaceRows.numberOf(rows.get(key));
      if (number <= numberMax) {
        rows.delete(key);
        if (reserved.address() < at) {
          putReservation(session, between(reserved.address(), at), number);
        }
        if (to < reservedEnd) {
          putReservation(session, between(to, reservedEnd), number);
        }
        taken.add(between(at, to));
      }
      at = to;
    }
    return taken;
  }

  private static BlockRange between(long from, long to) {
    return new BlockRange(from, Math.toIntExact(to - from));
  }

  private void putReservation(int session, BlockRange range, long number) {
    rows.put(RowKeys.reservation(fileSystem, session, range.address()), value(range, number));
  }

  private static byte[] value(BlockRange range, long number) {
    return BlockCount.newBuilder().setCount(range.count()).setNumber(number).build().toByteArray();
  }

  /** Quarantines all of the session's reserved blocks, because it may have been writing to them. */
  void expire(int session) {
    byte[] prefix = RowKeys.reservations(fileSystem, session);
    List<BlockRange> reserved = new ArrayList<>();
    rows.forEachRow(
        prefix,
        row -> {
          reserved.add(VolumeSpaceRows.blocksOf(row));
          rows.delete(row.key());
        });
    for (BlockRange range : reserved) {
      count(range, (group, blocks) -> countReserved(group, session, -blocks));
    }
    quarantine(reserved);
  }

  /**
   * Quarantines blocks that belonged to files or sessions. Call once per entry, with all of its
   * blocks.
   */
  void quarantine(Collection<BlockRange> ranges) {
    for (BlockRange range : BlockRangeProtoConverter.merged(ranges)) {
      rows.put(RowKeys.quarantine(fileSystem, logIndex, range.address()), value(range, 0));
      count(range, (group, blocks) -> group.setQuarantined(group.getQuarantined() + blocks));
    }
  }

  /**
   * Ends the quarantine of a row. Does nothing if the row no longer exists.
   *
   * @param withheld the blocks that stay in quarantine, because a write may still reach them
   */
  void release(byte[] key, BlockRangeMap<Boolean> withheld) {
    byte[] value = rows.get(key);
    if (value == null) {
      return;
    }
    BlockRange range = VolumeSpaceRows.blocksOf(new Row(key, value));
    rows.delete(key);
    if (RowKeys.isWithheld(key)) {
      count(range, (group, blocks) -> group.setWithheld(group.getWithheld() - blocks));
    }
    BlockRangeMap<Boolean> free = new BlockRangeMap<>();
    free.put(range, true);
    for (BlockRangeMap.Part<Boolean> part : withheld.within(range)) {
      free.remove(part.range());
      rows.put(RowKeys.quarantine(fileSystem, 0, part.range().address()), value(part.range(), 0));
      count(part.range(), (group, blocks) -> group.setWithheld(group.getWithheld() + blocks));
    }
    for (BlockRange part : free.ranges()) {
      count(part, (group, blocks) -> group.setQuarantined(group.getQuarantined() - blocks));
      clear(part);
    }
  }

  private void clear(BlockRange range) {
    for (BlockRange part : range.splitAtMultiplesOf(Bitmap.SEGMENT_BITS)) {
      byte[] key = RowKeys.bitmapSegment(fileSystem, VolumeSpaceRows.segmentOf(part));
      byte[] segment = segment(part);
      Bitmap bits = Bitmap.wrapSegment(segment);
      if (bits.clear(VolumeSpaceRows.firstInSegment(part), part.count()) != Bitmap.DONE) {
        throw new IllegalStateException("freed although it is free: " + part);
      }
      if (bits.nextSet(0, bits.length()) == bits.length()) {
        rows.delete(key);
      } else {
        rows.put(key, segment);
      }
    }
    count(range, (group, blocks) -> group.setUsed(group.getUsed() - blocks));
    freed.add(range);
  }

  /**
   * Returns a copy of the bitmap segment that contains the range, which must not cross segments.
   */
  private byte[] segment(BlockRange part) {
    byte @Nullable [] stored =
        rows.get(RowKeys.bitmapSegment(fileSystem, VolumeSpaceRows.segmentOf(part)));
    return stored == null
        ? new byte[Bitmap.SEGMENT_BYTES]
        : Arrays.copyOf(stored, Bitmap.SEGMENT_BYTES);
  }

  private void count(BlockRange range, ObjIntConsumer<HeldBlockGroup.Builder> updater) {
    for (BlockRange part : range.splitAtMultiplesOf(VolumeLayout.GROUP_BLOCKS)) {
      long address = VolumeSpaceRows.groupOf(part.address());
      HeldBlockGroup.Builder group = existing(address, part).toBuilder();
      updater.accept(group, part.count());
      put(address, group.build());
    }
  }

  private void put(long address, HeldBlockGroup group) {
    rows.put(RowKeys.heldBlockGroup(fileSystem, address), group.toByteArray());
  }

  /** Records a newly assigned block group, or the growth of one. */
  void hold(BlockGroup given) {
    HeldBlockGroup before = space.heldBlockGroup(given.getAddress());
    HeldBlockGroup.Builder group =
        before == null
            ? HeldBlockGroup.newBuilder().setPoolSet(given.getPoolSet())
            : before.toBuilder();
    group.setBlocks(Math.max(group.getBlocks(), given.getBlocks()));
    group.setAssignmentIndex(Math.max(group.getAssignmentIndex(), given.getAssignmentIndex()));
    put(given.getAddress(), group.build());
  }

  /** Lends free blocks of this Raft group's own block groups to another Raft group. */
  void lend(int borrower, BlockRange range) throws StalePlanException {
    requireOwn(range, false);
    reserve(VolumeSpaceRows.holder(borrower), range);
  }

  /** Renumbers all loans to a Raft group with this entry's log index. */
  void renewLoans(int borrower) {
    for (BlockRange range : space.lentTo(borrower).ranges()) {
      putReservation(VolumeSpaceRows.holder(borrower), range, logIndex);
    }
  }

  /**
   * Frees lent blocks that the borrower no longer uses. Skips loans with a number above {@code
   * numberMax}.
   */
  void endLoan(int borrower, BlockRange range, long numberMax) {
    for (BlockRange part : range.splitAtMultiplesOf(VolumeLayout.GROUP_BLOCKS)) {
      if (space.isOwn(part)) {
        returnReserved(VolumeSpaceRows.holder(borrower), part, numberMax);
      }
    }
  }

  /**
   * Registers a block group from which blocks are about to be borrowed. All bits of the previously
   * unknown part are set.
   *
   * @param lender the Raft group that owns the block group
   */
  void holdBorrowed(BlockGroup group, int lender, long number) throws StalePlanException {
    HeldBlockGroup known = space.heldBlockGroup(group.getAddress());
    HeldBlockGroup before =
        known == null
            ? HeldBlockGroup.newBuilder().setPoolSet(group.getPoolSet()).setLender(lender).build()
            : known;
    if (before.getLender() != lender) {
      throw StalePlanException.conflict("not of that lender: " + group.getAddress());
    }
    put(
        group.getAddress(),
        before.toBuilder()
            .setBlocks(Math.max(before.getBlocks(), group.getBlocks()))
            .setAssignmentIndex(Math.max(before.getAssignmentIndex(), number))
            .build());
    int more = group.getBlocks() - before.getBlocks();
    if (more > 0) {
      reserve(
          VolumeSpaceRows.holder(lender),
          new BlockRange(group.getAddress() + before.getBlocks(), more),
          0);
    }
  }

  /**
   * Makes blocks of a borrowed block group free in this group. The lender has already set them
   * aside.
   */
  void borrow(int lender, BlockRange range) throws StalePlanException {
    if (!space.isReserved(VolumeSpaceRows.holder(lender), range)) {
      throw StalePlanException.conflict("borrowed already: " + range);
    }
    returnReserved(VolumeSpaceRows.holder(lender), range, Long.MAX_VALUE);
  }

  /** Returns free blocks to the lender. A block group with no borrowed blocks left is removed. */
  void returnBorrowed(BlockRange range) throws StalePlanException {
    requireOwn(range, true);
    for (BlockRange part : range.splitAtMultiplesOf(VolumeLayout.GROUP_BLOCKS)) {
      long address = VolumeSpaceRows.groupOf(part.address());
      HeldBlockGroup held = existing(address, part);
      int lender = VolumeSpaceRows.holder(held.getLender());
      reserve(lender, part, 0);
      if (existing(address, part).getUnavailable() == held.getBlocks()) {
        takeReserved(lender, new BlockRange(address, held.getBlocks()), Long.MAX_VALUE);
        for (BlockRange segment :
            new BlockRange(address, held.getBlocks()).splitAtMultiplesOf(Bitmap.SEGMENT_BITS)) {
          rows.delete(RowKeys.bitmapSegment(fileSystem, segment.address()));
        }
        rows.delete(RowKeys.heldBlockGroup(fileSystem, address));
      }
    }
  }

  private void requireOwn(BlockRange range, boolean borrowed) throws StalePlanException {
    for (BlockRange part : range.splitAtMultiplesOf(VolumeLayout.GROUP_BLOCKS)) {
      HeldBlockGroup held = space.heldBlockGroup(VolumeSpaceRows.groupOf(part.address()));
      if (held == null || (held.getLender() != 0) != borrowed) {
        throw StalePlanException.conflict(
            (borrowed ? "not borrowed: " : "not of a block group of its own: ") + part);
      }
    }
  }

  private HeldBlockGroup existing(long address, BlockRange part) {
    HeldBlockGroup held = space.heldBlockGroup(address);
    if (held == null) {
      throw new IllegalStateException("in use although it is not held: " + part);
    }
    return held;
  }

  /** Removes a held block group if none of its bits is set. */
  void drop(long address) {
    HeldBlockGroup held = space.heldBlockGroup(address);
    if (held != null && held.getUsed() == 0 && held.getLender() == 0) {
      rows.delete(RowKeys.heldBlockGroup(fileSystem, address));
    }
  }
}
