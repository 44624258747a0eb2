package io.curvefs.cache.memcached;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import net.rubyeye.xmemcached.exception.MemcachedDecodeException;
import org.jspecify.annotations.Nullable;

/** Parses response lines of memcached's text protocol. */
final class ResponseLineParser {
  /** Longer lines are not valid responses, because a key has at most 250 bytes. */
  static final int BYTES_MAX = 1024;

  private ResponseLineParser() {}

  /**
   * Consumes the next line from {@code buffer} and returns it without its CRLF, or returns null if
   * it is incomplete.
   */
  static @Nullable String next(ByteBuffer buffer) {
    int start = buffer.position();
    int end = Math.min(buffer.limit(), start + BYTES_MAX);
    for (int at = start + 1; at < end; at++) {
      if (buffer.get(at) == '\n' && buffer.get(at - 1) == '\r') {
        byte[] line = new byte[at - 1 - start];
        buffer.get(line);
        buffer.position(at + 1);
        return new String(line, StandardCharsets.ISO_8859_1);
      }
    }
    if (buffer.remaining() >= BYTES_MAX) {
      throw new MemcachedDecodeException("invalid memcached response");
    }
    return null;
  }
}
