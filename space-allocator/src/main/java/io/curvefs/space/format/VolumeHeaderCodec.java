package io.curvefs.space.format;

import io.curvefs.runtime.io.Checksums;
import io.curvefs.space.device.BlockDevice;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.UUID;

/**
 * The bytes of a header: one block, big-endian.
 *
 * <pre>
 *    0  magic "CURVEVOL"        64  device bytes, u64
 *    8  version, u32            72  created, milliseconds, u64
 *   12  number, u32             80  generation, u64
 *   16  file system, UUID       88  bytes of the pool set's name, u32
 *   32  volume, UUID            92  the name, UTF-8, up to 64 bytes
 *   48  block bytes, u32       156  zeros
 *   52  group blocks, u32     4092  CRC32C of all before
 *   56  zeros
 * </pre>
 */
final class VolumeHeaderCodec {
  static final int BYTES = BlockDevice.BLOCK_BYTES;
  static final int VERSION = 1;

  private static final long MAGIC = 0x4355_5256_4556_4f4cL;
  private static final int VERSION_AT = 8;
  private static final int DEVICE_AT = 64;
  private static final int CHECKSUM_AT = BYTES - Integer.BYTES;

  private VolumeHeaderCodec() {}

  /** Encodes a header into a direct buffer that is ready to be written. */
  static ByteBuffer encode(VolumeHeader header) {
    ByteBuffer bytes = ByteBuffer.allocateDirect(BYTES);
    bytes.putLong(MAGIC).putInt(VERSION).putInt(header.number());
    put(bytes, header.fileSystem());
    put(bytes, header.volume());
    bytes.putInt(header.blockBytes()).putInt(header.groupBlocks());
    bytes.position(DEVICE_AT);
    bytes.putLong(header.deviceBytes());
    bytes.putLong(header.created().toEpochMilli());
    bytes.putLong(header.generation());
    byte[] poolSet = header.poolSet().getBytes(StandardCharsets.UTF_8);
    bytes.putInt(poolSet.length).put(poolSet);
    bytes.putInt(CHECKSUM_AT, checksum(bytes));
    return bytes.clear();
  }

  /** The result of decoding one header copy. */
  sealed interface DecodeResult {
    /** A valid header. */
    record ValidHeader(VolumeHeader header) implements DecodeResult {}

    /** All zeros: never written. */
    record BlankBlock() implements DecodeResult {}

    /** A header in a newer format than this program supports. */
    record NewerFormat(int version) implements DecodeResult {}

    /** A damaged header. */
    record DamagedHeader() implements DecodeResult {}

    /** Data that is not a header. */
    record ForeignData() implements DecodeResult {}
  }

  /** Decodes one header copy. */
  static DecodeResult decode(ByteBuffer bytes) {
    if (isZero(bytes)) {
      return new DecodeResult.BlankBlock();
    }
    if (bytes.getLong(0) != MAGIC) {
      return new DecodeResult.ForeignData();
    }
    if (bytes.getInt(CHECKSUM_AT) != checksum(bytes)) {
      return new DecodeResult.DamagedHeader();
    }
    int version = bytes.getInt(VERSION_AT);
    if (version > VERSION) {
      return new DecodeResult.NewerFormat(version);
    }
    try {
      return new DecodeResult.ValidHeader(header(bytes));
    } catch (IllegalArgumentException e) {
      return new DecodeResult.DamagedHeader(); // the checksum matches, but the fields are invalid
    }
  }

  private static VolumeHeader header(ByteBuffer whole) {
    ByteBuffer bytes = whole.duplicate().clear();
    bytes.position(VERSION_AT + Integer.BYTES);
    int number = bytes.getInt();
    UUID fileSystem = new UUID(bytes.getLong(), bytes.getLong());
    UUID volume = new UUID(bytes.getLong(), bytes.getLong());
    int blockBytes = bytes.getInt();
    int groupBlocks = bytes.getInt();
    bytes.position(DEVICE_AT);
    long deviceBytes = bytes.getLong();
    Instant created = Instant.ofEpochMilli(bytes.getLong());
    long generation = bytes.getLong();
    int length = bytes.getInt();
    if (length < 0 || length > VolumeHeader.POOL_SET_BYTES_MAX) {
      throw new IllegalArgumentException("bad length of a name: " + length);
    }
    byte[] poolSet = new byte[length];
    bytes.get(poolSet);
    return new VolumeHeader(
        fileSystem,
        number,
        volume,
        blockBytes,
        groupBlocks,
        deviceBytes,
        new String(poolSet, StandardCharsets.UTF_8),
        created,
        generation);
  }

  static boolean isZero(ByteBuffer bytes) {
    for (int at = bytes.position(); at < bytes.limit(); at += Long.BYTES) {
      if (bytes.getLong(at) != 0) {
        return false;
      }
    }
    return true;
  }

  private static void put(ByteBuffer bytes, UUID id) {
    bytes.putLong(id.getMostSignificantBits()).putLong(id.getLeastSignificantBits());
  }

  private static int checksum(ByteBuffer bytes) {
    return Checksums.crc32c(bytes.duplicate().position(0).limit(CHECKSUM_AT));
  }
}
