package io.curvefs.client.vfs;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.state.HandoverParticipant;
import io.curvefs.client.vfs.FileLocks.LockWaiter;
import java.util.ArrayList;
import java.util.List;

/**
 * Holds back the replies to blocking lock requests during a handover. A successor may replay the
 * requests that had no reply when the state was saved; if one was answered after all, it would take
 * a lock that the program has already released. Thread-safe.
 */
final class LockReplyGate implements HandoverParticipant {
  @GuardedBy("this")
  private final List<Runnable> heldBack = new ArrayList<>();

  @GuardedBy("this")
  private boolean isClosed;

  /** Returns a waiter whose completion passes this gate. */
  LockWaiter guard(LockWaiter waiter) {
    return new LockWaiter() {
      @Override
      public boolean isInterrupted() {
        return waiter.isInterrupted();
      }

      @Override
      public void granted() {
        pass(waiter::granted);
      }

      @Override
      public void failed(Exception why) {
        pass(() -> waiter.failed(why));
      }
    };
  }

  private synchronized void pass(Runnable reply) {
    if (isClosed) {
      heldBack.add(reply);
    } else {
      reply.run();
    }
  }

  @Override
  public synchronized void prepare() {
    isClosed = true;
  }

  @Override
  public synchronized void resume() {
    isClosed = false;
    heldBack.forEach(Runnable::run);
    heldBack.clear();
  }
}
