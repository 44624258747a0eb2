package io.curvefs.client.file.volume;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.stream.Stream;

/** Non-overlapping block runs of one file, excluding holes. Not thread-safe. */
final class BlockRunMap {
  private final NavigableMap<Long, BlockRun> byBlock = new TreeMap<>();

  /** Creates a map of the given runs, skipping holes. */
  static BlockRunMap of(List<BlockRun> some) {
    BlockRunMap runs = new BlockRunMap();
    some.stream().filter(run -> !run.isHole()).forEach(runs::put);
    return runs;
  }

  boolean isEmpty() {
    return byBlock.isEmpty();
  }

  void clear() {
    byBlock.clear();
  }

  List<BlockRun> all() {
    return List.copyOf(byBlock.values());
  }

  /** Adds a run, replacing any overlapped blocks, and merges it with a contiguous preceding run. */
  void put(BlockRun added) {
    remove(added.fileBlock(), added.end());
    Map.Entry<Long, BlockRun> before = byBlock.lowerEntry(added.fileBlock());
    BlockRun joined = added;
    if (before != null && before.getValue().isContinuedBy(added)) {
      BlockRun earlier = before.getValue();
      joined =
          new BlockRun(earlier.fileBlock(), earlier.count() + added.count(), earlier.address());
    }
    byBlock.put(joined.fileBlock(), joined);
  }

  /** Removes a range of blocks, leaving a hole. */
  void remove(long from, long to) {
    for (BlockRun run : overlapping(from, to)) {
      byBlock.remove(run.fileBlock());
      if (run.fileBlock() < from) {
        BlockRun left = run.part(run.fileBlock(), from);
        byBlock.put(left.fileBlock(), left);
      }
      if (run.end() > to) {
        BlockRun right = run.part(to, run.end());
        byBlock.put(right.fileBlock(), right);
      }
    }
  }

  private List<BlockRun> overlapping(long from, long to) {
    Long first = byBlock.floorKey(from);
    List<BlockRun> found = new ArrayList<>();
    for (BlockRun run : byBlock.subMap(first == null ? from : first, to).values()) {
      if (run.end() > from) {
        found.add(run);
      }
    }
    return found;
  }

  /** Returns the mapping of one block, which may be a hole. */
  BlockRun at(long block) {
    return within(block, block + 1).get(0);
  }

  boolean covers(long block) {
    return !at(block).isHole();
  }

  /** Returns the runs clipped to a range and the holes between them, in order. */
  List<BlockRun> within(long from, long to) {
    List<BlockRun> whole = new ArrayList<>();
    long at = from;
    for (BlockRun run : overlapping(from, to)) {
      long begin = Math.max(from, run.fileBlock());
      if (begin > at) {
        whole.add(new BlockRun(at, (int) (begin - at), BlockRun.HOLE));
      }
      at = Math.min(to, run.end());
      whole.add(run.part(begin, at));
    }
    if (at < to) {
      whole.add(new BlockRun(at, (int) (to - at), BlockRun.HOLE));
    }
    return whole;
  }

  /**
   * Returns the runs nearest to a block: on each side at most {@code runsMax}, clipped to {@code
   * distance} blocks.
   */
  List<BlockRun> around(long block, int distance, int runsMax) {
    long from = block - distance;
    long to = block + distance;
    return Stream.concat(
            byBlock.headMap(block, true).descendingMap().values().stream().limit(runsMax),
            byBlock.tailMap(block, false).values().stream().limit(runsMax))
        .filter(run -> run.end() > from && run.fileBlock() < to)
        .map(run -> run.part(Math.max(from, run.fileBlock()), Math.min(to, run.end())))
        .toList();
  }
}
