package io.curvefs.client.state;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.ArrayList;
import java.util.List;

/**
 * One FUSE request, from its arrival until its reply. Before a step that must not run twice, a
 * handler writes a <i>note</i>. If the worker dies before the reply, the successor gets the request
 * with the same id, from the kernel or from the state, and its handler finds the note. Thread-safe.
 */
public final class RequestScope {
  /**
   * In its slot, a note starts with the request's id and its position among the request's notes.
   */
  static final int ID_WORD = 1;

  static final int POSITION_WORD = 2;
  static final int FIRST_WORD = 3;

  /** The {@link #caller} of work that no request of the kernel has started. */
  public static final int NO_CALLER = -1;

  record RequestNote(int kind, long position, StateRecord record) {}

  private final RecordStore store;
  private final long id;
  private final boolean isResent;
  private final List<RequestNote> inherited;

  @GuardedBy("this")
  private List<Runnable> afterReply = List.of();

  @GuardedBy("this")
  private long nextPosition;

  @GuardedBy("this")
  private boolean hasEnded;

  private volatile int caller = NO_CALLER;

  /**
   * Creates the scope.
   *
   * @param inherited the notes of earlier workers, in order
   */
  RequestScope(RecordStore store, long id, boolean isResent, List<RequestNote> inherited) {
    this.store = store;
    this.id = id;
    this.isResent = isResent;
    this.inherited = inherited;
    this.nextPosition =
        inherited.isEmpty() ? 0 : inherited.get(inherited.size() - 1).position() + 1;
  }

  /** Whether an earlier worker may have executed this request, wholly or in part. */
  public synchronized boolean isResent() {
    return isResent && !hasEnded;
  }

  public void setCaller(int thread) {
    caller = thread;
  }

  /** Returns the calling thread's id, which is 0 for all threads outside the pid namespace. */
  public int caller() {
    return caller;
  }

  /** Adds a note of at most 13 words, which is removed after the reply. */
  @CanIgnoreReturnValue
  public synchronized StateRecord note(RecordKind kind, long... words) {
    if (hasEnded) {
      return new StateRecord(store, 0, FIRST_WORD);
    }
    long[] all = new long[FIRST_WORD - 1 + words.length];
    all[ID_WORD - 1] = id;
    all[POSITION_WORD - 1] = nextPosition++;
    System.arraycopy(words, 0, all, FIRST_WORD - 1, words.length);
    StateRecord note =
        new StateRecord(store, store.add(kind.code | RecordStore.NOTE, all), FIRST_WORD);
    afterReply(note::remove);
    return note;
  }

  /** Returns the notes that earlier workers wrote for this request, in order. */
  public List<StateRecord> inherited(RecordKind kind) {
    return inherited.isEmpty()
        ? List.of()
        : inherited.stream()
            .filter(note -> note.kind() == kind.code && !note.record().isRemoved())
            .map(RequestNote::record)
            .toList();
  }

  /** Runs an action once the kernel has the reply; immediately if there is no request. */
  public void afterReply(Runnable action) {
    synchronized (this) {
      if (!hasEnded) {
        if (afterReply.isEmpty()) {
          afterReply = new ArrayList<>();
        }
        afterReply.add(action);
        return;
      }
    }
    action.run();
  }

  /** Ends the scope. Call it after the reply, from any thread. Idempotent. */
  public void end() {
    List<Runnable> actions;
    synchronized (this) {
      hasEnded = true;
      caller = NO_CALLER;
      actions = afterReply;
      afterReply = List.of();
    }
    inherited.forEach(note -> note.record().remove());
    actions.forEach(Runnable::run);
  }
}
