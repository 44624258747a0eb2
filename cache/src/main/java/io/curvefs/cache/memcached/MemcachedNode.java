package io.curvefs.cache.memcached;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.SliceBlockId;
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
 * later requests do not wait for it; so do persistently slow reads ({@link SlowMemcachedDetector}).
 * It returns to service only after a fast round trip of a test value, and is retried later if it
 * keeps failing ({@link ReconnectBackoff}). A connection that closes while idle is reopened, and
 * the server counts as failed only if that fails. Thread-safe.
 */
final class MemcachedNode {
  /** An operation on the connection of a server in service. */
  @FunctionalInterface
  interface ConnectionOperation<T> {
    T applyTo(MemcachedConnection connection) throws IOException;
  }

  /** An operation that reads data from the server. */
  @FunctionalInterface
  interface ReadOperation<T> {
    T read() throws IOException;
  }

  private static final Logger log = LoggerFactory.getLogger(MemcachedNode.class);
  private static final int TRIES_AWAITED = 5;

  private final WeightedMemcachedAddress server;
  private final MemcachedOptions options;
  private final ScheduledExecutorService background;
  private final CompletableFuture<@Nullable Void> firstAttempt = new CompletableFuture<>();

  /**
   * Limits the bytes in flight from the server, so that a congested link is not mistaken for a dead
   * one.
   */
  private final Semaphore readBytes;

  private volatile SlowMemcachedDetector slowServerDetector;
  private final ReconnectBackoff backoff;

  /** Bytes in flight to the server, which share the connection with reads. */
  private final AtomicLong storeBytesInFlight = new AtomicLong();

  /** Null while out of service. Written under the lock. */
  private volatile @Nullable MemcachedConnection connection;

  /** As the server reported it when it was last connected to. */
  private volatile MemcachedServerCapacity capacity = MemcachedServerCapacity.NONE;

  /** {@link System#nanoTime} of the last failure; meaningful only while out of service. */
  private volatile long lostAt;

  private final AtomicLong stateChanges = new AtomicLong();

  /** Whether the server has ever been in service. */
  private volatile boolean everConnected;

  @GuardedBy("this")
  private boolean retired;

  @GuardedBy("this")
  private @Nullable ScheduledFuture<?> nextTry;

  @GuardedBy("this")
  private boolean failureLogged;

  /**
   * Creates a node that is not yet connected.
   *
   * @param background executor that opens and closes connections
   */
  MemcachedNode(
      WeightedMemcachedAddress server,
      MemcachedOptions options,
      ScheduledExecutorService background) {
    this.server = server;
    this.options = options;
    this.background = background;
    this.readBytes = new Semaphore(options.readBytesMax(), true);
    this.slowServerDetector = SlowMemcachedDetector.of(options.timeoutsFor(capacity));
    this.backoff = new ReconnectBackoff(options.retryAfter());
  }

  /** Starts connecting. The future completes when the first attempt has succeeded or failed. */
  synchronized CompletableFuture<@Nullable Void> start() {
    scheduleConnect(0);
    return firstAttempt;
  }

  /** Returns how often the server has gone out of service or come back. */
  long stateChanges() {
    return stateChanges.get();
  }

  int weight() {
    return server.weight();
  }

  boolean isInService() {
    return connection != null;
  }

  /**
   * Returns whether the server failed so recently that it is likely to recover within a few
   * retries.
   */
  boolean isLikelyBackSoon(long now) {
    return everConnected && now - lostAt < options.retryAfter().toNanos() * TRIES_AWAITED;
  }

  /** The server's capacity; valid once it has been in service. */
  MemcachedServerCapacity capacity() {
    return capacity;
  }

  /**
   * Runs an operation on the server's connection.
   *
   * @throws MemcachedUnavailableException if the server is out of service or fails during the call
   */
  <T> T withConnection(ConnectionOperation<T> work) throws IOException {
    MemcachedConnection current = connection;
    if (current != null && current.closedWhileIdle()) {
      current = reopen(current);
    }
    if (current == null) {
      throw new MemcachedUnavailableException(server, "does not respond");
    }
    try {
      return work.applyTo(current);
    } catch (MemcachedUnavailableException e) {
      takeOutOfService(current, e);
      throw e;
    } catch (RuntimeException e) { // from xmemcached; the connection's state is unknown
      MemcachedUnavailableException lost = new MemcachedUnavailableException(server, e);
      takeOutOfService(current, lost);
      throw lost;
    }
  }

  /**
   * Runs a read of {@code bytes} bytes once the in-flight limit allows it.
   *
   * @throws IOException if that wait times out, which is not a server fault
   */
  <T> T withReadPermits(int bytes, ReadOperation<T> work) throws IOException {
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
   * #withReadPermits}.
   *
   * @throws MemcachedUnavailableException if the server is out of service or fails during the call
   */
  void get(List<MemcachedPartReceiver> parts) throws IOException {
    long inFlight =
        storeBytesInFlight.get() + options.readBytesMax() - readBytes.availablePermits();
    long sentAt = System.nanoTime();
    MemcachedConnection used =
        withConnection(
            connection -> {
              connection.get(parts);
              return connection;
            });
    boolean hit = parts.stream().anyMatch(MemcachedPartReceiver::isPresent);
    if (slowServerDetector.recordResponse(sentAt, System.nanoTime(), inFlight, hit)) {
      takeOutOfService(used, tooSlow());
    }
  }

  /**
   * Stores a block.
   *
   * @throws MemcachedUnavailableException if the server is out of service or fails during the call
   * @throws IOException if the server rejects the block; the message includes its response
   */
  void store(MemcachedPartFormat format, SliceBlockId id, List<ByteBuffer> content)
      throws IOException {
    storeBytesInFlight.addAndGet(id.length());
    try {
      withConnection(
          connection -> {
            connection.store(format, id, content);
            return id;
          });
    } finally {
      storeBytesInFlight.addAndGet(-id.length());
    }
  }

  private synchronized void takeOutOfService(
      MemcachedConnection failed, MemcachedUnavailableException why) {
    if (connection == failed) {
      lostAt = System.nanoTime();
      backoff.recordFailure(lostAt);
      stateChanges.incrementAndGet();
      connection = null;
      failed.failPendingRequests(); // fail the other waiting requests too
      close(failed);
      logFailureOnce(why);
      scheduleConnect();
    }
  }

  private void connectionEnded(MemcachedConnection ended) {
    if (ended.closedWhileIdle()) {
      try {
        background.execute(() -> reopen(ended));
      } catch (RejectedExecutionException e) {
        // the tier is closed
      }
    } else {
      takeOutOfService(ended, new MemcachedUnavailableException(server, "connection lost"));
    }
  }

  /**
   * Replaces a connection that closed while idle; returns null if the server is out of service.
   * Concurrent callers wait for the new connection.
   */
  private synchronized @Nullable MemcachedConnection reopen(MemcachedConnection ended) {
    if (connection == ended) {
      try {
        connection = connectTo(probeAddress());
        close(ended);
      } catch (IOException | RuntimeException e) { // including those from xmemcached
        takeOutOfService(ended, new MemcachedUnavailableException(server, e));
      }
    }
    return connection;
  }

  @GuardedBy("this")
  private void scheduleConnect() {
    long pause = backoff.nextDelay().toMillis();
    // Add jitter, so that hosts that saw the same failure do not retry in lockstep.
    scheduleConnect(pause + ThreadLocalRandom.current().nextLong(pause / 2 + 1));
  }

  @GuardedBy("this")
  private void scheduleConnect(long millis) {
    try {
      nextTry = background.schedule(this::connect, millis, TimeUnit.MILLISECONDS);
    } catch (RejectedExecutionException e) {
      firstAttempt.complete(null); // the tier is closed
    }
  }

  private void connect() {
    try {
      connected(open());
    } catch (IOException e) {
      connectFailed(e);
    } catch (Throwable e) {
      // from xmemcached, or thread creation failed; a retry must still be scheduled
      connectFailed(new MemcachedUnavailableException(server, e));
    } finally {
      firstAttempt.complete(null);
    }
  }

  /** Opens a connection and verifies it with a round trip of a test value. */
  private MemcachedConnection open() throws IOException {
    InetSocketAddress address = probeAddress();
    backoff.recordRecovery(System.nanoTime());
    return connectTo(address);
  }

  /**
   * Resolves the server's address and checks that it responds. Uses a separate socket, because a
   * hung server still accepts connections and xmemcached would log every failed attempt.
   */
  private InetSocketAddress probeAddress() throws IOException {
    InetSocketAddress address = new InetSocketAddress(server.host(), server.port());
    if (address.isUnresolved()) {
      throw new MemcachedUnavailableException(server, "unknown host name");
    }
    try (Socket socket = new Socket()) {
      socket.connect(address, (int) options.connectTimeout().toMillis());
      socket.setSoTimeout((int) options.idleTimeout().toMillis());
      socket.getOutputStream().write("version\r\n".getBytes(StandardCharsets.US_ASCII));
      byte[] answer = socket.getInputStream().readNBytes("VERSION ".length());
      if (!new String(answer, StandardCharsets.ISO_8859_1).equals("VERSION ")) {
        throw new IOException("the server is not memcached");
      }
    } catch (IOException e) {
      throw new MemcachedUnavailableException(server, e);
    }
    return address;
  }

  private MemcachedConnection connectTo(InetSocketAddress address) throws IOException {
    MemcachedConnection made =
        MemcachedConnection.open(server, address, options, this::connectionEnded);
    try {
      capacity = made.configure();
      slowServerDetector = SlowMemcachedDetector.of(options.timeoutsFor(capacity));
      long nanos = made.probeWithPart(options.namespace());
      if (everConnected && !slowServerDetector.isQuick(nanos, MemcachedPartLayout.BYTES)) {
        throw tooSlow();
      }
      return made;
    } catch (Throwable e) {
      close(made);
      throw e;
    }
  }

  private MemcachedUnavailableException tooSlow() {
    return new MemcachedUnavailableException(server, "responds too slowly");
  }

  private synchronized void connected(MemcachedConnection made) {
    if (retired) {
      close(made);
      return;
    }
    everConnected = true;
    connection = made;
    stateChanges.incrementAndGet();
    if (failureLogged) {
      failureLogged = false;
      log.info("memcached server {} is back in service", server);
    }
  }

  private synchronized void connectFailed(IOException why) {
    if (!retired) {
      backoff.recordFailure(System.nanoTime());
      logFailureOnce(why);
      scheduleConnect();
    }
  }

  @GuardedBy("this")
  private void logFailureOnce(IOException why) {
    if (!failureLogged) {
      failureLogged = true;
      log.warn("out of service for now: {}", why.getMessage());
    }
  }

  /** Stops using the server permanently; requests in flight fail. */
  synchronized void retire() {
    retired = true;
    firstAttempt.complete(null);
    if (nextTry != null) {
      nextTry.cancel(false);
    }
    MemcachedConnection current = connection;
    connection = null;
    if (current != null) {
      current.failPendingRequests();
      close(current);
    }
  }

  private void close(MemcachedConnection unused) {
    try {
      background.execute(unused::close);
    } catch (RejectedExecutionException e) { // the tier is closed
      unused.close();
    }
  }

  /** Returns {@link MemcachedConnection#roundTrips} of the current connection. */
  long roundTrips() {
    MemcachedConnection current = connection;
    return current == null ? 0 : current.roundTrips();
  }

  @Override
  public String toString() {
    return server.toString();
  }
}
