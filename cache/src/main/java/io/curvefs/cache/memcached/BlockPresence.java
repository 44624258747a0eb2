package io.curvefs.cache.memcached;

import io.curvefs.cache.SliceBlockId;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;

/**
 * Finds out which blocks a server holds completely.
 *
 * <p>It uses {@code touch}, which can be pipelined and counts as a use. A marker item would be
 * evicted independently of the parts.
 */
final class BlockPresence {
  private BlockPresence() {}

  /** Those of the blocks of which the server has every part. */
  static List<SliceBlockId> on(
      MemcachedNode node, MemcachedPartFormat format, List<SliceBlockId> ids) throws IOException {
    List<SliceBlockId> indexed = touch(node, format, ids);
    // When extstore evicts a page, the keys of its values stay in memory and can still be touched.
    boolean mayBeStale =
        !indexed.isEmpty()
            && node.capacity().hasSsd()
            && node.withConnection(connection -> connection.counter("extstore_page_evictions")) > 0;
    return mayBeStale ? readable(node, format, indexed) : indexed;
  }

  private static List<SliceBlockId> touch(
      MemcachedNode node, MemcachedPartFormat format, List<SliceBlockId> ids) throws IOException {
    List<String> keys = ids.stream().flatMap(id -> format.keys(id).stream()).toList();
    List<Boolean> answers = node.withConnection(connection -> connection.touch(keys));
    List<SliceBlockId> present = new ArrayList<>();
    int from = 0;
    for (SliceBlockId id : ids) {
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
   * these two are stored on the pages that hold the block.
   */
  private static List<SliceBlockId> readable(
      MemcachedNode node, MemcachedPartFormat format, List<SliceBlockId> ids) throws IOException {
    List<SliceBlockId> readable = new ArrayList<>();
    for (SliceBlockId id : ids) {
      List<MemcachedPartReceiver> ends =
          IntStream.of(0, MemcachedPartLayout.count(id) - 1)
              .distinct()
              .mapToObj(part -> new MemcachedPartReceiver(format, id, part, List.of()))
              .toList();
      boolean found =
          node.withReadPermits(
              Math.min(id.length(), ends.size() * MemcachedPartLayout.BYTES),
              () -> {
                node.get(ends);
                return ends.stream().allMatch(MemcachedPartReceiver::isPresent);
              });
      if (found) {
        readable.add(id);
      }
    }
    return readable;
  }
}
