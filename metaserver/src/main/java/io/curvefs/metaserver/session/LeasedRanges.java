package io.curvefs.metaserver.session;

import io.curvefs.id.InodeId;
import io.curvefs.metaserver.session.SessionOpenInodeTracker.FileKey;
import java.util.BitSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * Records which holders may lease each inode, in a bounded number of ranges of 256 inode numbers. A
 * range mostly contains files that are written and read together; a record per file and session
 * would mean billions of records. Not thread-safe.
 *
 * <p>Ranges name holders by index. Invariant: an index is not reused while a range may still name
 * it, and {@link #get} returns no range that names an ended holder.
 */
final class LeasedRanges {
  /** The heap that one range takes. */
  private static final int RANGE_BYTES = 720;

  /** A group's table may take this part of the heap: almost 6 million inodes for each 512 MiB. */
  private static final int HEAP_PART = 32;

  /** Covers 4 million inodes. */
  private static final int RANGES_MIN = 1 << 14;

  /** The number of ended holders that share one scan of all ranges. */
  private static final int ENDED_HOLDERS_MAX = 256;

  /** Inodes in further ranges are not leased. */
  private final int rangesMax;

  private final BitSet indexes = new BitSet();

  private final Map<RangeKey, InodeRangeLeaseHolders> ranges = new LinkedHashMap<>();

  /**
   * The indexes of ended holders that ranges may still name. They are not reused before {@link
   * #sweep}, and {@link #get} removes them from each range that is used meanwhile.
   */
  private final BitSet endedIndexes = new BitSet();

  private int sweeps;

  record RangeKey(int fileSystem, long number) {
    static RangeKey of(FileKey file) {
      return new RangeKey(file.fileSystem(), file.inode().value() >>> InodeRangeLeaseHolders.BITS);
    }
  }

  LeasedRanges(long heapBytes) {
    this.rangesMax =
        (int) Math.max(RANGES_MIN, Math.min(1 << 20, heapBytes / HEAP_PART / RANGE_BYTES));
  }

  /** Returns the index for a new holder. */
  int addHolder() {
    int index = indexes.nextClearBit(0);
    indexes.set(index);
    return index;
  }

  /** Drops all leases of a holder. */
  void endHolder(int index) {
    endedIndexes.set(index);
    if (endedIndexes.cardinality() >= ENDED_HOLDERS_MAX) {
      sweep();
    }
  }

  /** Records a lease, or returns false if there is no room for the inode's range. */
  boolean addLease(FileKey file, int holder) {
    RangeKey key = RangeKey.of(file);
    InodeRangeLeaseHolders range = get(key);
    if (range == null) {
      if (ranges.size() == rangesMax && !endedIndexes.isEmpty()) {
        sweep();
      }
      if (ranges.size() == rangesMax) {
        return false;
      }
      range = new InodeRangeLeaseHolders();
      ranges.put(key, range);
    }
    range.addLease(offsetInRange(file), holder);
    return true;
  }

  /** Records leases in the range of an inode that was just leased. */
  void addLeases(FileKey leased, BitSet offsets, int holder) {
    InodeRangeLeaseHolders range = Objects.requireNonNull(ranges.get(RangeKey.of(leased)));
    offsets.stream().forEach(offset -> range.addLease(offset, holder));
  }

  /** Drops all leases on an inode. */
  void clearLeases(FileKey file) {
    RangeKey key = RangeKey.of(file);
    InodeRangeLeaseHolders range = ranges.get(key);
    if (range != null) {
      range.clearLeases(offsetInRange(file));
      if (range.isEmpty()) {
        ranges.remove(key);
      }
    }
  }

  /** Returns a range without its ended holders, or null if nothing in it is leased. */
  @Nullable InodeRangeLeaseHolders get(RangeKey key) {
    InodeRangeLeaseHolders range = ranges.get(key);
    if (range != null && range.removeHolders(endedIndexes)) {
      ranges.remove(key);
      return null;
    }
    return range;
  }

  /** Removes the ended holders from all ranges, and frees their indexes. */
  private void sweep() {
    BitSet ended = endedIndexes;
    ranges.values().removeIf(range -> range.removeHolders(ended));
    indexes.andNot(ended);
    ended.clear();
    sweeps++;
  }

  /** Returns how often all ranges have been scanned. */
  int sweeps() {
    return sweeps;
  }

  boolean isFull() {
    return ranges.size() >= rangesMax;
  }

  /** Returns the range that was created first. There must be one. */
  RangeKey oldest() {
    return ranges.keySet().iterator().next();
  }

  /** Returns the leased inodes of an existing range, including those of ended holders. */
  List<InodeId> leasedInodes(RangeKey key) {
    long first = key.number << InodeRangeLeaseHolders.BITS;
    return Objects.requireNonNull(ranges.get(key))
        .leasedOffsets()
        .mapToObj(offset -> new InodeId(first + offset))
        .toList();
  }

  void clear() {
    ranges.clear();
  }

  static int offsetInRange(FileKey file) {
    return InodeRangeLeaseHolders.offsetOf(file.inode().value());
  }
}
