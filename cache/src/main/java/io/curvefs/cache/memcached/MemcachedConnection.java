package io.curvefs.cache.memcached;

import io.curvefs.cache.SliceBlockId;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.net.InetSocketAddress;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import net.rubyeye.xmemcached.command.Command;
import net.rubyeye.xmemcached.command.CommandType;
import org.jspecify.annotations.Nullable;

/**
 * The pipelined connections to one server. Thread-safe. Never reconnects: {@link MemcachedNode}
 * creates a new instance instead.
 *
 * <p>All methods time out according to {@link MemcachedResponseTimeouts} and then throw {@link
 * MemcachedUnavailableException}.
 *
 * <p>It starts with one TCP session, and opens more while all are busy. The requests of one call
 * share a session, and so stay in order. Calls are ordered only by waiting for their responses.
 *
 * <p>Verifying on the reactor thread gains nothing ({@code bench/run micro cache MemcachedTier}). A
 * server with extstore gets longer timeouts, because it sends nothing until it has read all parts
 * of a request.
 */
final class MemcachedConnection implements AutoCloseable {
  /** Maximum number of requests sent before waiting for their responses. */
  private static final int BATCH_MAX = 512;

  /** Further sessions take only this part of a server's limit, so that more hosts can connect. */
  private static final int CONNECTION_LIMIT_PART = 4;

  private final WeightedMemcachedAddress server;
  private final MemcachedOptions options;
  private final @Nullable BusyServerCheck busyCheck;
  private final MemcachedReactors reactors;
  private final Consumer<MemcachedConnection> onLost;
  private final MemcachedSessions sessions;
  private volatile MemcachedResponseTimeouts timeouts;

  /** Null unless the server uses extstore. */
  private volatile @Nullable ExtstoreWritePacer pacer;

  /** Null until {@link #configure}. */
  private volatile @Nullable MemcachedEvictionControl evictionControl;

  /** Latches of the threads currently waiting for responses. */
  private final Set<CountDownLatch> waiting = ConcurrentHashMap.newKeySet();

  private final LongAdder roundTrips = new LongAdder();

  private volatile long lastByte;
  private volatile boolean lost;
  private volatile boolean closedWhileIdle;

  private MemcachedConnection(
      WeightedMemcachedAddress server,
      MemcachedReactors reactors,
      MemcachedOptions options,
      MemcachedServerCapacity capacity,
      @Nullable BusyServerCheck busyCheck,
      Consumer<MemcachedConnection> onLost) {
    this.reactors = reactors;
    this.onLost = onLost;
    this.sessions = new MemcachedSessions(options.connections());
    this.server = server;
    this.options = options;
    this.busyCheck = busyCheck;
    this.lastByte = System.nanoTime();
    this.timeouts = options.timeoutsFor(capacity);
  }

  /**
   * Connects to a server.
   *
   * @param capacity as last reported; determines the timeouts until {@link #configure}
   * @param busyCheck suspends the idle timeout while the server is busy; null to always enforce it
   * @param onLost called, possibly at any time, when the connection breaks; must not block
   */
  static MemcachedConnection open(
      WeightedMemcachedAddress server,
      MemcachedReactors reactors,
      MemcachedOptions options,
      MemcachedServerCapacity capacity,
      @Nullable BusyServerCheck busyCheck,
      Consumer<MemcachedConnection> onLost)
      throws IOException {
    MemcachedConnection connection =
        new MemcachedConnection(server, reactors, options, capacity, busyCheck, onLost);
    try {
      connection.sessions.add(connection.connect());
      return connection;
    } catch (IOException | RuntimeException e) {
      connection.close();
      if (Thread.currentThread().isInterrupted()) {
        throw new InterruptedIOException(
            "interrupted while connecting to memcached server " + server);
      }
      throw new MemcachedUnavailableException(server, e);
    }
  }

  private SharedReactorSession connect() throws IOException {
    InetSocketAddress address = new InetSocketAddress(server.host(), server.port());
    return reactors.connect(address, options.connectTimeout(), this::onSessionClosed);
  }

  /** Opens another session if all are busy, unless the server is short of connections. */
  private void growIfBusy() throws IOException {
    if (!sessions.beginGrowth()) {
      return;
    }
    SharedReactorSession opened = null;
    try {
      Map<String, String> stats = stats("stats");
      try {
        if (MemcachedServerCapacity.number(stats, "curr_connections")
            < MemcachedServerCapacity.number(stats, "max_connections") / CONNECTION_LIMIT_PART) {
          opened = connect();
        }
      } catch (IOException | NumberFormatException e) {
        // The existing sessions still serve all requests.
      }
    } finally {
      sessions.endGrowth(opened);
    }
    if (lost) { // close() may have missed the new session
      close();
    } else if (opened != null && opened.isClosed()) {
      onSessionClosed();
    }
  }

  private void onSessionClosed() {
    if (!lost && !sessions.removeClosed()) {
      closedWhileIdle = waiting.isEmpty();
      failPendingRequests();
      onLost.accept(this);
    }
  }

  /** Asks the server for its capacity, and adapts timeouts and the pacing of writes to it. */
  MemcachedServerCapacity configure() throws IOException {
    MemcachedServerCapacity capacity;
    try {
      Map<String, String> settings = stats("stats settings");
      capacity = MemcachedServerCapacity.of(stats("stats"), settings);
      evictionControl = new MemcachedEvictionControl(this, settings, capacity.hasSsd());
      String itemBytesMax = settings.get("item_size_max");
      if (itemBytesMax != null && Long.parseLong(itemBytesMax) < MemcachedTier.ITEM_BYTES_MIN) {
        throw new MemcachedUnavailableException(
            server, "its item size limit is too small: start it with '-I 1m' or more");
      }
    } catch (NumberFormatException e) {
      throw new MemcachedUnavailableException(server, e);
    }
    timeouts = options.timeoutsFor(capacity);
    pacer = capacity.hasSsd() ? new ExtstoreWritePacer(capacity, this::slabUsage) : null;
    roundTrips.reset();
    return capacity;
  }

  /** First waits for the requests on all sessions, so that the result counts what was sent. */
  private MemcachedSlabUsage slabUsage() throws IOException {
    List<SharedReactorSession> busy =
        sessions.all().size() > 1 ? sessions.acquireBusy() : List.of();
    try {
      for (SharedReactorSession session : busy) {
        CountDownLatch answered = new CountDownLatch(1);
        exchange(session, List.of(command("version", "version", answered)), answered);
      }
    } finally {
      busy.forEach(session -> sessions.release(session, 1));
    }
    return MemcachedSlabUsage.of(stats("stats"), stats("stats slabs"));
  }

  /** Sends the requests in one round trip, and merges their responses. */
  Map<String, String> stats(String... requests) throws IOException {
    CountDownLatch answered = new CountDownLatch(requests.length);
    List<MemcachedStatsCommand> commands =
        Stream.of(requests)
            .map(request -> new MemcachedStatsCommand(request, answered, this::onBytesReceived))
            .toList();
    exchange(commands, answered);
    Map<String, String> values = new HashMap<>();
    commands.forEach(command -> values.putAll(command.values()));
    return values;
  }

  /** See {@link MemcachedAdmission.Server#victimIdleMillis}. */
  OptionalLong victimIdleMillis() throws IOException {
    return Objects.requireNonNull(evictionControl).victimIdleMillis();
  }

  /** Stores short-lived values of this size, as far as the server accepts them. */
  void storeFillers(List<String> keys, int bytes) throws IOException {
    String rest = " 0 10 " + bytes + "\r\n" + "0".repeat(bytes);
    CountDownLatch answered = new CountDownLatch(keys.size());
    exchange(
        keys.stream().map(key -> command(key, "set " + key + rest, answered)).toList(), answered);
  }

  /** Fetches all the parts in one request; each part records its own outcome. */
  void get(List<MemcachedPartReceiver> parts) throws IOException {
    growIfBusy();
    long bytes = parts.stream().mapToLong(MemcachedPartReceiver::valueBytes).sum();
    MemcachedGetPartsCommand command = new MemcachedGetPartsCommand(parts, this::onBytesReceived);
    try {
      exchange(List.of(command), command.getLatch(), bytes);
    } finally {
      command.abandon(); // the caller may now release the pages
    }
  }

  /**
   * Stores all parts of a block with pipelined requests.
   *
   * @throws IOException if the server rejects a part; the message includes its response
   */
  void store(MemcachedPartFormat format, SliceBlockId id, List<ByteBuffer> content)
      throws IOException {
    growIfBusy();
    int count = MemcachedPartLayout.count(id);
    CountDownLatch answered = new CountDownLatch(count);
    List<MemcachedLineReplyCommand> commands = new ArrayList<>();
    for (int part = 0; part < count; part++) {
      Objects.requireNonNull(evictionControl)
          .makeRoom(
              MemcachedOccupancy.itemBytes(format.key(id, part), format.valueBytes(id, part)));
      List<ByteBuffer> piece = MemcachedPartLayout.slice(content, part);
      commands.add(
          MemcachedLineReplyCommand.set(format, id, part, piece, answered, this::onBytesReceived));
    }
    for (String answer : sendAndCollect(commands, answered)) {
      if (!answer.equals("STORED")) {
        throw new IOException(
            "memcached server %s rejected block %s: %s".formatted(server, id, answer));
      }
    }
  }

  /**
   * Stores and reads back a dummy part, because a server that responds quickly to small requests
   * may still be slow for large values.
   *
   * @return latency of the read in nanoseconds
   * @throws MemcachedUnavailableException if the server fails
   */
  long probeWithPart(UUID namespace) throws IOException {
    // the returned data is not verified
    MemcachedPartFormat format = MemcachedPartFormat.plain(namespace);
    int any = ThreadLocalRandom.current().nextInt(Integer.MAX_VALUE); // other mounts probe too
    SliceBlockId id = new SliceBlockId(0, any, MemcachedPartLayout.BYTES);
    List<ByteBuffer> content = List.of(ByteBuffer.allocate(MemcachedPartLayout.BYTES));
    CountDownLatch answered = new CountDownLatch(1);
    MemcachedLineReplyCommand set =
        MemcachedLineReplyCommand.set(format, id, 0, content, answered, this::onBytesReceived);
    // A full server with eviction disabled rejects the part, but is still usable.
    exchange(List.of(set), answered);
    MemcachedPartReceiver part = new MemcachedPartReceiver(format, id, 0, content);
    long sentAt = System.nanoTime();
    get(List.of(part));
    long nanos = System.nanoTime() - sentAt;
    delete(List.of(part.key()));
    return nanos;
  }

  /** Returns whether the server has each value, and refreshes their LRU position. */
  List<Boolean> touch(List<String> keys) throws IOException {
    return expireIn(keys, 0);
  }

  /** Deletes the values; returns whether each existed. */
  List<Boolean> delete(List<String> keys) throws IOException {
    return sendForEachKey(keys, key -> "delete " + key, "DELETED");
  }

  /** Sets the values' time to live, 0 for no expiry; returns whether the server has each. */
  List<Boolean> expireIn(List<String> keys, int seconds) throws IOException {
    return sendForEachKey(keys, key -> "touch " + key + " " + seconds, "TOUCHED");
  }

  /** Sends a request about one key and returns the line that the server responds with. */
  String request(String key, String request) throws IOException {
    CountDownLatch answered = new CountDownLatch(1);
    return sendAndCollect(List.of(command(key, request, answered)), answered).get(0);
  }

  private MemcachedLineReplyCommand command(String key, String request, CountDownLatch answered) {
    return MemcachedLineReplyCommand.of(key, request, answered, this::onBytesReceived);
  }

  private List<Boolean> sendForEachKey(List<String> keys, UnaryOperator<String> request, String yes)
      throws IOException {
    List<Boolean> answers = new ArrayList<>();
    for (int from = 0; from < keys.size(); from += BATCH_MAX) {
      List<String> batch = keys.subList(from, Math.min(keys.size(), from + BATCH_MAX));
      CountDownLatch answered = new CountDownLatch(batch.size());
      List<MemcachedLineReplyCommand> commands =
          batch.stream().map(key -> command(key, request.apply(key), answered)).toList();
      for (String answer : sendAndCollect(commands, answered)) {
        if (!answer.equals(yes) && !answer.equals("NOT_FOUND")) {
          throw new IOException("memcached server " + server + " responded: " + answer);
        }
        answers.add(answer.equals(yes));
      }
    }
    return answers;
  }

  private List<String> sendAndCollect(
      List<MemcachedLineReplyCommand> commands, CountDownLatch answered) throws IOException {
    exchange(commands, answered);
    return commands.stream().map(MemcachedLineReplyCommand::response).toList();
  }

  private void exchange(List<? extends Command> commands, CountDownLatch answered)
      throws IOException {
    long bytes = 0;
    for (Command command : commands) {
      bytes += command.getIoBuffer().remaining();
    }
    exchange(commands, answered, bytes);
  }

  private void exchange(List<? extends Command> commands, CountDownLatch answered, long bytes)
      throws IOException {
    SharedReactorSession session = sessions.acquire(bytes);
    try {
      exchange(session, commands, answered);
    } finally {
      sessions.release(session, bytes);
    }
  }

  /** Sends all commands and waits for all responses. */
  private void exchange(
      SharedReactorSession session, List<? extends Command> commands, CountDownLatch answered)
      throws IOException {
    waiting.add(answered);
    roundTrips.increment();
    try {
      send(session, commands);
      // If the connection was lost before the latch was registered, the latch would never open.
      if (!lost) {
        await(answered);
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("interrupted while waiting for memcached server " + server);
    } finally {
      waiting.remove(answered);
    }
    if (lost) {
      throw new MemcachedUnavailableException(server, "connection lost");
    }
    for (Command command : commands) {
      Exception why = command.getException();
      if (why != null) {
        throw new MemcachedUnavailableException(server, why);
      }
    }
  }

  private void send(SharedReactorSession session, List<? extends Command> commands)
      throws IOException, InterruptedException {
    ExtstoreWritePacer paced = pacer;
    long deadline = System.nanoTime() + options.requestTimeout().toNanos();
    for (Command command : commands) {
      if (paced != null && command.getCommandType() == CommandType.SET) {
        paced.send(command.getIoBuffer().remaining(), deadline, () -> session.send(command));
      } else {
        session.send(command);
      }
    }
  }

  private void await(CountDownLatch answered) throws IOException, InterruptedException {
    long sentAt = System.nanoTime();
    long left = timeouts.nanosLeft(sentAt, lastByte, sentAt);
    while (!answered.await(left, TimeUnit.NANOSECONDS)) {
      left = timeouts.nanosLeft(sentAt, lastByte, System.nanoTime());
      if (left <= 0 && busyCheck != null) {
        boolean busy = busyCheck.isBusy();
        long now = System.nanoTime();
        left = timeouts.nanosLeft(sentAt, busy ? now : lastByte, now);
      }
      if (left <= 0 && answered.getCount() > 0) {
        throw new MemcachedUnavailableException(server, new SocketTimeoutException("timed out"));
      }
    }
  }

  /**
   * Returns the number of round trips since {@link #configure}; a pipelined batch counts as one.
   */
  long roundTrips() {
    return roundTrips.sum();
  }

  /**
   * Returns whether the connection closed with no request in flight. A healthy server with an
   * idle_timeout closes such connections.
   */
  boolean closedWhileIdle() {
    return closedWhileIdle;
  }

  private void onBytesReceived() {
    lastByte = System.nanoTime();
  }

  /** Immediately fails all requests that are waiting for a response. */
  private void failPendingRequests() {
    lost = true;
    for (CountDownLatch answered : waiting) {
      while (answered.getCount() > 0) {
        answered.countDown();
      }
    }
  }

  /**
   * Returns one of the server's statistics.
   *
   * @throws MemcachedUnavailableException if the server fails or has no such statistic
   */
  long counter(String name) throws IOException {
    try {
      return MemcachedServerCapacity.number(stats("stats"), name);
    } catch (NumberFormatException e) {
      throw new MemcachedUnavailableException(server, e);
    }
  }

  /**
   * Returns the bytes that the server has exchanged with all clients; 0 if it does not count them.
   */
  long traffic() throws IOException {
    Map<String, String> stats = stats("stats");
    try {
      return Long.parseLong(stats.getOrDefault("bytes_read", "0"))
          + Long.parseLong(stats.getOrDefault("bytes_written", "0"));
    } catch (NumberFormatException e) {
      throw new MemcachedUnavailableException(server, e);
    }
  }

  /** Closes the connections and fails requests in flight. Never blocks. */
  @Override
  public void close() {
    failPendingRequests();
    sessions.all().forEach(SharedReactorSession::closeAsync);
  }
}
