package io.curvefs.space.format;

import static io.curvefs.space.format.VolumeHeaderCodecTest.HEADER;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.DeviceRange;
import io.curvefs.space.device.fault.FaultyDevice;
import io.curvefs.space.device.fault.PowerCutDevice;
import io.curvefs.space.device.fault.PowerCutDevice.Unflushed;
import io.curvefs.space.device.fault.RecordingDevice;
import io.curvefs.space.device.fault.RecordingDevice.Entry;
import io.curvefs.space.device.testing.Blocks;
import io.curvefs.space.device.testing.MemoryDevice;
import io.curvefs.space.format.VolumeHeaderOperations.OverwriteMode;
import io.curvefs.space.format.VolumeRejectedException.Reason;
import io.curvefs.testing.TestSeed;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.UUID;
import java.util.zip.CRC32C;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

class VolumeHeaderOperationsTest {
  private static final int BLOCK = BlockDevice.BLOCK_BYTES;
  private static final VolumeIdentity EXPECTED = HEADER.identity();
  private static final UUID OTHER = UUID.fromString("ffffffff-0000-0000-0000-000000000001");

  private final MemoryDevice memory = new MemoryDevice(HEADER.deviceBytes());
  private final RecordingDevice device = new RecordingDevice(memory);

  private void format() throws IOException {
    VolumeHeaderOperations.format(device, HEADER, OverwriteMode.REFUSED);
    device.forget();
  }

  private static void refused(Reason reason, ThrowingCallable call, String... words) {
    assertThatThrownBy(call)
        .isInstanceOfSatisfying(
            VolumeRejectedException.class,
            refusal -> assertThat(refusal.reason()).isEqualTo(reason))
        .hasMessageContainingAll(words);
  }

  private void damage(long offset) throws IOException {
    ByteBuffer block = Blocks.read(memory, offset, BLOCK);
    memory.write(block.put(100, (byte) (block.get(100) ^ 1)), offset);
  }

  @Test
  void a_formatted_device_is_recognised() throws IOException {
    assertThat(VolumeHeaderOperations.readHeader(device)).isEmpty();
    assertThat(VolumeHeaderOperations.format(device, HEADER, OverwriteMode.REFUSED))
        .isEqualTo(HEADER);
    assertThat(VolumeHeaderOperations.check(device, EXPECTED)).isEqualTo(HEADER);
    assertThat(VolumeHeaderOperations.readHeader(device)).contains(HEADER);
  }

  @Test
  void a_wiped_device_looks_unused() throws IOException {
    format();
    VolumeHeaderOperations.wipe(device);
    assertThat(device.entries()).endsWith(new Entry.Flushed());
    assertThat(VolumeHeaderOperations.readHeader(device)).isEmpty();
    refused(
        Reason.NOT_FORMATTED,
        () -> VolumeHeaderOperations.check(device, EXPECTED),
        "no volume header");
    VolumeHeaderOperations.wipe(device);
    VolumeHeaderOperations.format(device, HEADER, OverwriteMode.REFUSED);
  }

  @Test
  void the_second_copy_is_durable_before_the_first_is_written() throws IOException {
    VolumeHeaderOperations.format(device, HEADER, OverwriteMode.REFUSED);
    assertThat(device.entries())
        .endsWith(
            new Entry.Written(new DeviceRange(512 << 10, BLOCK)),
            new Entry.Flushed(),
            new Entry.Written(new DeviceRange(0, BLOCK)),
            new Entry.Flushed());
    assertThat(device.writes()).hasSize(2);
  }

  @Test
  void a_check_of_a_whole_volume_writes_nothing() throws IOException {
    format();
    VolumeHeaderOperations.check(device, EXPECTED);
    assertThat(device.writes()).isEmpty();
  }

  @Test
  void a_volume_is_formatted_again_by_force_only() throws IOException {
    format();
    refused(
        Reason.ALREADY_FORMATTED,
        () -> VolumeHeaderOperations.format(device, HEADER, OverwriteMode.REFUSED),
        HEADER.fileSystem().toString(),
        "volume 3",
        "--force");
    VolumeHeader again =
        VolumeHeaderOperations.format(device, HEADER.withGeneration(1), OverwriteMode.FORCED);
    assertThat(again.generation()).isEqualTo(6);
    assertThat(VolumeHeaderOperations.check(device, EXPECTED)).isEqualTo(again);
  }

  @ParameterizedTest
  @ValueSource(longs = {0, 4096, 512 << 10, (1 << 20) - 4096})
  void a_device_with_something_else_is_formatted_by_force_only(long offset) throws IOException {
    memory.write(Blocks.random(BLOCK, 1), offset);
    refused(
        Reason.LOOKS_USED,
        () -> VolumeHeaderOperations.format(device, HEADER, OverwriteMode.REFUSED),
        "looks used",
        "--force");
    VolumeHeaderOperations.format(device, HEADER, OverwriteMode.FORCED);
    assertThat(VolumeHeaderOperations.check(device, EXPECTED)).isEqualTo(HEADER);
  }

  @Test
  void what_lies_behind_the_first_mebibyte_is_nobodys_business() throws IOException {
    memory.write(Blocks.random(BLOCK, 1), 1 << 20);
    VolumeHeaderOperations.format(device, HEADER, OverwriteMode.REFUSED);
  }

  @Test
  void a_device_must_have_the_size_that_its_header_says() {
    refused(
        Reason.TOO_SMALL,
        () ->
            VolumeHeaderOperations.format(new MemoryDevice(1 << 20), HEADER, OverwriteMode.REFUSED),
        "too small");
  }

  @Test
  void another_device_is_refused() throws IOException {
    refused(
        Reason.NOT_FORMATTED,
        () -> VolumeHeaderOperations.check(device, EXPECTED),
        "no volume header",
        EXPECTED.toString(),
        "right device");
    format();
    for (VolumeIdentity other :
        List.of(
            new VolumeIdentity(OTHER, HEADER.number(), HEADER.volume()),
            new VolumeIdentity(HEADER.fileSystem(), 4, HEADER.volume()),
            new VolumeIdentity(HEADER.fileSystem(), HEADER.number(), OTHER))) {
      refused(
          Reason.OTHER_VOLUME,
          () -> VolumeHeaderOperations.check(device, other),
          device.name(),
          "is " + EXPECTED + ", not " + other,
          "right device");
    }
  }

  @Test
  void a_shrunk_device_is_refused() throws IOException {
    format();
    memory.resize(HEADER.deviceBytes() - BLOCK);
    device.refreshSize();
    refused(
        Reason.SHRUNK,
        () -> VolumeHeaderOperations.check(device, EXPECTED),
        "shrunk",
        "previous size");
  }

  @Test
  void a_host_that_does_not_see_yet_that_a_device_has_grown_is_told_what_to_do()
      throws IOException {
    format();
    memory.write(VolumeHeaderCodec.encode(HEADER.grown(2 * HEADER.deviceBytes())), 0);
    refused(
        Reason.SHRUNK, () -> VolumeHeaderOperations.check(device, EXPECTED), "expanded", "rescan");
    assertThatThrownBy(() -> device.write(ByteBuffer.allocateDirect(BLOCK), device.size()))
        .isInstanceOf(IOException.class)
        .hasMessageContainingAll("enlarged", "rescan");
  }

  @Test
  void a_volume_that_another_host_has_expanded_is_still_recognised() throws IOException {
    format();
    memory.write(VolumeHeaderCodec.encode(HEADER.grown(2 * HEADER.deviceBytes())), 0);
    VolumeHeaderOperations.verifierFor(EXPECTED).verify(device);
  }

  @ParameterizedTest
  @ValueSource(longs = {0, 512 << 10})
  void a_damaged_copy_is_repaired_from_the_other(long offset) throws IOException {
    format();
    damage(offset);
    assertThat(VolumeHeaderOperations.check(device, EXPECTED)).isEqualTo(HEADER);
    assertThat(device.writes()).containsExactly(new DeviceRange(offset, BLOCK));
    damage(offset == 0 ? 512 << 10 : 0);
    assertThat(VolumeHeaderOperations.check(device, EXPECTED)).isEqualTo(HEADER);
  }

  @Test
  void two_damaged_copies_are_refused() throws IOException {
    format();
    damage(0);
    damage(512 << 10);
    refused(
        Reason.DAMAGED,
        () -> VolumeHeaderOperations.check(device, EXPECTED),
        "both of its headers are damaged");
    refused(
        Reason.LOOKS_USED,
        () -> VolumeHeaderOperations.format(device, HEADER, OverwriteMode.REFUSED),
        "--force");
  }

  @Test
  void a_newer_format_is_refused_and_not_repaired() throws IOException {
    format();
    ByteBuffer newer = VolumeHeaderCodec.encode(HEADER).putInt(8, 2);
    CRC32C checksum = new CRC32C();
    checksum.update(newer.duplicate().position(0).limit(4092));
    memory.write(newer.putInt(4092, (int) checksum.getValue()), 512 << 10);
    refused(Reason.NEWER_FORMAT, () -> VolumeHeaderOperations.check(device, EXPECTED), "format 2");
    assertThat(device.writes()).isEmpty();
  }

  @Test
  void a_grown_device_is_taken_over() throws IOException {
    format();
    assertThat(VolumeHeaderOperations.grow(device, EXPECTED)).isEqualTo(HEADER);
    memory.resize(2 * HEADER.deviceBytes());
    VolumeHeader grown = VolumeHeaderOperations.grow(device, EXPECTED);
    assertThat(grown).isEqualTo(HEADER.grown(2 * HEADER.deviceBytes()));
    assertThat(VolumeHeaderOperations.check(device, EXPECTED)).isEqualTo(grown);
    assertThat(VolumeHeaderOperations.grow(device, EXPECTED)).isEqualTo(grown);
  }

  /** Formatting and growing are two writes and two flushes each. */
  @ParameterizedTest
  @EnumSource(Unflushed.class)
  @Tag("extended")
  void a_power_cut_at_any_moment_leaves_the_old_header_or_the_new_one(Unflushed fate)
      throws IOException {
    for (long seed : TestSeed.range(20)) {
      for (int moment = 0; moment <= 4; moment++) {
        cutWhileFormatting(fate, moment, seed);
        cutWhileGrowing(fate, moment, seed);
      }
    }
  }

  private static void cutWhileFormatting(Unflushed fate, int moment, long seed) throws IOException {
    PowerCutDevice cut = new PowerCutDevice(new MemoryDevice(HEADER.deviceBytes()), seed);
    cut.cutAfter(moment, fate);
    boolean formatted = true;
    try {
      VolumeHeaderOperations.format(cut, HEADER, OverwriteMode.REFUSED);
    } catch (IOException e) {
      formatted = false;
    }
    cut.restore();
    if (moment >= 2) {
      assertThat(VolumeHeaderOperations.check(cut, EXPECTED))
          .as("moment %d", moment)
          .isEqualTo(HEADER);
    }
    assertThat(formatted).isEqualTo(moment == 4);
    cut.cutAfter(Integer.MAX_VALUE, fate);
    VolumeHeader again = VolumeHeaderOperations.format(cut, HEADER, OverwriteMode.FORCED);
    assertThat(VolumeHeaderOperations.check(cut, EXPECTED)).isEqualTo(again);
  }

  private static void cutWhileGrowing(Unflushed fate, int moment, long seed) throws IOException {
    MemoryDevice beneath = new MemoryDevice(HEADER.deviceBytes());
    PowerCutDevice cut = new PowerCutDevice(beneath, seed);
    VolumeHeaderOperations.format(cut, HEADER, OverwriteMode.REFUSED);
    beneath.resize(2 * HEADER.deviceBytes());
    VolumeHeader grown = HEADER.grown(2 * HEADER.deviceBytes());
    cut.cutAfter(moment, fate);
    try {
      assertThat(VolumeHeaderOperations.grow(cut, EXPECTED)).isEqualTo(grown);
    } catch (IOException e) {
      assertThat(moment).isLessThan(4);
    }
    cut.restore();
    VolumeHeader found = VolumeHeaderOperations.check(cut, EXPECTED);
    assertThat(found).as("moment %d", moment).isIn(HEADER, grown);
    if (moment >= 2) {
      assertThat(found).isEqualTo(grown);
    }
    assertThat(VolumeHeaderOperations.grow(cut, EXPECTED)).isEqualTo(grown);
  }

  @Test
  void a_flush_that_fails_fails_the_format() {
    FaultyDevice faulty = new FaultyDevice(memory);
    faulty.failNth(FaultyDevice.Operation.FLUSH, 1);
    assertThatThrownBy(() -> VolumeHeaderOperations.format(faulty, HEADER, OverwriteMode.REFUSED))
        .hasMessageContaining("injected");
  }
}
