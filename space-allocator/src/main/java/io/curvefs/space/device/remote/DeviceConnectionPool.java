package io.curvefs.space.device.remote;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.runtime.flow.ExponentialBackoff;
import io.curvefs.space.device.DeviceOptions;
import io.curvefs.space.device.DeviceTimeoutException;
import io.curvefs.space.device.DeviceVerifier;
import io.curvefs.space.device.UninterruptibleWait;
import io.curvefs.space.device.UnusableDeviceException;
import io.curvefs.space.device.flush.UnflushedWriteTracker;
import io.curvefs.space.device.identity.DeviceIdentityCheck;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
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
final class DeviceConnectionPool {
  private static final Logger LOG = LoggerFactory.getLogger(DeviceConnectionPool.class);
  private static final ExponentialBackoff BACKOFF_NANOS =
      new ExponentialBackoff(20_000_000, 500_000_000);

  /** How long a rejection of the device is cached before it is checked again. */
  private static final long REJECTION_TTL_NANOS = 500_000_000;

  /** Interval for answering pings. Targets wait at least one or two seconds for a reply. */
  private static final long IDLE_SERVICE_MILLIS = 500;

  private final DeviceConnector connector;
  private final UnflushedWriteTracker writeTracker;
  private final DeviceVerifier verifier;
  private final LongSupplier leaseNanos;
  private final int connectionsMax;
  private final long idleTimeoutNanos;
  private final SlowDeviceCommandTracker slowCommands = new SlowDeviceCommandTracker();
  private final ReentrantLock connecting = new ReentrantLock();
  private final AtomicInteger turn = new AtomicInteger();

  /** Has no thread until {@link #startIdleService} is called. */
  private final ScheduledExecutorService idle =
      Executors.newSingleThreadScheduledExecutor(DeviceConnectionPool::thread);

  @GuardedBy("connecting")
  private boolean opened;

  /** Why the device that last responded was rejected; null if it was accepted. */
  @GuardedBy("connecting")
  private @Nullable UnusableDeviceException rejection;

  @GuardedBy("connecting")
  private long rejectedNanos;

  /** The connections that are believed to be alive; empty until they are opened. */
  private volatile List<DeviceConnection> alive = List.of();

  @GuardedBy("this")
  private boolean closed;

  DeviceConnectionPool(
      DeviceConnector connector, UnflushedWriteTracker writeTracker, DeviceOptions options) {
    this.connector = connector;
    this.writeTracker = writeTracker;
    this.verifier = options.verifier();
    this.leaseNanos = options.leaseNanos();
    this.connectionsMax = options.connectionsMax();
    // Leaves time for two unresponsive servers and a third that responds.
    this.idleTimeoutNanos = options.timeout().toNanos() / 3;
  }

  /** Connects for the first time, without retries, and returns the properties of the export. */
  RemoteDeviceProperties connectInitially(long deadlineNanos) throws IOException {
    try {
      return connect(deadlineNanos).get(0).export();
    } catch (UnusableDeviceException e) {
      throw e;
    } catch (IOException e) {
      throw new IOException(
          "%s cannot be opened: %s. %s"
              .formatted(connector.name(), e.getMessage(), connector.troubleshootingHint()),
          e);
    }
  }

  /**
   * Starts responding to the server's pings in the background, so that idle connections stay open.
   */
  void startIdleService() {
    idle.scheduleWithFixedDelay(
        () -> {
          for (DeviceConnection connection : alive) {
            try {
              connection.serviceIdle();
            } catch (IOException e) {
              LOG.debug("{}: {}", connector.name(), e.toString());
            }
          }
        },
        IDLE_SERVICE_MILLIS,
        IDLE_SERVICE_MILLIS,
        TimeUnit.MILLISECONDS);
  }

  /** Returns one of {@link #all}, round-robin. */
  DeviceConnection next(long deadlineNanos) throws IOException {
    List<DeviceConnection> all = all(deadlineNanos);
    return all.get(Math.floorMod(turn.getAndIncrement(), all.size()));
  }

  /**
   * Returns at least one connection that was recently alive, reconnecting until the deadline if
   * necessary.
   *
   * @throws DeviceTimeoutException if the server could not be reached by then
   * @throws UnusableDeviceException if the exported device is no longer usable
   */
  List<DeviceConnection> all(long deadlineNanos) throws IOException {
    List<DeviceConnection> present = alive;
    if (!present.isEmpty()) {
      return present;
    }
    long pause = BACKOFF_NANOS.first();
    while (true) {
      String reason;
      try {
        return connect(deadlineNanos);
      } catch (UnusableDeviceException e) {
        throw e;
      } catch (IOException e) {
        reason = String.valueOf(e.getMessage());
      }
      long left = deadlineNanos - System.nanoTime();
      if (left <= 0) {
        throw new DeviceTimeoutException(
            "%s could not be reached: %s. %s"
                .formatted(connector.name(), reason, connector.troubleshootingHint()));
      }
      pause(Math.min(pause, left));
      pause = BACKOFF_NANOS.after(pause);
    }
  }

  private static void pause(long nanos) {
    UninterruptibleWait.until(
        System.nanoTime() + nanos,
        left -> {
          TimeUnit.NANOSECONDS.sleep(left);
          return true;
        });
  }

  private List<DeviceConnection> connect(long deadlineNanos) throws IOException {
    if (!UninterruptibleWait.tryLock(connecting, deadlineNanos)) {
      throw new IOException("connecting timed out");
    }
    try {
      List<DeviceConnection> present = alive;
      if (!present.isEmpty()) {
        return present;
      }
      requireOpen();
      // The idle timeout also applies to the handshake.
      long deadline = Math.min(deadlineNanos, System.nanoTime() + idleTimeoutNanos);
      List<DeviceConnection> made = new ArrayList<>();
      made.add(connectUnlessRejected(deadline));
      if (made.get(0).export().supportsMultiConn()) {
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
  private DeviceConnection connectUnlessRejected(long deadline) throws IOException {
    if (rejection != null && System.nanoTime() - rejectedNanos < REJECTION_TTL_NANOS) {
      throw new UnusableDeviceException(rejection);
    }
    try {
      DeviceConnection made = connectOnce(deadline);
      if (rejection != null) {
        LOG.info("{} is in service again", connector.name());
      }
      rejection = null;
      opened = true;
      return made;
    } catch (UnusableDeviceException e) {
      if (rejection == null && opened) {
        LOG.error("out of service: {}", e.getMessage());
      }
      rejection = e;
      rejectedNanos = System.nanoTime();
      throw e;
    }
  }

  /** Opens additional connections. If the server allows fewer than requested, those are used. */
  private void connectMore(List<DeviceConnection> made, long deadline) {
    try {
      while (made.size() < connectionsMax) {
        made.add(connectOnce(deadline));
      }
    } catch (IOException e) {
      LOG.info("{}: limited to {} connections: {}", connector.name(), made.size(), e.toString());
    }
  }

  private DeviceConnection connectOnce(long deadline) throws IOException {
    DeviceTransport wire = connector.connect(deadline);
    DeviceConnection made;
    try {
      DeviceIdentityCheck identity = new DeviceIdentityCheck(verifier, leaseNanos);
      made = new DeviceConnection(connector.name(), wire, identity, idleTimeoutNanos, slowCommands);
    } catch (IOException e) {
      wire.close();
      throw e;
    }
    try {
      made.verifyIdentity(deadline);
      return made;
    } catch (IOException | RuntimeException e) {
      made.abort("the address now leads to a different device");
      throw e;
    }
  }

  private synchronized void install(List<DeviceConnection> made) throws IOException {
    if (closed) {
      made.forEach(connection -> connection.abort("closed"));
      requireOpen();
    }
    alive = made;
  }

  /**
   * Handles a broken connection. Of the connections that were opened together, only the first to
   * break counts as a loss.
   */
  synchronized void onConnectionLost(DeviceConnection connection, String reason) {
    connection.abort(reason);
    if (alive.contains(connection)) {
      LOG.warn("{}: connection lost ({}), reconnecting", connector.name(), reason);
      writeTracker.recordLoss();
      abortAll("another connection was lost: " + reason);
    }
  }

  /**
   * Closes all connections so that they are reopened on demand. This does not count as a loss of
   * writes.
   */
  synchronized void reset() {
    abortAll("reconnecting");
  }

  private static Thread thread(Runnable work) {
    Thread thread = new Thread(work, "volume-idle");
    thread.setDaemon(true);
    return thread;
  }

  synchronized void close() {
    closed = true;
    idle.shutdown();
    abortAll("the device is closed");
  }

  @GuardedBy("this")
  private void abortAll(String reason) {
    List<DeviceConnection> before = alive;
    alive = List.of();
    before.forEach(connection -> connection.abort(reason));
  }

  private synchronized void requireOpen() throws IOException {
    if (closed) {
      throw new UnusableDeviceException(connector.name() + " is closed");
    }
  }
}
