package io.curvefs.cache.readahead;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.stream.LongStream;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.IntRange;
import net.jqwik.api.constraints.LongRange;
import net.jqwik.api.constraints.Size;
import org.junit.jupiter.api.Test;

class ReadAheadPlannerTest {
  private static final long PIECE = 128 << 10;
  private static final long MIB = 1 << 20;
  private static final long GIB = 1L << 30;
  private static final long WINDOW = 32 * MIB;

  private final Reader reader = new Reader(GIB, WINDOW, 512 * MIB);

  /** Reads a file, and records what is requested ahead. */
  private static final class Reader {
    final ReadAheadPlanner streams = new ReadAheadPlanner();
    final ReadAheadPlanner.ReadAheadLimits limits;
    final long fileLength;
    final List<FileRange> requested = new ArrayList<>();
    ReadAheadPlanner.ReadAheadAdvice last;
    long nanos;

    Reader(long fileLength, long window, long memory) {
      this.fileLength = fileLength;
      this.limits = new ReadAheadPlanner.ReadAheadLimits(window, memory, 0, memory);
    }

    /** Returns the bytes that this read has requested. */
    long read(long offset, long length) {
      last = streams.onRead(offset, length, fileLength, limits, nanos);
      requested.addAll(last.ahead());
      return last.ahead().stream().mapToLong(FileRange::length).sum();
    }

    long read(long offset, long stride, int count, long length) {
      return LongStream.range(0, count).map(i -> read(offset + i * stride, length)).sum();
    }

    long forward(long from, long to) {
      return read(from, PIECE, (int) ((to - from) / PIECE), PIECE);
    }

    long backward(long from, long to) {
      return read(to - PIECE, -PIECE, (int) ((to - from) / PIECE), PIECE);
    }

    boolean wasRequested(long offset) {
      return requested.stream().anyMatch(range -> range.offset() <= offset && offset < range.end());
    }

    long farthest() {
      return requested.stream().mapToLong(FileRange::end).max().orElse(0);
    }
  }

  @Test
  void the_first_read_of_a_file_is_sequential_but_requests_nothing() {
    assertThat(reader.read(0, PIECE)).isZero();
    assertThat(reader.last.pattern()).isEqualTo(ReadPattern.SHORT_RUN);
    assertThat(reader.read(PIECE, PIECE))
        .isEqualTo(2 * PIECE * ReadAheadPlanner.SHORT_LENGTHS_AHEAD_MAX);
  }

  @Test
  void a_limit_on_growth_does_not_shrink_the_window() {
    reader.forward(0, 64 * MIB);
    reader.requested.addAll(reader.streams.onStall(GIB, reader.limits, 16 * MIB));
    assertThat(reader.farthest()).isEqualTo(80 * MIB);

    assertThat(reader.streams.onStall(GIB, reader.limits, MIB)).isEmpty();
    reader.forward(64 * MIB, 128 * MIB);
    assertThat(reader.farthest() - 128 * MIB).isBetween(15 * MIB, 16 * MIB);
  }

  @Test
  void headers_records_strides_and_repeated_reads_request_nothing() {
    assertThat(reader.read(0, 4096, 2, 4096)).isZero();
    assertThat(reader.read(0, 0, 100, 4096)).isZero();
    assertThat(reader.read(100 * MIB, PIECE, 6, PIECE)).isZero();
    assertThat(reader.read(200 * MIB, MIB, 2, MIB)).isZero();
    assertThat(reader.read(300 * MIB, 384 << 10, 500, 4096)).isZero();
    assertThat(reader.read(GIB / 2, 2 * MIB, 200, PIECE)).isZero();
    assertThat(reader.last.pattern()).isEqualTo(ReadPattern.RANDOM);
  }

  @Test
  void a_record_with_two_windows_of_the_kernel_is_no_stream_until_a_further_read() {
    assertThat(reader.read(200 * MIB, MIB / 2, 3, MIB / 2)).isZero();
    assertThat(reader.read(200 * MIB + 3 * MIB / 2, MIB / 2)).isPositive();
  }

  @Test
  void random_reads_and_page_faults_request_nothing() {
    Random random = new Random(11);
    Reader large = new Reader(100 * GIB, WINDOW, GIB);
    Reader small = new Reader(8 * MIB, WINDOW, GIB);
    for (int i = 0; i < 20_000; i++) {
      assertThat(large.read(MIB + random.nextLong(99 * GIB), 4 * PIECE)).isZero();
    }
    for (int i = 0; i < 500; i++) {
      assertThat(small.read(random.nextLong(2048) * 4096, 4096)).isZero();
      assertThat(reader.read(MIB + random.nextLong(4000) * 2 * PIECE, 2 * PIECE)).isZero();
    }
  }

  @Test
  void the_window_grows_only_when_the_reader_waits_and_follows_its_limit_down() {
    reader.forward(0, 64 * MIB);
    assertThat(reader.farthest() - 64 * MIB).isBetween(3 * MIB, ReadAheadPlanner.WINDOW_INITIAL);
    for (int i = 0; i < 5; i++) {
      reader.requested.addAll(reader.streams.onStall(GIB, reader.limits, WINDOW));
    }
    reader.forward(64 * MIB, 65 * MIB);
    assertThat(reader.farthest() - 65 * MIB).isBetween(WINDOW - MIB, WINDOW);

    ReadAheadPlanner.ReadAheadLimits slowLink =
        new ReadAheadPlanner.ReadAheadLimits(8 * MIB, GIB, 0, 0);
    for (long at = 65 * MIB; at < 85 * MIB; at += PIECE) {
      assertThat(reader.streams.onRead(at, PIECE, GIB, slowLink, 0).ahead()).isEmpty();
    }
  }

  @Test
  void zero_turns_read_ahead_off_but_not_the_detection() {
    Reader off = new Reader(GIB, 0, GIB);
    assertThat(off.forward(0, 10 * MIB)).isZero();
    assertThat(off.last.pattern()).isNotEqualTo(ReadPattern.RANDOM);
  }

  @Test
  void the_largest_file_does_not_overflow() {
    Reader huge = new Reader(Long.MAX_VALUE, WINDOW, GIB);
    huge.forward(Long.MAX_VALUE - 2 * MIB, Long.MAX_VALUE);
    assertThat(huge.farthest()).isEqualTo(Long.MAX_VALUE);
    assertThat(huge.read(Long.MAX_VALUE - 1, Long.MAX_VALUE)).isZero();
  }

  @Property(tries = 100)
  void a_sequential_reader_has_everything_requested_once_and_in_time(
      @ForAll @LongRange(min = 1, max = 50 * MIB) long fileLength,
      @ForAll @IntRange(min = 4096, max = 1 << 20) int length) {
    Reader one = new Reader(fileLength, WINDOW, GIB);
    long requestedTo = -1;
    for (long offset = 0; offset < fileLength; offset += length) {
      long end = Math.min(fileLength, offset + length);
      if (one.read(offset, length) > 0) {
        assertThat(one.last.ahead().get(0).offset()).isEqualTo(Math.max(requestedTo, end));
        requestedTo = one.last.ahead().get(0).end();
      }
      assertThat(requestedTo < 0 || requestedTo >= end).isTrue();
      assertThat(one.last.pattern() != ReadPattern.RANDOM)
          .isEqualTo(end >= SequentialReadRun.FROM_START_BYTES);
    }
  }

  @Property(tries = 100)
  void requests_that_arrive_out_of_order_are_one_stream(@ForAll Random random) {
    Reader one = new Reader(GIB, WINDOW, GIB / 2);
    for (long group = 0; group < 32 * MIB; group += 4 * MIB) {
      List<Long> offsets =
          new ArrayList<>(List.of(group, group + MIB, group + 2 * MIB, group + 3 * MIB));
      Collections.shuffle(offsets, random);
      offsets.forEach(offset -> one.read(offset, MIB));
      assertThat(one.last.pattern()).isEqualTo(ReadPattern.LONG_RUN);
    }
    assertThat(one.farthest()).isGreaterThan(32 * MIB);
  }

  @Property(tries = 200)
  void nothing_outside_the_file_is_requested(
      @ForAll @Size(max = 200) List<@LongRange(max = 4 * MIB) Long> offsets,
      @ForAll @LongRange(min = 1, max = 4 * MIB) long fileLength) {
    Reader any = new Reader(fileLength, WINDOW, GIB);
    offsets.forEach(offset -> any.read(offset, 100_000));
    assertThat(any.farthest()).isLessThanOrEqualTo(fileLength);
  }

  @Test
  void small_gaps_do_not_end_a_stream() {
    assertThat(reader.read(0, PIECE + 4096, 200, PIECE)).isGreaterThan(25 * MIB);
  }

  @Test
  void hundreds_of_streams_in_one_file_are_all_followed_and_share_the_memory() {
    Reader many = new Reader(512 * GIB, WINDOW, GIB);
    for (long at = 0; at < 4 * MIB; at += PIECE) {
      many.read(at, GIB, 512, PIECE);
    }
    for (long stream = 0; stream < 512; stream++) {
      assertThat(many.wasRequested(stream * GIB + 4 * MIB)).as("stream %d", stream).isTrue();
    }
    assertThat(many.farthest()).isLessThanOrEqualTo(511 * GIB + 4 * MIB + GIB / 512);
  }

  @Test
  void a_stream_survives_random_readers() {
    Random random = new Random(7);
    Reader mixed = new Reader(100 * GIB, WINDOW, GIB);
    for (int i = 0; i < 50; i++) {
      mixed.read(i * PIECE, PIECE);
      assertThat(mixed.last.pattern()).isNotEqualTo(ReadPattern.RANDOM);
      for (int other = 0; other < 100; other++) {
        mixed.read(GIB + random.nextLong(99 * GIB), 4096);
      }
    }
  }

  @Test
  void the_blocks_of_a_stream_that_has_ended_are_no_longer_needed() {
    reader.forward(0, 8 * MIB);
    assertThat(reader.streams.needed().test(8 * MIB, 12 * MIB)).isTrue();
    assertThat(reader.streams.needed().test(0L, 4 * MIB)).isFalse();
    reader.nanos += 2_000_000_000;
    reader.forward(100 * MIB, 120 * MIB);
    assertThat(reader.streams.needed().test(8 * MIB, 12 * MIB)).isFalse();
  }

  @Test
  void a_backward_reader_is_prefetched_backward() {
    assertThat(reader.backward(100 * MIB, 200 * MIB)).isBetween(98 * MIB, 104 * MIB);
    assertThat(reader.wasRequested(99 * MIB)).isTrue();
    assertThat(reader.farthest()).isLessThan(200 * MIB);
  }

  @Test
  void ascending_tensors_that_are_each_copied_backward_are_a_forward_stream() {
    reader.requested.addAll(reader.streams.onStall(GIB, reader.limits, WINDOW));
    for (long at = 0; at < 80 * MIB; at += 8 * MIB) {
      reader.backward(at, at + 8 * MIB);
      assertThat(at == 0 || reader.wasRequested(at + 16 * MIB - 1)).as("after %d", at).isTrue();
    }
    assertThat(reader.farthest()).isLessThanOrEqualTo(80 * MIB + WINDOW);
  }

  @Test
  void a_few_parts_of_a_file_request_at_most_seven_times_their_size() {
    for (long part : new long[] {3 * MIB, 9 * MIB, 33 * MIB}) {
      Reader rank = new Reader(2 * GIB, GIB, 4 * GIB);
      for (long at : new long[] {1501 * MIB, 1002 * MIB, 503 * MIB, 1800 * MIB}) {
        rank.forward(at, at + part);
        rank.requested.addAll(rank.streams.onStall(2 * GIB, rank.limits, GIB));
      }
      long mebibytes = LongStream.range(0, 2048).filter(i -> rank.wasRequested(i * MIB)).count();
      assertThat(mebibytes * MIB).isBetween(4 * part, 7 * 4 * part);
    }
  }

  @Test
  void a_jump_to_another_tensor_requests_it_at_once_but_random_reads_exhaust_the_budget() {
    Reader model = new Reader(GIB, WINDOW, 2 * GIB);
    model.forward(900 * MIB, 908 * MIB);
    assertThat(model.read(600 * MIB, PIECE)).isEqualTo(8 * MIB + PIECE);
    assertThat(model.streams.needed().test(604 * MIB, 608 * MIB)).isTrue();
    assertThat(model.read(200 * MIB, 4 * MIB, 100, 4096)).isZero();
  }

  @Test
  void tensors_in_no_order_have_the_rest_of_the_file_fetched_if_it_fits() {
    Reader fits = new Reader(GIB, WINDOW, 2 * GIB);
    Reader ascending = new Reader(GIB, WINDOW, 2 * GIB);
    for (long at = 850 * MIB; at >= 100 * MIB; at -= 50 * MIB) {
      fits.forward(at, at + 8 * MIB);
      reader.forward(at, at + 8 * MIB);
    }
    for (long at = 100 * MIB; at < 900 * MIB; at += 40 * MIB) {
      ascending.forward(at, at + 8 * MIB);
    }
    assertThat(fits.wasRequested(0) && fits.wasRequested(GIB - 1)).isTrue();
    assertThat(fits.wasRequested(850 * MIB)).as("what was read").isFalse();
    assertThat(reader.wasRequested(GIB - 1)).as("larger than the memory").isFalse();
    assertThat(ascending.wasRequested(GIB - 1)).as("columns of a table").isFalse();
  }

  @Test
  void only_adjacent_small_reads_of_one_size_are_extended() {
    reader.read(100 * MIB, 8192, 10, 4096);
    assertThat(reader.last.extraBytes()).as("a stride").isZero();
    reader.read(200 * MIB, 16 << 10);
    reader.read(200 * MIB + (16 << 10), 64 << 10);
    assertThat(reader.last.extraBytes()).as("the kernel's read-ahead").isZero();
    for (int page = 0; page < 2; page++) {
      reader.read(300 * MIB + page * 4096L, 10 * MIB, 32, 4096);
    }
    assertThat(reader.last.extraBytes()).as("one of 32 workers").isEqualTo(6 * 4096);
    Reader off = new Reader(GIB, 0, GIB);
    off.read(MIB, 4096, 10, 4096);
    assertThat(off.last.extraBytes()).isZero();
  }
}
