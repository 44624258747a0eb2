package io.curvefs.cache.readahead;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

/** Counts the bytes and round trips of readers on a store with latency and unlimited bandwidth. */
class ColumnRunLimitTest {
  private static final long MIB = 1 << 20;
  private static final long BLOCK = 4 * MIB;
  private static final long GIB = 1L << 30;
  private static final long ROUND_TRIP_NANOS = 50_000_000;
  private static final ReadAheadPlanner.ReadAheadLimits LIMITS =
      new ReadAheadPlanner.ReadAheadLimits(GIB, 8 * GIB, 2 * BLOCK, 8 * GIB);

  /** One open of a file, whose threads read in requests of 1 MiB. */
  private static final class OpenFile {
    final ReadAheadPlanner planner = new ReadAheadPlanner();
    final Map<Long, Integer> blockArrivals = new HashMap<>();
    final long length;
    int roundTrips;
    long bytes;

    OpenFile(long length) {
      this.length = length;
    }

    OpenFile after(long previousRunBytes) {
      planner.expectColumns(previousRunBytes);
      return this;
    }

    OpenFile read(List<FileRange> ranges, int threads) {
      Deque<FileRange> waiting = new ArrayDeque<>(ranges);
      long[] at = new long[threads];
      long[] end = new long[threads];
      while (true) {
        boolean waits = false;
        for (int i = 0; i < threads; i++) {
          boolean isHit = true;
          while (isHit && (at[i] < end[i] || !waiting.isEmpty())) {
            if (at[i] >= end[i]) {
              at[i] = waiting.getFirst().offset();
              end[i] = waiting.removeFirst().end();
            }
            isHit = request(at[i], Math.min(MIB, end[i] - at[i]));
            at[i] += MIB;
          }
          waits |= !isHit;
        }
        if (!waits) {
          return this;
        }
        roundTrips++;
      }
    }

    /** Returns whether the data is there already. */
    private boolean request(long offset, long count) {
      ReadAheadPlanner.ReadAheadAdvice advice =
          planner.onRead(offset, count, length, LIMITS, roundTrips * ROUND_TRIP_NANOS);
      advice.ahead().forEach(this::fetch);
      Integer arrival = blockArrivals.get(offset / BLOCK);
      if (arrival != null && arrival <= roundTrips) {
        return true;
      }
      if (advice.pattern() == ReadPattern.RANDOM && arrival == null) {
        bytes += count;
      } else {
        fetch(new FileRange(offset, count));
        planner.onStall(length, LIMITS, GIB).forEach(this::fetch);
      }
      return false;
    }

    private void fetch(FileRange range) {
      for (long block = range.offset() / BLOCK; block * BLOCK < range.end(); block++) {
        bytes += blockArrivals.putIfAbsent(block, roundTrips + 1) == null ? BLOCK : 0;
      }
    }
  }

  /** The chunks of one column out of ten. */
  private static List<FileRange> column(int index, int rowGroups, long chunkBytes) {
    return LongStream.range(0, rowGroups)
        .mapToObj(group -> new FileRange((10 * group + index) * chunkBytes, chunkBytes))
        .toList();
  }

  private static List<FileRange> parts(long length, long partBytes) {
    return LongStream.range(0, length / partBytes)
        .mapToObj(part -> new FileRange(part * partBytes, partBytes))
        .toList();
  }

  @Test
  void a_column_of_the_first_file_costs_less_than_three_times_its_size() {
    for (int threads : new int[] {1, 8}) {
      for (long chunk : new long[] {MIB, 9 * MIB, 50 * MIB}) {
        OpenFile file = new OpenFile(80 * chunk).after(0).read(column(3, 8, chunk), threads);
        assertThat(file.bytes).as("%d threads, %d", threads, chunk).isLessThan(3 * 8 * chunk);
        assertThat(file.roundTrips).isLessThanOrEqualTo(8 / threads * 4 + 5);
      }
    }
  }

  @Test
  void files_with_one_row_group_learn_from_the_previous_file() {
    for (int index : new int[] {0, 3}) {
      List<FileRange> chunks = column(index, 1, 24 * MIB);
      OpenFile unlimited = new OpenFile(240 * MIB).read(chunks, 1);
      OpenFile first = new OpenFile(240 * MIB).after(0).read(chunks, 1);
      OpenFile next = new OpenFile(240 * MIB).after(first.planner.columnRunBytes()).read(chunks, 1);
      assertThat(unlimited.bytes).isGreaterThan(2 * 24 * MIB);
      assertThat(next.bytes).isLessThanOrEqualTo(24 * MIB + BLOCK);
      assertThat(next.roundTrips).isLessThanOrEqualTo(unlimited.roundTrips);
    }
  }

  @Test
  void runs_that_have_ended_replace_what_the_previous_file_taught() {
    long scan = new OpenFile(GIB).after(0).read(parts(GIB, GIB), 1).planner.columnRunBytes();
    for (long previous : new long[] {200 * MIB, scan}) {
      OpenFile file = new OpenFile(32 * GIB).after(previous).read(column(3, 300, 8 * MIB), 1);
      assertThat(file.bytes).isLessThan(3 * 300 * 8 * MIB);
    }
  }

  @Test
  void a_change_from_columns_to_scans_delays_only_the_first_file_and_by_few_round_trips() {
    List<FileRange> shuffled = new ArrayList<>(parts(GIB, 64 * MIB));
    Collections.shuffle(shuffled, new Random(1));
    for (int threads : new int[] {1, 8}) {
      for (List<FileRange> scan : List.of(parts(GIB, GIB), parts(GIB, 32 * MIB), shuffled)) {
        OpenFile unlimited = new OpenFile(GIB).read(scan, threads);
        OpenFile first = new OpenFile(GIB).after(8 * MIB).read(scan, threads);
        OpenFile next = new OpenFile(GIB).after(first.planner.columnRunBytes()).read(scan, threads);
        // A single thread ramps up in each shuffled row group, until it has read a third.
        int delay = threads == 1 && scan.equals(shuffled) ? 12 : 2;
        assertThat(first.roundTrips).isLessThanOrEqualTo(unlimited.roundTrips + delay);
        assertThat(next.roundTrips).isEqualTo(unlimited.roundTrips);
        assertThat(next.bytes).isEqualTo(unlimited.bytes);
      }
    }
  }

  @Test
  void a_scan_that_follows_a_column_in_the_same_open_is_delayed_by_few_round_trips() {
    List<FileRange> chunks = column(3, 3, 8 * MIB);
    OpenFile file = new OpenFile(GIB).after(0).read(chunks, 1);
    int before = file.roundTrips;
    assertThat(file.read(parts(GIB, GIB), 1).roundTrips - before).isLessThanOrEqualTo(6);
    assertThat(file.bytes)
        .as("with the ranges that began each chunk")
        .isLessThanOrEqualTo(GIB + 3 * 2 * MIB);
  }
}
