package io.curvefs.metaserver.session;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.session.SessionOpenInodeTracker.FileKey;
import io.curvefs.proto.ChangeNotice;
import io.curvefs.proto.KeepOpenReply;
import io.curvefs.proto.NoticeAcknowledgement;
import io.curvefs.proto.Watch;
import io.curvefs.slice.FileSpans;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Notifies the sessions that have a file open of other sessions' changes, for one leader term; see
 * docs/internals/shared-files.md. Depends only on the clock. Thread-safe; futures are completed
 * outside the monitor.
 *
 * <p>Invariant: a change is <i>settled</i> only when each session that watches it has acknowledged
 * it, has been silent for a lease period, or has left a notice of the file unacknowledged for that
 * long since its return. Changes and responses take their numbers from one sequence, so the
 * acknowledgement of a response covers the file's changes with smaller numbers.
 */
public final class ChangeNotices {
  /** If more sessions watch the end of a file, they are advised to request its length instead. */
  private static final int CROWD = 8;

  /**
   * A session's unacknowledged changes of a file.
   *
   * @param first none of them has a smaller number
   * @param since when the session began to owe an acknowledgement
   */
  private record Debt(Watcher watcher, long first, long last, long since) {}

  private record Waiter(SessionId writer, long number, CompletableFuture<Boolean> settled) {}

  private static final class ChangedFile {
    final Map<SessionId, Debt> debts = new HashMap<>();
    final List<Waiter> waiters = new ArrayList<>(0);

    /** The number of the last notice of a sync; 0 if there is none. */
    long syncNumber;
  }

  private final SessionOpenInodeTracker opens;
  private final LongSupplier nanoTime;
  private final RecallCounters counters;
  private final long periodNanos;
  private final long firstNumber;

  @GuardedBy("this")
  private long lastNumber;

  @GuardedBy("this")
  private final Map<SessionId, Watcher> watchers = new HashMap<>();

  /** The files with debts. */
  @GuardedBy("this")
  private final Map<FileKey, ChangedFile> files = new HashMap<>();

  /**
   * @param period that of a metadata lease
   */
  public ChangeNotices(
      long term,
      Duration period,
      SessionOpenInodeTracker opens,
      LongSupplier nanoTime,
      RecallCounters counters) {
    this.counters = counters;
    this.opens = opens;
    this.nanoTime = nanoTime;
    this.periodNanos = period.toNanos();
    this.firstNumber = term << 32;
    this.lastNumber = firstNumber;
  }

  /**
   * Follows a watcher's full report. It may have missed any change of its open files. Those include
   * the files that the report lacks, because the responses to their opens were still on their way.
   */
  public void onFullReport(SessionId session) {
    CompletableFuture<@Nullable Void> woken;
    List<FileKey> open;
    synchronized (this) {
      Watcher watcher =
          watchers.computeIfAbsent(session, absent -> new Watcher(nanoTime.getAsLong()));
      onHeard(watcher);
      watcher.narrowed.clear();
      watcher.warned.clear();
      long number = ++lastNumber;
      open = opens.openBy(session); // any later open is watched from its start
      for (FileKey file : open) {
        ChangeNotice.Builder notice = ChangeNotice.newBuilder().setInode(file.inode().value());
        queue(session, watcher, file, notice.setUnknown(true).build(), number);
      }
      woken = watcher.woken;
    }
    if (!open.isEmpty()) {
      woken.complete(null);
    }
  }

  /**
   * Notifies the watchers of a change that has been applied.
   *
   * @return the number of the change, or 0 if it concerns no other session
   */
  public long onChanged(FileKey file, SessionId writer, ChangeNotice change) {
    Map<SessionId, Long> others = opens.opensByOthers(file, writer);
    Map<SessionId, Watcher> concerned = new LinkedHashMap<>();
    List<CompletableFuture<@Nullable Void>> woken = new ArrayList<>();
    long number;
    synchronized (this) {
      int atEnd = 0;
      for (Map.Entry<SessionId, Long> open : others.entrySet()) {
        Watcher watcher = watchers.get(open.getKey());
        if (watcher != null) {
          Watch watch = watcher.watchOf(file, open.getValue());
          atEnd += watch.getGrowth() ? 1 : 0;
          if (concerns(change, watch)) {
            concerned.put(open.getKey(), watcher);
          }
        }
      }
      number = concerned.isEmpty() ? 0 : ++lastNumber;
      // A writer that does not watch may be of release 0.9, whose syncs the leader never sees.
      boolean isSynced = !watchers.containsKey(writer);
      ChangeNotice notice =
          change.toBuilder().setCrowded(atEnd > CROWD).setSynced(isSynced).build();
      for (Map.Entry<SessionId, Watcher> one : concerned.entrySet()) {
        queue(one.getKey(), one.getValue(), file, notice, number);
        woken.add(one.getValue().woken);
      }
    }
    counters.notices.add(concerned.size());
    woken.forEach(poll -> poll.complete(null));
    return number;
  }

  private static boolean concerns(ChangeNotice change, Watch watch) {
    return change.getTruncated()
        || (change.hasGrown() && watch.getGrowth())
        || change.getOverwrittenList().stream()
            .anyMatch(span -> FileSpans.overlap(span, watch.getSpan()));
  }

  @GuardedBy("this")
  private void queue(
      SessionId session, Watcher watcher, FileKey file, ChangeNotice notice, long number) {
    watcher.add(file, notice, nanoTime.getAsLong());
    files
        .computeIfAbsent(file, absent -> new ChangedFile())
        .debts
        .merge(
            session,
            new Debt(watcher, number, number, nanoTime.getAsLong()),
            (old, next) -> new Debt(watcher, old.first, number, old.since));
  }

  /**
   * Records a poll, before it renews the session's lease.
   *
   * @param received see {@code KeepOpenRequest.received_notices}
   * @param woken is completed when there is a notice to send
   */
  public void onPoll(SessionId session, long received, CompletableFuture<@Nullable Void> woken) {
    synchronized (this) {
      Watcher watcher = watchers.get(session);
      if (watcher == null) {
        return;
      }
      onHeard(watcher);
      watcher.onReceived(received);
      watcher.woken = woken;
      if (!watcher.hasNotices()) {
        return;
      }
    }
    woken.complete(null);
  }

  private void onHeard(Watcher watcher) {
    long now = nanoTime.getAsLong();
    if (now - watcher.heardAt >= periodNanos) {
      watcher.returnedAt = now;
    }
    watcher.heardAt = now;
  }

  /** Adds a session's notices to the response to its poll. The caller adds their inodes. */
  public synchronized void addTo(KeepOpenReply.Builder reply, SessionId session) {
    Watcher watcher = watchers.get(session);
    if (watcher != null && watcher.hasNotices()) {
      reply
          .addAllNotices(watcher.send(++lastNumber, nanoTime.getAsLong()))
          .setNoticeNumber(lastNumber)
          .setHasMoreNotices(watcher.hasQueued());
    }
  }

  /** Sets a session's watch of an open file. */
  public void narrow(SessionId session, FileKey file, Watch watch) {
    if (opens.isOpenBy(file, session)) {
      synchronized (this) {
        Watcher watcher = watchers.get(session);
        if (watcher != null) {
          watcher.narrowed.put(file, watch);
        }
      }
    }
  }

  public void acknowledge(SessionId session, FileKey file, NoticeAcknowledgement done) {
    if (done.hasWatch()) {
      narrow(session, file, done.getWatch());
    }
    long number = done.getNoticeNumber();
    synchronized (this) {
      ChangedFile changed = files.get(file);
      if (changed != null) {
        changed.debts.computeIfPresent(session, (same, debt) -> after(debt, number));
      }
    }
    releaseWaiters(file);
  }

  private @Nullable Debt after(Debt debt, long acknowledged) {
    if (acknowledged <= debt.first) {
      return debt;
    }
    return acknowledged > debt.last
        ? null
        : new Debt(debt.watcher, acknowledged, debt.last, nanoTime.getAsLong());
  }

  public synchronized void onClosed(SessionId session, FileKey file) {
    Watcher watcher = watchers.get(session);
    if (watcher != null) {
      watcher.narrowed.remove(file);
      watcher.warned.remove(file);
    }
  }

  /**
   * Notifies the sessions that have asked for it of a writer's sync, whose changes are settled.
   * Those that still owe an acknowledgement count as having asked.
   *
   * @return the number that the writer must wait for too, or 0
   */
  public long onSynced(FileKey file, SessionId writer, long settled) {
    Map<SessionId, Long> others = opens.opensByOthers(file, writer);
    ChangeNotice notice =
        ChangeNotice.newBuilder().setInode(file.inode().value()).setSynced(true).build();
    List<CompletableFuture<@Nullable Void>> woken = new ArrayList<>();
    long awaited;
    synchronized (this) {
      long number = ++lastNumber;
      for (SessionId session : others.keySet()) {
        Watcher watcher = watchers.get(session);
        if (watcher != null && (watcher.takeSyncRequest(file) || owes(session, file, settled))) {
          queue(session, watcher, file, notice, number);
          Objects.requireNonNull(files.get(file)).syncNumber = number;
          woken.add(watcher.woken);
        }
      }
      ChangedFile changed = files.get(file);
      // The notice of another writer's sync may have used up a request.
      awaited = changed == null || changed.syncNumber <= settled ? 0 : changed.syncNumber;
    }
    counters.notices.add(woken.size());
    woken.forEach(poll -> poll.complete(null));
    return awaited;
  }

  /**
   * Notifies the other sessions that may read and write a file in place. Unless they must flush,
   * each needs only one such notice, so that the ranks of a job do not all notify each other.
   *
   * @return the number to wait for, or 0 if there is no such session
   */
  public long notifyUpdaters(FileKey file, SessionId sender, boolean flushes) {
    Map<SessionId, Long> others = opens.opensByOthers(file, sender);
    ChangeNotice.Builder notice = ChangeNotice.newBuilder().setInode(file.inode().value());
    notice.setUpdated(true).setFlush(flushes);
    List<CompletableFuture<@Nullable Void>> woken = new ArrayList<>();
    boolean isShared = false;
    long number;
    synchronized (this) {
      number = ++lastNumber;
      for (Map.Entry<SessionId, Long> open : others.entrySet()) {
        Watcher watcher = watchers.get(open.getKey());
        if (watcher != null && mayUpdate(file, open)) {
          isShared = true;
          if (!open.getValue().equals(watcher.warned.put(file, open.getValue())) || flushes) {
            queue(open.getKey(), watcher, file, notice.build(), number);
            woken.add(watcher.woken);
          }
        }
      }
    }
    counters.notices.add(woken.size());
    woken.forEach(poll -> poll.complete(null));
    return isShared ? number : 0;
  }

  /** Whether {@link #notifyUpdaters} would find a session. If not, the caller is told so. */
  public boolean checkOtherUpdaters(FileKey file, SessionId session) {
    if (hasOtherUpdaters(file, session)) {
      return true;
    }
    synchronized (this) {
      Watcher watcher = watchers.get(session);
      if (watcher != null) {
        watcher.warned.remove(file);
      }
    }
    return hasOtherUpdaters(file, session); // one that has come meanwhile may have sent no notice
  }

  private boolean hasOtherUpdaters(FileKey file, SessionId session) {
    return opens.opensByOthers(file, session).entrySet().stream()
        .anyMatch(open -> mayUpdate(file, open));
  }

  private synchronized boolean mayUpdate(FileKey file, Map.Entry<SessionId, Long> open) {
    Watcher watcher = watchers.get(open.getKey());
    return watcher != null && !watcher.watchOf(file, open.getValue()).getNoUpdater();
  }

  @GuardedBy("this")
  private boolean owes(SessionId session, FileKey file, long number) {
    ChangedFile changed = files.get(file);
    Debt debt = changed == null ? null : changed.debts.get(session);
    return debt != null && debt.first <= number;
  }

  /** Returns a change's number if it is of this term, and otherwise one that covers all so far. */
  public synchronized long inThisTerm(long number) {
    return isOfThisTerm(number) ? number : ++lastNumber;
  }

  public synchronized boolean isOfThisTerm(long number) {
    return number > firstNumber && number <= lastNumber;
  }

  /**
   * Returns a future that completes with true when a file's changes up to a number are settled.
   * Time alone does not complete it, so the caller must do that after a while, and call again.
   */
  public CompletableFuture<Boolean> awaitSettled(FileKey file, SessionId writer, long number) {
    Waiter waiter = new Waiter(writer, number, new CompletableFuture<>());
    synchronized (this) {
      files.computeIfAbsent(file, absent -> new ChangedFile()).waiters.add(waiter);
    }
    releaseWaiters(file);
    return waiter.settled;
  }

  private void releaseWaiters(FileKey file) {
    List<Waiter> released = new ArrayList<>();
    synchronized (this) {
      ChangedFile changed = files.get(file);
      if (changed == null) {
        return;
      }
      long now = nanoTime.getAsLong();
      changed.waiters.removeIf(
          waiter ->
              waiter.settled.isDone() || (isSettled(changed, waiter, now) && released.add(waiter)));
      if (changed.debts.isEmpty()) {
        files.remove(file);
      }
    }
    released.forEach(waiter -> waiter.settled.complete(true));
  }

  private boolean isSettled(ChangedFile changed, Waiter waiter, long now) {
    for (Map.Entry<SessionId, Debt> entry : changed.debts.entrySet()) {
      Debt debt = entry.getValue();
      if (debt.first <= waiter.number
          && Math.min(now - debt.since, now - debt.watcher.returnedAt) < periodNanos
          && now - debt.watcher.heardAt < periodNanos
          && !entry.getKey().equals(waiter.writer)) {
        return false;
      }
    }
    return true;
  }

  /** Forgets a session that has ended, or that no longer watches. */
  public void removeSession(SessionId session) {
    List<FileKey> owed = new ArrayList<>();
    synchronized (this) {
      if (watchers.remove(session) != null) {
        files.forEach(
            (file, changed) -> {
              if (changed.debts.remove(session) != null) {
                owed.add(file);
              }
            });
      }
    }
    owed.forEach(this::releaseWaiters);
  }
}
