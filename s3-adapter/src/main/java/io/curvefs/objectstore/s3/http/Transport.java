package io.curvefs.objectstore.s3.http;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;

/**
 * One layer of a connection: TCP, or TLS over another layer. Used by one thread at a time, which
 * owns the buffers. A failed call may have transferred some bytes; only a read that timed out can
 * be retried.
 */
public interface Transport {
  /**
   * Reads the available data into {@code count} buffers, of which the first has space remaining.
   *
   * @return the number of bytes read; 0 only if the socket is non-blocking; -1 if the peer has
   *     closed the connection
   */
  long read(ByteBuffer[] into, int first, int count) throws IOException;

  default int read(ByteBuffer into) throws IOException {
    return (int) read(new ByteBuffer[] {into}, 0, 1);
  }

  /** Sends the remaining bytes of all buffers without changing their positions. */
  void write(List<ByteBuffer> buffers) throws IOException;

  /** Closes this layer and those below it. Idempotent, and must not overlap with other calls. */
  void close();
}
