package io.curvefs.client.file.volume;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.space.VolumeLayout;
import java.nio.ByteBuffer;
import java.util.BitSet;
import java.util.Iterator;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Set;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * A mount's copies of the blocks that its kernel has of files that are open with O_RDWR. The least
 * recently used ones are evicted. Thread-safe; it calls no other class.
 */
final class ServedCopies {
  private static final int BLOCK = VolumeLayout.BLOCK_BYTES;

  /** The heap that a copy takes besides its data. */
  private static final int OVERHEAD_BYTES = 256;

  private final long copiesMax;
  private final Object lock = new Object();

  @GuardedBy("lock")
  private final Set<Copy> leastRecentFirst = new LinkedHashSet<>();

  private static final class Copy {
    final Map<Long, Copy> owner;
    final long block;
    final ByteBuffer bytes;

    /** The bytes that were copied, or null if all were. */
    @Nullable BitSet known = new BitSet(0);

    Copy(Map<Long, Copy> owner, long block, ByteBuffer bytes) {
      this.owner = owner;
      this.block = block;
      this.bytes = bytes;
    }
  }

  ServedCopies(long bytesMax) {
    this.copiesMax = Math.max(1, bytesMax / (BLOCK + OVERHEAD_BYTES));
  }

  /** Returns the memory for another copy. */
  @GuardedBy("lock")
  private ByteBuffer makeRoom() {
    if (leastRecentFirst.size() < copiesMax) {
      return ByteBuffer.allocate(BLOCK);
    }
    Iterator<Copy> copies = leastRecentFirst.iterator();
    Copy oldest = copies.next();
    copies.remove();
    oldest.owner.remove(oldest.block);
    return oldest.bytes;
  }

  /** The copies of one file. Buffers keep their positions. */
  final class FileCopies {
    @GuardedBy("lock")
    private final NavigableMap<Long, Copy> blocks = new TreeMap<>();

    /**
     * @param addsWholeBlocks whether a block without a copy gets one if the data covers all of it
     */
    void put(long offset, ByteBuffer data, boolean addsWholeBlocks) {
      for (int done = 0; done < data.remaining(); ) {
        long block = (offset + done) / BLOCK;
        int from = (int) ((offset + done) % BLOCK);
        int count = Math.min(BLOCK - from, data.remaining() - done);
        synchronized (lock) {
          Copy copy = blocks.get(block);
          if (copy == null && (addsWholeBlocks || count < BLOCK)) {
            copy = new Copy(blocks, block, makeRoom());
            blocks.put(block, copy);
          }
          if (copy != null) {
            copy.bytes.put(from, data, data.position() + done, count);
            if (count == BLOCK) {
              copy.known = null;
            } else if (copy.known != null) {
              copy.known.set(from, from + count);
            }
            leastRecentFirst.remove(copy);
            leastRecentFirst.add(copy);
          }
        }
        done += count;
      }
    }

    /** Fills a buffer with a part of one block, and returns whether the copy has all of that. */
    boolean tryGet(long offset, ByteBuffer into) {
      int from = (int) (offset % BLOCK);
      synchronized (lock) {
        Copy copy = blocks.get(offset / BLOCK);
        if (copy == null
            || (copy.known != null && copy.known.nextClearBit(from) < from + into.remaining())) {
          return false;
        }
        into.put(into.position(), copy.bytes, from, into.remaining());
        return true;
      }
    }

    /** Removes the copies of the blocks that lie entirely within a range. */
    void remove(long begin, long end) {
      long first = (begin + BLOCK - 1) / BLOCK;
      synchronized (lock) {
        Map<Long, Copy> removed = blocks.subMap(first, Math.max(first, end / BLOCK));
        removed.values().forEach(leastRecentFirst::remove);
        removed.clear();
      }
    }
  }
}
