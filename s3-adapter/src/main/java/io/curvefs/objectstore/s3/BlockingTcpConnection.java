package io.curvefs.objectstore.s3;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.ConnectException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.net.StandardSocketOptions;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeoutException;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.SSLSocketFactory;
import org.jspecify.annotations.Nullable;

/**
 * A blocking TCP connection with optional TLS. Without TLS, it transfers buffers without copying.
 * Used by one thread at a time, but another thread may abort it, which is how a blocked write times
 * out.
 */
final class BlockingTcpConnection {
  /**
   * Size of the segments into which writes are split: small enough that each completed system call
   * shows progress.
   */
  private static final int PIECE_BYTES = 64 << 10;

  private static final int PIECES_MAX = 4;

  /** Buffers per system call for reads, and for writes on a link that has proved fast. */
  static final int FAST_PIECES_MAX = 16;

  /**
   * A link is fast if it accepts a write of more than {@link #FAST_PIECES_MAX} segments within this
   * time.
   */
  private static final Duration FAST_WRITE = Duration.ofSeconds(1);

  private static final int CONNECT_TIMEOUTS_MAX = 2;

  /** TLS needs heap arrays; one per thread is enough. */
  private static final ThreadLocal<byte[]> CHUNK =
      ThreadLocal.withInitial(() -> new byte[PIECE_BYTES]);

  private volatile SocketChannel channel = SocketChannel.open();

  /** The TLS layer over the channel. */
  private @Nullable SSLSocket tls;

  private InputStream in = InputStream.nullInputStream();
  private OutputStream out = OutputStream.nullOutputStream();

  private @Nullable InetAddress address;
  private int piecesPerWrite = PIECES_MAX;

  /** When data was last transferred. */
  private volatile long lastProgressNanos = System.nanoTime();

  /** The deadline of the current request. */
  private volatile long deadlineNanos;

  /** The reason why another thread aborted the connection. */
  private volatile @Nullable IOException abortReason;

  BlockingTcpConnection() throws IOException {}

  /** Starts a new request with the given timeout. */
  void begin(Duration timeLeft) {
    lastProgressNanos = System.nanoTime();
    deadlineNanos = lastProgressNanos + timeLeft.toNanos();
  }

  /**
   * Aborts the connection if it has stalled or its request has timed out. May be called at any
   * time.
   */
  void checkTimeouts(long nowNanos, Duration stall) {
    if (nowNanos - deadlineNanos > 0) {
      abort(new IOException("timed out", new TimeoutException()));
    } else if (nowNanos - lastProgressNanos > stall.toNanos()) {
      abort(new SocketTimeoutException("no data for " + stall));
    }
  }

  /**
   * Aborts the connection. The thread that uses it obtains the given exception from {@link #cause}.
   */
  void abort(IOException why) {
    if (abortReason == null) {
      abortReason = why;
    }
    close();
  }

  /** Returns the abort reason if the connection was aborted, otherwise the observed exception. */
  IOException cause(IOException seen) {
    IOException why = abortReason;
    return why == null ? seen : why;
  }

  /**
   * Tries the host's addresses in turn, and gives up after {@value #CONNECT_TIMEOUTS_MAX} connect
   * timeouts.
   */
  void connect(String host, int port, Duration perAddress, EndpointAddressSelector addresses)
      throws IOException {
    IOException last = null;
    int timeouts = 0;
    for (InetAddress next : addresses.order(List.of(InetAddress.getAllByName(host)))) {
      if (timeouts == CONNECT_TIMEOUTS_MAX) {
        break;
      }
      if (last != null) {
        channel = SocketChannel.open();
      }
      requireOpen();
      lastProgressNanos = System.nanoTime();
      address = next;
      try {
        channel.setOption(StandardSocketOptions.TCP_NODELAY, true);
        channel.socket().connect(new InetSocketAddress(next, port), millis(perAddress));
        use(channel.socket());
        return;
      } catch (SocketTimeoutException e) {
        last = new ConnectException("no connection to " + next + " within " + perAddress);
        timeouts++;
      } catch (IOException e) {
        last = e;
      }
      close();
      if (!Thread.currentThread().isInterrupted()) {
        addresses.failed(next, EndpointAddressSelector.AFTER_CONNECT_FAILURE);
      }
    }
    throw last == null ? new ConnectException(host + " has no address") : last;
  }

  /** Returns the address that is connected or was tried last; null before the first attempt. */
  @Nullable InetAddress address() {
    return address;
  }

  private static int millis(Duration time) {
    return Math.toIntExact(Math.max(1, time.toMillis()));
  }

  /** Closes a channel that {@link #abortReason} missed because it was opened concurrently. */
  private void requireOpen() throws IOException {
    IOException why = abortReason;
    if (why != null) {
      close();
      throw why;
    }
  }

  /** Layers TLS over the current connection and verifies the server's host name. */
  void startTls(SSLContext context, String host, int port) throws IOException {
    SSLSocketFactory factory = context.getSocketFactory();
    Socket below = tls == null ? channel.socket() : tls;
    SSLSocket layer = (SSLSocket) factory.createSocket(below, host, port, true);
    SSLParameters parameters = layer.getSSLParameters();
    parameters.setEndpointIdentificationAlgorithm("HTTPS");
    layer.setSSLParameters(parameters);
    layer.startHandshake();
    tls = layer;
    use(layer);
  }

  private void use(Socket socket) throws IOException {
    in = new ProgressTrackingStream(socket.getInputStream());
    out = socket.getOutputStream();
  }

  /** Records the time of each read, for stall detection. */
  private final class ProgressTrackingStream extends InputStream {
    private final InputStream from;

    ProgressTrackingStream(InputStream from) {
      this.from = from;
    }

    @Override
    public int read() throws IOException {
      int next = from.read();
      lastProgressNanos = System.nanoTime();
      return next;
    }

    @Override
    public int read(byte[] into, int offset, int length) throws IOException {
      int count = from.read(into, offset, length);
      lastProgressNanos = System.nanoTime();
      return count;
    }
  }

  InputStream input() {
    return in;
  }

  /** Sets the timeout for subsequent reads; zero means no timeout. */
  void setReadTimeout(Duration wait) throws IOException {
    (tls == null ? channel.socket() : tls).setSoTimeout(Math.toIntExact(wait.toMillis()));
  }

  /**
   * Reads the available data, blocking for at least one byte.
   *
   * @return the number of bytes read; -1 if the peer has closed the connection
   */
  int read(ByteBuffer into) throws IOException {
    int count;
    if (tls == null) {
      count = channel.read(into);
    } else {
      byte[] chunk = CHUNK.get();
      count = in.read(chunk, 0, Math.min(chunk.length, into.remaining()));
      into.put(chunk, 0, Math.max(0, count));
    }
    lastProgressNanos = System.nanoTime();
    return count;
  }

  /**
   * Like {@link #read(ByteBuffer)}, but scatters into several buffers. The first must have space
   * remaining.
   */
  long read(ByteBuffer[] into, int first, int count) throws IOException {
    if (tls != null) {
      return read(into[first]);
    }
    long bytes = channel.read(into, first, count);
    lastProgressNanos = System.nanoTime();
    return bytes;
  }

  /** Sends the remaining bytes of all buffers without changing their positions. */
  void write(List<ByteBuffer> buffers) throws IOException {
    if (tls != null) {
      writeChunks(buffers);
      return;
    }
    List<ByteBuffer> split = new ArrayList<>();
    for (ByteBuffer buffer : buffers) {
      for (int at = buffer.position(); at < buffer.limit(); at += PIECE_BYTES) {
        split.add(buffer.slice(at, Math.min(PIECE_BYTES, buffer.limit() - at)));
      }
    }
    ByteBuffer[] pieces = split.toArray(new ByteBuffer[0]);
    long began = System.nanoTime();
    for (int at = 0; at < pieces.length; ) {
      channel.write(pieces, at, Math.min(piecesPerWrite, pieces.length - at));
      lastProgressNanos = System.nanoTime();
      while (at < pieces.length && !pieces[at].hasRemaining()) {
        at++;
      }
    }
    if (pieces.length > FAST_PIECES_MAX) {
      piecesPerWrite =
          lastProgressNanos - began < FAST_WRITE.toNanos() ? FAST_PIECES_MAX : PIECES_MAX;
    }
  }

  private void writeChunks(List<ByteBuffer> buffers) throws IOException {
    byte[] chunk = CHUNK.get();
    int filled = 0;
    for (ByteBuffer buffer : buffers) {
      ByteBuffer rest = buffer.duplicate();
      while (rest.hasRemaining()) {
        int count = Math.min(rest.remaining(), chunk.length - filled);
        rest.get(chunk, filled, count);
        filled += count;
        if (filled == chunk.length) {
          writeChunk(chunk, filled);
          filled = 0;
        }
      }
    }
    writeChunk(chunk, filled);
  }

  private void writeChunk(byte[] chunk, int length) throws IOException {
    out.write(chunk, 0, length);
    lastProgressNanos = System.nanoTime();
  }

  /** Whether the connection has not been closed locally. */
  boolean isOpen() {
    return channel.isOpen();
  }

  /** Whether the peer has closed the connection or sent unsolicited data. */
  boolean isStale() {
    try {
      if (tls == null) {
        channel.configureBlocking(false);
        int count = channel.read(ByteBuffer.allocate(1));
        channel.configureBlocking(true);
        return count != 0;
      }
      setReadTimeout(Duration.ofMillis(1));
      try {
        in.read();
        return true;
      } catch (SocketTimeoutException e) {
        setReadTimeout(Duration.ZERO);
        return false;
      }
    } catch (IOException e) {
      return true;
    }
  }

  void close() {
    try {
      channel.close();
    } catch (IOException e) {
      // The connection is being discarded, and no important data remains to be sent.
    }
  }
}
