package io.curvefs.client.meta;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.runtime.rpc.Deadline;
import java.security.SecureRandom;
import java.util.ArrayDeque;
import java.util.Deque;

/**
 * The request slots of one session in one Raft group. Each slot carries one request at a time, and
 * its sequence number lets the server detect a retry of a request that it has already executed.
 * Thread-safe.
 */
final class SessionRequestSlots {
  /** More than a mount has threads; servers allow 1024. */
  private static final int COUNT = 256;

  /**
   * Sequence numbers start at random in this range: a metaserver reveals the reply to a request of
   * an expired session only to a client that knows its number.
   */
  private static final long FIRST_SEQUENCE_MIN = 1L << 32;

  private static final long FIRST_SEQUENCE_MAX = 1L << 62;
  private static final SecureRandom RANDOM = new SecureRandom();

  @GuardedBy("this")
  private final Deque<RequestSlot> free = new ArrayDeque<>();

  @GuardedBy("this")
  private boolean expired;

  /**
   * Carries one request at a time, from {@link SessionRequestSlots#acquire} to {@link
   * SessionRequestSlots#release}.
   */
  static final class RequestSlot {
    final int number;
    private long sequence;

    private RequestSlot(int number, long sequence) {
      this.number = number;
      this.sequence = sequence;
    }

    long next() {
      return ++sequence;
    }
  }

  SessionRequestSlots() {
    long first = RANDOM.nextLong(FIRST_SEQUENCE_MIN, FIRST_SEQUENCE_MAX);
    for (int i = 0; i < COUNT; i++) {
      free.add(new RequestSlot(i, first));
    }
  }

  /**
   * Acquires a slot for the caller, waiting while all are in use.
   *
   * @throws ErrorCodeException SESSION_EXPIRED after {@link #expire}; BUSY at the deadline
   */
  synchronized RequestSlot acquire(Deadline deadline) throws ErrorCodeException {
    while (!expired && free.isEmpty()) {
      if (deadline.hasPassed()) {
        throw new ErrorCodeException(
            ErrorCode.BUSY, COUNT + " requests are waiting for a metaserver");
      }
      try {
        wait(Math.max(1, deadline.left().toMillis()));
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw new ErrorCodeException(ErrorCode.EINTR);
      }
    }
    if (expired) {
      throw new ErrorCodeException(ErrorCode.SESSION_EXPIRED);
    }
    return free.pop(); // LIFO: using few slots keeps few rows on the server
  }

  /**
   * Prevents any reuse of the slots, so that the server retains the reply to each slot's last
   * request.
   */
  synchronized void expire() {
    expired = true;
    notifyAll();
  }

  synchronized void release(RequestSlot slot) {
    free.push(slot);
    notify();
  }
}
