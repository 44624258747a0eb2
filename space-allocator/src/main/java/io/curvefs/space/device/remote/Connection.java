package io.curvefs.space.device.remote;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.space.device.DeviceRefusedException;
import io.curvefs.space.device.DeviceTimeoutException;
import io.curvefs.space.device.identity.IdentityCheck;
import io.curvefs.space.device.posix.Poller;
import io.curvefs.space.device.posix.TcpSocket;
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
final class Connection {

  /** A thread that waits for its command to complete. */
  private static final class Waiter {
    private final Command command;
    private final Condition turn;
    private boolean done;
    private @Nullable IOException failure;

    Waiter(Command command, Condition turn) {
      this.command = command;
      this.turn = turn;
    }
  }

  /** Maximum number of polls per idle service. Reading a ping and replying to it take one each. */
  private static final int QUESTIONS_MAX = 16;

  private final String name;
  private final IdentityCheck identity;
  private final long silenceNanosMax;
  private final LongWork longWork;
  private final Poller poller;
  private final Export export;
  private final ReentrantLock lock = new ReentrantLock();

  @GuardedBy("lock")
  private final Wire wire;

  /** Keyed by command id. */
  @GuardedBy("lock")
  private final Map<Long, Waiter> waiters = new LinkedHashMap<>();

  @GuardedBy("lock")
  private boolean led;

  /** The socket events that the leader is waiting for. */
  @GuardedBy("lock")
  private int awaited;

  @GuardedBy("lock")
  private int inside;

  /**
   * The time of the last socket activity, or at which the first of the current commands started.
   */
  @GuardedBy("lock")
  private long movedNanos;

  @GuardedBy("lock")
  private @Nullable String lost;

  @GuardedBy("lock")
  private boolean closed;

  /** Whether commands were in flight when the connection was lost. */
  @GuardedBy("lock")
  private boolean cutShort;

  /** Whether a write was acknowledged since the last flush on this connection was sent. */
  @GuardedBy("lock")
  private boolean written;

  /**
   * Wraps a connected transport.
   *
   * @param name the device's name for messages
   * @param wire closed together with this connection
   * @param identity verifies that the device is the expected one
   * @param silenceNanosMax the server is considered failed after this long without any response
   * @param longWork tracks the slow commands of all connections to the server
   */
  Connection(
      String name, Wire wire, IdentityCheck identity, long silenceNanosMax, LongWork longWork)
      throws IOException {
    this.name = name;
    this.identity = identity;
    this.wire = wire;
    this.export = wire.export();
    this.silenceNanosMax = silenceNanosMax;
    this.longWork = longWork;
    this.poller = new Poller();
    TcpSocket.endWhenSilent(wire.descriptor(), Duration.ofNanos(silenceNanosMax));
  }

  Export export() {
    return export;
  }

  /**
   * Verifies that the connection leads to the expected device, unless a recent check is still
   * valid.
   *
   * @throws DeviceRefusedException if it does not
   */
  void recognise(long deadlineNanos) throws IOException {
    identity.require(new ConnectedDevice(name, this, deadlineNanos));
  }

  /**
   * Runs a command after verifying the device's identity.
   *
   * @throws ConnectionLostException if it is unknown whether the command was executed
   * @throws ServerBusyException if it was not executed and may be retried within the deadline
   * @throws DeviceRefusedException if the device has been replaced
   */
  void run(Command command, long deadlineNanos) throws IOException {
    recognise(deadlineNanos);
    try {
      runAnywhere(command, deadlineNanos);
    } catch (IOException e) {
      identity.failed();
      throw e;
    }
    identity.succeeded();
  }

  /** Runs a command without verifying the device's identity. */
  void runAnywhere(Command command, long deadlineNanos) throws IOException {
    boolean isLong = LongWork.isLong(command);
    if (isLong) {
      longWork.begins();
    }
    lock.lock();
    try {
      inside++;
      try {
        written &= !(command instanceof Command.Flush);
        carry(command, deadlineNanos);
        written |= command instanceof Command.Write;
      } finally {
        inside--;
        closeWhenLeft();
      }
    } finally {
      lock.unlock();
      if (isLong) {
        longWork.ends();
      }
    }
  }

  @GuardedBy("lock")
  private void carry(Command command, long deadlineNanos) throws IOException {
    refuseWhenLost();
    if (System.nanoTime() - deadlineNanos > 0) {
      throw new ServerBusyException("the deadline passed before the operation started");
    }
    if (command.isVoid()) {
      throw new DeviceTimeoutException(
          name
              + ": a write was aborted because this host was suspended, and its blocks may now"
              + " belong to another file. Write the file again.");
    }
    if (waiters.isEmpty()) {
      movedNanos = System.nanoTime();
    }
    Waiter waiter = new Waiter(command, lock.newCondition());
    long id = submit(command);
    waiters.put(id, waiter);
    if (led && (wire.events() & ~awaited) != 0) {
      poller.wake();
    }
    try {
      await(waiter, deadlineNanos);
    } finally {
      waiters.remove(id);
      nameLeader();
    }
    if (waiter.failure != null) {
      throw waiter.failure;
    }
  }

  /**
   * Responds to server requests while no command is in flight. iSCSI targets send pings and close
   * sessions that do not reply. Does not block.
   */
  void attend() throws IOException {
    if (!lock.tryLock()) {
      return; // the connection is in use
    }
    try {
      inside++;
      try {
        boolean more = true;
        for (int i = 0; more && i < QUESTIONS_MAX && !led && lost == null; i++) {
          more = lead(0);
        }
        nameLeader();
      } finally {
        inside--;
        closeWhenLeft();
      }
    } finally {
      lock.unlock();
    }
  }

  /** Whether this connection has unflushed writes. */
  boolean written() {
    lock.lock();
    try {
      return written;
    } finally {
      lock.unlock();
    }
  }

  /** Closes the connection and fails all its commands. */
  void lose(String reason) {
    lock.lock();
    try {
      markLost(reason);
      closeWhenLeft();
    } finally {
      lock.unlock();
    }
  }

  @GuardedBy("lock")
  private long submit(Command command) throws IOException {
    try {
      return wire.submit(command);
    } catch (ConnectionLostException e) {
      markLost(String.valueOf(e.getMessage()));
      throw e;
    }
  }

  @GuardedBy("lock")
  private void await(Waiter waiter, long deadlineNanos) throws IOException {
    boolean interrupted = false;
    try {
      while (!waiter.done) {
        refuseWhenLost();
        long now = System.nanoTime();
        long silence = longWork.countsSince(movedNanos, now) + silenceNanosMax - now;
        long left = Math.min(deadlineNanos - now, silence);
        if (left <= 0) {
          markLost(
              silence <= 0
                  ? "no response for " + TimeUnit.NANOSECONDS.toMillis(silenceNanosMax) + " ms"
                  : "an operation timed out");
        } else if (led) {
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
    led = true;
    awaited = wire.events();
    int descriptor = wire.descriptor();
    int events = awaited;
    int ready = 0;
    lock.unlock();
    try {
      ready = poller.await(descriptor, events, nanosMax);
    } finally {
      lock.lock();
      led = false;
    }
    if (lost != null) {
      return false;
    }
    if (waiters.values().stream().anyMatch(waiter -> waiter.command.isVoid())) {
      // The rest of an expired write must not be sent; data that the kernel has already accepted
      // may still be.
      markLost("a write timed out, or this host was suspended");
      return false;
    }
    try {
      wire.service(ready);
      if (ready != 0) {
        movedNanos = System.nanoTime();
      }
      handOut();
    } catch (ConnectionLostException e) {
      markLost(String.valueOf(e.getMessage()));
    }
    return ready != 0;
  }

  @GuardedBy("lock")
  private void handOut() throws ConnectionLostException {
    for (Wire.Completion next = wire.next(); next != null; next = wire.next()) {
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
  private void nameLeader() {
    if (!led && !waiters.isEmpty()) {
      waiters.values().iterator().next().turn.signal();
    }
  }

  @GuardedBy("lock")
  private void refuseWhenLost() throws ConnectionLostException {
    if (lost != null) {
      throw new ConnectionLostException(lost);
    }
  }

  @GuardedBy("lock")
  private void markLost(String reason) {
    if (lost == null) {
      lost = reason;
      cutShort = !waiters.isEmpty();
      waiters.values().forEach(waiter -> waiter.turn.signal());
      if (led) {
        poller.wake();
      }
    }
  }

  @GuardedBy("lock")
  private void closeWhenLeft() {
    if (lost != null && inside == 0 && !closed) {
      closed = true;
      if (cutShort) {
        // A write is retried on another connection, so the original must not arrive after later
        // writes.
        TcpSocket.dropUnsent(wire.descriptor());
      }
      wire.close();
      poller.close();
    }
  }
}
