package io.curvefs.client.file.volume;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.file.DirtyRanges;
import io.curvefs.client.file.DirtyRanges.DirtyRange;
import io.curvefs.space.VolumeLayout;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;

/**
 * Keeps a copy of uncommitted data that was written in place to a file's last block. Another mount
 * that extends the file replaces that block with a copy that lacks this data. The data is then
 * rewritten, and reads are served from here until that completes. Thread-safe.
 */
final class UncommittedTailBlockCopy {
  private static final int BLOCK = VolumeLayout.BLOCK_BYTES;

  @GuardedBy("this")
  private final Map<Long, SavedBlock> blocks = new HashMap<>();

  private static final class SavedBlock {
    final DirtyRanges ranges = new DirtyRanges();
    final ByteBuffer bytes = ByteBuffer.allocate(BLOCK);
  }

  synchronized boolean has(long block) {
    return blocks.containsKey(block);
  }

  /**
   * Saves the written data of a file block.
   *
   * @param ranges the written ranges, relative to the start of {@code bytes}
   * @param base the offset of the block within {@code bytes}
   */
  synchronized void save(long block, ByteBuffer bytes, List<DirtyRange> ranges, int base) {
    SavedBlock written = blocks.computeIfAbsent(block, absent -> new SavedBlock());
    for (DirtyRange range : ranges) {
      written.ranges.add(range.from() - base, range.to() - base);
      written.bytes.put(range.from() - base, bytes, range.from(), range.length());
    }
  }

  /**
   * Copies a block's saved data into a buffer.
   *
   * @param skipBytes the number of leading bytes to leave unchanged
   */
  synchronized void copy(long block, int skipBytes, ByteBuffer into) {
    SavedBlock written = blocks.get(block);
    if (written != null) {
      for (DirtyRange range : written.ranges.within(skipBytes, BLOCK)) {
        into.put(range.from(), written.bytes, range.from(), range.length());
      }
    }
  }

  /** Copies the saved data within a file range. */
  synchronized void copy(long offset, int length, List<DirtyPages.CopiedRange> into) {
    blocks.forEach(
        (block, kept) ->
            DirtyPages.copy(kept.bytes, kept.ranges, block * BLOCK, offset, length, into));
  }

  /** Returns the file blocks that have saved data. */
  synchronized Set<Long> blocks() {
    return new TreeSet<>(blocks.keySet());
  }

  synchronized void clear() {
    blocks.clear();
  }
}
