package io.curvefs.client.file.volume;

import io.curvefs.proto.ReuseRecord;
import io.curvefs.proto.StoredReuseRecord;
import io.curvefs.proto.Volume;
import io.curvefs.runtime.io.Checksums;
import io.curvefs.space.ReuseSlot;
import io.curvefs.space.device.BlockDevice;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * The two copies of a reuse record on a volume. An update writes and flushes one and then the
 * other, so a crash or a late write leaves one intact. Each copy is big-endian:
 *
 * <pre>
 *  0  magic "CURVERU1"    24  bytes of the record, u32     32  a ReuseRecord
 *  8  volume, UUID        28  CRC32C of the record
 * </pre>
 *
 * @param volume its UUID tells the copies from what an earlier format of the device has left
 */
record ReuseRecordCopies(BlockDevice device, Volume volume, ReuseSlot slot) {
  private static final long MAGIC = 0x4355_5256_4552_5531L;
  private static final int LENGTH_AT = 24;
  private static final int CHECKSUM_AT = 28;

  StoredReuseRecord read() throws IOException {
    StoredReuseRecord.Builder newest = StoredReuseRecord.newBuilder().setVolume(volume.getNumber());
    int begun = 0;
    for (int copy = 0; copy < 2; copy++) {
      ByteBuffer bytes = ByteBuffer.allocateDirect(slot.bytes());
      device.read(bytes, slot.offset(copy));
      if (bytes.clear().slice(0, LENGTH_AT).equals(identity())) {
        begun++;
        ReuseRecord record = decode(bytes);
        if (record != null && record.getGeneration() >= newest.getRecord().getGeneration()) {
          newest.setRecord(record);
        }
      }
    }
    // One bad copy beside a blank one is a first write that was torn, and never acknowledged.
    return newest.setDamaged(begun == 2 && !newest.hasRecord()).build();
  }

  private @Nullable ReuseRecord decode(ByteBuffer bytes) throws IOException {
    int length = bytes.getInt(LENGTH_AT);
    if (length <= 0 || length > slot.recordBytesMax()) {
      return null;
    }
    ByteBuffer record = bytes.slice(ReuseSlot.FRAME_BYTES, length);
    return Checksums.crc32c(record.duplicate()) == bytes.getInt(CHECKSUM_AT)
        ? ReuseRecord.parseFrom(record)
        : null;
  }

  /**
   * @param mayStart whether no other client can have been given the next record yet
   */
  void write(ReuseRecord record, BooleanSupplier mayStart) throws IOException {
    byte[] encoded = record.toByteArray();
    if (encoded.length > slot.recordBytesMax()) {
      throw new IOException("the reuse record does not fit into slot " + slot.index());
    }
    int blocks = (ReuseSlot.FRAME_BYTES + encoded.length - 1) / BlockDevice.BLOCK_BYTES + 1;
    ByteBuffer bytes = ByteBuffer.allocateDirect(blocks * BlockDevice.BLOCK_BYTES);
    bytes
        .put(identity())
        .putInt(encoded.length)
        .putInt(Checksums.crc32c(ByteBuffer.wrap(encoded)))
        .put(encoded);
    for (int copy = 0; copy < 2; copy++) {
      long epoch = device.epoch();
      if (read().getRecord().getGeneration() > record.getGeneration()) {
        throw new IOException("a later leader has written the reuse record");
      }
      if (!mayStart.getAsBoolean()) {
        throw new IOException("the time for writing the reuse record has passed");
      }
      device.write(bytes.clear(), slot.offset(copy));
      device.flushSince(epoch);
    }
  }

  private ByteBuffer identity() {
    UUID uuid = UUID.fromString(volume.getUuid());
    return ByteBuffer.allocate(LENGTH_AT)
        .putLong(MAGIC)
        .putLong(uuid.getMostSignificantBits())
        .putLong(uuid.getLeastSignificantBits())
        .flip();
  }
}
