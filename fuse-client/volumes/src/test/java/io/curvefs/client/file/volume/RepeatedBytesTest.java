package io.curvefs.client.file.volume;

import static io.curvefs.client.file.volume.VolumeFixture.INODE;
import static io.curvefs.client.file.volume.VolumeFixture.filled;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.client.file.AppendPart;
import io.curvefs.client.file.ServedData;
import io.curvefs.client.file.WriteKind;
import io.curvefs.proto.SetAttributes;
import io.curvefs.slice.FileSpans;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.RepetitionInfo;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Writes that repeat what their host was served. The tests play the part of the kernels. */
@Timeout(120)
class RepeatedBytesTest {
  private static final int LENGTH = 40 * 4096;

  private final VolumeFixture on = new VolumeFixture();

  @AfterEach
  void end() {
    on.close();
  }

  private byte[] readPages(VolumeFile file, int offset, int length) throws IOException {
    ByteBuffer pages = ByteBuffer.allocate(length);
    file.readPages(
        file.stream(0), offset, pages, file.withUncommitted(() -> on.meta.attributes(INODE)));
    return pages.array();
  }

  private static void writeBack(VolumeFile file, int offset, byte[] pages) throws IOException {
    file.write(offset, ByteBuffer.wrap(pages), WriteKind.MAPPED, file.failures());
  }

  private void create(int length) throws IOException {
    on.write(0, filled(length, 1));
    on.file.flush();
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void the_only_live_writer_overwrites_its_pages_in_place_without_a_read(boolean followsLostHost)
      throws IOException {
    create(LENGTH);
    on.intentStore.lostWriters.add(1L);
    VolumeFile file = followsLostHost ? on.openElsewhere() : on.file;
    file.served().start(ServedData.NO_PAGES);
    byte[] pages = readPages(file, 0, LENGTH);
    List<BlockRun> blocks = on.meta.blocksOf(INODE);
    on.device.forget();

    for (int round = 0; round < 3; round++) {
      pages[5_000 * round]++;
      writeBack(file, 0, pages);
      file.flush();
      on.advance(Duration.ofSeconds(3));
    }

    assertThat(on.device.reads()).isEmpty();
    assertThat(on.meta.blocksOf(INODE)).isEqualTo(blocks);
    on.assertHolds(pages);
  }

  @Test
  void a_second_writer_merges_adjacent_pages_in_one_transfer() throws IOException {
    create(LENGTH);
    VolumeFile other = on.openElsewhere();
    other.served().start(ServedData.NO_PAGES);
    byte[] pages = readPages(other, 0, LENGTH);
    pages[7]++;
    on.device.forget();

    writeBack(other, 0, pages);
    other.flush();

    assertThat(on.device.reads()).hasSize(1);
    assertThat(on.device.writes()).hasSize(1);
    on.assertHolds(pages);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void a_page_whose_copy_was_evicted_fails_only_if_another_mount_has_written_to_it(
      boolean isSamePage) throws IOException {
    create(2 * VolumeFixture.COPIED_BYTES_MAX);
    on.file.served().start(ServedData.NO_PAGES);
    byte[] page = Arrays.copyOf(readPages(on.file, 0, 2 * VolumeFixture.COPIED_BYTES_MAX), 4096);
    page[0]++;
    writeBack(on.file, 0, page);
    VolumeFile other = on.openElsewhere();
    int theirs = isSamePage ? 100 : 4096;
    other.write(theirs, ByteBuffer.wrap(filled(1, 9)));
    other.flush();

    long version = on.meta.attributes(INODE).dataVersion();
    on.file.served().onChangedElsewhere(FileSpans.of(theirs, theirs + 1), version, true);

    if (isSamePage) {
      assertThatThrownBy(on.file::flush).hasMessageContaining("was dropped");
    } else {
      on.file.flush();
    }
    byte[] expected = filled(8192, 1);
    expected[0] = (byte) (isSamePage ? 1 : 2);
    expected[theirs] = 9;
    on.assertHolds(expected);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void an_evicted_copy_needs_no_notice_to_tell_whether_its_page_has_changed(boolean isSamePage)
      throws IOException {
    create(2 * VolumeFixture.COPIED_BYTES_MAX);
    on.file.served().start(ServedData.NO_PAGES);
    byte[] page = Arrays.copyOf(readPages(on.file, 0, 2 * VolumeFixture.COPIED_BYTES_MAX), 4096);
    for (int i = 0; i < 2; i++) { // the second base is the first write, which is not committed
      page[0]++;
      writeBack(on.file, 0, page);
      readPages(on.file, 4096, 2 * VolumeFixture.COPIED_BYTES_MAX - 4096);
    }
    VolumeFile other = on.openElsewhere();
    int theirs = isSamePage ? 100 : 4096;
    other.write(theirs, ByteBuffer.wrap(filled(1, 9)));
    other.flush();

    if (isSamePage) {
      assertThatThrownBy(on.file::flush).hasMessageContaining("was dropped");
    } else {
      on.file.flush();
    }
    byte[] expected = filled(8192, 1);
    expected[0] = (byte) (isSamePage ? 1 : 3);
    expected[theirs] = 9;
    on.assertHolds(expected);
  }

  @Test
  void a_sole_writer_overwrites_a_page_whose_copy_was_evicted_in_place_without_a_read()
      throws IOException {
    create(2 * VolumeFixture.COPIED_BYTES_MAX);
    on.file.served().start(ServedData.NO_PAGES);
    byte[] page = Arrays.copyOf(readPages(on.file, 0, 2 * VolumeFixture.COPIED_BYTES_MAX), 4096);
    List<BlockRun> blocks = on.meta.blocksOf(INODE);
    on.device.forget();

    page[0]++;
    writeBack(on.file, 0, page);
    on.file.flush();

    assertThat(on.device.reads()).isEmpty();
    assertThat(on.meta.blocksOf(INODE)).isEqualTo(blocks);
    on.assertHolds(page);
  }

  @Test
  void adjacent_pages_whose_copies_were_evicted_are_checked_in_one_transfer() throws IOException {
    int length = 2 * VolumeFixture.COPIED_BYTES_MAX;
    create(length);
    on.file.served().start(ServedData.NO_PAGES);
    readPages(on.file, 0, length);
    VolumeFile other = on.openElsewhere();
    other.write(length - 4096, ByteBuffer.wrap(filled(4096, 9)));
    other.flush();
    on.write(length - 4096, filled(4096, 8));
    on.file.flush();
    on.advance(Duration.ofSeconds(20)); // the file no longer counts as shared
    List<BlockRun> blocks = on.meta.blocksOf(INODE);
    on.device.forget();

    writeBack(on.file, 0, filled(8 * 4096, 2));
    on.file.flush();

    assertThat(on.device.reads()).hasSize(1);
    assertThat(on.meta.blocksOf(INODE)).isEqualTo(blocks);
    on.assertHolds(filled(8 * 4096, 2));
  }

  @ParameterizedTest
  @ValueSource(ints = {0, 1, 2})
  void a_write_during_a_read_spoils_only_the_base_of_its_own_page(int page) throws IOException {
    create(3 * 4096);
    ServedBytes served = (ServedBytes) on.file.served();
    served.start(ServedData.NO_PAGES);
    long version = on.meta.attributes(INODE).dataVersion();
    ServedBytes.PageRead read = served.beginRead(0, 3 * 4096);
    on.write(4096 + 7, filled(1, 5));
    served.endRead(read, ByteBuffer.wrap(filled(3 * 4096, 1)), version);
    on.file.flush();
    byte[] expected = filled(3 * 4096, 1);
    expected[4096 + 7] = 5;
    int at = page * 4096;
    byte[] changed = Arrays.copyOfRange(expected, at, at + 4096);
    changed[0] = 2;
    writeBack(on.file, at, changed);
    VolumeFile other = on.openElsewhere();
    other.write(at + 100, ByteBuffer.wrap(filled(1, 9)));
    other.flush();
    expected[at + 100] = 9;

    version = on.meta.attributes(INODE).dataVersion();
    served.onChangedElsewhere(FileSpans.of(at + 100, at + 101), version, true);

    if (page == 1) {
      assertThatThrownBy(on.file::flush).hasMessageContaining("was dropped");
    } else {
      on.file.flush();
      expected[at] = 2;
    }
    on.assertHolds(expected);
  }

  @Test
  void a_mapped_page_does_not_repeat_an_append_that_has_moved() throws IOException {
    create(10);
    on.file.served().start(ServedData.NO_PAGES);
    byte[] page = Arrays.copyOf(readPages(on.file, 0, 4096), 15);
    on.file.append(10, ByteBuffer.wrap(filled(5, 3)), new AppendPart(false, 10), 0);
    VolumeFile other = on.openElsewhere();
    other.append(10, ByteBuffer.wrap(filled(5, 2)), AppendPart.WHOLE, 0);
    other.flush();
    Arrays.fill(page, 10, 15, (byte) 3);
    page[0] = 9;

    writeBack(on.file, 0, page);
    on.file.flush();

    on.assertHolds(new byte[] {9, 1, 1, 1, 1, 1, 1, 1, 1, 1, 2, 2, 2, 2, 2, 3, 3, 3, 3, 3});
  }

  @RepeatedTest(10)
  void three_mounts_keep_their_own_bytes_of_shared_pages(RepetitionInfo repetition)
      throws IOException {
    Random random = new Random(repetition.getCurrentRepetition());
    create(LENGTH);
    on.intents.endIdle();
    byte[] expected = filled(LENGTH, 1);
    List<VolumeFile> files = List.of(on.file, on.openElsewhere(), on.openElsewhere());
    byte[][] views = new byte[3][];
    for (int mount = 0; mount < 3; mount++) {
      files.get(mount).served().start(ServedData.NO_PAGES);
      views[mount] = readPages(files.get(mount), 0, LENGTH);
    }

    for (int step = 0; step < 80; step++) {
      int mount = random.nextInt(3);
      VolumeFile file = files.get(mount);
      int from = random.nextInt(39) * 4096;
      int to = from + (1 + random.nextInt((LENGTH - from) / 4096)) * 4096;
      for (int at = from; at < to; at += 1 + random.nextInt(50)) {
        if (at % 3 == mount) {
          expected[at] = views[mount][at] = (byte) random.nextInt(3);
        }
      }
      writeBack(file, from, Arrays.copyOfRange(views[mount], from, to));
      switch (random.nextInt(4)) {
        case 0 -> file.flush();
        case 1 -> views[mount] = readPages(file, 0, LENGTH);
        case 2 -> on.advance(Duration.ofSeconds(random.nextInt(12)));
        default -> {}
      }
    }
    for (VolumeFile file : files) {
      file.flush();
    }

    on.assertHolds(expected);
  }

  @RepeatedTest(20)
  void one_mount_reads_what_it_has_written_whatever_it_repeats(RepetitionInfo repetition)
      throws IOException {
    Random random = new Random(repetition.getCurrentRepetition());
    VolumeFile file = on.file;
    file.served().start(ServedData.NO_PAGES);
    byte[] expected = new byte[0];

    for (int step = 0; step < 80; step++) {
      int at = random.nextBoolean() ? random.nextInt(LENGTH) : random.nextInt(40) * 4096;
      byte[] data = new byte[List.of(1, 100, 4096, 8192, 70_000).get(random.nextInt(5))];
      for (int i = 0; i < data.length; i++) {
        data[i] = (byte) (random.nextInt(20) / 19);
      }
      int action = random.nextInt(10);
      if (action == 0) {
        int length = at;
        file.setAttributes(
            SetAttributes.newBuilder().setLength(length),
            () -> {
              on.meta.truncate(INODE, length);
              return on.meta.attributes(INODE);
            });
        expected = Arrays.copyOf(expected, length);
      } else if (action == 1) {
        file.punchHole(at, data.length);
        Arrays.fill(
            expected,
            Math.min(at, expected.length),
            Math.min(at + data.length, expected.length),
            (byte) 0);
      } else if (action == 2) {
        file.flush();
      } else if (action == 3) {
        readPages(file, at / 4096 * 4096, 16 * 4096);
      } else if (action == 4) {
        file.served()
            .onEndsAt(on.meta.attributes(INODE).length(), on.meta.attributes(INODE).dataVersion());
      } else {
        if (action == 5) {
          at = expected.length;
          file.append(at, ByteBuffer.wrap(data), new AppendPart(false, at), 0);
        } else {
          file.write(
              at,
              ByteBuffer.wrap(data),
              List.of(WriteKind.PLAIN, WriteKind.REWRITE, WriteKind.MAPPED).get(random.nextInt(3)),
              0);
        }
        expected = Arrays.copyOf(expected, Math.max(expected.length, at + data.length));
        System.arraycopy(data, 0, expected, at, data.length);
      }
      assertThat(Arrays.mismatch(on.read(file, 0, 4 << 20), expected))
          .as("step " + step)
          .isEqualTo(-1);
    }

    file.flush();
    on.assertHolds(expected);
  }
}
