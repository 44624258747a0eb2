package io.curvefs.client.file.volume;

import static io.curvefs.client.file.volume.VolumeFixture.INODE;
import static io.curvefs.client.file.volume.VolumeFixture.filled;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.client.file.ReadPatternTracker;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.space.device.fault.FaultyDevice.Operation;
import io.curvefs.testing.TestSeed;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.RepetitionInfo;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** One file on a volume: what each operation costs, and what is read. */
@Timeout(120)
class VolumeFileTest {
  private final VolumeFixture on = new VolumeFixture();

  @AfterEach
  void end() {
    on.close();
  }

  // ---- cost ----

  @Test
  void a_small_file_is_one_write_one_flush_and_one_commit() throws IOException {
    on.write(0, filled(3_000, 1));
    on.file.flush();
    assertThat(on.device.writes()).hasSize(1);
    assertThat(on.device.writes().get(0).length()).isEqualTo(4096);
    assertThat(on.device.reads()).isEmpty();
    assertThat(on.device.flushes()).isEqualTo(1);
    // and space, which the next small files find reserved
    assertThat(on.meta.takeRequests()).containsExactly("RESERVE", "COMMIT");
    on.write(3_000, filled(10, 2));
    on.file.flush();
    assertThat(on.meta.takeRequests()).containsExactly("COMMIT");
  }

  @Test
  void a_write_asks_once_for_space_where_nobody_gets_it_in_advance() throws IOException {
    on.meta.scarce = true;
    on.write(0, filled(1 << 20, 1));
    assertThat(on.meta.takeRequests()).containsExactly("RESERVE");
    on.write(1 << 20, filled(1 << 20, 1));
    assertThat(on.meta.takeRequests()).containsExactly("RESERVE");
  }

  @Test
  void a_write_that_is_too_long_for_a_full_volume_gets_its_last_blocks() throws IOException {
    on.meta.grow(37 - 100_000);
    ByteBuffer bytes = ByteBuffer.wrap(filled(1 << 20, 1));
    assertThatThrownBy(() -> on.file.write(100, bytes))
        .isInstanceOfSatisfying(
            ErrorCodeException.class, e -> assertThat(e.errorCode()).isEqualTo(ErrorCode.ENOSPC));
    assertThat(bytes.position()).isEqualTo(37 * 4096 - 100);
    on.file.flush();
    assertThat(on.read(on.file, 100, 1 << 20)).isEqualTo(filled(37 * 4096 - 100, 1));
  }

  @Test
  void a_stream_that_fits_the_write_buffer_is_one_write_per_MiB_and_a_few_requests_for_space()
      throws IOException {
    byte[] piece = filled(128 << 10, 3);
    for (int i = 0; i < 256; i++) {
      on.write((long) i * piece.length, piece);
    }
    on.file.flush();
    assertThat(on.device.writes()).hasSize(32).allMatch(range -> range.length() == 1 << 20);
    assertThat(on.device.reads()).isEmpty();
    assertThat(on.device.flushes()).isEqualTo(1);
    List<String> requests = on.meta.takeRequests();
    assertThat(Collections.frequency(requests, "COMMIT")).isEqualTo(1);
    assertThat(Collections.frequency(requests, "RESERVE")).isLessThanOrEqualTo(10);
    assertThat(on.meta.blocksOf(INODE)).hasSize(1);
  }

  @Test
  void whole_blocks_are_overwritten_without_a_read_and_without_new_space() throws IOException {
    on.meta.scarce = true; // no blocks are reserved in the background
    on.write(0, filled(1 << 20, 1));
    on.file.flush();
    on.device.forget();
    on.meta.takeRequests();
    on.write(40_960, filled(4096, 2));
    on.file.flush();
    assertThat(on.device.reads()).isEmpty();
    assertThat(on.device.writes()).hasSize(1);
    assertThat(on.device.writes().get(0).length()).isEqualTo(4096);
    assertThat(on.device.flushes()).isEqualTo(1);
    assertThat(on.meta.takeRequests())
        .as("with the announcement")
        .containsExactly("COMMIT", "COMMIT");
  }

  @Test
  void a_part_of_a_block_costs_a_read_of_that_block() throws IOException {
    on.write(0, filled(1 << 20, 1));
    on.file.flush();
    on.device.forget();
    on.write(5_000, filled(10, 2));
    on.file.flush();
    assertThat(on.device.reads()).hasSize(1);
    assertThat(on.device.reads().get(0).length()).isEqualTo(4096);
  }

  @Test
  void an_unaligned_read_is_one_transfer() throws IOException {
    on.write(0, filled(1 << 20, 1));
    on.file.flush();
    on.device.forget();
    on.read(on.file, 5_000, 100_000);
    assertThat(on.device.reads()).hasSize(1);
  }

  @Test
  void where_blocks_come_from_is_asked_once_and_a_refusal_reaches_the_writer() throws IOException {
    List<InodeId> asked = new ArrayList<>();
    VolumeFile file =
        on.open(
            inode -> {
              asked.add(inode);
              if (asked.size() == 1) {
                throw new ErrorCodeException(ErrorCode.BUSY);
              }
              return on.pool;
            });
    assertThatThrownBy(() -> file.write(0, ByteBuffer.allocate(10)))
        .isInstanceOfSatisfying(
            ErrorCodeException.class,
            refused -> assertThat(refused.errorCode()).isEqualTo(ErrorCode.BUSY));
    file.write(0, ByteBuffer.wrap(filled(10_000, 1)));
    file.write(20_000, ByteBuffer.wrap(filled(10_000, 2)));
    file.flush();
    assertThat(asked).hasSize(2);
    file.close();
  }

  // ---- reading ahead ----

  @Test
  void a_sequential_reader_finds_its_bytes_fetched_in_long_transfers() throws IOException {
    byte[] content = new byte[16 << 20];
    new Random(1).nextBytes(content);
    on.write(0, content);
    on.file.flush();
    on.device.forget();
    ReadPatternTracker stream = new ReadPatternTracker(8 << 20);
    for (int at = 0; at < content.length; at += 128 << 10) {
      assertThat(on.read(on.file, stream, at, 128 << 10))
          .isEqualTo(Arrays.copyOfRange(content, at, at + (128 << 10)));
    }
    assertThat(on.device.reads().size()).isLessThan(32);
    long bytes = on.device.reads().stream().mapToLong(range -> range.length()).sum();
    assertThat(bytes).isLessThan(content.length + (2 << 20));
  }

  @Test
  void what_was_fetched_ahead_is_not_shown_once_it_was_overwritten() throws Exception {
    on.write(0, filled(8 << 20, 1));
    on.file.flush();
    ReadPatternTracker stream = new ReadPatternTracker(8 << 20);
    for (int at = 0; at < 1 << 20; at += 128 << 10) {
      on.read(on.file, stream, at, 128 << 10);
    }
    on.write(2 << 20, filled(4096, 9));
    assertThat(on.read(on.file, stream, 2 << 20, 4096)).isEqualTo(filled(4096, 9));
    on.file.flush();
    assertThat(on.read(on.file, stream, 2 << 20, 4096)).isEqualTo(filled(4096, 9));
  }

  @Test
  void what_was_fetched_ahead_is_not_shown_once_another_mount_has_changed_the_file()
      throws IOException {
    on.write(0, filled(8 << 20, 1));
    on.file.flush();
    ReadPatternTracker stream = new ReadPatternTracker(8 << 20);
    for (int at = 0; at < 1 << 20; at += 128 << 10) {
      on.read(on.file, stream, at, 128 << 10);
    }
    on.meta.truncate(INODE, 0);
    on.meta.truncate(INODE, 8 << 20);
    assertThat(on.read(on.file, stream, 2 << 20, 4096)).isEqualTo(filled(4096, 0));
  }

  // ---- any writes ----

  @RepeatedTest(20)
  void whatever_is_sent_in_between_the_bytes_are_those_last_written(RepetitionInfo repetition)
      throws IOException {
    long seed = TestSeed.get() + repetition.getCurrentRepetition();
    Random random = new Random(seed);
    byte[] expected = new byte[60_000];
    int length = 0;
    for (int step = 1; step <= 60; step++) {
      String when = "seed %d, step %d".formatted(seed, step);
      int at = random.nextInt(Math.min(expected.length - 5_000, length + 5_000));
      int count = 1 + random.nextInt(5_000);
      switch (random.nextInt(6)) {
        case 0, 1, 2 -> {
          on.write(at, filled(count, step));
          Arrays.fill(expected, at, at + count, (byte) step);
          length = Math.max(length, at + count);
        }
        case 3 -> on.file.writes.send();
        case 4 -> on.file.flush();
        default -> {
          int end = Math.min(length, at + count);
          if (at < end) {
            byte[] read = on.read(on.file, at, end - at);
            assertThat(Arrays.equals(read, Arrays.copyOfRange(expected, at, end)))
                .as(when)
                .isTrue();
          }
        }
      }
    }
    on.file.flush();
    byte[] read = on.read(on.open(), 0, expected.length);
    assertThat(Arrays.equals(read, Arrays.copyOf(expected, length))).as("seed %d", seed).isTrue();
  }

  @Test
  void nothing_is_read_far_behind_the_end() throws IOException {
    on.write(0, filled(100, 1));
    assertThat(on.read(on.file, 3L << 30, 4096)).isEmpty();
  }

  @Test
  void what_is_written_without_a_pause_is_committed_all_the_same() throws Exception {
    on.faults.hold(Operation.WRITE);
    on.write(0, filled(8 << 20, 1));
    on.await(() -> on.faults.held(Operation.WRITE) > 0);
    on.advance(Duration.ofSeconds(6));
    on.file.writes.flushOlderThan(Duration.ofSeconds(5));
    on.faults.release(Operation.WRITE);
    on.await(() -> on.meta.attributes(INODE).length() > 0);
  }

  @Test
  void a_full_volume_that_gives_no_answer_in_the_middle_of_a_write_loses_no_space() {
    on.meta.grow(5 - 100_000);
    on.meta.whileReserving =
        () -> {
          on.advance(VolumeFixture.QUARANTINE);
          on.meta.whileAnswering =
              () -> {
                throw new IllegalStateException("no answer");
              };
        };
    assertThatThrownBy(() -> on.write(0, filled(65_536, 1)))
        .isInstanceOf(IllegalStateException.class);
    on.await( // nothing is given back while somebody asks ahead
        () -> {
          on.pool.releaseSpare(true);
          return on.meta.reservedBlocks() == 0;
        });
  }
}
