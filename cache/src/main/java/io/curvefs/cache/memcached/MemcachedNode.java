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
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * This process's state for one memcached server: either <em>in service</em>, with a connection that
 * the first request opens, or out of service and retried in the background. Unless the server is
 * {@linkplain BusyServerCheck busy}, a single timeout takes it out of service, so that later
 * requests do not wait for it; so do persistently slow reads ({@link SlowMemcachedDetector}). It
 * returns to service only after a fast round trip of a test value, and is retried later if it keeps
 * failing ({@link ReconnectBackoff}). If a connection closes while idle, the server counts as
 * failed only if it no longer responds. Thread-safe. Reactor threads take the monitor, so it is
 * never held during I/O.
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

  /** Keeps a slow server from taking the window that all servers share. */
  private final MemcachedStoreWindow stores;

  private final MemcachedReactors reactors;
  private final BusyServerCheck busyCheck;

  /** Held by the request that opens the connection. */
  private final ReentrantLock connecting = new ReentrantLock();

  /** Written under the monitor. */
  private volatile boolean inService;

  /** Null while out of service, and until a request needs it. Written under the monitor. */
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
   * @param background executor that probes the server
   */
  MemcachedNode(
      WeightedMemcachedAddress server,
      MemcachedOptions options,
      MemcachedReactors reactors,
      ScheduledExecutorService background) {
    this.server = server;
    this.options = options;
    this.background = background;
    this.reactors = reactors;
    this.busyCheck = new BusyServerCheck(this::queryTraffic, options.idleTimeout());
    this.readBytes = new Semaphore(options.serverBytesMax(), true);
    this.stores = new MemcachedStoreWindow(options.serverBytesMax(), options);
    this.slowServerDetector = SlowMemcachedDetector.of(options.timeoutsFor(capacity));
    this.backoff = new ReconnectBackoff(options.retryAfter());
  }

  /** Starts probing. The future completes when the first attempt has succeeded or failed. */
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
    return inService;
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
    if (current == null || current.closedWhileIdle()) {
      current = connectOnDemand();
    }
    try {
      return work.applyTo(current);
    } catch (MemcachedUnavailableException e) {
      onFailure(current, e);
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
        (long) stores.bytesInFlight() + options.serverBytesMax() - readBytes.availablePermits();
    withConnection(
        used -> {
          long sentAt = System.nanoTime();
          used.get(parts);
          boolean hit = parts.stream().anyMatch(MemcachedPartReceiver::isPresent);
          if (slowServerDetector.recordResponse(sentAt, System.nanoTime(), inFlight, hit)
              && !busyCheck.isBusy()) {
            takeOutOfService(used, tooSlow());
          }
          return hit;
        });
  }

  /**
   * Stores a block once this server's window and that of all servers have room for it.
   *
   * @throws MemcachedUnavailableException if the server is out of service or fails during the call
   * @throws IOException if the server rejects the block; the message includes its response
   */
  void store(
      MemcachedPartFormat format,
      SliceBlockId id,
      List<ByteBuffer> content,
      MemcachedStoreWindow allServers)
      throws IOException {
    long nanos = Long.MAX_VALUE;
    stores.acquire(id.length());
    try {
      allServers.acquire(id.length());
      try {
        long began = System.nanoTime();
        withConnection(
            connection -> {
              connection.store(format, id, content);
              return id;
            });
        nanos = System.nanoTime() - began;
      } finally {
        allServers.release(id.length(), nanos);
      }
    } finally {
      stores.release(id.length(), nanos);
    }
  }

  /** Returns the connection, and opens it if necessary. Concurrent callers wait for one attempt. */
  private MemcachedConnection connectOnDemand() throws IOException {
    try {
      if (!connecting.tryLock(options.readWaitMax().toMillis(), TimeUnit.MILLISECONDS)) {
        throw new MemcachedUnavailableException(server, "timed out");
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("interrupted while waiting for memcached server " + server);
    }
    try {
      MemcachedConnection current = connection;
      if (current != null && !current.closedWhileIdle()) {
        return current;
      }
      disconnect(current);
      requireInService();
      try {
        return openForRequests();
      } catch (MemcachedUnavailableException e) {
        onFailure(null, e);
        throw e;
      }
    } finally {
      connecting.unlock();
    }
  }

  private MemcachedConnection openForRequests() throws IOException {
    MemcachedConnection made =
        MemcachedConnection.open(
            server, reactors, options, capacity, busyCheck, this::connectionEnded);
    try {
      configure(made);
      synchronized (this) {
        requireInService();
        connection = made;
      }
      return made;
    } catch (Throwable e) {
      made.close();
      throw e;
    }
  }

  private void requireInService() throws MemcachedUnavailableException {
    if (!inService) {
      throw new MemcachedUnavailableException(server, "does not respond");
    }
  }

  /** A busy server stays in service, but loses the connection so that requests do not pile up. */
  private void onFailure(@Nullable MemcachedConnection failed, MemcachedUnavailableException why)
      throws IOException {
    if (why.isTimeout() && busyCheck.isBusy()) {
      disconnect(failed);
    } else {
      takeOutOfService(failed, why);
    }
  }

  private synchronized void disconnect(@Nullable MemcachedConnection ended) {
    if (ended != null && connection == ended) {
      connection = null;
      ended.close();
    }
  }

  /** Ignores the failure if the connection, which may be none, has been replaced since. */
  private synchronized void takeOutOfService(
      @Nullable MemcachedConnection failed, MemcachedUnavailableException why) {
    if (inService && connection == failed) {
      lostAt = System.nanoTime();
      backoff.recordFailure(lostAt);
      stateChanges.incrementAndGet();
      inService = false;
      disconnect(failed);
      logFailureOnce(why);
      scheduleConnect();
    }
  }

  private void connectionEnded(MemcachedConnection ended) {
    if (ended.closedWhileIdle()) {
      try {
        background.execute(() -> probeAfterIdleClose(ended));
      } catch (RejectedExecutionException e) {
        // the tier is closed
      }
    } else {
      takeOutOfService(ended, new MemcachedUnavailableException(server, "connection lost"));
    }
  }

  private void probeAfterIdleClose(MemcachedConnection ended) {
    try {
      probeVersion();
    } catch (MemcachedUnavailableException e) {
      takeOutOfService(ended, e);
    }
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
      probe();
      enterService();
    } catch (IOException e) {
      connectFailed(e);
    } catch (Throwable e) {
      // from xmemcached, or thread creation failed; a retry must still be scheduled
      connectFailed(new MemcachedUnavailableException(server, e));
    } finally {
      firstAttempt.complete(null);
    }
  }

  /** Checks that the server is usable; after a failure, with a round trip of a test value. */
  private void probe() throws IOException {
    probeVersion();
    backoff.recordRecovery(System.nanoTime());
    try (MemcachedConnection probe = openForProbe()) {
      configure(probe);
      if (everConnected
          && !slowServerDetector.isQuick(
              probe.probeWithPart(options.namespace()), MemcachedPartLayout.BYTES)) {
        throw tooSlow();
      }
      busyCheck.reset(probe.traffic());
    }
  }

  /** Checks that the server's name resolves and that memcached responds there. */
  private void probeVersion() throws MemcachedUnavailableException {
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
  }

  private long queryTraffic() throws IOException {
    try (MemcachedConnection probe = openForProbe()) {
      return probe.traffic();
    }
  }

  private MemcachedConnection openForProbe() throws IOException {
    return MemcachedConnection.open(
        server, reactors, options, MemcachedServerCapacity.NONE, null, lost -> {});
  }

  private void configure(MemcachedConnection made) throws IOException {
    capacity = made.configure();
    slowServerDetector = SlowMemcachedDetector.of(options.timeoutsFor(capacity));
  }

  private MemcachedUnavailableException tooSlow() {
    return new MemcachedUnavailableException(server, "responds too slowly");
  }

  private synchronized void enterService() {
    if (retired) {
      return;
    }
    everConnected = true;
    stateChanges.incrementAndGet();
    inService = true;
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
    inService = false;
    disconnect(connection);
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
