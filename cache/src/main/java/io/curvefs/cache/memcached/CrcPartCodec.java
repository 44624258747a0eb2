package io.curvefs.cache.memcached;

import java.nio.ByteBuffer;
import java.util.List;
import java.util.zip.CRC32C;

/** Stores the content as it is. The tag is the CRC32C (int) of identity and content. Stateless. */
final class CrcPartCodec implements PartCodec {
  @Override
  public int tagBytes() {
    return Integer.BYTES;
  }

  @Override
  public void encode(ByteBuffer identity, List<ByteBuffer> content, ByteBuffer value) {
    value.putInt(checksum(identity, content));
    for (ByteBuffer piece : content) {
      value.put(piece.duplicate());
    }
  }

  @Override
  public boolean decode(ByteBuffer identity, byte[] tag, List<ByteBuffer> stored) {
    return ByteBuffer.wrap(tag).getInt() == checksum(identity, stored);
  }

  private static int checksum(ByteBuffer identity, List<ByteBuffer> content) {
    CRC32C checksum = new CRC32C();
    checksum.update(identity.duplicate());
    for (ByteBuffer piece : content) {
      checksum.update(piece.duplicate());
    }
    return (int) checksum.getValue();
  }
}
