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
 * One server as this process sees it: <em>in service</em> with a connection, or left alone and
 * tried again in the background until it answers. The first request without an answer takes it out
 * of service, so nobody pays for that twice; so do slow reads ({@link ReadPace}). Before it is used
 * again a value has gone there and back, quickly; and one that is soon lost again is left alone for
 * longer ({@link Backoff}). A connection that ends while nobody uses it is opened again, and only
 * if that fails the server is lost. Thread-safe.
 */
final class ServerNode {
  /** What is done with a server that is in service. */
  @FunctionalInterface
  interface Work<T> {
    T on(ServerConnection connection) throws IOException;
  }

  /** What brings bytes from the server. */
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

  /** Bytes that may still be asked of the server: a line that many share must not seem dead. */
  private final Semaphore readBytes;

  private volatile ReadPace pace;
  private final Backoff backoff;

  /** Bytes of blocks that are on their way to the server: reads share the connection with them. */
  private final AtomicLong storing = new AtomicLong();

  /** Null: out of service. Written under the lock. */
  private volatile @Nullable ServerConnection connection;

  /** As the server reported it when it was last connected to. */
  private volatile ServerCapacity capacity = ServerCapacity.NONE;

  /** When it was last lost, in nanoseconds of this process; meaningful while out of service. */
  private volatile long lostAt;

  private final AtomicLong changes = new AtomicLong();

  /** Whether it has been in service at all. */
  private volatile boolean known;

  @GuardedBy("this")
  private boolean retired;

  @GuardedBy("this")
  private @Nullable ScheduledFuture<?> nextTry;

  @GuardedBy("this")
  private boolean toldOfFailure;

  /**
   * @param background where connections are made, waited for and closed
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

  /**
   * Begins to connect; the future is complete once that has worked or failed for the first time.
   */
  synchronized CompletableFuture<@Nullable Void> start() {
    tryLater(0);
    return tried;
  }

  /** How often it has gone out of service or come back. */
  long changes() {
    return changes.get();
  }

  boolean isInService() {
    return connection != null;
  }

  /** Whether it was lost so short a time ago that it is likely to be back after a few tries. */
  boolean isLikelyBackSoon(long now) {
    return known && now - lostAt < options.retryAfter().toNanos() * TRIES_AWAITED;
  }

  /** What the server can hold; meaningful once it has been in service. */
  ServerCapacity capacity() {
    return capacity;
  }

  /**
   * Does something with the server.
   *
   * @throws ServerLostException if it is out of service, or is now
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
    } catch (RuntimeException e) { // of xmemcached; what its connection is good for nobody knows
      ServerLostException lost = new ServerLostException(server, e);
      leaveAlone(current, lost);
      throw lost;
    }
  }

  /**
   * Does something that brings {@code bytes} bytes from the server, when it is its turn.
   *
   * @throws IOException if its turn did not come in time, which is not the server's fault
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
   * Asks for parts of a block, in {@link #useToRead}; each then tells what came of it.
   *
   * @throws ServerLostException if it is out of service, or is now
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
   * @throws ServerLostException if it is out of service, or is now
   * @throws IOException if the server refuses it, with what it said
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
      failed.lose(); // those who wait for it too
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
   * The connection in the place of one that ended while nobody used it; null: the server is out of
   * service. Whoever needs it meanwhile waits for it.
   */
  private synchronized @Nullable ServerConnection reopened(ServerConnection ended) {
    if (connection == ended) {
      try {
        connection = connectTo(probed());
        close(ended);
      } catch (IOException | RuntimeException e) { // also of xmemcached
        leaveAlone(ended, new ServerLostException(server, e));
      }
    }
    return connection;
  }

  @GuardedBy("this")
  private void tryLater() {
    long pause = backoff.pause().toMillis();
    // Hosts that have lost a server together must not go on to try it together.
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
    } catch (Throwable e) { // of xmemcached, or no thread was to be had; the next try must come
      stillLost(new ServerLostException(server, e));
    } finally {
      tried.complete(null);
    }
  }

  /** A connection over which a value has gone there and back. */
  private ServerConnection open() throws IOException {
    InetSocketAddress address = probed();
    backoff.returned(System.nanoTime());
    return connectTo(address);
  }

  /**
   * The server's address, at which it answers. Asked on a connection of its own: a server that
   * hangs accepts connections too, and xmemcached would log each attempt that fails.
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

  /** Ends the use of the server; what is under way fails. */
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

  /** {@link ServerConnection#exchanges} of the connection that there is now. */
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
