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
 * Carries the commands of many threads over one wire, all at once. It has no thread of its own: of
 * those that wait for an answer one leads, which is to say waits on the socket, outside the lock,
 * and hands out what comes. Whoever goes names the next leader. So a lone caller meets no other
 * thread.
 *
 * <p>States: <i>alive</i>, then <i>lost</i>, for one reason, for ever. A lost connection's wire is
 * not touched again, so the memory of its commands is free at once; the last to leave closes it.
 */
final class Connection {

  /** A thread that waits for its command to end. */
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

  /** Reading and answering of a ping are two steps. */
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

  /** By number of command. */
  @GuardedBy("lock")
  private final Map<Long, Waiter> waiters = new LinkedHashMap<>();

  @GuardedBy("lock")
  private boolean led;

  /** What the leader waits for on the socket. */
  @GuardedBy("lock")
  private int awaited;

  @GuardedBy("lock")
  private int inside;

  /** When something last moved, or the first of the present commands began. */
  @GuardedBy("lock")
  private long movedNanos;

  @GuardedBy("lock")
  private @Nullable String lost;

  @GuardedBy("lock")
  private boolean closed;

  /** Commands were under way when it was lost. */
  @GuardedBy("lock")
  private boolean cutShort;

  /** Whether a write was acknowledged since the last flush on this connection was sent. */
  @GuardedBy("lock")
  private boolean written;

  /**
   * @param name of the device in messages
   * @param wire closed with the connection
   * @param identity of the device that is wanted
   * @param silenceNanosMax after so long without any answer the server counts as gone
   * @param longWork of all connections to the server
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
   * Makes sure that this leads to the device that is wanted, unless that is known.
   *
   * @throws DeviceRefusedException when it does not
   */
  void recognise(long deadlineNanos) throws IOException {
    identity.require(new ConnectedDevice(name, this, deadlineNanos));
  }

  /**
   * Has a command carried out by the device that is wanted.
   *
   * @throws ConnectionLostException when nobody knows whether it was
   * @throws ServerBusyException when it was not, and may be repeated if there is time left
   * @throws DeviceRefusedException when another device is there now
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

  /** Has a command carried out by whatever device is there. */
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
   * Answers what the server asks while no command is under way: iSCSI targets ping, and end the
   * session of whoever says nothing. Does not wait.
   */
  void attend() throws IOException {
    if (!lock.tryLock()) {
      return; // it is in use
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

  /** Whether a flush would find something to do here. */
  boolean written() {
    lock.lock();
    try {
      return written;
    } finally {
      lock.unlock();
    }
  }

  /** Ends the connection, and all commands on it. */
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

  /** Whether anything has happened on the socket. */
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
      // The rest of it must not go; what the kernel has taken already may.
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
        // A write is repeated on another connection; the old one must not arrive after later ones.
        TcpSocket.dropUnsent(wire.descriptor());
      }
      wire.close();
      poller.close();
    }
  }
}
