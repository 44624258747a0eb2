package io.curvefs.cache.memcached;

import io.curvefs.cache.BlockId;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;

/** Finds out which blocks a server holds completely. */
final class BlockPresence {
  private BlockPresence() {}

  /** Those of the blocks of which the server has every part. */
  static List<BlockId> on(MemcachedNode node, MemcachedPartFormat format, List<BlockId> ids)
      throws IOException {
    List<BlockId> indexed = touch(node, format, ids);
    // When extstore evicts a page, the keys of its values stay in memory and can still be touched.
    boolean mayBeStale =
        !indexed.isEmpty()
            && node.capacity().hasSsd()
            && node.withConnection(connection -> connection.counter("extstore_page_evictions")) > 0;
    return mayBeStale ? readable(node, format, indexed) : indexed;
  }

  private static List<BlockId> touch(
      MemcachedNode node, MemcachedPartFormat format, List<BlockId> ids) throws IOException {
    List<String> keys = ids.stream().flatMap(id -> format.keys(id).stream()).toList();
    List<Boolean> answers = node.withConnection(connection -> connection.touch(keys));
    List<BlockId> present = new ArrayList<>();
    int from = 0;
    for (BlockId id : ids) {
      int to = from + MemcachedPartLayout.count(id);
      if (!answers.subList(from, to).contains(false)) {
        present.add(id);
      }
      from = to;
    }
    return present;
  }

  /**
   * Reads and discards the first and the last part of each block. Parts are flushed in order, so
   * these two lie on the pages that hold the block.
   */
  private static List<BlockId> readable(
      MemcachedNode node, MemcachedPartFormat format, List<BlockId> ids) throws IOException {
    List<BlockId> readable = new ArrayList<>();
    for (BlockId id : ids) {
      List<BlockPartReceiver> ends =
          IntStream.of(0, MemcachedPartLayout.count(id) - 1)
              .distinct()
              .mapToObj(part -> new BlockPartReceiver(format, id, part, List.of()))
              .toList();
      boolean found =
          node.withReadPermits(
              Math.min(id.length(), ends.size() * MemcachedPartLayout.BYTES),
              () -> {
                node.get(ends);
                return ends.stream().allMatch(BlockPartReceiver::isPresent);
              });
      if (found) {
        readable.add(id);
      }
    }
    return readable;
  }
}
