package io.curvefs.space.device.remote;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.space.device.DeviceTimeoutException;
import io.curvefs.space.device.UnusableDeviceException;
import io.curvefs.space.device.identity.DeviceIdentityCheck;
import io.curvefs.space.device.posix.Poller;
import io.curvefs.space.device.posix.TcpSocketOptions;
import java.io.IOException;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;

/**
 * Multiplexes the commands of many threads over one transport. Uses the leader/followers pattern
 * instead of its own thread: one waiting thread is the leader, which polls the socket outside the
 * lock and dispatches completions. A departing thread wakes the next leader. A single caller
 * therefore needs no thread handoff.
 *
 * <p>A connection is <i>alive</i> and then permanently <i>lost</i>, with the first reason recorded.
 * A lost connection's transport is never serviced again, so the memory of its commands is free
 * immediately. The last thread to leave closes it.
 */
final class DeviceConnection {

  /** A thread that waits for its command to complete. */
  private static final class Waiter {
    private final RemoteDeviceIoCommand command;
    private final Condition turn;
    private boolean mayBeSent;
    private boolean done;
    private @Nullable IOException failure;

    Waiter(RemoteDeviceIoCommand command, Condition turn) {
      this.command = command;
      this.turn = turn;
    }
  }

  /** Maximum number of polls per idle service. Reading a ping and replying to it take one each. */
  private static final int IDLE_POLLS_MAX = 16;

  private final String name;
  private final DeviceIdentityCheck identity;
  private final long idleTimeoutNanos;
  private final SlowDeviceCommandTracker slowCommands;
  private final Poller poller;
  private final RemoteDeviceProperties export;
  private final ReentrantLock lock = new ReentrantLock();

  @GuardedBy("lock")
  private final DeviceTransport transport;

  /** Keyed by command id. */
  @GuardedBy("lock")
  private final Map<Long, Waiter> waiters = new LinkedHashMap<>();

  @GuardedBy("lock")
  private boolean hasLeader;

  /** The socket events that the leader is waiting for. */
  @GuardedBy("lock")
  private int awaited;

  @GuardedBy("lock")
  private int activeThreads;

  /**
   * The time of the last socket activity, or at which the first of the current commands started.
   */
  @GuardedBy("lock")
  private long lastActivityNanos;

  @GuardedBy("lock")
  private @Nullable String lossReason;

  @GuardedBy("lock")
  private boolean closed;

  /** Whether commands were in flight when the connection was lost. */
  @GuardedBy("lock")
  private boolean lostWithCommandsInFlight;

  /** Whether a write was acknowledged since the last flush on this connection was sent. */
  @GuardedBy("lock")
  private boolean written;

  /**
   * @param name the device's name for messages
   * @param transport closed together with this connection
   * @param identity verifies that the device is the expected one
   * @param idleTimeoutNanos the server is considered failed after this long without any response
   * @param slowCommands tracks the slow commands of all connections to the server
   */
  DeviceConnection(
      String name,
      DeviceTransport transport,
      DeviceIdentityCheck identity,
      long idleTimeoutNanos,
      SlowDeviceCommandTracker slowCommands)
      throws IOException {
    this.name = name;
    this.identity = identity;
    this.transport = transport;
    this.export = transport.export();
    this.idleTimeoutNanos = idleTimeoutNanos;
    this.slowCommands = slowCommands;
    this.poller = new Poller();
    TcpSocketOptions.setDeadPeerTimeout(transport.descriptor(), Duration.ofNanos(idleTimeoutNanos));
  }

  RemoteDeviceProperties export() {
    return export;
  }

  /**
   * Verifies that the connection leads to the expected device, unless a recent check is still
   * valid.
   *
   * @throws UnusableDeviceException if it does not
   */
  void verifyIdentity(long deadlineNanos) throws IOException {
    identity.verifyIfNeeded(new UnverifiedDeviceView(name, this, deadlineNanos));
  }

  /**
   * Runs a command after verifying the device's identity.
   *
   * @throws ConnectionLostException if it is unknown whether the command was executed
   * @throws DeviceServerBusyException if it was not executed and may be retried within the deadline
   * @throws UnusableDeviceException if the device has been replaced
   */
  void run(RemoteDeviceIoCommand command, long deadlineNanos) throws IOException {
    verifyIdentity(deadlineNanos);
    try {
      runUnverified(command, deadlineNanos);
    } catch (IOException e) {
      identity.failed();
      throw e;
    }
    identity.succeeded();
  }

  /** Runs a command without verifying the device's identity. */
  void runUnverified(RemoteDeviceIoCommand command, long deadlineNanos) throws IOException {
    Waiter waiter = new Waiter(command, lock.newCondition());
    boolean isLong = SlowDeviceCommandTracker.isSlow(command);
    if (isLong) {
      slowCommands.begins();
    }
    lock.lock();
    try {
      activeThreads++;
      try {
        written &= !(command instanceof RemoteDeviceIoCommand.Flush);
        execute(waiter, deadlineNanos);
        written |= command instanceof RemoteDeviceIoCommand.Write;
      } finally {
        activeThreads--;
        closeIfLostAndUnused();
      }
    } finally {
      lock.unlock();
      if (isLong) {
        slowCommands.ends();
      }
      if (waiter.mayBeSent && !waiter.done) {
        command.listener().onUnanswered(() -> false); // a lost connection delivers no reply
      }
    }
  }

  @GuardedBy("lock")
  private void execute(Waiter waiter, long deadlineNanos) throws IOException {
    requireAlive();
    if (System.nanoTime() - deadlineNanos > 0) {
      throw new DeviceServerBusyException("the deadline passed before the operation started");
    }
    if (waiter.command.isExpired()) {
      throw new DeviceTimeoutException(
          name
              + ": a write was aborted because this host was suspended, and its blocks may now"
              + " belong to another file. Write the file again.");
    }
    if (waiters.isEmpty()) {
      lastActivityNanos = System.nanoTime();
    }
    long id = submit(waiter);
    waiters.put(id, waiter);
    if (hasLeader && (transport.events() & ~awaited) != 0) {
      poller.wake();
    }
    try {
      await(waiter, deadlineNanos);
    } finally {
      waiters.remove(id);
      wakeNextLeader();
    }
    if (waiter.failure != null) {
      throw waiter.failure;
    }
  }

  /**
   * Responds to server requests while no command is in flight. iSCSI targets send pings and close
   * sessions that do not reply. Does not block.
   */
  void serviceIdle() throws IOException {
    if (!lock.tryLock()) {
      return; // the connection is in use
    }
    try {
      activeThreads++;
      try {
        boolean more = true;
        for (int i = 0; more && i < IDLE_POLLS_MAX && !hasLeader && lossReason == null; i++) {
          more = lead(0);
        }
        wakeNextLeader();
      } finally {
        activeThreads--;
        closeIfLostAndUnused();
      }
    } finally {
      lock.unlock();
    }
  }

  boolean hasUnflushedWrites() {
    lock.lock();
    try {
      return written;
    } finally {
      lock.unlock();
    }
  }

  /** Closes the connection and fails all its commands. */
  void abort(String reason) {
    lock.lock();
    try {
      markLost(reason);
      closeIfLostAndUnused();
    } finally {
      lock.unlock();
    }
  }

  @GuardedBy("lock")
  private long submit(Waiter waiter) throws IOException {
    try {
      long id = transport.submit(waiter.command);
      waiter.mayBeSent = true;
      return id;
    } catch (ConnectionLostException e) {
      waiter.mayBeSent = true;
      markLost(String.valueOf(e.getMessage()));
      throw e;
    }
  }

  @GuardedBy("lock")
  private void await(Waiter waiter, long deadlineNanos) throws IOException {
    boolean interrupted = false;
    try {
      while (!waiter.done) {
        requireAlive();
        long now = System.nanoTime();
        long silence = slowCommands.idleSince(lastActivityNanos, now) + idleTimeoutNanos - now;
        long left = Math.min(deadlineNanos - now, silence);
        if (left <= 0) {
          markLost(
              silence <= 0
                  ? "no response for " + TimeUnit.NANOSECONDS.toMillis(idleTimeoutNanos) + " ms"
                  : "an operation timed out");
        } else if (hasLeader) {
          try {
            waiter.turn.awaitNanos(left);
          } catch (InterruptedException e) {
            interrupted = true;
          }
        } else {
          lead(left);
        }
      }
    } finally {
      if (interrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }

  /** Polls the socket once as the leader. Returns whether any event occurred. */
  @GuardedBy("lock")
  private boolean lead(long nanosMax) throws IOException {
    hasLeader = true;
    awaited = transport.events();
    int descriptor = transport.descriptor();
    int events = awaited;
    int ready = 0;
    lock.unlock();
    try {
      ready = poller.await(descriptor, events, nanosMax);
    } finally {
      lock.lock();
      hasLeader = false;
    }
    if (lossReason != null) {
      return false;
    }
    if (waiters.values().stream().anyMatch(waiter -> waiter.command.isExpired())) {
      // The rest of an expired write must not be sent; data that the kernel has already accepted
      // may still be.
      markLost("a write timed out, or this host was suspended");
      return false;
    }
    try {
      transport.service(ready);
      if (ready != 0) {
        lastActivityNanos = System.nanoTime();
      }
      dispatchCompletions();
    } catch (ConnectionLostException e) {
      markLost(String.valueOf(e.getMessage()));
    }
    return ready != 0;
  }

  @GuardedBy("lock")
  private void dispatchCompletions() throws ConnectionLostException {
    for (DeviceTransport.Completion next = transport.next();
        next != null;
        next = transport.next()) {
      if (next.failure() instanceof ConnectionLostException e) {
        throw e;
      }
      Waiter waiter = waiters.remove(next.id());
      if (waiter != null) {
        waiter.done = true;
        waiter.failure = next.failure();
        waiter.turn.signal();
      }
    }
  }

  @GuardedBy("lock")
  private void wakeNextLeader() {
    if (!hasLeader && !waiters.isEmpty()) {
      waiters.values().iterator().next().turn.signal();
    }
  }

  @GuardedBy("lock")
  private void requireAlive() throws ConnectionLostException {
    if (lossReason != null) {
      throw new ConnectionLostException(lossReason);
    }
  }

  @GuardedBy("lock")
  private void markLost(String reason) {
    if (lossReason == null) {
      lossReason = reason;
      lostWithCommandsInFlight = !waiters.isEmpty();
      waiters.values().forEach(waiter -> waiter.turn.signal());
      if (hasLeader) {
        poller.wake();
      }
    }
  }

  @GuardedBy("lock")
  private void closeIfLostAndUnused() {
    if (lossReason != null && activeThreads == 0 && !closed) {
      closed = true;
      if (lostWithCommandsInFlight) {
        // A write is retried on another connection, so the original must not arrive after later
        // writes.
        TcpSocketOptions.dropUnsent(transport.descriptor());
      }
      transport.close();
      poller.close();
    }
  }
}
