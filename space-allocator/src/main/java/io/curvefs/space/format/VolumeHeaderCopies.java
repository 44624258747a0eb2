package io.curvefs.space.format;

import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.ReadableDevice;
import io.curvefs.space.format.VolumeHeaderCodec.DecodeResult;
import java.io.IOException;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/**
 * The two copies of a volume header. An update writes and flushes the second copy and then the
 * first, so that one of them is always intact.
 */
record VolumeHeaderCopies(DecodeResult first, DecodeResult second) {
  static final long FIRST_AT = 0;
  static final long SECOND_AT = 512 << 10;

  static VolumeHeaderCopies read(ReadableDevice device) throws IOException {
    return new VolumeHeaderCopies(readOne(device, FIRST_AT), readOne(device, SECOND_AT));
  }

  private static DecodeResult readOne(ReadableDevice device, long offset) throws IOException {
    ByteBuffer bytes = ByteBuffer.allocateDirect(VolumeHeaderCodec.BYTES);
    device.read(bytes, offset);
    return VolumeHeaderCodec.decode(bytes);
  }

  static void write(BlockDevice device, VolumeHeader header) throws IOException {
    long epoch = device.epoch();
    device.write(VolumeHeaderCodec.encode(header), SECOND_AT);
    device.flushSince(epoch);
    device.write(VolumeHeaderCodec.encode(header), FIRST_AT);
    device.flushSince(epoch);
  }

  /** Returns the newer of the valid copies; null if neither is valid. */
  @Nullable VolumeHeader newest() {
    VolumeHeader one = header(first);
    VolumeHeader other = header(second);
    if (one == null || other == null) {
      return one == null ? other : one;
    }
    return other.generation() > one.generation() ? other : one;
  }

  private static @Nullable VolumeHeader header(DecodeResult found) {
    return found instanceof DecodeResult.ValidHeader good ? good.header() : null;
  }

  boolean bothBlank() {
    return first instanceof DecodeResult.BlankBlock && second instanceof DecodeResult.BlankBlock;
  }

  /** Whether either copy is a damaged header. */
  boolean anyDamaged() {
    return first instanceof DecodeResult.DamagedHeader
        || second instanceof DecodeResult.DamagedHeader;
  }

  /** Returns the format version of a copy that is too new for this program; 0 if there is none. */
  int newerVersion() {
    int one = first instanceof DecodeResult.NewerFormat newer ? newer.version() : 0;
    int other = second instanceof DecodeResult.NewerFormat newer ? newer.version() : 0;
    return Math.max(one, other);
  }

  /** Rewrites any copy that differs from the newest header. Returns whether a repair was needed. */
  boolean repair(BlockDevice device, VolumeHeader newest) throws IOException {
    long epoch = device.epoch();
    boolean repaired = false;
    if (!newest.equals(header(second))) {
      device.write(VolumeHeaderCodec.encode(newest), SECOND_AT);
      repaired = true;
    }
    if (!newest.equals(header(first))) {
      device.write(VolumeHeaderCodec.encode(newest), FIRST_AT);
      repaired = true;
    }
    if (repaired) {
      device.flushSince(epoch);
    }
    return repaired;
  }
}
