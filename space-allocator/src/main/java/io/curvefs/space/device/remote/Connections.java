package io.curvefs.space.device.remote;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.flow.ExponentialBackoff;
import io.curvefs.space.device.DeviceOptions;
import io.curvefs.space.device.DeviceRefusedException;
import io.curvefs.space.device.DeviceTimeoutException;
import io.curvefs.space.device.Recognition;
import io.curvefs.space.device.flush.Durability;
import io.curvefs.space.device.identity.IdentityCheck;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The connections of one device. They are opened together, and all are closed when one is lost. The
 * server may have restarted, and that must be recorded exactly once, before any command is sent to
 * the new instance.
 *
 * <p>Lock order: {@code connecting}, then {@code this}.
 */
final class Connections {
  private static final Logger LOG = LoggerFactory.getLogger(Connections.class);
  private static final ExponentialBackoff BACKOFF_NANOS =
      new ExponentialBackoff(20_000_000, 500_000_000);

  /** How long a rejection of the device is cached before it is checked again. */
  private static final long REFUSED_NANOS = 500_000_000;

  /** Interval for answering pings. Targets wait at least one or two seconds for a reply. */
  private static final long ATTEND_MILLIS = 500;

  private final Connector connector;
  private final Durability durability;
  private final Recognition recognition;
  private final LongSupplier leaseNanos;
  private final int connectionsMax;
  private final long silenceNanosMax;
  private final LongWork longWork = new LongWork();
  private final ReentrantLock connecting = new ReentrantLock();
  private final AtomicInteger turn = new AtomicInteger();

  /** Has no thread until {@link #attend} is called. */
  private final ScheduledExecutorService idle =
      Executors.newSingleThreadScheduledExecutor(Connections::thread);

  @GuardedBy("connecting")
  private boolean opened;

  /** Why the device that last responded was rejected; null if it was accepted. */
  @GuardedBy("connecting")
  private @Nullable DeviceRefusedException refusal;

  @GuardedBy("connecting")
  private long refusedNanos;

  /** The connections that are believed to be alive; empty until they are opened. */
  private volatile List<Connection> alive = List.of();

  @GuardedBy("this")
  private boolean closed;

  Connections(Connector connector, Durability durability, DeviceOptions options) {
    this.connector = connector;
    this.durability = durability;
    this.recognition = options.recognition();
    this.leaseNanos = options.leaseNanos();
    this.connectionsMax = options.connectionsMax();
    // Leaves time for two unresponsive servers and a third that responds.
    this.silenceNanosMax = options.timeout().toNanos() / 3;
  }

  /** Connects for the first time, without retries, and returns the properties of the export. */
  Export first(long deadlineNanos) throws IOException {
    try {
      return connect(deadlineNanos).get(0).export();
    } catch (DeviceRefusedException e) {
      throw e;
    } catch (IOException e) {
      throw new IOException(
          connector.name() + " cannot be opened: " + e.getMessage() + ". " + connector.remedy(), e);
    }
  }

  /**
   * Starts responding to the server's pings in the background, so that idle connections stay open.
   */
  void attend() {
    idle.scheduleWithFixedDelay(
        () -> {
          for (Connection connection : alive) {
            try {
              connection.attend();
            } catch (IOException e) {
              LOG.debug("{}: {}", connector.name(), e.toString());
            }
          }
        },
        ATTEND_MILLIS,
        ATTEND_MILLIS,
        TimeUnit.MILLISECONDS);
  }

  /** Returns one of {@link #all}, round-robin. */
  Connection next(long deadlineNanos) throws IOException {
    List<Connection> all = all(deadlineNanos);
    return all.get(Math.floorMod(turn.getAndIncrement(), all.size()));
  }

  /**
   * Returns at least one connection that was recently alive, reconnecting until the deadline if
   * necessary.
   *
   * @throws DeviceTimeoutException if the server could not be reached by then
   * @throws DeviceRefusedException if the exported device is no longer usable
   */
  List<Connection> all(long deadlineNanos) throws IOException {
    List<Connection> present = alive;
    if (!present.isEmpty()) {
      return present;
    }
    long pause = BACKOFF_NANOS.first();
    while (true) {
      String reason;
      try {
        return connect(deadlineNanos);
      } catch (DeviceRefusedException e) {
        throw e;
      } catch (IOException e) {
        reason = String.valueOf(e.getMessage());
      }
      long left = deadlineNanos - System.nanoTime();
      if (left <= 0) {
        throw new DeviceTimeoutException(
            connector.name() + " could not be reached: " + reason + ". " + connector.remedy());
      }
      pause(Math.min(pause, left));
      pause = BACKOFF_NANOS.after(pause);
    }
  }

  private static void pause(long nanos) {
    long end = System.nanoTime() + nanos;
    boolean interrupted = Thread.interrupted();
    for (long left = nanos; left > 0; left = end - System.nanoTime()) {
      LockSupport.parkNanos(left);
      interrupted |= Thread.interrupted();
    }
    if (interrupted) {
      Thread.currentThread().interrupt();
    }
  }

  private List<Connection> connect(long deadlineNanos) throws IOException {
    if (!TimedLock.acquire(connecting, deadlineNanos)) {
      throw new IOException("connecting timed out");
    }
    try {
      List<Connection> present = alive;
      if (!present.isEmpty()) {
        return present;
      }
      refuseWhenClosed();
      // The idle timeout also applies to the handshake.
      long deadline = Math.min(deadlineNanos, System.nanoTime() + silenceNanosMax);
      List<Connection> made = new ArrayList<>();
      made.add(connectUnlessRefused(deadline));
      if (made.get(0).export().manyConnections()) {
        connectMore(made, deadline);
      }
      install(List.copyOf(made));
      return made;
    } finally {
      connecting.unlock();
    }
  }

  /**
   * Does not reconnect to a rejected device for a short time, because it may belong to another
   * user.
   */
  @GuardedBy("connecting")
  private Connection connectUnlessRefused(long deadline) throws IOException {
    if (refusal != null && System.nanoTime() - refusedNanos < REFUSED_NANOS) {
      throw new DeviceRefusedException(refusal);
    }
    try {
      Connection made = connectOnce(deadline);
      if (refusal != null) {
        LOG.info("{} is in service again", connector.name());
      }
      refusal = null;
      opened = true;
      return made;
    } catch (DeviceRefusedException e) {
      if (refusal == null && opened) {
        LOG.error("out of service: {}", e.getMessage());
      }
      refusal = e;
      refusedNanos = System.nanoTime();
      throw e;
    }
  }

  /** Opens additional connections. If the server allows fewer than requested, those are used. */
  private void connectMore(List<Connection> made, long deadline) {
    try {
      while (made.size() < connectionsMax) {
        made.add(connectOnce(deadline));
      }
    } catch (IOException e) {
      LOG.info("{}: limited to {} connections: {}", connector.name(), made.size(), e.toString());
    }
  }

  private Connection connectOnce(long deadline) throws IOException {
    Wire wire = connector.connect(deadline);
    Connection made;
    try {
      IdentityCheck identity = new IdentityCheck(recognition, leaseNanos);
      made = new Connection(connector.name(), wire, identity, silenceNanosMax, longWork);
    } catch (IOException e) {
      wire.close();
      throw e;
    }
    try {
      made.recognise(deadline);
      return made;
    } catch (IOException | RuntimeException e) {
      made.lose("the address now leads to a different device");
      throw e;
    }
  }

  private synchronized void install(List<Connection> made) throws IOException {
    if (closed) {
      made.forEach(connection -> connection.lose("closed"));
      refuseWhenClosed();
    }
    alive = made;
  }

  /**
   * Handles a broken connection. Of the connections that were opened together, only the first to
   * break counts as a loss.
   */
  synchronized void lost(Connection connection, String reason) {
    connection.lose(reason);
    if (alive.contains(connection)) {
      LOG.warn("{}: connection lost ({}), reconnecting", connector.name(), reason);
      durability.lost();
      giveUp("another connection was lost: " + reason);
    }
  }

  /**
   * Closes all connections so that they are reopened on demand. This does not count as a loss of
   * writes.
   */
  synchronized void renew() {
    giveUp("reconnecting");
  }

  private static Thread thread(Runnable work) {
    Thread thread = new Thread(work, "volume-idle");
    thread.setDaemon(true);
    return thread;
  }

  synchronized void close() {
    closed = true;
    idle.shutdown();
    giveUp("the device is closed");
  }

  @GuardedBy("this")
  private void giveUp(String reason) {
    List<Connection> before = alive;
    alive = List.of();
    before.forEach(connection -> connection.lose(reason));
  }

  private synchronized void refuseWhenClosed() throws IOException {
    if (closed) {
      throw new DeviceRefusedException(connector.name() + " is closed");
    }
  }
}
