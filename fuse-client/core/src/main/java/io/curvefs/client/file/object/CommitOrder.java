package io.curvefs.client.file.object;

import io.curvefs.proto.PendingWrite;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Orders the requests that change one file's data. Only one is in flight at a time. None starts
 * while a commit of journaled blocks is <i>in doubt</i>, which means that the mount does not know
 * whether it was applied.
 *
 * <p>Requests that set a pending mark are ordered separately, so one can be in flight together with
 * a commit. Otherwise close would have to wait for a commit that is itself waiting for the bucket.
 * The overlap is safe, because the metaserver ignores a mark for a block that is already committed.
 *
 * <p>The caller must hold the file's lock. Only {@link Ticket#close} takes the lock itself.
 * Assertions check this, because Error Prone cannot see that the parts of a file share one lock.
 */
public final class CommitOrder {
  enum Request {
    COMMIT,
    MERGE,
    SET_ATTRIBUTES,
    TRUNCATE,
    MARK
  }

  /** The outcome of the last commit. */
  private enum Outcome {
    KNOWN,
    /** A write-through commit got no response, and is retried before any other. */
    UNANSWERED,
    /** A commit of journaled blocks has failed, but may have been applied. */
    IN_DOUBT,
    /**
     * An earlier mount has left blocks in the journal. They may already be committed, and the file
     * may have been truncated since. The file cannot be accessed until they are reconciled.
     */
    RECOVERING
  }

  /**
   * The permission to send one request. The request counts as in flight until its ticket is closed.
   * Closing a ticket twice is harmless.
   */
  public final class Ticket implements AutoCloseable {
    private Request request;

    private Ticket(Request request) {
      this.request = request;
    }

    /** Ends a commit, but keeps the ticket so that a merge of the file's tail is sent next. */
    void continueWithMerge() {
      check(inFlight == this && request == Request.COMMIT, Request.MERGE);
      request = Request.MERGE;
    }

    /** Ends a write-through commit that may have been applied. */
    void endUnanswered(PendingCommit commit) {
      end(Outcome.UNANSWERED);
      unanswered = commit;
    }

    /** Ends a commit of journaled blocks that may have been applied. */
    void endInDoubt() {
      end(Outcome.IN_DOUBT);
    }

    private void end(Outcome next) {
      check(inFlight == this && request == Request.COMMIT && outcome == Outcome.KNOWN, next);
      outcome = next;
      close();
    }

    @Override
    public void close() {
      synchronized (lock) {
        inFlight = inFlight == this ? null : inFlight;
        marking = marking == this ? null : marking;
        lock.notifyAll();
      }
    }
  }

  /** A ticket with the payload of its request. */
  public record Turn<T>(Ticket ticket, T content) implements AutoCloseable {
    @Override
    public void close() {
      ticket.close();
    }
  }

  private final FileWriteLock lock;
  private @Nullable Ticket inFlight;
  private @Nullable Ticket marking;
  private Outcome outcome = Outcome.KNOWN;

  /** The commit to retry. It is null unless the outcome is {@link Outcome#UNANSWERED}. */
  private @Nullable PendingCommit unanswered;

  /**
   * The pending marks of other mounts that must end before this mount's later appends are
   * committed. The next field has the last such marks that are known to have ended.
   */
  private List<PendingWrite> predecessors = List.of();

  private List<PendingWrite> endedPredecessors = List.of();

  CommitOrder(FileWriteLock lock) {
    this.lock = lock;
  }

  Ticket begin(Request request) {
    assert Thread.holdsLock(lock);
    Ticket ticket = new Ticket(request);
    if (request == Request.MARK) {
      check(mayMark(), request);
      marking = ticket;
    } else {
      check(
          request == Request.COMMIT ? inFlight == null && outcome == Outcome.KNOWN : isIdle(),
          request);
      inFlight = ticket;
    }
    return ticket;
  }

  /** Takes the place of a mark, also during a recovery, but sends none. */
  Ticket excludeMarks() {
    check(!isMarking(), Request.MARK);
    marking = new Ticket(Request.MARK);
    return marking;
  }

  boolean isMarking() {
    assert Thread.holdsLock(lock);
    return marking != null;
  }

  /** Returns the commit that must be repeated first, if any. */
  @Nullable PendingCommit takeUnanswered() {
    assert Thread.holdsLock(lock);
    check(mayCommit(), Request.COMMIT);
    PendingCommit again = unanswered;
    unanswered = null;
    outcome = Outcome.KNOWN;
    return again == null || again.isDropped() ? null : again;
  }

  void beginRecovery() {
    assert Thread.holdsLock(lock);
    boolean isCommitting = inFlight != null && inFlight.request == Request.COMMIT;
    check(outcome == Outcome.KNOWN && !isCommitting, Outcome.RECOVERING);
    outcome = Outcome.RECOVERING;
  }

  void endDoubt() {
    assert Thread.holdsLock(lock);
    outcome = isInDoubt() ? Outcome.KNOWN : outcome;
  }

  private void check(boolean isLegal, Enum<?> next) {
    assert Thread.holdsLock(lock);
    if (!isLegal) {
      throw new IllegalStateException(
          "%s with outcome %s and request %s"
              .formatted(next, outcome, inFlight == null ? "none" : inFlight.request));
    }
  }

  /**
   * Returns whether a commit may start. If the metaserver has declined the inline data of a retried
   * commit, all its blocks must be uploaded first, because it can only be retried as a whole.
   */
  boolean mayCommit() {
    assert Thread.holdsLock(lock);
    return inFlight == null && !isInDoubt() && (unanswered == null || !unanswered.awaitsUploads());
  }

  boolean mayMark() {
    assert Thread.holdsLock(lock);
    return marking == null && !isRecovering();
  }

  /** Whether a request other than a mark is in flight. */
  boolean isBusy() {
    assert Thread.holdsLock(lock);
    return inFlight != null;
  }

  boolean isIdle() {
    assert Thread.holdsLock(lock);
    return inFlight == null && marking == null && !isInDoubt();
  }

  /** Whether a request may have changed the data version without this mount's knowledge. */
  boolean hasOpenRequest() {
    assert Thread.holdsLock(lock);
    return !isIdle() || outcome == Outcome.UNANSWERED;
  }

  boolean isInDoubt() {
    assert Thread.holdsLock(lock);
    return outcome == Outcome.IN_DOUBT || isRecovering();
  }

  boolean isRecovering() {
    assert Thread.holdsLock(lock);
    return outcome == Outcome.RECOVERING;
  }

  // ---- the order with other mounts' appends ----

  List<PendingWrite> predecessors() {
    assert Thread.holdsLock(lock);
    return predecessors;
  }

  void appendAfter(List<PendingWrite> foreign) {
    assert Thread.holdsLock(lock);
    predecessors = foreign;
  }

  /** Returns the marks that a block's commit must still wait for. */
  List<PendingWrite> awaitedBy(PendingBlock block) {
    assert Thread.holdsLock(lock);
    return block.predecessors().equals(endedPredecessors) ? List.of() : block.predecessors();
  }

  void predecessorsEnded(List<PendingWrite> foreign) {
    assert Thread.holdsLock(lock);
    endedPredecessors = foreign;
    predecessors = predecessors.equals(foreign) ? List.of() : predecessors;
  }
}
