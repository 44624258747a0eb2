package io.curvefs.space.format;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.runtime.io.Checksums;
import io.curvefs.testing.FuzzTarget;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;

/** The input is the start of a header block, whose checksum is repaired. */
class VolumeHeaderFuzzTest extends FuzzTarget {
  @Override
  protected List<byte[]> seeds() {
    byte[] start = new byte[160];
    VolumeHeaderCodec.encode(VolumeHeaderCodecTest.HEADER).get(start);
    return List.of(start);
  }

  @Override
  protected boolean parse(byte[] input) {
    ByteBuffer block = ByteBuffer.wrap(Arrays.copyOf(input, VolumeHeaderCodec.BYTES));
    int checksumAt = block.limit() - Integer.BYTES;
    block.putInt(checksumAt, Checksums.crc32c(block.slice(0, checksumAt)));
    if (!(VolumeHeaderCodec.decode(block)
        instanceof VolumeHeaderCodec.DecodeResult.ValidHeader valid)) {
      return false;
    }
    assertThat(VolumeHeaderCodec.decode(VolumeHeaderCodec.encode(valid.header()))).isEqualTo(valid);
    return true;
  }
}
