package io.curvefs.objectstore.s3.http;

import io.netty.util.ReferenceCountUtil;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLEngineResult;
import javax.net.ssl.SSLEngineResult.HandshakeStatus;
import javax.net.ssl.SSLEngineResult.Status;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLHandshakeException;

/**
 * Runs an {@link SSLEngine} between the caller's buffers and a lower layer, which transfers many
 * records with each call. Between calls it holds a pooled buffer only if that has unread data.
 *
 * <p>A stream that ends without close_notify is reported like any other end of stream. HTTP's
 * framing detects the truncation.
 */
final class TlsTransport implements Transport {
  private static final int RECORD_PLAINTEXT_BYTES = 16 << 10;

  /** Shared by all threads, because its position and limit cannot change. */
  private static final ByteBuffer EMPTY = ByteBuffer.allocate(0);

  private final SSLEngine engine;
  private final TlsBufferPool pool;
  private final Transport below;

  /** Received data that the engine has not consumed. From the pool, unless its capacity is 0. */
  private ByteBuffer received = EMPTY;

  /** Plaintext that did not fit into the caller's buffers: the JDK only returns whole records. */
  private ByteBuffer overflow = EMPTY;

  private boolean closed;

  /** Takes ownership of the engine and of the lower layer. */
  TlsTransport(SSLEngine engine, TlsBufferPool pool, Transport below) {
    this.engine = engine;
    this.pool = pool;
    this.below = below;
  }

  void handshake() throws IOException {
    engine.beginHandshake();
    while (engine.getHandshakeStatus() != HandshakeStatus.NOT_HANDSHAKING) {
      if (serveEngine(engine.getHandshakeStatus())) {
        continue;
      }
      SSLEngineResult result = unwrapToOverflow();
      boolean needsInput =
          result.getStatus() == Status.BUFFER_UNDERFLOW
              && engine.getHandshakeStatus() == HandshakeStatus.NEED_UNWRAP;
      if (result.getStatus() == Status.CLOSED || (needsInput && receive(0) < 0)) {
        throw new SSLHandshakeException("the server closed the connection during the handshake");
      }
    }
    if (!overflow.hasRemaining()) {
      overflow = EMPTY;
    }
  }

  @Override
  public long read(ByteBuffer[] into, int first, int count) throws IOException {
    long room = 0;
    for (int i = first; i < first + count; i++) {
      room += into[i].remaining();
    }
    long total = 0;
    while (total < room && !overflow.hasRemaining()) {
      SSLEngineResult result = engine.unwrap(received, into, first, count);
      total += result.bytesProduced();
      if (total == 0 && result.getStatus() == Status.BUFFER_OVERFLOW) {
        result = unwrapToOverflow();
      }
      if (result.getStatus() == Status.CLOSED) {
        return total > 0 ? total : -1;
      }
      if (serveEngine(result.getHandshakeStatus()) || madeProgress(result)) {
        continue;
      }
      if (total > 0) {
        break;
      }
      int bytes = receive(room);
      if (bytes <= 0) {
        total = bytes;
        break;
      }
    }
    if (!received.hasRemaining()) {
      releaseReceived();
    }
    return overflow.hasRemaining() ? drainOverflow(into[first]) : total;
  }

  private static boolean madeProgress(SSLEngineResult result) {
    return result.bytesConsumed() > 0 || result.bytesProduced() > 0;
  }

  private SSLEngineResult unwrapToOverflow() throws SSLException {
    overflow =
        overflow.capacity() == 0
            ? ByteBuffer.allocate(TlsBufferPool.SMALL_BYTES)
            : overflow.compact();
    try {
      SSLEngineResult result = engine.unwrap(received, overflow);
      if (result.getStatus() == Status.BUFFER_OVERFLOW) {
        throw recordTooLarge();
      }
      return result;
    } finally {
      overflow.flip();
    }
  }

  private int drainOverflow(ByteBuffer into) {
    int count = Math.min(overflow.remaining(), into.remaining());
    into.put(overflow.slice(overflow.position(), count));
    overflow.position(overflow.position() + count);
    return count;
  }

  /** Reads once from the lower layer, into a buffer that suits the amount of data wanted. */
  private int receive(long wantedBytes) throws IOException {
    if (received.remaining() >= TlsBufferPool.SMALL_BYTES) {
      throw recordTooLarge();
    }
    ByteBuffer next = pool.acquire(wantedBytes).put(received);
    releaseReceived();
    received = next;
    try {
      return below.read(next);
    } finally {
      next.flip();
    }
  }

  private static SSLException recordTooLarge() {
    return new SSLException("the server sent a record that is larger than TLS allows");
  }

  private void releaseReceived() {
    if (received.capacity() > 0) {
      pool.release(received);
      received = EMPTY;
    }
  }

  /** Runs the engine's tasks or sends its own messages. Returns whether it asked for either. */
  private boolean serveEngine(HandshakeStatus status) throws IOException {
    if (status == HandshakeStatus.NEED_TASK) {
      for (Runnable task = engine.getDelegatedTask();
          task != null;
          task = engine.getDelegatedTask()) {
        task.run();
      }
      return true;
    }
    if (status != HandshakeStatus.NEED_WRAP) {
      return false;
    }
    ByteBuffer out = pool.acquire(0);
    try {
      // If the message was an alert, the next call throws its reason.
      while (wrap(EMPTY, out).bytesProduced() > 0) {
        flush(out);
      }
    } finally {
      pool.release(out);
    }
    return true;
  }

  @Override
  public void write(List<ByteBuffer> buffers) throws IOException {
    long length = 0;
    for (ByteBuffer buffer : buffers) {
      length += buffer.remaining();
    }
    ByteBuffer out = pool.acquire(length);
    try {
      for (ByteBuffer buffer : buffers) {
        encrypt(buffer, out);
      }
      flush(out);
    } finally {
      pool.release(out);
    }
  }

  /** Appends records to {@code out}, and sends it whenever the next one might not fit. */
  private void encrypt(ByteBuffer plaintext, ByteBuffer out) throws IOException {
    int recordBytesMax = engine.getSession().getPacketBufferSize();
    ByteBuffer part = plaintext.duplicate();
    while (part.position() < plaintext.limit()) {
      if (out.remaining() < recordBytesMax) {
        flush(out);
      }
      part.limit(Math.min(plaintext.limit(), part.position() + RECORD_PLAINTEXT_BYTES));
      if (!madeProgress(wrap(part, out))) {
        throw new IOException("the server began a TLS renegotiation during a request");
      }
    }
  }

  private SSLEngineResult wrap(ByteBuffer plaintext, ByteBuffer out) throws IOException {
    SSLEngineResult result = engine.wrap(plaintext, out);
    if (result.getStatus() == Status.CLOSED) {
      throw new IOException("the TLS connection is closed");
    }
    if (result.getStatus() == Status.BUFFER_OVERFLOW) {
      throw recordTooLarge(); // the JDK then demands the same space for our records
    }
    return result;
  }

  private void flush(ByteBuffer out) throws IOException {
    below.write(List.of(out.flip()));
    out.clear();
  }

  @Override
  public void close() {
    if (!closed) {
      closed = true;
      below.close();
      releaseReceived();
      ReferenceCountUtil.release(engine);
    }
  }
}
