package io.curvefs.objectstore.aws;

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
import java.security.NoSuchAlgorithmException;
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
 * A blocking TCP connection, perhaps with TLS, that moves buffers without copies where it is plain.
 * One thread uses it at a time; another may end it, which is how time-outs reach a write that
 * blocks.
 */
final class TcpWire {
  /** What one call gives to the kernel: small enough that its end shows whether bytes move. */
  private static final int PIECE_BYTES = 64 << 10;

  private static final int PIECES_MAX = 4;

  /** Buffers per system call for reads, and for writes on a link that has proved fast. */
  static final int FAST_PIECES_MAX = 16;

  /** A link is fast if it accepts a write of more than {@link #FAST_PIECES_MAX} pieces so soon. */
  private static final Duration FAST_WRITE = Duration.ofSeconds(1);

  private static final int SILENT_MAX = 2;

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

  /** When bytes last moved. */
  private volatile long movedNanos = System.nanoTime();

  /** When whatever it is used for must be over. */
  private volatile long endNanos;

  /** Why another thread has ended it. */
  private volatile @Nullable IOException end;

  TcpWire() throws IOException {}

  /** A new use begins. */
  void begin(Duration timeLeft) {
    movedNanos = System.nanoTime();
    endNanos = movedNanos + timeLeft.toNanos();
  }

  /** Ends it if it has been silent for long, or its use takes too long. May be called any time. */
  void check(long nowNanos, Duration stall) {
    if (nowNanos - endNanos > 0) {
      end(new IOException("timed out", new TimeoutException()));
    } else if (nowNanos - movedNanos > stall.toNanos()) {
      end(new SocketTimeoutException("no data for " + stall));
    }
  }

  /** Whoever uses it gets this exception from {@link #cause}. */
  void end(IOException why) {
    if (end == null) {
      end = why;
    }
    close();
  }

  /** Why it really broke. */
  IOException cause(IOException seen) {
    IOException why = end;
    return why == null ? seen : why;
  }

  /** Tries the addresses of the host, until {@value #SILENT_MAX} have not answered. */
  void connect(String host, int port, Duration perAddress, EndpointAddresses addresses)
      throws IOException {
    IOException last = null;
    int silent = 0;
    for (InetAddress next : addresses.order(List.of(InetAddress.getAllByName(host)))) {
      if (silent == SILENT_MAX) {
        break;
      }
      if (last != null) {
        channel = SocketChannel.open();
      }
      requireOpen();
      movedNanos = System.nanoTime();
      address = next;
      try {
        channel.setOption(StandardSocketOptions.TCP_NODELAY, true);
        channel.socket().connect(new InetSocketAddress(next, port), millis(perAddress));
        use(channel.socket());
        return;
      } catch (SocketTimeoutException e) {
        last = new ConnectException("no connection to " + next + " within " + perAddress);
        silent++;
      } catch (IOException e) {
        last = e;
      }
      close();
      if (!Thread.currentThread().isInterrupted()) {
        addresses.failed(next, EndpointAddresses.AFTER_CONNECT_FAILURE);
      }
    }
    throw last == null ? new ConnectException(host + " has no address") : last;
  }

  /** The address that it is connected to, or tried last; null before that. */
  @Nullable InetAddress address() {
    return address;
  }

  private static int millis(Duration time) {
    return Math.toIntExact(Math.max(1, time.toMillis()));
  }

  /** Of a channel that {@link #end} has not seen, because it was opened at the same time. */
  private void requireOpen() throws IOException {
    IOException why = end;
    if (why != null) {
      close();
      throw why;
    }
  }

  /** Puts TLS over what is there, and checks that the other side is this host. */
  void secure(String host, int port) throws IOException {
    SSLSocketFactory factory = defaultContext().getSocketFactory();
    Socket below = tls == null ? channel.socket() : tls;
    SSLSocket layer = (SSLSocket) factory.createSocket(below, host, port, true);
    SSLParameters parameters = layer.getSSLParameters();
    parameters.setEndpointIdentificationAlgorithm("HTTPS");
    layer.setSSLParameters(parameters);
    layer.startHandshake();
    tls = layer;
    use(layer);
  }

  private static SSLContext defaultContext() {
    try {
      return SSLContext.getDefault();
    } catch (NoSuchAlgorithmException e) {
      throw new IllegalStateException("cannot initialize TLS: check javax.net.ssl.trustStore", e);
    }
  }

  private void use(Socket socket) throws IOException {
    in = new Moving(socket.getInputStream());
    out = socket.getOutputStream();
  }

  /** Notes that bytes came. */
  private final class Moving extends InputStream {
    private final InputStream from;

    Moving(InputStream from) {
      this.from = from;
    }

    @Override
    public int read() throws IOException {
      int next = from.read();
      movedNanos = System.nanoTime();
      return next;
    }

    @Override
    public int read(byte[] into, int offset, int length) throws IOException {
      int count = from.read(into, offset, length);
      movedNanos = System.nanoTime();
      return count;
    }
  }

  /** What comes. */
  InputStream input() {
    return in;
  }

  /** Bounds the next reads; zero does not. */
  void limitReads(Duration wait) throws IOException {
    (tls == null ? channel.socket() : tls).setSoTimeout(Math.toIntExact(wait.toMillis()));
  }

  /**
   * Reads what is there, at least a byte.
   *
   * @return how many bytes came; -1: the other side has ended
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
    movedNanos = System.nanoTime();
    return count;
  }

  /** As {@link #read(ByteBuffer)}, into several buffers, of which the first has room. */
  long read(ByteBuffer[] into, int first, int count) throws IOException {
    if (tls != null) {
      return read(into[first]);
    }
    long bytes = channel.read(into, first, count);
    movedNanos = System.nanoTime();
    return bytes;
  }

  /** Sends all that remains in the buffers, whose positions stay. */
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
      movedNanos = System.nanoTime();
      while (at < pieces.length && !pieces[at].hasRemaining()) {
        at++;
      }
    }
    if (pieces.length > FAST_PIECES_MAX) {
      piecesPerWrite = movedNanos - began < FAST_WRITE.toNanos() ? FAST_PIECES_MAX : PIECES_MAX;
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
    movedNanos = System.nanoTime();
  }

  /** Whether it has not been ended on this side. */
  boolean isOpen() {
    return channel.isOpen();
  }

  /** Whether the other side has ended, or says something that nobody asked for. */
  boolean isStale() {
    try {
      if (tls == null) {
        channel.configureBlocking(false);
        int count = channel.read(ByteBuffer.allocate(1));
        channel.configureBlocking(true);
        return count != 0;
      }
      limitReads(Duration.ofMillis(1));
      try {
        in.read();
        return true;
      } catch (SocketTimeoutException e) {
        limitReads(Duration.ZERO);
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
      // It is of no use any more, and nothing that counts was left to send.
    }
  }
}
