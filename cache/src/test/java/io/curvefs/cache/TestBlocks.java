package io.curvefs.cache;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.page.PagedBytes;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;

/** Blocks whose every byte follows from their id and its position. */
public final class TestBlocks {
  private static final Duration AT_ONCE = Duration.ZERO;

  private TestBlocks() {}

  public static byte[] bytesOf(SliceBlockId id) {
    byte[] bytes = new byte[id.length()];
    ByteBuffer rest = ByteBuffer.wrap(bytes);
    long state = id.slice() * 0x9E3779B97F4A7C15L + id.index() * 0xC2B2AE3D27D4EB4FL + id.length();
    while (rest.hasRemaining()) {
      state ^= state << 13;
      state ^= state >>> 7;
      state ^= state << 17;
      if (rest.remaining() >= Long.BYTES) {
        rest.putLong(state);
      } else {
        rest.put((byte) state);
      }
    }
    return bytes;
  }

  /** Fills buffers as a source does. */
  public static void load(SliceBlockId id, int offset, int length, List<ByteBuffer> into) {
    byte[] bytes = bytesOf(id);
    for (ByteBuffer part : into) {
      int count = part.remaining();
      part.put(bytes, offset, count);
      offset += count;
      length -= count;
    }
    assertThat(length).as("bytes asked for but not wanted").isZero();
  }

  public static PagedBytes content(PagePool pool, SliceBlockId id) throws IOException {
    return PagedBytes.fill(pool, id.length(), AT_ONCE, into -> load(id, 0, id.length(), into));
  }

  /** Checks all of the content and gives it back. */
  public static void assertAndRelease(PagedBytes content, SliceBlockId id) {
    assertThat(content).as("content of %s", id).isNotNull();
    try {
      ByteBuffer copy = ByteBuffer.allocate(id.length());
      content.copyTo(0, copy, content.length());
      assertThat(copy.array()).isEqualTo(bytesOf(id));
    } finally {
      content.release();
    }
  }

  public static byte[] readWhole(BlockCache cache, SliceBlockId id) throws IOException {
    ByteBuffer dst = ByteBuffer.allocate(id.length());
    cache.read(ReadMode.WHOLE, id, 0, dst);
    return dst.array();
  }

  public static void assertContent(byte[] content, SliceBlockId id) {
    assertThat(content).isEqualTo(bytesOf(id));
  }
}
