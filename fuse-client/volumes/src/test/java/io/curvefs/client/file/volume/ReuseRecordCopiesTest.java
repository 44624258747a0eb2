package io.curvefs.client.file.volume;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.proto.ReleasedBlocks;
import io.curvefs.proto.ReuseRecord;
import io.curvefs.proto.StoredReuseRecord;
import io.curvefs.proto.Volume;
import io.curvefs.space.ReuseSlot;
import io.curvefs.space.VolumeLayout;
import io.curvefs.space.device.testing.MemoryDevice;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.HexFormat;
import java.util.Iterator;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.Test;

class ReuseRecordCopiesTest {
  private static final ReuseSlot SLOT = new ReuseSlot(1);
  private static final ReuseRecord RECORD =
      ReuseRecord.newBuilder()
          .setGeneration(2)
          .addForks(9)
          .addReleased(
              ReleasedBlocks.newBuilder().setUnusedAt(3).addBlocks(4).addCounts(5).addFreed(6))
          .build();

  private final MemoryDevice device = new MemoryDevice(2 << 20);
  private final ReuseRecordCopies copies = of(new UUID(1, 2));

  private ReuseRecordCopies of(UUID volume) {
    return new ReuseRecordCopies(
        device, Volume.newBuilder().setNumber(1).setUuid(volume.toString()).build(), SLOT);
  }

  private ByteBuffer block(int copy) throws IOException {
    ByteBuffer bytes = ByteBuffer.allocateDirect(4096);
    device.read(bytes, SLOT.offset(copy));
    return bytes.clear();
  }

  private void tear(int copy) throws IOException {
    device.write(block(copy).put(ReuseSlot.FRAME_BYTES, (byte) 0), SLOT.offset(copy));
  }

  @Test
  void the_format_is_frozen() throws IOException {
    copies.write(RECORD, () -> true);

    byte[] stored = new byte[50];
    block(1).get(stored);
    assertThat(HexFormat.of().formatHex(stored))
        .isEqualTo(
            "43555256455255310000000000000001000000000000000200000012a095798d"
                + "08021201091a0b08031201041a0105220106");
    assertThat(SLOT.offset(0)).isEqualTo(25 * 4096);
    assertThat(SLOT.offset(1)).isEqualTo((128 + 25) * 4096);
    ReuseSlot last = new ReuseSlot(ReuseSlot.COUNT - 1);
    assertThat(last.offset(1) + last.bytes()).isEqualTo(VolumeLayout.HEADER_BYTES);
  }

  @Test
  void one_intact_copy_is_enough_and_none_is_reported() throws IOException {
    copies.write(RECORD, () -> true);

    tear(0);
    assertThat(copies.read().getRecord()).isEqualTo(RECORD);
    assertThat(copies.read().getDamaged()).isFalse();
    tear(1);
    assertThat(copies.read().getDamaged()).isTrue();
  }

  @Test
  void a_late_write_of_an_older_record_changes_nothing() throws IOException {
    copies.write(RECORD.toBuilder().setGeneration(1).build(), () -> true);
    ByteBuffer late = block(1);
    copies.write(RECORD, () -> true);

    device.write(late, SLOT.offset(1));
    assertThat(copies.read().getRecord()).isEqualTo(RECORD);
  }

  @Test
  void the_record_of_a_deposed_leader_does_not_replace_a_later_one() throws IOException {
    copies.write(RECORD, () -> true);
    copies.write(RECORD, () -> true);

    assertThatThrownBy(() -> copies.write(RECORD.toBuilder().setGeneration(1).build(), () -> true))
        .hasMessageContaining("a later leader");
    assertThat(copies.read().getRecord()).isEqualTo(RECORD);
  }

  @Test
  void a_torn_first_write_and_the_record_of_an_earlier_format_count_as_none() throws IOException {
    Iterator<Boolean> inTime = List.of(true, false).iterator();
    assertThatThrownBy(() -> copies.write(RECORD, inTime::next)).hasMessageContaining("has passed");
    StoredReuseRecord none = StoredReuseRecord.newBuilder().setVolume(1).build();

    assertThat(of(new UUID(3, 4)).read()).isEqualTo(none);
    tear(0);
    assertThat(copies.read()).isEqualTo(none);
  }
}
