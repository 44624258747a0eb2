package io.curvefs.objectstore.s3.http;

import java.io.IOException;
import java.io.InputStream;
import java.net.ConnectException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.SocketTimeoutException;
import java.net.StandardSocketOptions;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;

/**
 * A blocking TCP connection with optional TLS. Used and closed by one thread at a time, but another
 * thread may abort it, which is how a blocked write times out. An abort closes only the socket, so
 * the memory of TLS is never freed while it is in use.
 */
public final class BlockingTcpConnection {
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

  private volatile SocketChannel channel = SocketChannel.open();

  /** The top layer. */
  private Transport transport = new TcpTransport();

  private final InputStream in = new TransportInputStream();
  private boolean hasReadTimeout;
  private @Nullable InetAddress address;
  private int piecesPerWrite = PIECES_MAX;

  /** When data was last transferred. */
  private volatile long lastProgressNanos = System.nanoTime();

  /** The deadline of the current request. */
  private volatile long deadlineNanos;

  /** The reason why another thread aborted the connection. */
  private volatile @Nullable IOException abortReason;

  BlockingTcpConnection() throws IOException {}

  /** Creates a connection whose bytes pass through the given transport, not through its socket. */
  public BlockingTcpConnection(Transport transport) throws IOException {
    this.transport = transport;
    closeSocket();
  }

  /** Starts a new request with the given timeout. */
  void begin(Duration timeLeft) {
    lastProgressNanos = System.nanoTime();
    deadlineNanos = lastProgressNanos + timeLeft.toNanos();
  }

  public long lastProgressNanos() {
    return lastProgressNanos;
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
  public void abort(IOException why) {
    if (abortReason == null) {
      abortReason = why;
    }
    closeSocket();
  }

  /** Returns the abort reason if the connection was aborted, otherwise the observed exception. */
  public IOException cause(IOException seen) {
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
  void startTls(TlsProvider provider, CaBundle trusted, String host, int port) throws IOException {
    transport = provider.connect(transport, trusted, host, port);
  }

  private final class TransportInputStream extends InputStream {
    @Override
    public int read() throws IOException {
      byte[] one = new byte[1];
      return read(one, 0, 1) < 0 ? -1 : Byte.toUnsignedInt(one[0]);
    }

    @Override
    public int read(byte[] into, int offset, int length) throws IOException {
      return length == 0 ? 0 : transport.read(ByteBuffer.wrap(into, offset, length));
    }
  }

  InputStream input() {
    return in;
  }

  /** Sets the timeout for subsequent reads; zero means no timeout. */
  void setReadTimeout(Duration wait) throws IOException {
    hasReadTimeout = !wait.isZero();
    channel.socket().setSoTimeout(Math.toIntExact(wait.toMillis()));
  }

  /**
   * Reads the available data, blocking for at least one byte.
   *
   * @return the number of bytes read; -1 if the peer has closed the connection
   */
  int read(ByteBuffer into) throws IOException {
    return transport.read(into);
  }

  /**
   * Like {@link #read(ByteBuffer)}, but scatters into several buffers. The first must have space
   * remaining.
   */
  long read(ByteBuffer[] into, int first, int count) throws IOException {
    return transport.read(into, first, count);
  }

  /** Sends the remaining bytes of all buffers without changing their positions. */
  void write(List<ByteBuffer> buffers) throws IOException {
    transport.write(buffers);
  }

  /** Transfers direct buffers without copying, and records the progress. */
  private final class TcpTransport implements Transport {
    @Override
    public long read(ByteBuffer[] into, int first, int count) throws IOException {
      long bytes;
      if (hasReadTimeout) {
        bytes = readWithTimeout(into[first]);
      } else {
        bytes = count == 1 ? channel.read(into[first]) : channel.read(into, first, count);
      }
      lastProgressNanos = System.nanoTime();
      return bytes;
    }

    /** Only the socket's stream obeys the timeout. */
    private int readWithTimeout(ByteBuffer into) throws IOException {
      byte[] bytes = new byte[Math.min(into.remaining(), PIECE_BYTES)];
      int count = channel.socket().getInputStream().read(bytes);
      into.put(bytes, 0, Math.max(0, count));
      return count;
    }

    @Override
    public void write(List<ByteBuffer> buffers) throws IOException {
      writeInPieces(buffers);
    }

    @Override
    public void close() {
      closeSocket();
    }
  }

  private void writeInPieces(List<ByteBuffer> buffers) throws IOException {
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

  /** Whether the connection has not been closed locally. */
  boolean isOpen() {
    return channel.isOpen();
  }

  /** Whether the peer has closed the connection or sent unsolicited data. */
  boolean isStale() {
    try {
      channel.configureBlocking(false);
      int count = transport.read(ByteBuffer.allocate(1));
      channel.configureBlocking(true);
      return count != 0;
    } catch (IOException e) {
      return true;
    }
  }

  /** Frees the connection's resources. Its user must call this after an abort, too. */
  void close() {
    transport.close();
  }

  private void closeSocket() {
    try {
      channel.close();
    } catch (IOException e) {
      // The connection is being discarded, and no important data remains to be sent.
    }
  }
}
