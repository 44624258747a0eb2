package io.curvefs.metaserver.group;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.session.SessionOpenInodeTracker.FileKey;
import io.curvefs.posix.LockList;
import io.curvefs.proto.FileLock;
import io.curvefs.proto.LockTurn;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * Orders the requests for file locks in a leader's memory. In order of arrival, each waiter that
 * conflicts with no held lock, no change in progress and no other turn gets a <em>turn</em>: a
 * short reservation during which it requests the lock. Only the rows grant locks, so losing this
 * state loses nothing but the order. Thread-safe; futures are completed outside the monitor.
 */
public final class FileLockQueues {
  /** How long a dead waiter delays those behind it. */
  static final Duration TURN = Duration.ofSeconds(2);

  /** The grace period in which a waiter can renew its request and keep its queue position. */
  static final Duration RENEWAL = Duration.ofSeconds(10);

  private static final int WAITERS_MAX = 200_000;

  private final Function<FileKey, List<FileLock>> held;
  private final BiConsumer<Duration, Runnable> timer;

  @GuardedBy("this")
  private final Map<FileKey, FileQueue> files = new HashMap<>();

  @GuardedBy("this")
  private int waiterCount;

  private volatile boolean isClosed;

  /** Whether a lock change may be proposed. */
  public enum Admission {
    /** The caller must call {@link #end} when the change has been applied or has failed. */
    ADMITTED,
    DENIED,
    /** The file is delegated. A request that yields is denied instead, since its sender queues. */
    DELEGATED,
    /** A conflicting change was in progress and has ended. */
    RETRY
  }

  /**
   * @param held reads the locks of a file from the rows
   * @param timer runs a short task after a delay
   */
  FileLockQueues(Function<FileKey, List<FileLock>> held, BiConsumer<Duration, Runnable> timer) {
    this.held = held;
    this.timer = timer;
  }

  /**
   * Admits a change unless it would fail when applied.
   *
   * @param yields whether the turns of other owners deny it too
   */
  public CompletableFuture<Admission> begin(FileKey file, FileLock change, boolean yields) {
    CompletableFuture<Admission> result = new CompletableFuture<>();
    update(file, queue -> queue.begin(change, yields, result));
    return result;
  }

  /**
   * Admits a change that takes a delegation, if the file has no waiter and no other change. Until
   * its {@link #end}, every request for a lock waits.
   *
   * @param delegation one of the delegation's locks
   */
  public synchronized boolean beginDelegation(FileKey file, FileLock delegation) {
    if (files.containsKey(file)) {
      return false;
    }
    files
        .computeIfAbsent(file, FileQueue::new)
        .changes
        .add(new Change(delegation, new ArrayList<>()));
    return true;
  }

  public synchronized boolean hasWaiters(FileKey file) {
    FileQueue queue = files.get(file);
    return queue != null && !queue.waiters.isEmpty();
  }

  /** Ends an admitted change, and its owner's wait for that lock. */
  public void end(FileKey file, FileLock change) {
    update(file, queue -> queue.end(change));
  }

  /** Joins the file's queue. A request that is already queued keeps its place. */
  public CompletableFuture<LockTurn> await(FileKey file, FileLock wanted) {
    CompletableFuture<LockTurn> result = new CompletableFuture<>();
    if (waiters() >= WAITERS_MAX) {
      result.complete(LockTurn.NOT_QUEUED);
    } else {
      update(file, queue -> queue.await(wanted, result));
    }
    return result;
  }

  public void cancel(FileKey file, FileLock wanted) {
    update(file, queue -> queue.remove(wanted, LockTurn.POLL_AGAIN));
  }

  public synchronized int waiters() {
    return waiterCount;
  }

  /** Removes the waiters of an ended session, and wakes those that waited for its locks. */
  void removeSession(SessionId session) {
    files().forEach(file -> update(file, queue -> queue.removeSession(session.value())));
  }

  /** Sends all waiters to the next leader. */
  void close() {
    isClosed = true;
    files().forEach(file -> update(file, queue -> {}));
  }

  private synchronized List<FileKey> files() {
    return List.copyOf(files.keySet());
  }

  private void update(FileKey file, Consumer<FileQueue> action) {
    List<Runnable> replies;
    synchronized (this) {
      FileQueue queue = files.computeIfAbsent(file, FileQueue::new);
      int before = queue.waiters.size();
      action.accept(queue);
      queue.assignTurns();
      waiterCount += queue.waiters.size() - before;
      replies = List.copyOf(queue.replies);
      queue.replies.clear();
      if (queue.waiters.isEmpty() && queue.changes.isEmpty()) {
        files.remove(file);
      }
    }
    replies.forEach(Runnable::run);
  }

  private record Change(FileLock lock, List<CompletableFuture<Admission>> rivals) {}

  private static final class Waiter {
    final FileLock lock;

    /** More than one if a request was resent, or several threads of an owner wait. */
    final List<CompletableFuture<LockTurn>> requests = new ArrayList<>();

    boolean hasTurn;

    /** Identifies the only timeout that still applies. */
    volatile long timeout;

    Waiter(FileLock lock) {
      this.lock = lock;
    }
  }

  /** The state of one file. Accessed only within {@link #update}. */
  private final class FileQueue {
    final FileKey file;
    final Map<FileLock, Waiter> waiters = new LinkedHashMap<>();
    final List<Change> changes = new ArrayList<>();
    final List<Runnable> replies = new ArrayList<>();
    long timeouts;

    FileQueue(FileKey file) {
      this.file = file;
    }

    void begin(FileLock lock, boolean yields, CompletableFuture<Admission> result) {
      if (lock.getType() != FileLock.Type.NONE) {
        List<FileLock> locks = held.apply(file);
        if (LockList.isDelegated(locks) && !yields) {
          replies.add(() -> result.complete(Admission.DELEGATED));
          return;
        }
        if (LockList.conflict(locks, lock) != null || (yields && isReserved(lock))) {
          replies.add(() -> result.complete(Admission.DENIED));
          return;
        }
        for (Change other : changes) {
          if (other.lock.getDelegation()
              || (other.lock.getType() != FileLock.Type.NONE
                  && LockList.conflictsWith(other.lock, lock))) {
            other.rivals.add(result);
            return;
          }
        }
      }
      changes.add(new Change(lock, new ArrayList<>()));
      replies.add(() -> result.complete(Admission.ADMITTED));
    }

    private boolean isReserved(FileLock lock) {
      assignTurns(); // a release may have been applied and not yet ended
      return waiters.values().stream()
          .anyMatch(other -> other.hasTurn && LockList.conflictsWith(other.lock, lock));
    }

    void end(FileLock lock) {
      Change ended =
          changes.stream().filter(one -> one.lock.equals(lock)).findFirst().orElseThrow();
      changes.remove(ended);
      ended.rivals.forEach(rival -> replies.add(() -> rival.complete(Admission.RETRY)));
      remove(lock, LockTurn.YOUR_TURN);
    }

    void await(FileLock lock, CompletableFuture<LockTurn> result) {
      Waiter waiter = waiters.computeIfAbsent(lock, Waiter::new);
      waiter.hasTurn = false;
      waiter.requests.add(result);
      if (waiter.requests.size() == 1) {
        setTimeout(
            waiter,
            LockList.WAIT_RENEWAL_PERIOD,
            () -> {
              reply(waiter, LockTurn.POLL_AGAIN);
              setTimeout(waiter, RENEWAL, () -> remove(lock, LockTurn.POLL_AGAIN));
            });
      }
    }

    void remove(FileLock lock, LockTurn answer) {
      Waiter waiter = waiters.remove(lock);
      if (waiter != null) {
        waiter.timeout = 0;
        reply(waiter, answer);
      }
    }

    void removeSession(int session) {
      waiters.keySet().stream()
          .filter(lock -> lock.getSession() == session)
          .toList()
          .forEach(lock -> remove(lock, LockTurn.POLL_AGAIN));
    }

    void assignTurns() {
      if (isClosed) {
        List.copyOf(waiters.keySet()).forEach(lock -> remove(lock, LockTurn.POLL_AGAIN));
      }
      if (waiters.values().stream().allMatch(waiter -> waiter.hasTurn)) {
        return;
      }
      TakenLocks taken = new TakenLocks();
      held.apply(file).forEach(taken::add);
      changes.forEach(change -> taken.add(change.lock));
      waiters.values().stream().filter(one -> one.hasTurn).forEach(one -> taken.add(one.lock));
      for (Waiter waiter : waiters.values()) {
        if (!waiter.hasTurn && !taken.conflictWith(waiter.lock)) {
          taken.add(waiter.lock);
          waiter.hasTurn = true;
          reply(waiter, LockTurn.YOUR_TURN);
          // A dead host costs one turn, however many of its processes wait.
          setTimeout(waiter, TURN, () -> removeSession(waiter.lock.getSession()));
        }
      }
    }

    private void reply(Waiter waiter, LockTurn answer) {
      waiter.requests.forEach(request -> replies.add(() -> request.complete(answer)));
      waiter.requests.clear();
    }

    private void setTimeout(Waiter waiter, Duration delay, Runnable action) {
      long timeout = ++timeouts;
      waiter.timeout = timeout;
      Consumer<FileQueue> expire =
          same -> {
            if (waiter.timeout == timeout) {
              action.run();
            }
          };
      timer.accept(
          delay,
          () -> {
            if (waiter.timeout == timeout) {
              update(file, expire);
            }
          });
    }
  }

  /** Locks by type, so that thousands of shared locks are not compared with each other. */
  private static final class TakenLocks {
    private final List<FileLock> shared = new ArrayList<>();
    private final List<FileLock> exclusive = new ArrayList<>();

    void add(FileLock lock) {
      if (lock.getType() != FileLock.Type.NONE) {
        (lock.getType() == FileLock.Type.SHARED ? shared : exclusive).add(lock);
      }
    }

    boolean conflictWith(FileLock wanted) {
      return LockList.conflict(exclusive, wanted) != null
          || (wanted.getType() == FileLock.Type.EXCLUSIVE
              && LockList.conflict(shared, wanted) != null);
    }
  }
}
