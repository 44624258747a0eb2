package io.curvefs.cache.memory;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.BlockId;
import io.curvefs.cache.page.PagedBytes;
import java.util.LinkedHashMap;
import java.util.Objects;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/**
 * The blocks that were read last, least recently used first. Thread-safe; the lock is held while a
 * block moves to its successor, so that it can always be found. Lock order: this, then whatever the
 * successor takes.
 */
final class RecentBlocks {
  private final long bytesMax;

  /** Takes over a block and the reference to it. */
  private final BiConsumer<BlockId, PagedBytes> successor;

  @GuardedBy("this")
  private final LinkedHashMap<BlockId, PagedBytes> blocks = new LinkedHashMap<>(16, 0.75f, true);

  @GuardedBy("this")
  private long bytes;

  RecentBlocks(long bytesMax, BiConsumer<BlockId, PagedBytes> successor) {
    this.bytesMax = bytesMax;
    this.successor = successor;
  }

  /** The content with a reference for the caller, or null. */
  synchronized @Nullable PagedBytes read(BlockId id) {
    PagedBytes content = blocks.get(id);
    return content == null ? null : content.retain();
  }

  synchronized boolean contains(BlockId id) {
    return blocks.containsKey(id);
  }

  synchronized int size() {
    return blocks.size();
  }

  /** Takes over a block and the caller's reference, unless the block is here already. */
  synchronized boolean add(BlockId id, PagedBytes content) {
    if (blocks.putIfAbsent(id, content) != null) {
      return false;
    }
    bytes += content.heldBytes();
    while (bytes > bytesMax) {
      passOnOldest(successor);
    }
    return true;
  }

  /** Takes a block out; its content with the reference that was kept here, or null. */
  synchronized @Nullable PagedBytes remove(BlockId id) {
    PagedBytes content = blocks.remove(id);
    if (content != null) {
      bytes -= content.heldBytes();
    }
    return content;
  }

  /** Passes the least recently used block on; false when there is none. */
  synchronized boolean passOnOldest(BiConsumer<BlockId, PagedBytes> to) {
    if (blocks.isEmpty()) {
      return false;
    }
    BlockId oldest = blocks.keySet().iterator().next();
    to.accept(oldest, Objects.requireNonNull(remove(oldest)));
    return true;
  }
}
