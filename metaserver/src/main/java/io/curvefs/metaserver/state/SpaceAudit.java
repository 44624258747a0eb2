package io.curvefs.metaserver.state;

import io.curvefs.id.InodeId;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.proto.BlockExtent;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.HeldBlockGroup;
import io.curvefs.proto.Inode;
import io.curvefs.proto.LoanCheck;
import io.curvefs.proto.SpaceCheck;
import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeLayout;
import io.curvefs.space.allocator.Bitmap;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.ObjIntConsumer;

/**
 * Checks the consistency of one file system's volume space rows: every set bit has exactly one
 * owner, every owned block has its bit set, and every counter matches its sum. The view must not
 * change during the check. Uses 8 KiB for each block group that is neither full nor empty.
 */
public final class SpaceAudit {
  private static final int PROBLEMS_MAX = 100;
  private static final int LOST_FILES_MAX = 100_000;

  private final RowView view;
  private final int fileSystem;
  private final NamespaceRows namespace;
  private final SpaceCheck.Builder check = SpaceCheck.newBuilder();
  private final Map<Long, BlockGroupTally> groups = new TreeMap<>();

  /** Loan totals, keyed by the other Raft group. */
  private final Map<Integer, LoanCheck.Builder> loans = new TreeMap<>();

  /** The totals found for one block group. */
  private static final class BlockGroupTally {
    final HeldBlockGroup group;
    final Bitmap set;
    final Bitmap owned;
    long reserved;
    long away;
    long quarantined;
    long withheld;

    BlockGroupTally(HeldBlockGroup group, Bitmap set) {
      this.group = group;
      this.set = set;
      set.compact();
      this.owned = Bitmap.ofBits(set.length());
    }
  }

  private SpaceAudit(RowView view, int fileSystem) {
    this.view = view;
    this.fileSystem = fileSystem;
    this.namespace = new NamespaceRows(view, fileSystem);
  }

  public static SpaceCheck check(RowView view, int fileSystem) {
    return new SpaceAudit(view, fileSystem).check();
  }

  private SpaceCheck check() {
    VolumeSpaceRows space = new VolumeSpaceRows(view, fileSystem);
    for (VolumeSpaceRows.HeldBlockGroupRow held : space.heldBlockGroups()) {
      groups.put(held.address(), new BlockGroupTally(held.group(), space.bitmap(held)));
      beginLoan(held.address(), held.group());
    }
    countFiles();
    checkEmptyFiles();
    view.forEachRow(
        RowKeys.reservations(fileSystem),
        row -> {
          BlockRange range = VolumeSpaceRows.blocksOf(row);
          int session = RowKeys.sessionOfReservation(row.key());
          int group = VolumeSpaceRows.groupOfHolder(session);
          if (group == 0) {
            check.setReserved(check.getReserved() + range.count());
          } else {
            countLoan(group, range);
          }
          markOwned(range, group == 0 ? "session " + session : "raft group " + group);
          tally(
              range,
              (tally, blocks) -> {
                tally.reserved += blocks;
                tally.away += group == 0 ? 0 : blocks;
              });
        });
    view.forEachRow(
        RowKeys.quarantine(fileSystem),
        row -> {
          BlockRange range = VolumeSpaceRows.blocksOf(row);
          check.setQuarantined(check.getQuarantined() + range.count());
          markOwned(range, "the quarantine");
          tally(range, (tally, blocks) -> tally.quarantined += blocks);
          if (RowKeys.isWithheld(row.key())) {
            tally(range, (tally, blocks) -> tally.withheld += blocks);
          }
        });
    checkUnknownSegments();
    groups.forEach(this::compare);
    loans.forEach((group, loan) -> check.addLoans(loan.setGroup(group)));
    return check.build();
  }

  /** Counts a borrowed block group in full. The blocks that were not lent are subtracted later. */
  private void beginLoan(long address, HeldBlockGroup group) {
    if (group.getLender() != 0) {
      LoanCheck.Builder loan = loan(group.getLender());
      loan.setBorrowed(loan.getBorrowed() + group.getBlocks());
      loan.setBorrowedSum(loan.getBorrowedSum() + sum(new BlockRange(address, group.getBlocks())));
    }
  }

  private void countLoan(int group, BlockRange range) {
    LoanCheck.Builder loan = loan(group);
    for (BlockRange part : range.splitAtMultiplesOf(VolumeLayout.GROUP_BLOCKS)) {
      BlockGroupTally tally = groups.get(VolumeSpaceRows.groupOf(part.address()));
      if (tally != null && tally.group.getLender() != 0) {
        loan.setBorrowed(loan.getBorrowed() - part.count());
        loan.setBorrowedSum(loan.getBorrowedSum() - sum(part));
      } else {
        loan.setLent(loan.getLent() + part.count());
        loan.setLentSum(loan.getLentSum() + sum(part));
      }
    }
  }

  private LoanCheck.Builder loan(int group) {
    return loans.computeIfAbsent(group, absent -> LoanCheck.newBuilder());
  }

  /** Returns the sum of all block addresses in the range, wrapping on overflow. */
  private static long sum(BlockRange range) {
    return range.count() * range.address() + (long) range.count() * (range.count() - 1) / 2;
  }

  /** The running block count of one file, accumulated over its chunks. */
  private static final class FileBlockCount {
    long inode;
    boolean reachable;
    boolean isLost;
    long blocks;
  }

  private void countFiles() {
    FileBlockCount file = new FileBlockCount();
    view.forEachRow(
        RowKeys.chunks(fileSystem),
        row -> {
          Chunk chunk = row.parse(Chunk.parser());
          if (chunk.getBlocksCount() == 0) {
            return;
          }
          if (RowKeys.inodeOf(row.key()) != file.inode) {
            checkAllocated(file);
            begin(file, RowKeys.inodeOf(row.key()));
          }
          if (chunk.getLost() && !file.isLost) {
            noteLost(file, RowKeys.chunkIndexOf(row.key()), chunk);
          }
          for (BlockExtent extent : chunk.getBlocksList()) {
            file.blocks += extent.getCount();
            if (file.reachable) {
              check.setExtents(check.getExtents() + 1);
              check.setUsed(check.getUsed() + extent.getCount());
              markOwned(BlockRangeProtoConverter.of(extent), "inode " + file.inode);
            }
          }
        });
    checkAllocated(file);
  }

  private void begin(FileBlockCount file, long inode) {
    file.inode = inode;
    file.blocks = 0;
    file.isLost = false;
    file.reachable =
        namespace.inode(new InodeId(inode)) != null
            || !view.scan(RowKeys.garbageOf(fileSystem, inode), null, 1).isEmpty();
    if (file.reachable) {
      check.setFiles(check.getFiles() + 1);
    } else {
      problem("inode " + inode + " does not exist, but its chunks do");
    }
  }

  private void noteLost(FileBlockCount file, int index, Chunk chunk) {
    Inode inode = namespace.inode(new InodeId(file.inode));
    if (inode != null
        && (inode.getNlink() > 0 || inode.hasTrashed())
        && !PendingTruncations.isTruncated(inode.getPendingTruncationsList(), index, chunk)) {
      file.isLost = true;
      check.setLostFileCount(check.getLostFileCount() + 1);
      if (check.getLostFilesCount() < LOST_FILES_MAX) {
        check.addLostFiles(file.inode);
      }
    }
  }

  private void checkAllocated(FileBlockCount file) {
    Inode inode = file.inode == 0 ? null : namespace.inode(new InodeId(file.inode));
    if (inode != null && inode.getAllocated() != file.blocks * VolumeLayout.BLOCK_BYTES) {
      problem(
          "inode %d has %d blocks, but records %d allocated bytes"
              .formatted(file.inode, file.blocks, inode.getAllocated()));
    }
  }

  private void checkEmptyFiles() {
    view.forEachRow(
        RowKeys.inodes(fileSystem),
        row -> {
          Inode inode = row.parse(Inode.parser());
          if (inode.getAllocated() != 0
              && namespace.chunkRows(new InodeId(inode.getId()), 0, 1).isEmpty()) {
            problem(
                "inode %d has no blocks, but records %d allocated bytes"
                    .formatted(inode.getId(), inode.getAllocated()));
          }
        });
  }

  private void markOwned(BlockRange range, String owner) {
    for (BlockRange part : range.splitAtMultiplesOf(VolumeLayout.GROUP_BLOCKS)) {
      BlockGroupTally tally = groups.get(VolumeSpaceRows.groupOf(part.address()));
      int end = part.firstInGroup() + part.count();
      if (tally == null || end > tally.owned.length()) {
        check.setUnmarked(check.getUnmarked() + part.count());
        problem(owner + " has blocks " + part + " of a block group that is not held");
        continue;
      }
      for (int at = part.firstInGroup(); at < end; ) {
        int taken = tally.owned.nextSet(at, end);
        if (taken > at && tally.owned.set(at, taken - at) != Bitmap.DONE) {
          throw new IllegalStateException("just now they were clear");
        }
        at = tally.owned.nextClear(taken, end);
        if (at > taken) {
          check.setDoublyOwned(check.getDoublyOwned() + at - taken);
          BlockRange both = part.part(taken - part.firstInGroup(), at - taken);
          problem("blocks " + both + " belong to " + owner + ", and to another as well");
        }
      }
      tally.owned.compact();
    }
  }

  private void tally(BlockRange range, ObjIntConsumer<BlockGroupTally> tallying) {
    for (BlockRange part : range.splitAtMultiplesOf(VolumeLayout.GROUP_BLOCKS)) {
      BlockGroupTally tally = groups.get(VolumeSpaceRows.groupOf(part.address()));
      if (tally != null) {
        tallying.accept(tally, part.count());
      }
    }
  }

  private void checkUnknownSegments() {
    view.forEachRow(
        RowKeys.bitmaps(fileSystem),
        row -> {
          long address = RowKeys.addressOf(row.key());
          if (!groups.containsKey(VolumeSpaceRows.groupOf(address))) {
            check.setLeaked(check.getLeaked() + Bitmap.wrapSegment(row.value()).count());
            problem("bits of " + new BlockRange(address, 1) + " on, whose block group is not held");
          }
        });
  }

  private void compare(long address, BlockGroupTally tally) {
    int length = tally.set.length();
    check.setSet(check.getSet() + tally.set.count() - tally.away);
    if (!tally.set.equals(tally.owned)) {
      for (int bit = 0; bit < length; bit++) {
        boolean set = tally.set.isSet(bit);
        if (set != tally.owned.isSet(bit)) {
          if (set) {
            check.setLeaked(check.getLeaked() + 1);
          } else {
            check.setUnmarked(check.getUnmarked() + 1);
          }
          problem(
              "block %s %s"
                  .formatted(
                      new BlockRange(address + bit, 1),
                      set ? "is allocated but has no owner" : "is in use, but its bit is clear"));
        }
      }
    }
    HeldBlockGroup group = tally.group;
    if (group.getWithheld() != tally.withheld) {
      problem(
          "block group of %s counts %d blocks held for unanswered writes, but has %d"
              .formatted(new BlockRange(address, 1), group.getWithheld(), tally.withheld));
    }
    if (group.getUsed() != tally.set.count()
        || group.getReserved() != tally.reserved
        || group.getUnavailable() != tally.away
        || group.getQuarantined() != tally.quarantined) {
      problem(
          ("block group of %s counts %d set, %d reserved, %d of them elsewhere, %d in quarantine,"
                  + " but has %d, %d, %d, %d")
              .formatted(
                  new BlockRange(address, 1),
                  group.getUsed(),
                  group.getReserved(),
                  group.getUnavailable(),
                  group.getQuarantined(),
                  tally.set.count(),
                  tally.reserved,
                  tally.away,
                  tally.quarantined));
    }
  }

  private void problem(String text) {
    if (check.getProblemsCount() < PROBLEMS_MAX) {
      check.addProblems(text);
    }
  }
}
