package io.curvefs.metaserver.state;

import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.proto.BlockCount;
import io.curvefs.proto.HeldBlockGroup;
import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeLayout;
import io.curvefs.space.VolumeNumber;
import io.curvefs.space.allocator.Bitmap;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Read access to a group's rows about one file system's volume space. As thread-safe as the
 * underlying view.
 */
public record VolumeSpaceRows(RowView view, int fileSystem) {
  /** The address of the first block of a block group. */
  public static long groupOf(long address) {
    return address & -VolumeLayout.GROUP_BLOCKS;
  }

  /** A block group that this Raft group holds. */
  public record HeldBlockGroupRow(long address, HeldBlockGroup group) {
    public VolumeNumber volume() {
      return new BlockRange(address, 1).volume();
    }

    /** Number of blocks used by files, including deleted files that are not yet freed. */
    public long fileBlocks() {
      return (long) group.getUsed() - group.getReserved() - group.getQuarantined();
    }

    /**
     * Number of blocks that this Raft group uses or may use, excluding those currently held by
     * another group.
     */
    public long usableBlocks() {
      return (long) group.getBlocks() - group.getUnavailable();
    }

    public long sessionBlocks() {
      return (long) group.getReserved() - group.getUnavailable();
    }

    /** Whether the block group belongs to another Raft group, which has lent some of its blocks. */
    public boolean isBorrowed() {
      return group.getLender() != 0;
    }

    /** Number of its blocks that are lent to other Raft groups. */
    public long lent() {
      return isBorrowed() ? 0 : group.getUnavailable();
    }

    /** Number of its blocks that another Raft group has lent to this one. */
    public long borrowed() {
      return isBorrowed() ? usableBlocks() : 0;
    }
  }

  /**
   * Returns the pseudo-session under which another Raft group's blocks are reserved: blocks lent to
   * that group, or the blocks of a borrowed block group that it has not lent. Never equals a real
   * session ID.
   */
  public static int holder(int raftGroup) {
    return -raftGroup;
  }

  /** Returns the Raft group that a {@link #holder} denotes, or 0 for a real session. */
  public static int groupOfHolder(int session) {
    return Math.max(0, -session);
  }

  public @Nullable HeldBlockGroup heldBlockGroup(long address) {
    return view.get(RowKeys.heldBlockGroup(fileSystem, address), HeldBlockGroup.parser());
  }

  /** All block groups that are held, by address. */
  public List<HeldBlockGroupRow> heldBlockGroups() {
    List<HeldBlockGroupRow> held = new ArrayList<>();
    view.forEachRow(RowKeys.heldBlockGroups(fileSystem), row -> held.add(held(row)));
    return held;
  }

  /**
   * Returns a page of the held block groups, by address.
   *
   * @param after the address after which to start, or 0 to start at the first
   */
  public List<HeldBlockGroupRow> heldBlockGroups(long after, int limit) {
    return view
        .scan(RowKeys.heldBlockGroups(fileSystem), RowKeys.heldBlockGroup(fileSystem, after), limit)
        .stream()
        .map(VolumeSpaceRows::held)
        .toList();
  }

  static HeldBlockGroupRow held(Row row) {
    return new HeldBlockGroupRow(RowKeys.addressOf(row.key()), row.parse(HeldBlockGroup.parser()));
  }

  /** Returns the allocation bitmap of a held block group. */
  public Bitmap bitmap(HeldBlockGroupRow held) {
    Bitmap bitmap = Bitmap.ofBits(held.group().getBlocks());
    if (held.group().getUsed() == 0) {
      return bitmap;
    }
    long end = held.address() + held.group().getBlocks();
    byte[] before = RowKeys.bitmapSegment(fileSystem, held.address() - 1);
    for (Row row : view.scan(RowKeys.bitmaps(fileSystem), before, bitmap.segments())) {
      long address = RowKeys.addressOf(row.key());
      if (address < end) {
        bitmap.setSegment((int) (address - held.address()) / Bitmap.SEGMENT_BITS, row.value());
      }
    }
    return bitmap;
  }

  /** Whether the bits of all blocks are clear, and their block groups held. */
  public boolean isFree(BlockRange range) {
    for (BlockRange part : range.splitAtMultiplesOf(Bitmap.SEGMENT_BITS)) {
      HeldBlockGroup group = heldBlockGroup(groupOf(part.address()));
      if (group == null || part.firstInGroup() + part.count() > group.getBlocks()) {
        return false;
      }
      byte[] segment = view.get(RowKeys.bitmapSegment(fileSystem, segmentOf(part)));
      int first = firstInSegment(part);
      if (segment != null
          && Bitmap.wrapSegment(segment).nextSet(first, first + part.count())
              < first + part.count()) {
        return false;
      }
    }
    return true;
  }

  static long segmentOf(BlockRange part) {
    return part.address() & -Bitmap.SEGMENT_BITS;
  }

  static int firstInSegment(BlockRange part) {
    return (int) (part.address() & Bitmap.SEGMENT_BITS - 1);
  }

  public boolean isReserved(int session, BlockRange range) {
    long at = range.address();
    long end = at + range.count();
    while (at < end) {
      BlockRange reserved = reservationAt(session, at);
      if (reserved == null) {
        return false;
      }
      at = reserved.address() + reserved.count();
    }
    return true;
  }

  /** Returns the range of the session's reservation row that contains the block, or null. */
  @Nullable BlockRange reservationAt(int session, long address) {
    byte[] key = RowKeys.reservation(fileSystem, session, address);
    byte[] value = view.get(key); // common case: a reservation is used from its first block
    // The seek includes the key again: while the leader plans a commit, an applied commit of the
    // preceding blocks may move the row there.
    Row row =
        value != null
            ? new Row(key, value)
            : view.lower(
                RowKeys.reservations(fileSystem, session),
                RowKeys.reservation(fileSystem, session, address + 1));
    BlockRange reserved = row == null ? null : blocksOf(row);
    return reserved != null && reserved.address() + reserved.count() > address ? reserved : null;
  }

  /**
   * Returns the range of the session's first reservation row that starts after the block, or null.
   */
  @Nullable BlockRange reservationAfter(int session, long address) {
    List<Row> rows =
        view.scan(
            RowKeys.reservations(fileSystem, session),
            RowKeys.reservation(fileSystem, session, address),
            1);
    return rows.isEmpty() ? null : blocksOf(rows.get(0));
  }

  /**
   * Returns a reservation row's number, which is the log index of the entry that reserved or lent
   * the blocks.
   */
  static long numberOf(byte @Nullable [] value) {
    return value == null ? 0 : RowView.parse(value, BlockCount.parser()).getNumber();
  }

  /**
   * Blocks lent to a Raft group.
   *
   * @param lastNumber the highest loan number among them, or 0 if there are none
   */
  public record LentBlocks(List<BlockRange> ranges, long lastNumber) {}

  /**
   * Returns the blocks of this group's own block groups that are lent to a Raft group, sorted by
   * address.
   */
  public LentBlocks lentTo(int raftGroup) {
    List<BlockRange> lent = new ArrayList<>();
    long[] lastNumber = {0};
    view.forEachRow(
        RowKeys.reservations(fileSystem, holder(raftGroup)),
        row -> {
          BlockRange range = blocksOf(row);
          if (isOwn(range)) {
            lent.add(range);
            lastNumber[0] = Math.max(lastNumber[0], numberOf(row.value()));
          }
        });
    return new LentBlocks(lent, lastNumber[0]);
  }

  /**
   * Whether the range, which must be within one block group, is in a block group that is held and
   * not borrowed.
   */
  boolean isOwn(BlockRange range) {
    HeldBlockGroup held = heldBlockGroup(groupOf(range.address()));
    return held != null && held.getLender() == 0;
  }

  /**
   * Returns the parts of a lender's range that, according to this group's rows, are not lent to
   * this group.
   */
  public List<BlockRange> notBorrowed(int lender, BlockRange range) {
    List<BlockRange> missing = new ArrayList<>();
    for (BlockRange part : range.splitAtMultiplesOf(VolumeLayout.GROUP_BLOCKS)) {
      HeldBlockGroup held = heldBlockGroup(groupOf(part.address()));
      long end = part.address() + part.count();
      // Blocks added to the lender's block group are unknown here until some of them are borrowed.
      long known = held == null ? 0 : groupOf(part.address()) + held.getBlocks();
      if (end > known) {
        long from = Math.max(known, part.address());
        missing.add(new BlockRange(from, (int) (end - from)));
        end = from;
      }
      for (long at = part.address(); at < end; ) {
        BlockRange foreign = reservationAt(holder(lender), at);
        if (foreign == null) {
          BlockRange next = reservationAfter(holder(lender), at);
          at = next == null ? end : next.address();
          continue;
        }
        long to = Math.min(end, foreign.address() + foreign.count());
        missing.add(new BlockRange(at, (int) (to - at)));
        at = to;
      }
    }
    return missing;
  }

  /** Returns the range of a reservation row or a quarantine row. */
  public static BlockRange blocksOf(Row row) {
    return new BlockRange(RowKeys.addressOf(row.key()), row.parse(BlockCount.parser()).getCount());
  }
}
