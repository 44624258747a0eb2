package io.curvefs.client.meta.session;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.StateRecord;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.SessionId;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.time.Scheduler;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;

/**
 * The request slots of one session in one Raft group. Each slot carries one request at a time, and
 * its sequence number lets the server detect a retry of a request that it has already executed. The
 * state records each request that has no response, for {@link InheritedMutations}. Thread-safe.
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

  /** Each worker has its own range of sequence numbers, above those of its predecessors. */
  private static final int GENERATION_SHIFT = 40;

  /** The words of {@link RecordKind#REQUEST_SLOT}. The first four also start a mutation's note. */
  static final int SESSION = 0;

  static final int GROUP = 1;
  static final int SLOT = 2;
  static final int SEQUENCE = 3;
  static final int LOCKED_INODE = 4;

  private final Scheduler scheduler;
  private final MountState state;
  private final SessionId session;
  private final RaftGroupId group;

  @GuardedBy("this")
  private final List<StateRecord> records = new ArrayList<>();

  @GuardedBy("this")
  private final Deque<RequestSlot> free = new ArrayDeque<>();

  @GuardedBy("this")
  private boolean expired;

  @GuardedBy("this")
  private final ChangeSignal changes = new ChangeSignal();

  /**
   * Carries one request at a time, from {@link SessionRequestSlots#acquire} to {@link
   * SessionRequestSlots#release}.
   */
  static final class RequestSlot {
    final int number;
    private long sequence;

    /** Null until the slot is first acquired. */
    private @Nullable StateRecord saved;

    private RequestSlot(int number, long sequence) {
      this.number = number;
      this.sequence = sequence;
    }

    /**
     * Returns the sequence number for a request that is about to be sent.
     *
     * @param lockedInode the inode if the request changes locks, otherwise 0
     */
    long next(long lockedInode) {
      StateRecord record = Objects.requireNonNull(saved);
      record.set(LOCKED_INODE, lockedInode);
      record.set(SEQUENCE, ++sequence);
      return sequence;
    }

    /** Records that the last request has a response, so that it cannot be applied later. */
    void markAnswered() {
      Objects.requireNonNull(saved).set(SEQUENCE, 0);
    }
  }

  /** Returns the number from which a new mount counts. */
  static long randomFirstSequence(RandomGenerator random) {
    return random.nextLong(FIRST_SEQUENCE_MIN, FIRST_SEQUENCE_MAX);
  }

  /**
   * @param firstSequence the same for all workers of a mount
   */
  SessionRequestSlots(
      Scheduler scheduler,
      MountState state,
      SessionId session,
      RaftGroupId group,
      long firstSequence) {
    this.scheduler = scheduler;
    this.state = state;
    this.session = session;
    this.group = group;
    long first = firstSequence + (state.generation() << GENERATION_SHIFT);
    for (int i = 0; i < COUNT; i++) {
      free.add(new RequestSlot(i, first));
    }
  }

  /**
   * Acquires a slot for the caller, waiting while all are in use.
   *
   * @throws ErrorCodeException SESSION_EXPIRED after {@link #expire}; BUSY at the deadline
   */
  RequestSlot acquire(Deadline deadline) throws ErrorCodeException {
    while (true) {
      CompletableFuture<Boolean> change;
      synchronized (this) {
        if (expired || !free.isEmpty()) {
          return takeFree();
        }
        if (deadline.hasPassed()) {
          throw new ErrorCodeException(
              ErrorCode.BUSY, COUNT + " requests are waiting for a metaserver");
        }
        change = changes.next();
      }
      try {
        ChangeSignal.await(scheduler, change, deadline);
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw new ErrorCodeException(ErrorCode.EINTR);
      }
    }
  }

  @GuardedBy("this")
  private RequestSlot takeFree() throws ErrorCodeException {
    if (expired) {
      throw new ErrorCodeException(ErrorCode.SESSION_EXPIRED);
    }
    RequestSlot slot = free.pop(); // LIFO: using few slots keeps few rows on the server
    if (slot.saved == null) {
      slot.saved = state.add(RecordKind.REQUEST_SLOT, session.value(), group.value(), slot.number);
      records.add(slot.saved);
    }
    return slot;
  }

  /**
   * Withholds a free slot until {@link #release}, so that the server retains its last reply.
   *
   * @return null if the slot is not free
   */
  synchronized @Nullable RequestSlot withhold(int number) {
    RequestSlot slot = free.stream().filter(each -> each.number == number).findAny().orElse(null);
    free.remove(slot);
    return slot;
  }

  /**
   * Prevents any reuse of the slots, so that the server retains the reply to each slot's last
   * request.
   */
  synchronized void expire() {
    expired = true;
    records.forEach(StateRecord::remove);
    changes.signalAll();
  }

  synchronized void release(RequestSlot slot) {
    free.push(slot);
    changes.signalAll();
  }
}
