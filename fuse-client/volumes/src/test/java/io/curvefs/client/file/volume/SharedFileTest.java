package io.curvefs.client.file.volume;

import static io.curvefs.client.file.volume.VolumeFixture.INODE;
import static io.curvefs.client.file.volume.VolumeFixture.filled;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatNoException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.client.file.AttributesToCommit;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.space.BlockRange;
import io.curvefs.space.device.fault.FaultyDevice.Operation;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The end of a file on a volume, and its holes, while other mounts change it too. */
@Timeout(120)
class SharedFileTest {
  private final VolumeFixture on = new VolumeFixture();

  @AfterEach
  void end() {
    on.close();
  }

  // ---- the ends of files ----

  private byte[] afterTheirTruncateTo100(long writeAt) throws IOException {
    on.write(0, filled(8_000, 5));
    on.file.flush();
    on.meta.truncate(INODE, 100); // another mount; nothing here knows
    on.write(writeAt, filled(10, 6));
    on.file.flush();
    return on.read(on.open(), 0, 20_000);
  }

  @Test
  void what_another_mount_cut_off_stays_cut_off_when_the_file_grows_here() throws IOException {
    byte[] expected = new byte[9_010];
    Arrays.fill(expected, 0, 100, (byte) 5);
    Arrays.fill(expected, 9_000, 9_010, (byte) 6);
    assertThat(afterTheirTruncateTo100(9_000)).isEqualTo(expected);
  }

  @Test
  void what_another_mount_cuts_off_while_the_file_is_lengthened_stays_cut_off() throws IOException {
    on.write(0, filled(4_000, 5));
    on.file.flush();
    SetAttributes.Builder set = SetAttributes.newBuilder().setLength(4_096);
    AtomicInteger asked = new AtomicInteger();
    on.file.setAttributes(
        set,
        () -> {
          if (asked.getAndIncrement() == 0) {
            on.meta.truncate(INODE, 100); // just before ours
          }
          if (set.getBasedOn() != on.meta.attributes(INODE).dataVersion()) {
            throw new ErrorCodeException(ErrorCode.CHANGED);
          }
          on.meta.truncate(INODE, set.getLength());
          return on.meta.attributes(INODE);
        });
    assertThat(asked).hasValue(2);
    assertThat(on.read(on.open(), 0, 5_000)).isEqualTo(Arrays.copyOf(filled(100, 5), 4_096));
  }

  @Test
  void an_announced_overwrite_follows_the_truncation_by_another_mount() throws IOException {
    byte[] expected = new byte[7_010];
    Arrays.fill(expected, 0, 100, (byte) 5);
    Arrays.fill(expected, 7_000, 7_010, (byte) 6);
    assertThat(afterTheirTruncateTo100(7_000)).isEqualTo(expected);
  }

  @Test
  void who_overwrites_blocks_that_another_mount_has_freed_is_told() throws IOException {
    on.write(0, filled(8_000, 4));
    on.file.flush(); // so that the announcement precedes the truncation

    assertThatThrownBy(() -> afterTheirTruncateTo100(7_000))
        .isInstanceOfSatisfying(
            ErrorCodeException.class, e -> assertThat(e.errorCode()).isEqualTo(ErrorCode.EIO));
  }

  @Test
  void the_retry_of_a_write_that_failed_cleans_the_tail() throws IOException {
    on.write(0, filled(4_000, 5));
    on.file.flush();
    on.meta.truncate(INODE, 100);
    VolumeFile later = on.open();
    on.faults.failNth(Operation.WRITE, 1);
    later.write(200, ByteBuffer.wrap(filled(10, 6)));
    assertThatThrownBy(later::flush).isInstanceOf(IOException.class);
    later.write(5_000, ByteBuffer.wrap(filled(10, 7)));
    later.flush();
    byte[] expected = new byte[5_010];
    Arrays.fill(expected, 0, 100, (byte) 5);
    Arrays.fill(expected, 200, 210, (byte) 6);
    Arrays.fill(expected, 5_000, 5_010, (byte) 7);
    assertThat(on.read(on.open(), 0, 6_000)).isEqualTo(expected);
  }

  @Test
  void what_was_appended_to_the_last_block_and_is_not_committed_stays() throws IOException {
    on.write(0, filled(100, 1));
    on.file.flush();
    on.write(100, filled(8 << 20, 2)); // is sent without a flush
    on.await(() -> !on.file.writes.uncommitted().isEmpty());
    byte[] expected = filled(4096, 2);
    Arrays.fill(expected, 0, 100, (byte) 1);
    assertThat(on.read(on.file, 0, 4096)).isEqualTo(expected);

    on.write(4_000, filled(1, 3));
    expected[4_000] = 3;
    assertThat(on.read(on.file, 0, 4096)).isEqualTo(expected);
    on.file.flush();
    assertThat(on.read(on.open(), 0, 4096)).isEqualTo(expected);
  }

  /** Appends 8 MiB to 100 bytes, which are on their blocks and not committed when this ends. */
  private byte[] append() throws IOException {
    on.write(0, filled(100, 1));
    on.file.flush();
    byte[] appended = filled(8 << 20, 2);
    on.write(100, appended); // is sent without a flush
    on.await(() -> !on.file.writes.uncommitted().isEmpty());
    byte[] expected = Arrays.copyOf(filled(100, 1), 100 + appended.length);
    System.arraycopy(appended, 0, expected, 100, appended.length);
    return expected;
  }

  private static void writeFarBehind(VolumeFile other, byte[] expected) throws IOException {
    other.write(64 << 20, ByteBuffer.wrap(filled(10, 3)));
    other.flush();
    Arrays.fill(expected, 64 << 20, expected.length, (byte) 3);
  }

  @Test
  @Tag("extended")
  void what_is_appended_stays_when_another_mount_writes_far_behind_it() throws IOException {
    VolumeFile other = on.openElsewhere();
    byte[] expected = Arrays.copyOf(append(), (64 << 20) + 10);
    writeFarBehind(other, expected);
    assertThat(on.read(on.file, 0, 4096)).isEqualTo(Arrays.copyOf(expected, 4096));

    on.advance(Duration.ofSeconds(2)); // the news is heard of by the next write
    on.write(0, filled(50, 4));
    Arrays.fill(expected, 0, 50, (byte) 4);
    on.file.flush();
    on.assertHolds(expected);
  }

  @Test
  void a_file_grows_over_its_end_on_a_full_volume_without_waiting() throws IOException {
    on.write(0, filled(4_000, 5));
    on.file.flush();
    on.meta.truncate(INODE, 100);
    VolumeFile later = on.open();
    later.write(1 << 20, ByteBuffer.wrap(filled(10, 6)));
    on.meta.grow(-200_000); // nothing is left
    on.pool.releaseSpare(true);
    on.meta.rests = true; // who waited would wait for this file's own blocks
    later.flush();
    byte[] expected = Arrays.copyOf(filled(100, 5), (1 << 20) + 10);
    Arrays.fill(expected, 1 << 20, expected.length, (byte) 6);
    on.assertHolds(expected);
  }

  @Test
  void what_is_appended_stays_when_another_mount_overwrites_the_block_that_it_begins_in()
      throws IOException {
    VolumeFile other = on.openElsewhere();
    byte[] expected = append();
    other.write(0, ByteBuffer.wrap(filled(50, 3)));
    other.flush();
    Arrays.fill(expected, 0, 50, (byte) 3);

    on.file.flush();
    on.assertHolds(expected);
  }

  @Test
  void what_another_mount_appends_and_cuts_off_stays_cut_off() throws IOException {
    on.write(0, filled(100, 1));
    on.file.flush();
    VolumeFile other = on.openElsewhere();
    on.write(0, filled(50, 2));
    on.write(1 << 20, filled(8 << 20, 2)); // is sent without a flush
    on.await(() -> !on.file.writes.uncommitted().isEmpty());
    other.write(100, ByteBuffer.wrap(filled(3_900, 3)));
    other.flush();
    on.meta.truncate(INODE, 100);

    on.file.flush();
    byte[] expected = Arrays.copyOf(filled(100, 1), 8_192);
    Arrays.fill(expected, 0, 50, (byte) 2);
    assertThat(on.read(on.open(), 0, 8_192)).isEqualTo(expected);
  }

  @Test
  @Tag("extended")
  void what_is_appended_and_committed_stays_when_another_mount_was_about_to_lengthen_the_file()
      throws IOException {
    VolumeFile other = on.openElsewhere();
    byte[] expected = Arrays.copyOf(append(), (64 << 20) + 10);
    AtomicBoolean first = new AtomicBoolean(true);
    on.meta.beforeChange =
        () -> {
          if (first.getAndSet(false)) {
            assertThatNoException().isThrownBy(on.file::flush);
          }
        };
    writeFarBehind(other, expected);

    on.assertHolds(expected);
    assertThat(on.meta.blocksOf(INODE).stream().mapToInt(BlockRun::count).sum())
        .isEqualTo(2049 + 1);
  }

  @Test
  void what_is_appended_stays_when_another_mount_lengthens_the_file() throws IOException {
    VolumeFile other = on.openElsewhere();
    byte[] expected = Arrays.copyOf(append(), 16 << 20);
    SetAttributes.Builder set = SetAttributes.newBuilder().setLength(16 << 20);
    other.setAttributes(
        set,
        () -> {
          if (set.getBasedOn() != on.meta.attributes(INODE).dataVersion()) {
            throw new ErrorCodeException(ErrorCode.CHANGED);
          }
          on.meta.truncate(INODE, set.getLength());
          return on.meta.attributes(INODE);
        });

    on.file.flush();
    on.assertHolds(expected);
  }

  // ---- holes ----

  @Test
  void a_hole_frees_whole_blocks_and_zeroes_the_parts_at_its_edges() throws IOException {
    on.write(0, filled(40_000, 1));
    on.file.flush();
    on.write(5_000, filled(10, 2)); // before the hole, in order
    on.file.punchHole(4_000, 20_000);
    byte[] expected = filled(40_000, 1);
    Arrays.fill(expected, 4_000, 24_000, (byte) 0);
    assertThat(on.read(on.file, 0, 50_000)).isEqualTo(expected);
    assertThat(on.read(on.open(), 0, 50_000)).isEqualTo(expected);
    assertThat(on.meta.blocksOf(INODE).stream().mapToInt(BlockRun::count).sum()).isEqualTo(10 - 4);
  }

  @Test
  void a_hole_to_the_end_of_the_file_frees_its_last_block() throws IOException {
    on.write(0, filled(10_000, 1));
    on.file.flush();
    on.file.punchHole(4_096, 1 << 30);
    assertThat(on.read(on.open(), 0, 50_000)).isEqualTo(Arrays.copyOf(filled(4_096, 1), 10_000));
    assertThat(on.meta.blocksOf(INODE))
        .containsExactly(new BlockRun(0, 1, FakeVolumeMeta.VOLUME | 1));
  }

  @Test
  void a_hole_to_the_end_of_the_file_spares_what_another_mount_appends_meanwhile()
      throws IOException {
    on.write(0, filled(6_000, 1));
    on.file.flush();
    VolumeFile other = on.openElsewhere();
    AtomicBoolean appended = new AtomicBoolean();
    on.meta.beforeChange =
        () -> {
          if (!appended.getAndSet(true)) {
            append(other, 6_000, filled(100, 2));
          }
        };
    on.file.punchHole(0, 6_000);
    byte[] expected = new byte[6_100];
    Arrays.fill(expected, 6_000, 6_100, (byte) 2);
    assertThat(on.read(on.open(), 0, 50_000)).isEqualTo(expected);
  }

  private static void append(VolumeFile file, long offset, byte[] bytes) {
    try {
      file.write(offset, ByteBuffer.wrap(bytes));
      file.flush();
    } catch (IOException e) {
      throw new AssertionError(e);
    }
  }

  @Test
  void two_mounts_that_write_to_one_new_block_keep_each_others_bytes() throws IOException {
    VolumeFile other = on.openElsewhere();
    on.write(1_000, filled(1_000, 1));
    append(other, 0, filled(1_000, 2));
    on.write(3_000, filled(100, 1));
    on.file.flush();
    on.advance(Duration.ofSeconds(2));
    append(other, 2_000, filled(1_000, 2));
    byte[] both = on.read(on.open(), 0, 4_000);
    assertThat(both).hasSize(3_100);
    assertThat(Arrays.copyOf(both, 1_000)).containsOnly(2);
    assertThat(Arrays.copyOfRange(both, 1_000, 2_000)).containsOnly(1);
    assertThat(Arrays.copyOfRange(both, 2_000, 3_000)).containsOnly(2);
    assertThat(Arrays.copyOfRange(both, 3_000, 3_100)).containsOnly(1);
    other.close();
  }

  @Test
  void who_writes_behind_what_another_mount_has_appended_keeps_it() throws IOException {
    on.write(0, filled(100, 1));
    on.file.flush();
    VolumeFile other = on.openElsewhere();
    append(other, 100, filled(100, 2));
    on.advance(Duration.ofSeconds(2));
    on.write(200, filled(100, 3));
    on.file.flush();
    assertThat(Arrays.copyOfRange(on.read(on.open(), 0, 300), 100, 200)).containsOnly(2);
    other.close();
  }

  @Test
  void a_hole_in_a_hole_writes_nothing() throws IOException {
    on.write(1 << 20, filled(10, 1));
    on.file.flush();
    on.device.forget();
    on.file.punchHole(100, 1000);
    assertThat(on.device.entries()).isEmpty();
  }

  // ---- several writers ----

  @Test
  void a_commit_has_its_turn_however_many_other_mounts_are_faster() throws IOException {
    on.write(0, filled(6_000, 1));
    AtomicInteger faster = new AtomicInteger(30);
    on.meta.beforeChange =
        () -> {
          if (faster.getAndDecrement() > 0) {
            on.meta.truncate(INODE, 0); // another version, the same file
          }
        };
    on.file.flush();
    assertThat(on.read(on.open(), 0, 50_000)).isEqualTo(filled(6_000, 1));
  }

  @Test
  void a_commit_that_takes_several_requests_leaves_no_block_behind_the_end() throws IOException {
    int blocks = 50_001;
    BlockRange space = on.meta.reserve(INODE, "default", blocks, blocks, 0, 0).ranges().get(0);
    List<BlockRun> runs = new ArrayList<>();
    for (int i = 0; i < blocks; i++) {
      runs.add(new BlockRun(2L * i, 1, space.address() + i));
    }
    List<Long> lengths = new ArrayList<>();
    on.meta.beforeChange = () -> lengths.add(on.meta.attributes(INODE).length());
    long end = 2L * blocks * 4096;
    new VolumeBlockCommitter(
            on.store,
            INODE,
            new BlockMapCache(on.meta, INODE, on.freshness, Scheduler.SYSTEM, on.nanos::get),
            new BlockRunMap(),
            on.store.servedFiles().open(INODE))
        .run(
            new VolumeBlockCommitter.CommitInput(
                runs,
                new DirtyPages(),
                UncommittedVolumeWrites.NO_APPENDS,
                end,
                Timestamp.getDefaultInstance(),
                Timestamp.getDefaultInstance(),
                AttributesToCommit.NONE),
            on.pool,
            () -> {});
    assertThat(lengths).containsExactly(0L, runs.get(blocks - 2).end() * 4096);
    assertThat(on.meta.attributes(INODE).length()).isEqualTo(end);
  }
}
