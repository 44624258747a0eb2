package io.curvefs.objectstore.s3.http;

import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import org.apache.hc.core5.http.ClassicHttpResponse;
import org.apache.hc.core5.http.ConnectionClosedException;
import org.apache.hc.core5.http.ContentLengthStrategy;
import org.apache.hc.core5.http.Header;
import org.apache.hc.core5.http.HttpException;
import org.apache.hc.core5.http.HttpStatus;
import org.apache.hc.core5.http.impl.DefaultConnectionReuseStrategy;
import org.apache.hc.core5.http.impl.DefaultContentLengthStrategy;
import org.apache.hc.core5.http.impl.io.ChunkedInputStream;
import org.apache.hc.core5.http.impl.io.IdentityInputStream;
import org.apache.hc.core5.http.impl.io.SessionInputBufferImpl;
import org.apache.hc.core5.http.protocol.HttpCoreContext;
import org.jspecify.annotations.Nullable;

/** A response that is read from a {@link BlockingTcpConnection}. */
public final class TcpHttpResponse implements S3HttpResponse {
  private final ClassicHttpResponse head;
  private final BlockingTcpConnection wire;

  /** Holds the body's first bytes. */
  private final SessionInputBufferImpl buffer;

  /** The stream of a body without a Content-Length; null if the length is known. */
  private final @Nullable InputStream unsizedBody;

  /** Number of unread body bytes. For a body of unknown length, 1 until its end is reached. */
  private long left;

  TcpHttpResponse(
      ClassicHttpResponse head,
      boolean answersHead,
      BlockingTcpConnection wire,
      SessionInputBufferImpl buffer)
      throws HttpException {
    this.head = head;
    this.wire = wire;
    this.buffer = buffer;
    long length =
        answersHead
                || head.getCode() == HttpStatus.SC_NO_CONTENT
                || head.getCode() == HttpStatus.SC_NOT_MODIFIED
            ? 0
            : DefaultContentLengthStrategy.INSTANCE.determineLength(head);
    if (length >= 0) {
      unsizedBody = null;
      left = length;
    } else {
      unsizedBody =
          length == ContentLengthStrategy.CHUNKED
              ? new ChunkedInputStream(buffer, wire.input())
              : new IdentityInputStream(buffer, wire.input());
      left = 1;
    }
  }

  @Override
  public int status() {
    return head.getCode();
  }

  @Override
  public @Nullable String header(String name) {
    Header header = head.getFirstHeader(name);
    return header == null ? null : header.getValue();
  }

  @Override
  public int read(ByteBuffer into) throws IOException {
    if (left == 0) {
      return -1;
    }
    int count;
    if (unsizedBody == null && !buffer.hasBufferedData()) {
      ByteBuffer part = into.duplicate();
      part.limit(part.position() + (int) Math.min(left, part.remaining()));
      count = wire.read(part);
      into.position(part.position());
    } else {
      byte[] piece = new byte[Math.min(into.remaining(), PIECE_BYTES)];
      count = readPiece(piece);
      into.put(piece, 0, Math.max(0, count));
    }
    consumed(count);
    return count;
  }

  @Override
  public long read(ByteBuffer[] into, int first) throws IOException {
    int end = first;
    long room = left;
    while (end < into.length
        && end - first < BlockingTcpConnection.FAST_PIECES_MAX
        && into[end].remaining() <= room) {
      room -= into[end++].remaining();
    }
    if (end - first < 2 || unsizedBody != null || buffer.hasBufferedData()) {
      return read(into[first]);
    }
    long count = wire.read(into, first, end - first);
    consumed(count);
    return count;
  }

  private void consumed(long count) throws EOFException {
    if (unsizedBody != null) {
      left = count < 0 ? 0 : 1;
    } else if (count < 0) {
      throw new EOFException(left + " bytes are missing");
    } else {
      left -= count;
    }
  }

  private int readPiece(byte[] piece) throws IOException {
    if (unsizedBody == null) {
      return buffer.read(piece, 0, (int) Math.min(left, piece.length), wire.input());
    }
    try {
      return unsizedBody.read(piece, 0, piece.length);
    } catch (ConnectionClosedException e) {
      throw (EOFException) new EOFException("the last chunk is missing").initCause(e);
    }
  }

  boolean allowsConnectionReuse() {
    return left == 0
        && !buffer.hasBufferedData()
        && DefaultConnectionReuseStrategy.INSTANCE.keepAlive(null, head, HttpCoreContext.create());
  }
}
