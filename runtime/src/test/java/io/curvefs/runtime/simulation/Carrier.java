package io.curvefs.runtime.simulation;

import java.util.Deque;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;

/**
 * A real thread that runs an event loop and its tasks while it has the turn. Passing the turn is
 * the only synchronization in a simulation. Idle carriers are shared by all simulations.
 */
final class Carrier extends Thread {
  private static final Deque<Carrier> IDLE = new ConcurrentLinkedDeque<>();

  private volatile boolean hasTurn;
  private volatile boolean isAwaitingTurn = true;

  /** A monitor that this thread holds and must release while it awaits its turn. */
  private volatile @Nullable Object monitor;

  @Nullable EventLoop loop;
  @Nullable Event firstEvent;
  @Nullable Task task;

  private Carrier() {
    super("simulation");
    setDaemon(true);
  }

  /** Returns a carrier that runs the loop, starting with the event, once it is given the turn. */
  static Carrier acquire(EventLoop loop, @Nullable Event firstEvent) {
    Carrier carrier = IDLE.pollFirst();
    if (carrier == null) {
      carrier = new Carrier();
      carrier.start();
    }
    carrier.loop = loop;
    carrier.firstEvent = firstEvent;
    return carrier;
  }

  void release() {
    loop = null;
    firstEvent = null;
    IDLE.addFirst(this);
  }

  @Override
  public void run() {
    while (true) {
      awaitTurn();
      loop.runOn(this, firstEvent);
    }
  }

  void releaseWhileWaiting(@Nullable Object held) {
    monitor = held;
  }

  void giveTurn() {
    Object released = monitor;
    if (released == null) {
      hasTurn = true;
      LockSupport.unpark(this);
    } else {
      synchronized (released) {
        hasTurn = true;
        released.notifyAll();
      }
    }
  }

  void awaitTurn() {
    isAwaitingTurn = true;
    Object released = monitor;
    while (!hasTurn) {
      if (released == null) {
        LockSupport.park();
      } else {
        try {
          released.wait();
        } catch (InterruptedException e) {
          throw new IllegalStateException("the flag is clear while a task waits", e);
        }
      }
    }
    hasTurn = false;
    isAwaitingTurn = false;
  }

  boolean isAwaitingTurn() {
    return isAwaitingTurn;
  }

  /** Delivers the interrupt as an event, because the task must not run before its turn. */
  @Override
  public void interrupt() {
    Task interrupted = task;
    if (interrupted != null) {
      interrupted.interrupt();
    }
  }

  void setInterruptFlag() {
    super.interrupt();
  }
}
