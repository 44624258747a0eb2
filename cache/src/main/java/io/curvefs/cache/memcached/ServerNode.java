package io.curvefs.cache.memcached;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.BlockId;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * This process's state for one memcached server: either <em>in service</em> with a connection, or
 * out of service and retried in the background. A single timeout takes it out of service, so that
 * later requests do not wait for it; so do persistently slow reads ({@link ReadPace}). It returns
 * to service only after a fast round trip of a test value, and is retried later if it keeps failing
 * ({@link Backoff}). A connection that closes while idle is reopened, and the server counts as
 * failed only if that fails. Thread-safe.
 */
final class ServerNode {
  /** An operation on the connection of a server in service. */
  @FunctionalInterface
  interface Work<T> {
    T on(ServerConnection connection) throws IOException;
  }

  /** An operation that reads data from the server. */
  @FunctionalInterface
  interface Reading<T> {
    T read() throws IOException;
  }

  private static final Logger log = LoggerFactory.getLogger(ServerNode.class);
  private static final int TRIES_AWAITED = 5;

  private final MemcachedServer server;
  private final MemcachedOptions options;
  private final ScheduledExecutorService background;
  private final CompletableFuture<@Nullable Void> tried = new CompletableFuture<>();

  /**
   * Limits the bytes in flight from the server, so that a congested link is not mistaken for a dead
   * one.
   */
  private final Semaphore readBytes;

  private volatile ReadPace pace;
  private final Backoff backoff;

  /** Bytes in flight to the server, which share the connection with reads. */
  private final AtomicLong storing = new AtomicLong();

  /** Null while out of service. Written under the lock. */
  private volatile @Nullable ServerConnection connection;

  /** As the server reported it when it was last connected to. */
  private volatile ServerCapacity capacity = ServerCapacity.NONE;

  /** {@link System#nanoTime} of the last failure; meaningful only while out of service. */
  private volatile long lostAt;

  private final AtomicLong changes = new AtomicLong();

  /** Whether the server has ever been in service. */
  private volatile boolean known;

  @GuardedBy("this")
  private boolean retired;

  @GuardedBy("this")
  private @Nullable ScheduledFuture<?> nextTry;

  @GuardedBy("this")
  private boolean toldOfFailure;

  /**
   * Creates a node that is not yet connected.
   *
   * @param background executor that opens and closes connections
   */
  ServerNode(
      MemcachedServer server, MemcachedOptions options, ScheduledExecutorService background) {
    this.server = server;
    this.options = options;
    this.background = background;
    this.readBytes = new Semaphore(options.readBytesMax(), true);
    this.pace = new ReadPace(options.quickMax(), options.slowMax());
    this.backoff = new Backoff(options.retryAfter());
  }

  /** Starts connecting. The future completes when the first attempt has succeeded or failed. */
  synchronized CompletableFuture<@Nullable Void> start() {
    tryLater(0);
    return tried;
  }

  /** Returns how often the server has gone out of service or come back. */
  long changes() {
    return changes.get();
  }

  boolean isInService() {
    return connection != null;
  }

  /**
   * Returns whether the server failed so recently that it is likely to recover within a few
   * retries.
   */
  boolean isLikelyBackSoon(long now) {
    return known && now - lostAt < options.retryAfter().toNanos() * TRIES_AWAITED;
  }

  /** What the server can hold; meaningful once it has been in service. */
  ServerCapacity capacity() {
    return capacity;
  }

  /**
   * Runs an operation on the server's connection.
   *
   * @throws ServerLostException if the server is out of service or fails during the call
   */
  <T> T use(Work<T> work) throws IOException {
    ServerConnection current = connection;
    if (current != null && current.endedIdle()) {
      current = reopened(current);
    }
    if (current == null) {
      throw new ServerLostException(server, "does not respond");
    }
    try {
      return work.on(current);
    } catch (ServerLostException e) {
      leaveAlone(current, e);
      throw e;
    } catch (RuntimeException e) { // from xmemcached; the connection's state is unknown
      ServerLostException lost = new ServerLostException(server, e);
      leaveAlone(current, lost);
      throw lost;
    }
  }

  /**
   * Runs a read of {@code bytes} bytes once the in-flight limit allows it.
   *
   * @throws IOException if that wait times out, which is not a server fault
   */
  <T> T useToRead(int bytes, Reading<T> work) throws IOException {
    try {
      if (!readBytes.tryAcquire(bytes, options.readWaitMax().toMillis(), TimeUnit.MILLISECONDS)) {
        throw new IOException("too many requests are in flight to memcached server " + server);
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("interrupted while waiting for memcached server " + server);
    }
    try {
      return work.read();
    } finally {
      readBytes.release(bytes);
    }
  }

  /**
   * Fetches parts of a block; each part records its own outcome. Must be called within {@link
   * #useToRead}.
   *
   * @throws ServerLostException if the server is out of service or fails during the call
   */
  void get(List<IncomingPart> parts) throws IOException {
    long underWay = storing.get() + options.readBytesMax() - readBytes.availablePermits();
    long asked = System.nanoTime();
    ServerConnection used =
        use(
            connection -> {
              connection.get(parts);
              return connection;
            });
    boolean hit = parts.stream().anyMatch(IncomingPart::isPresent);
    if (pace.answered(asked, System.nanoTime(), underWay, hit)) {
      leaveAlone(used, tooSlow());
    }
  }

  /**
   * Stores a block.
   *
   * @throws ServerLostException if the server is out of service or fails during the call
   * @throws IOException if the server rejects the block; the message includes its response
   */
  void store(PartFormat format, BlockId id, List<ByteBuffer> content) throws IOException {
    storing.addAndGet(id.length());
    try {
      use(
          connection -> {
            connection.store(format, id, content);
            return id;
          });
    } finally {
      storing.addAndGet(-id.length());
    }
  }

  private synchronized void leaveAlone(ServerConnection failed, ServerLostException why) {
    if (connection == failed) {
      lostAt = System.nanoTime();
      backoff.lost(lostAt);
      changes.incrementAndGet();
      connection = null;
      failed.lose(); // fail the other waiting requests too
      close(failed);
      tellOnce(why);
      tryLater();
    }
  }

  private void connectionEnded(ServerConnection ended) {
    if (ended.endedIdle()) {
      try {
        background.execute(() -> reopened(ended));
      } catch (RejectedExecutionException e) {
        // the tier is closed
      }
    } else {
      leaveAlone(ended, new ServerLostException(server, "connection lost"));
    }
  }

  /**
   * Replaces a connection that closed while idle; returns null if the server is out of service.
   * Concurrent callers wait for the new connection.
   */
  private synchronized @Nullable ServerConnection reopened(ServerConnection ended) {
    if (connection == ended) {
      try {
        connection = connectTo(probed());
        close(ended);
      } catch (IOException | RuntimeException e) { // including those from xmemcached
        leaveAlone(ended, new ServerLostException(server, e));
      }
    }
    return connection;
  }

  @GuardedBy("this")
  private void tryLater() {
    long pause = backoff.pause().toMillis();
    // Add jitter, so that hosts that saw the same failure do not retry in lockstep.
    tryLater(pause + ThreadLocalRandom.current().nextLong(pause / 2 + 1));
  }

  @GuardedBy("this")
  private void tryLater(long millis) {
    try {
      nextTry = background.schedule(this::connect, millis, TimeUnit.MILLISECONDS);
    } catch (RejectedExecutionException e) {
      tried.complete(null); // the tier is closed
    }
  }

  private void connect() {
    try {
      connected(open());
    } catch (IOException e) {
      stillLost(e);
    } catch (Throwable e) {
      // from xmemcached, or thread creation failed; a retry must still be scheduled
      stillLost(new ServerLostException(server, e));
    } finally {
      tried.complete(null);
    }
  }

  /** Opens a connection and verifies it with a round trip of a test value. */
  private ServerConnection open() throws IOException {
    InetSocketAddress address = probed();
    backoff.returned(System.nanoTime());
    return connectTo(address);
  }

  /**
   * Resolves the server's address and checks that it responds. Uses a separate socket, because a
   * hung server still accepts connections and xmemcached would log every failed attempt.
   */
  private InetSocketAddress probed() throws IOException {
    InetSocketAddress address = new InetSocketAddress(server.host(), server.port());
    if (address.isUnresolved()) {
      throw new ServerLostException(server, "unknown host name");
    }
    try (Socket socket = new Socket()) {
      socket.connect(address, (int) options.connectMax().toMillis());
      socket.setSoTimeout((int) options.silenceMax().toMillis());
      socket.getOutputStream().write("version\r\n".getBytes(StandardCharsets.US_ASCII));
      byte[] answer = socket.getInputStream().readNBytes("VERSION ".length());
      if (!new String(answer, StandardCharsets.ISO_8859_1).equals("VERSION ")) {
        throw new IOException("the server is not memcached");
      }
    } catch (IOException e) {
      throw new ServerLostException(server, e);
    }
    return address;
  }

  private ServerConnection connectTo(InetSocketAddress address) throws IOException {
    ServerConnection made = ServerConnection.open(server, address, options, this::connectionEnded);
    try {
      capacity = made.configure();
      MemcachedOptions suited = options.suitedTo(capacity);
      pace = new ReadPace(suited.quickMax(), suited.slowMax());
      long nanos = made.tryPart(options.namespace());
      if (known && !pace.isQuick(nanos, PartLayout.BYTES)) {
        throw tooSlow();
      }
      return made;
    } catch (Throwable e) {
      close(made);
      throw e;
    }
  }

  private ServerLostException tooSlow() {
    return new ServerLostException(server, "responds too slowly");
  }

  private synchronized void connected(ServerConnection made) {
    if (retired) {
      close(made);
      return;
    }
    known = true;
    connection = made;
    changes.incrementAndGet();
    if (toldOfFailure) {
      toldOfFailure = false;
      log.info("memcached server {} is back in service", server);
    }
  }

  private synchronized void stillLost(IOException why) {
    if (!retired) {
      backoff.lost(System.nanoTime());
      tellOnce(why);
      tryLater();
    }
  }

  @GuardedBy("this")
  private void tellOnce(IOException why) {
    if (!toldOfFailure) {
      toldOfFailure = true;
      log.warn("out of service for now: {}", why.getMessage());
    }
  }

  /** Stops using the server permanently; requests in flight fail. */
  synchronized void retire() {
    retired = true;
    tried.complete(null);
    if (nextTry != null) {
      nextTry.cancel(false);
    }
    ServerConnection current = connection;
    connection = null;
    if (current != null) {
      current.lose();
      close(current);
    }
  }

  private void close(ServerConnection unused) {
    try {
      background.execute(unused::close);
    } catch (RejectedExecutionException e) { // the tier is closed
      unused.close();
    }
  }

  /** Returns {@link ServerConnection#exchanges} of the current connection. */
  long exchanges() {
    ServerConnection current = connection;
    return current == null ? 0 : current.exchanges();
  }

  /** The server's name. */
  @Override
  public String toString() {
    return server.toString();
  }
}
