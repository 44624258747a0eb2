package io.curvefs.cache.memcached;

import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import java.util.zip.CRC32C;

/** An integrity tag that is the CRC32C (int) of identity and content. Stateless. */
final class CrcIntegrityTag implements PartIntegrityTag {
  @Override
  public int bytes() {
    return Integer.BYTES;
  }

  @Override
  public byte[] compute(ByteBuffer identity, List<ByteBuffer> content) {
    CRC32C checksum = new CRC32C();
    checksum.update(identity.duplicate());
    for (ByteBuffer bytes : content) {
      checksum.update(bytes.duplicate());
    }
    return ByteBuffer.allocate(bytes()).putInt((int) checksum.getValue()).array();
  }

  @Override
  public boolean verify(byte[] seal, ByteBuffer identity, List<ByteBuffer> content) {
    return Arrays.equals(seal, compute(identity, content));
  }
}
