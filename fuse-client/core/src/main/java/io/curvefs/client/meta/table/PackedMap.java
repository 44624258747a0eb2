package io.curvefs.client.meta.table;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.function.BiConsumer;
import java.util.function.BiPredicate;
import org.jspecify.annotations.Nullable;

/**
 * A map from bytes to bytes, sorted by unsigned key. Records are packed into blocks of a few KiB,
 * so a record costs two bytes in addition to its key and value, and is no object for the garbage
 * collector. Not thread-safe, even for reads.
 */
public final class PackedMap {
  /** A larger block is split, unless it has only one record. */
  private static final int BLOCK_BYTES = 4096;

  /** A block of this many records is idle after twice the base period; see {@link #evictIdle}. */
  private static final int IDLE_RECORDS = 16;

  /** Up to this length, a loop compares keys faster than the JDK's vectorized method. */
  private static final int SHORT_KEY_BYTES = 16;

  private final CacheSpace space;

  /** In key order. No block is empty. */
  private final List<Block> blocks = new ArrayList<>(1);

  private volatile long changeCount;

  // The cursor: a record of `block`, or its end. A search resumes here if the key is not smaller.
  private @Nullable Block block;
  private int blockIndex;
  private int recordAt;

  // The record that `parse` read last.
  private int keyAt;
  private int valueAt;
  private int recordEnd;

  /** Records in key order, each as key length, value length, key and value. */
  private static final class Block {
    byte[] data;
    int used;
    int count;

    /** See {@link CacheSpace#clock}. */
    long lastUse;

    Block(byte[] data, int count, long lastUse) {
      this.data = data;
      this.used = data.length;
      this.count = count;
      this.lastUse = lastUse;
    }
  }

  /**
   * @param space is charged for the records
   */
  public PackedMap(CacheSpace space) {
    this.space = space;
  }

  public boolean isEmpty() {
    return blocks.isEmpty();
  }

  /** Returns a counter that rises with each change of the records. Any thread may call it. */
  long changeCount() {
    return changeCount;
  }

  @SuppressWarnings("NonAtomicVolatileUpdate") // only one thread at a time changes the map
  private void countChange() {
    changeCount++;
  }

  public byte @Nullable [] get(byte[] key) {
    if (blocks.isEmpty()) {
      return null;
    }
    boolean found = seek(key);
    Block in = blocks.get(blockIndex);
    in.lastUse = space.clock();
    return found ? Arrays.copyOfRange(in.data, valueAt, recordEnd) : null;
  }

  /** Adds or replaces a record, and returns the number of bytes by which the map grew. */
  @CanIgnoreReturnValue
  public int put(byte[] key, byte[] value) {
    countChange();
    boolean found = false;
    if (blocks.isEmpty()) {
      blocks.add(new Block(new byte[0], 0, 0));
      blockIndex = 0;
      recordAt = 0;
    } else {
      found = seek(key);
    }
    Block in = blocks.get(blockIndex);
    int size =
        RecordWriter.sizeOf(key.length)
            + RecordWriter.sizeOf(value.length)
            + key.length
            + value.length;
    int growth = size - (found ? recordEnd - recordAt : 0);
    shift(in, found ? recordEnd : recordAt, growth);
    int at = RecordWriter.write(in.data, recordAt, key.length);
    at = RecordWriter.write(in.data, at, value.length);
    System.arraycopy(key, 0, in.data, at, key.length);
    System.arraycopy(value, 0, in.data, at + key.length, value.length);
    in.count += found ? 0 : 1;
    in.lastUse = space.clock();
    if (in.used > BLOCK_BYTES && in.count > 1) {
      split(in);
    }
    return growth;
  }

  /** Removes a record and returns its value, or null if there was none. */
  @CanIgnoreReturnValue
  public byte @Nullable [] remove(byte[] key) {
    if (blocks.isEmpty() || !seek(key)) {
      return null;
    }
    countChange();
    Block in = blocks.get(blockIndex);
    byte[] value = Arrays.copyOfRange(in.data, valueAt, recordEnd);
    shift(in, recordEnd, recordAt - recordEnd);
    if (--in.count == 0) {
      blocks.remove(blockIndex);
      block = null;
    } else if (blockIndex > 0 && blocks.get(blockIndex - 1).used + in.used < BLOCK_BYTES / 2) {
      mergeIntoPrevious(in);
    }
    return value;
  }

  /**
   * Visits the records after a key in order, while the visitor returns true. The visitor must not
   * use this map.
   */
  public void scan(byte[] after, BiPredicate<byte[], byte[]> visitor) {
    if (blocks.isEmpty()) {
      return;
    }
    int at = seek(after) ? recordEnd : recordAt;
    for (Block each : blocks.subList(blockIndex, blocks.size())) {
      each.lastUse = space.clock();
      if (!visit(each, at, visitor)) {
        return;
      }
      at = 0;
    }
  }

  private boolean visit(Block in, int from, BiPredicate<byte[], byte[]> visitor) {
    for (int at = from; at < in.used; at = recordEnd) {
      parse(in.data, at);
      byte[] key = Arrays.copyOfRange(in.data, keyAt, valueAt);
      if (!visitor.test(key, Arrays.copyOfRange(in.data, valueAt, recordEnd))) {
        return false;
      }
    }
    return true;
  }

  /**
   * Removes blocks that have not been used for a period, while the space {@link
   * CacheSpace#needsEviction needs it}. Random access reaches a block of few records less often, so
   * such a block gets a longer period.
   *
   * @param period see {@link CacheSpace#clock}; if negative, every block counts as idle
   * @param evicted receives the records, and must not use this map
   * @return whether any record was removed
   */
  @CanIgnoreReturnValue
  public boolean evictIdle(long period, @Nullable BiConsumer<byte[], byte[]> evicted) {
    block = null;
    return blocks.removeIf(
        each -> {
          boolean isEvicted =
              space.clock() - each.lastUse > period + period * IDLE_RECORDS / each.count
                  && space.needsEviction();
          if (isEvicted) {
            release(each, evicted);
          }
          return isEvicted;
        });
  }

  /**
   * Removes all records.
   *
   * @param evicted receives the records, and must not use this map
   */
  public void clear(@Nullable BiConsumer<byte[], byte[]> evicted) {
    block = null;
    blocks.forEach(each -> release(each, evicted));
    blocks.clear();
  }

  private void release(Block removed, @Nullable BiConsumer<byte[], byte[]> evicted) {
    countChange();
    space.charge(-removed.used);
    if (evicted != null) {
      visit(
          removed,
          0,
          (key, value) -> {
            evicted.accept(key, value);
            return true;
          });
    }
  }

  /**
   * Moves the cursor to the record with this key, or to where it would be inserted. The map must
   * not be empty.
   *
   * @return whether the record exists, in which case it has been parsed
   */
  private boolean seek(byte[] key) {
    Block last = block;
    boolean resumes =
        last != null
            && recordAt < last.used
            && compare(last, recordAt, key) <= 0
            && (blockIndex + 1 == blocks.size() || compare(blocks.get(blockIndex + 1), 0, key) > 0);
    if (!resumes) {
      blockIndex = indexOfBlock(key);
      recordAt = 0;
    }
    Block in = blocks.get(blockIndex);
    block = in;
    for (; recordAt < in.used; recordAt = recordEnd) {
      int order = compare(in, recordAt, key);
      if (order >= 0) {
        return order == 0;
      }
    }
    return false;
  }

  /** Returns the last block whose first key is not greater than this one, or else the first. */
  private int indexOfBlock(byte[] key) {
    int low = 0;
    int high = blocks.size() - 1;
    while (low < high) {
      int middle = (low + high + 1) >>> 1;
      if (compare(blocks.get(middle), 0, key) <= 0) {
        low = middle;
      } else {
        high = middle - 1;
      }
    }
    return low;
  }

  /** Parses a record and compares its key with the given one. */
  private int compare(Block in, int at, byte[] key) {
    parse(in.data, at);
    byte[] data = in.data;
    int common = Math.min(valueAt - keyAt, key.length);
    if (common > SHORT_KEY_BYTES) {
      return Arrays.compareUnsigned(data, keyAt, valueAt, key, 0, key.length);
    }
    for (int i = 0; i < common; i++) {
      if (data[keyAt + i] != key[i]) {
        return (data[keyAt + i] & 0xff) - (key[i] & 0xff);
      }
    }
    return valueAt - keyAt - key.length;
  }

  private void parse(byte[] data, int at) {
    int keyLength = data[at];
    int valueLength = data[at + 1];
    keyAt = at + 2;
    if ((keyLength | valueLength) < 0) {
      keyLength = lengthAt(data, at);
      valueLength = lengthAt(data, at + RecordWriter.sizeOf(keyLength));
      keyAt = at + RecordWriter.sizeOf(keyLength) + RecordWriter.sizeOf(valueLength);
    }
    valueAt = keyAt + keyLength;
    recordEnd = valueAt + valueLength;
  }

  private static int lengthAt(byte[] data, int position) {
    int length = 0;
    for (int at = position, shift = 0; ; at++, shift += 7) {
      length |= (data[at] & 0x7f) << shift;
      if (data[at] >= 0) {
        return length;
      }
    }
  }

  /** Moves the bytes from a position onward, and keeps at most a quarter of the array unused. */
  private void shift(Block in, int from, int distance) {
    if (distance == 0) {
      return;
    }
    int used = in.used + distance;
    byte[] data = in.data;
    if (used > data.length || used + used / 4 < data.length) {
      data = new byte[used + used / 8];
      System.arraycopy(in.data, 0, data, 0, Math.min(from, from + distance));
    }
    System.arraycopy(in.data, from, data, from + distance, in.used - from);
    in.data = data;
    in.used = used;
    space.charge(distance);
  }

  private void split(Block full) {
    int at = 0;
    int count = 0;
    for (; at < full.used / 2 && count < full.count - 1; count++) {
      parse(full.data, at);
      at = recordEnd;
    }
    byte[] upper = Arrays.copyOfRange(full.data, at, full.used);
    blocks.add(blockIndex + 1, new Block(upper, full.count - count, full.lastUse));
    full.data = Arrays.copyOf(full.data, at);
    full.used = at;
    full.count = count;
    block = null;
  }

  private void mergeIntoPrevious(Block small) {
    Block previous = blocks.get(blockIndex - 1);
    previous.data = Arrays.copyOf(previous.data, previous.used + small.used);
    System.arraycopy(small.data, 0, previous.data, previous.used, small.used);
    previous.used += small.used;
    previous.count += small.count;
    previous.lastUse = Math.max(previous.lastUse, small.lastUse);
    blocks.remove(blockIndex);
    block = null;
  }
}
