package io.curvefs.client.file.volume;

import static io.curvefs.client.file.volume.VolumeFixture.INODE;
import static io.curvefs.client.file.volume.VolumeFixture.filled;
import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatNoException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.client.file.AppendPart;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.SessionId;
import io.curvefs.proto.SetAttributes;
import io.curvefs.slice.FileSpans;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.RepetitionInfo;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Mounts that write to the same blocks of a file, or append to it. */
@Timeout(120)
class SharedBlockTest {
  private final VolumeFixture on = new VolumeFixture();

  @AfterEach
  void end() {
    on.close();
  }

  private static void writeAndFlush(VolumeFile file, long offset, byte[] bytes) throws IOException {
    file.write(offset, ByteBuffer.wrap(bytes));
    file.flush();
  }

  private void append(VolumeFile file, byte[] bytes) throws IOException {
    append(file, bytes, new AppendPart(false, 0));
  }

  private void append(VolumeFile file, byte[] bytes, AppendPart part) throws IOException {
    long end = file.withUncommitted(() -> on.meta.attributes(INODE)).length();
    file.append(end, ByteBuffer.wrap(bytes), part, file.failures());
  }

  private void append(VolumeFile file, String text) throws IOException {
    append(file, text.getBytes(US_ASCII));
  }

  private void appendAndFlush(VolumeFile file, String text) throws IOException {
    append(file, text);
    file.flush();
  }

  private void beforeNextCommit(ThrowingCallable action) {
    on.meta.beforeChange =
        () -> {
          on.meta.beforeChange = () -> {};
          assertThatNoException().isThrownBy(action);
        };
  }

  private static void assertIsOutOfSpace(ThrowingCallable call) {
    assertThatThrownBy(call)
        .isInstanceOfSatisfying(
            ErrorCodeException.class, e -> assertThat(e.errorCode()).isEqualTo(ErrorCode.ENOSPC));
  }

  private void setLength(VolumeFile file, long length) throws IOException {
    file.setAttributes(
        SetAttributes.newBuilder().setLength(length),
        () -> {
          on.meta.truncate(INODE, length);
          return on.meta.attributes(INODE);
        });
  }

  private String text() throws IOException {
    return new String(on.read(on.open(), 0, 1 << 20), US_ASCII);
  }

  // ---- parts of blocks ----

  @Test
  void a_sole_writer_changes_parts_of_blocks_in_place() throws IOException {
    writeAndFlush(on.file, 0, filled(10_000, 1));
    List<BlockRun> blocks = on.meta.blocksOf(INODE);
    writeAndFlush(on.file, 5_000, filled(10, 2));
    setLength(on.file, 9_000);
    appendAndFlush(on.file, "line");
    on.intents.endIdle();
    on.advance(Duration.ofSeconds(5));
    writeAndFlush(on.file, 100, filled(10, 2));

    assertThat(on.meta.blocksOf(INODE)).isEqualTo(blocks);
  }

  @Test
  void a_second_writer_overwrites_whole_blocks_in_place_and_copies_the_others() throws IOException {
    writeAndFlush(on.file, 0, filled(4 * 4096, 1));
    on.intents.endIdle();
    writeAndFlush(on.file, 0, filled(4 * 4096, 1));
    BlockRun before = on.meta.blocksOf(INODE).get(0);
    on.device.forget();
    writeAndFlush(on.openElsewhere(), 4096, filled(2 * 4096 + 10, 2));

    BlockRunMap after = BlockRunMap.of(on.meta.blocksOf(INODE));
    assertThat(after.within(0, 3)).containsExactly(before.part(0, 3));
    assertThat(after.at(3)).isNotEqualTo(before.part(3, 4));
    assertThat(on.device.reads()).hasSize(1);
    byte[] expected = filled(4 * 4096, 1);
    Arrays.fill(expected, 4096, 3 * 4096 + 10, (byte) 2);
    on.assertHolds(expected);
  }

  @Test
  void the_next_writer_is_the_sole_one_once_the_intents_of_the_first_have_ended()
      throws IOException {
    writeAndFlush(on.file, 0, filled(4096, 1));
    List<BlockRun> blocks = on.meta.blocksOf(INODE);
    on.intents.endIdle();
    writeAndFlush(on.openElsewhere(), 100, filled(10, 2));

    assertThat(on.meta.blocksOf(INODE)).isEqualTo(blocks);
  }

  @Test
  void a_merge_of_many_scattered_blocks_takes_few_log_entries_even_if_it_is_repeated()
      throws IOException {
    int blocks = 2048;
    byte[] expected = filled(2 * blocks * 4096, 1);
    writeAndFlush(on.file, 0, expected);
    VolumeFile second = on.openElsewhere();
    on.pool.releaseSpare(true);
    for (int at = 0; at < expected.length; at += 2 * 4096) {
      second.write(at, ByteBuffer.wrap(filled(1, 2)));
      expected[at] = 2;
    }
    beforeNextCommit(
        () -> {
          writeAndFlush(on.file, 1, filled(1, 3));
          on.intentStore.session = new SessionId(2); // as if the intents had become idle
          on.intentStore.requests.set(0);
        });
    expected[1] = 3;
    on.meta.takeRequests();

    second.flush();

    assertThat(on.meta.takeRequests()).containsOnlyOnce("RESERVE");
    assertThat(on.intentStore.requests).hasValueLessThan(blocks / 100);
    on.assertHolds(expected);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void the_writer_that_commits_second_keeps_the_bytes_of_the_first(boolean isSoleWriter)
      throws IOException {
    writeAndFlush(on.file, 0, filled(4096, 1));
    VolumeFile second = isSoleWriter ? on.file : on.openElsewhere();
    writeAndFlush(second, 0, filled(4096, 1)); // with the announcement
    VolumeFile first = isSoleWriter ? on.openElsewhere() : on.open();
    beforeNextCommit(() -> writeAndFlush(first, 0, filled(100, 2)));
    writeAndFlush(second, 100, filled(100, 3));

    byte[] expected = filled(4096, 1);
    Arrays.fill(expected, 0, 100, (byte) 2);
    Arrays.fill(expected, 100, 200, (byte) 3);
    on.assertHolds(expected);
  }

  @Test
  void a_whole_block_is_written_again_if_another_mount_has_replaced_it() throws IOException {
    writeAndFlush(on.file, 0, filled(8192, 1));
    writeAndFlush(on.file, 0, filled(8192, 1)); // with the announcement
    beforeNextCommit(() -> writeAndFlush(on.openElsewhere(), 0, filled(100, 2)));
    writeAndFlush(on.file, 0, filled(4096, 3));

    on.assertHolds(filled(4096, 3));
  }

  @Test
  void a_conflict_in_other_blocks_costs_no_write() throws IOException {
    writeAndFlush(on.file, 0, filled(8192, 1));
    VolumeFile other = on.openElsewhere();
    writeAndFlush(other, 0, filled(10, 2)); // with the announcement
    beforeNextCommit(
        () -> {
          on.meta.truncate(INODE, 8192); // another version, the same file
          on.device.forget();
        });
    writeAndFlush(other, 10, filled(10, 2));

    assertThat(on.device.writes()).isEmpty();
    on.assertHolds(filled(20, 2));
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void many_blocks_are_merged_again_only_if_another_mount_has_written_to_them(boolean isAmongThem)
      throws IOException {
    byte[] expected = filled(101 * 4096, 1);
    writeAndFlush(on.file, 0, expected);
    VolumeFile other = on.openElsewhere();
    writeAndFlush(other, 0, filled(10, 1)); // with the announcement
    for (int at = 0; at < 100 * 4096; at += 4096) {
      other.write(at, ByteBuffer.wrap(filled(10, 2)));
      Arrays.fill(expected, at, at + 10, (byte) 2);
    }
    int theirs = (isAmongThem ? 50 : 100) * 4096 + 100;
    Arrays.fill(expected, theirs, theirs + 10, (byte) 3);
    on.meta.changedByOthers = FileSpans.of(theirs, theirs + 10);
    beforeNextCommit(
        () -> {
          writeAndFlush(on.open(), theirs, filled(10, 3));
          on.device.forget();
        });
    other.flush();

    assertThat(on.device.reads()).hasSize(isAmongThem ? 2 : 0);
    on.assertHolds(expected);
  }

  @Test
  void only_the_sole_writer_changes_a_part_of_a_block_on_a_full_volume() throws IOException {
    writeAndFlush(on.file, 0, filled(4096, 1));
    on.meta.grow(-200_000);
    on.pool.releaseSpare(true);
    VolumeFile second = on.openElsewhere();

    assertIsOutOfSpace(() -> writeAndFlush(second, 0, filled(100, 2)));
    on.assertHolds(filled(4096, 1));

    on.intents.endIdle();
    second.flush();

    byte[] expected = filled(4096, 1);
    Arrays.fill(expected, 0, 100, (byte) 2);
    on.assertHolds(expected);
  }

  @Test
  void a_lost_host_prevents_only_appends_on_a_full_volume() throws IOException {
    writeAndFlush(on.file, 0, filled(5_000, 1));
    on.intentStore.lostWriters.add(1L);
    on.meta.grow(-200_000);
    on.pool.releaseSpare(true);
    VolumeFile successor = on.openElsewhere();

    writeAndFlush(successor, 4_000, filled(512, 2));
    setLength(successor, 6_000);
    assertIsOutOfSpace(() -> appendAndFlush(successor, "line"));

    byte[] expected = Arrays.copyOf(filled(5_000, 1), 6_000);
    Arrays.fill(expected, 4_000, 4_512, (byte) 2);
    on.assertHolds(expected);
    on.meta.grow(200_000);
    successor.flush();
  }

  @Test
  void a_second_appender_gets_an_error_on_a_full_volume_and_keeps_its_line() throws IOException {
    appendAndFlush(on.file, "one ");
    VolumeFile second = on.openElsewhere();
    append(second, "three ");
    on.meta.grow(-200_000);
    on.pool.releaseSpare(true);

    assertIsOutOfSpace(second::flush);
    appendAndFlush(on.file, "two ");
    on.meta.grow(200_000);
    second.flush();

    assertThat(text()).isEqualTo("one two three ");
  }

  @Test
  void only_the_sole_writer_extends_a_file_with_a_truncation_on_a_full_volume() throws IOException {
    writeAndFlush(on.file, 0, filled(100, 1));
    on.meta.grow(-200_000);
    on.pool.releaseSpare(true);
    on.device.forget();

    assertIsOutOfSpace(() -> setLength(on.openElsewhere(), 200));
    assertThat(on.device.writes()).isEmpty();

    setLength(on.file, 200);
    on.assertHolds(Arrays.copyOf(filled(100, 1), 200));
  }

  @Test
  void a_whole_block_is_not_overwritten_under_a_sole_writer_that_may_have_read_it()
      throws IOException {
    writeAndFlush(on.file, 0, filled(4096, 1));
    BlockRun old = on.meta.blocksOf(INODE).get(0);
    ByteBuffer stale = ByteBuffer.wrap(filled(4096, 1));

    writeAndFlush(on.openElsewhere(), 0, filled(4096, 2));
    // The sole writer's transfer, with the bytes that it had read around its own.
    on.devices.write(old.range(), BounceBuffer.of(4096).put(0, stale, 0, 4096), copy -> {});

    on.assertHolds(filled(4096, 2));
  }

  @Test
  void a_writer_of_whole_blocks_declares_its_first_part_once() throws IOException {
    writeAndFlush(on.file, 0, filled(8192, 1));
    on.intents.endIdle();
    writeAndFlush(on.file, 0, filled(4096, 2));
    List<BlockRun> blocks = on.meta.blocksOf(INODE);
    on.intentStore.requests.set(0);

    for (int at : new int[] {10, 5_000}) {
      writeAndFlush(on.file, at, filled(10, 3));
      writeAndFlush(on.file, 0, filled(4096, 2));
    }

    assertThat(on.intentStore.requests).hasValue(1);
    assertThat(on.meta.blocksOf(INODE)).isEqualTo(blocks);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void an_allocation_keeps_what_another_mount_writes_to_the_hole(boolean isBeforeWriteOut)
      throws IOException {
    VolumeFile other = on.openElsewhere();
    on.file.fillHole(0, ByteBuffer.allocate(3 * 4096), 0);
    if (isBeforeWriteOut) {
      writeAndFlush(other, 4000, filled(5_000, 2));
    } else {
      beforeNextCommit(() -> writeAndFlush(other, 4000, filled(5_000, 2)));
    }

    on.file.flush();

    byte[] expected = new byte[3 * 4096];
    Arrays.fill(expected, 4000, 9_000, (byte) 2);
    on.assertHolds(expected);
  }

  // ---- appends ----

  @Test
  void a_sole_appender_reads_its_lines_without_a_commit_and_commits_them_once() throws IOException {
    appendAndFlush(on.file, "one ");
    on.meta.takeRequests();
    on.advance(Duration.ofSeconds(5));
    append(on.file, "two ");
    assertThat(on.read(on.file, 0, 100)).asString(US_ASCII).isEqualTo("one two ");
    assertThat(on.meta.takeRequests()).isEmpty();
    on.file.flush();
    assertThat(on.meta.takeRequests()).containsExactly("COMMIT");
  }

  @Test
  void an_append_follows_the_lines_that_were_committed_first() throws IOException {
    appendAndFlush(on.file, "one ");
    VolumeFile other = on.openElsewhere();
    append(on.file, "four ");
    appendAndFlush(other, "two ");
    beforeNextCommit(() -> appendAndFlush(other, "three "));
    on.file.flush();

    assertThat(text()).isEqualTo("one two three four ");
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void only_a_shared_log_is_committed_in_small_steps(boolean isShared) throws IOException {
    if (isShared) {
      on.store.sharedFiles().add(INODE);
    }
    for (int i = 0; i < 5; i++) {
      append(on.file, filled(1 << 19, 1));
    }

    assertThat(on.meta.attributes(INODE).length()).isEqualTo(isShared ? 2 << 20 : 0);
    on.file.flush();
    on.assertHolds(filled(5 << 19, 1));
  }

  @Test
  void a_small_step_does_not_divide_a_write() throws IOException {
    on.store.sharedFiles().add(INODE);
    append(on.file, filled(1 << 19, 1));
    append(on.file, filled(1 << 19, 2), new AppendPart(true, 0));
    on.file.setAppending(true);
    append(on.file, filled(100, 2));
    on.file.setAppending(false);

    assertThat(on.meta.attributes(INODE).length()).isEqualTo(1 << 19);
    on.file.flush();
  }

  @Test
  void a_mount_with_an_outdated_length_does_not_become_the_sole_writer() throws IOException {
    appendAndFlush(on.file, "one ");
    VolumeFile other = on.openElsewhere();
    append(other, "three ");
    appendAndFlush(on.file, "two ");
    on.intents.endIdle();
    other.flush();

    assertThat(text()).isEqualTo("one two three ");
  }

  @Test
  void a_sole_writer_stays_that_until_it_has_committed() throws IOException {
    appendAndFlush(on.file, "one ");
    beforeNextCommit(
        () -> {
          on.intents.endIdle();
          assertThat(on.intentStore.blocks()).isPositive();
        });
    appendAndFlush(on.file, "two ");
    on.intents.endIdle();

    assertThat(on.intentStore.blocks()).isZero();
  }

  @Test
  void a_reader_sees_its_own_lines_after_those_of_another_mount() throws IOException {
    append(on.file, "mine ");
    appendAndFlush(on.openElsewhere(), "theirs ");

    assertThat(on.read(on.file, 0, 100)).asString(US_ASCII).isEqualTo("theirs mine ");
  }

  @Test
  void the_length_includes_own_lines_after_those_of_another_mount() throws IOException {
    append(on.file, "mine ");
    appendAndFlush(on.openElsewhere(), "theirs ");

    assertThat(on.file.withAllAppends(() -> on.meta.attributes(INODE)).length()).isEqualTo(12);
    on.file.flush();
    assertThat(on.file.withAllAppends(() -> on.meta.attributes(INODE)).length()).isEqualTo(12);
  }

  @Test
  void a_background_commit_leaves_out_a_write_whose_rest_is_outstanding() throws IOException {
    append(on.file, "one ");
    append(on.file, "thr".getBytes(US_ASCII), new AppendPart(true, 0));
    on.file.setAppending(true);
    on.file.writes.flushOlderThan(Duration.ZERO);
    on.await(() -> on.meta.attributes(INODE).length() > 0);
    appendAndFlush(on.openElsewhere(), "two ");
    append(on.file, "ee ");
    on.file.setAppending(false);
    on.file.flush();

    assertThat(text()).isEqualTo("one two three ");
  }

  @Test
  void a_flush_includes_a_write_that_could_have_continued() throws IOException {
    append(on.file, "one ".getBytes(US_ASCII), new AppendPart(true, 0));
    on.file.flush();

    assertThat(text()).isEqualTo("one ");
  }

  @Test
  void appends_follow_a_truncation_by_another_mount() throws IOException {
    appendAndFlush(on.file, "x".repeat(70_000));
    append(on.file, "line");
    on.meta.truncate(INODE, 0);
    on.file.flush();

    assertThat(text()).isEqualTo("line");
  }

  @Test
  void only_the_appends_move_and_not_the_writes_before_them() throws IOException {
    appendAndFlush(on.file, "head ");
    on.write(0, "HEAD".getBytes(US_ASCII));
    append(on.file, "mine ");
    appendAndFlush(on.openElsewhere(), "theirs ");
    on.file.flush();

    assertThat(text()).isEqualTo("HEAD theirs mine ");
  }

  @Test
  void a_write_over_uncommitted_appends_does_not_move_with_them() throws IOException {
    append(on.file, "mine ");
    appendAndFlush(on.openElsewhere(), "theirs ");
    writeAndFlush(on.file, 0, "T".getBytes(US_ASCII));

    assertThat(text()).isEqualTo("Theirs mine ");
  }

  @Test
  void an_append_whose_commit_got_no_answer_appears_once() throws IOException {
    append(on.file, "one ");
    on.meta.losesAnswers = true;
    on.flushFails();
    on.meta.losesAnswers = false;
    append(on.file, "three ");
    appendAndFlush(on.openElsewhere(), "two ");
    on.file.flush();

    assertThat(text()).isEqualTo("one two three ");
  }

  @Test
  void an_append_whose_commit_arrives_during_its_retry_appears_once() throws IOException {
    appendAndFlush(on.file, "one ");
    append(on.file, "two ");
    on.meta.delaysCommits = true;
    on.flushFails();
    on.meta.delaysCommits = false;
    append(on.file, "three ");
    beforeNextCommit(on.meta::applyDelayedCommit);
    on.file.flush();

    assertThat(text()).isEqualTo("one two three ");
  }

  @Test
  void an_append_that_is_too_long_for_a_full_volume_gets_its_last_blocks() throws IOException {
    on.meta.grow(37 - 100_000);
    ByteBuffer bytes = ByteBuffer.wrap(filled(1 << 20, 1));
    assertThatThrownBy(() -> on.file.append(0, bytes, AppendPart.WHOLE, 0))
        .isInstanceOfSatisfying(
            ErrorCodeException.class, e -> assertThat(e.errorCode()).isEqualTo(ErrorCode.ENOSPC));
    assertThat(bytes.position()).isEqualTo(37 * 4096);
    on.file.flush();
    on.assertHolds(filled(37 * 4096, 1));
  }

  @RepeatedTest(10)
  void a_log_has_the_records_of_three_mounts_in_the_order_of_their_flushes(
      RepetitionInfo repetition) throws IOException {
    Random random = new Random(repetition.getCurrentRepetition());
    List<VolumeFile> files = List.of(on.file, on.openElsewhere(), on.openElsewhere());
    List<ByteArrayOutputStream> unflushed =
        files.stream().map(file -> new ByteArrayOutputStream()).toList();
    ByteArrayOutputStream expected = new ByteArrayOutputStream();
    for (int step = 0; step < 60; step++) {
      int mount = step < 57 ? random.nextInt(3) : step - 57;
      byte[] record =
          new byte[List.of(1, 100, 4096, 5_000, 65_536, 150_000).get(random.nextInt(6))];
      random.nextBytes(record);
      append(files.get(mount), record);
      unflushed.get(mount).write(record);
      if (step >= 57 || random.nextBoolean()) {
        files.get(mount).flush();
        unflushed.get(mount).writeTo(expected);
        unflushed.get(mount).reset();
      }
      on.advance(Duration.ofSeconds(random.nextInt(8)));
    }

    assertThat(on.meta.attributes(INODE).length()).isEqualTo(expected.size());
    on.assertHolds(expected.toByteArray());
    on.advance(Duration.ofMinutes(1));
    on.pool.releaseAbandoned();
    on.await( // nothing is returned during a reservation in the background
        () -> {
          on.pool.releaseSpare(true);
          return on.meta.reservedBlocks() == 0;
        });
  }
}
