package io.curvefs.metaserver.group;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.session.InodeLeaseTable;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.metaserver.session.SessionOpenInodeTracker.FileKey;
import io.curvefs.metaserver.state.FileLockRows;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.proto.MappedRecall;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Has the <i>mapped writers</i> of a file flush it when another session opens, clones or snapshots
 * it, for one leader term. Invariant: a file with such a writer is not leased, and an open waits
 * for a recall that was first sent after the open arrived, unless the writer has stopped polling.
 * Thread-safe; futures are completed outside the monitor.
 */
public final class MappedFileRecalls {
  /** Opens wait for a silent writer as long as mutations wait for a silent lease holder. */
  private static final Duration SILENCE_MAX = LeasePeriods.DEFAULT.metadata();

  /** How long a poll or an open is held before its sender must repeat it. */
  private static final Duration HOLD_MAX = Duration.ofSeconds(2);

  private static final class Recall {
    final Set<Long> inodes = new LinkedHashSet<>();
    final CompletableFuture<Boolean> done = new CompletableFuture<>();
    long number;
  }

  private static final class Writer {
    long heardAt;
    @Nullable Recall sent;

    /** Collects the opens that arrive until {@link #sent} is acknowledged. */
    @Nullable Recall next;

    CompletableFuture<Boolean> woken = new CompletableFuture<>();
  }

  private record OpenKey(@Nullable SessionId session, long number) {}

  private final RowView rows;
  private final InodeLeaseTable leases;
  private final Scheduler scheduler;

  /** A copy of the rows. Changed under the monitor. */
  private final Map<FileKey, List<SessionId>> files = new ConcurrentHashMap<>();

  /** Lets a repeated open continue its wait, because a flush may outlast any one attempt. */
  private final Map<OpenKey, CompletableFuture<?>> opens = new ConcurrentHashMap<>();

  @GuardedBy("this")
  private final Map<SessionId, Writer> writers = new HashMap<>();

  /** No other leader of the group uses the same numbers. */
  @GuardedBy("this")
  private long lastNumber;

  MappedFileRecalls(long term, RowView rows, InodeLeaseTable leases, Scheduler scheduler) {
    this.lastNumber = term << 32;
    this.rows = rows;
    this.leases = leases;
    this.scheduler = scheduler;
    FileLockRows.forEachMappedFile(rows, (fs, inode) -> reload(new FileKey(fs, inode)));
  }

  /** Call it after a session's request to change the writers of a file. */
  public synchronized void onChanged(FileKey file, SessionId session) {
    reload(file);
    if (files.getOrDefault(file, List.of()).contains(session)) {
      writer(session).heardAt = scheduler.nanoTime();
    }
  }

  private synchronized void reload(FileKey file) {
    List<SessionId> sessions = FileLockRows.mappedWriters(rows, file.fileSystem(), file.inode());
    files.compute(file, (same, before) -> sessions.isEmpty() ? null : sessions);
    leases.setLeasable(file, sessions.isEmpty());
  }

  @GuardedBy("this")
  private Writer writer(SessionId session) {
    Writer writer = writers.get(session);
    if (writer == null) {
      writer = new Writer();
      writer.heardAt = scheduler.nanoTime();
      writers.put(session, writer);
    }
    return writer;
  }

  public boolean isMapped(FileKey file) {
    return files.containsKey(file);
  }

  /** Returns the files of a file system that have a mapped writer. */
  public List<FileKey> mappedFiles(int fileSystem) {
    return files.keySet().stream()
        .filter(file -> file.fileSystem() == fileSystem)
        .sorted(Comparator.comparingLong(file -> file.inode().value()))
        .toList();
  }

  /**
   * Completes with true when an open may proceed, or with false if it must be repeated.
   *
   * @param opener the session that need not flush; null for a clone or snapshot
   */
  public CompletableFuture<Boolean> awaitFlush(
      List<FileKey> opened, @Nullable SessionId opener, long openNumber) {
    OpenKey key = new OpenKey(opener, openNumber);
    CompletableFuture<?> flushed = opens.get(key);
    if (flushed == null) {
      List<CompletableFuture<?>> recalls = new ArrayList<>();
      for (FileKey file : opened) {
        files.getOrDefault(file, List.of()).stream()
            .filter(session -> !session.equals(opener))
            .forEach(session -> recalls.add(recall(session, file)));
      }
      flushed = CompletableFuture.allOf(recalls.toArray(CompletableFuture<?>[]::new));
      opens.put(key, flushed);
      flushed.thenRunAsync(() -> opens.remove(key), scheduler.after(SILENCE_MAX));
    }
    return scheduler.completeOnTimeout(flushed.thenApply(all -> true), false, HOLD_MAX);
  }

  private CompletableFuture<Boolean> recall(SessionId session, FileKey file) {
    Writer writer;
    Recall recall;
    boolean isNew;
    CompletableFuture<Boolean> woken;
    synchronized (this) {
      writer = writer(session);
      Recall next = writer.next;
      recall = next == null || next.done.isDone() ? new Recall() : next;
      isNew = !recall.equals(next);
      recall.inodes.add(file.inode().value());
      writer.next = recall;
      woken = writer.woken;
    }
    if (isNew) {
      endWhenSilent(writer, recall);
    }
    woken.complete(true);
    return recall.done;
  }

  private void endWhenSilent(Writer writer, Recall recall) {
    Duration left;
    synchronized (this) {
      left = SILENCE_MAX.minusNanos(scheduler.nanoTime() - writer.heardAt);
    }
    if (left.toNanos() <= 0) {
      recall.done.complete(false);
    } else if (!recall.done.isDone()) {
      scheduler.after(left).execute(() -> endWhenSilent(writer, recall));
    }
  }

  /** Completes with a writer's unacknowledged recall, or with an empty one after a while. */
  public CompletableFuture<MappedRecall> poll(SessionId session, long acknowledged) {
    CompletableFuture<Boolean> woken = new CompletableFuture<>();
    Writer writer;
    Recall flushed = null;
    boolean hasRecall;
    synchronized (this) {
      writer = writer(session);
      writer.heardAt = scheduler.nanoTime();
      writer.woken = woken;
      if (writer.sent != null && writer.sent.number == acknowledged) {
        flushed = writer.sent;
        writer.sent = null;
      }
      hasRecall = writer.sent != null || writer.next != null;
    }
    if (flushed != null) {
      flushed.done.complete(true);
    }
    return hasRecall
        ? CompletableFuture.completedFuture(send(writer))
        : scheduler.completeOnTimeout(woken, false, HOLD_MAX).thenApply(any -> send(writer));
  }

  private synchronized MappedRecall send(Writer writer) {
    if (writer.sent == null && writer.next != null) {
      writer.next.number = ++lastNumber;
      writer.sent = writer.next;
      writer.next = null;
    }
    Recall sent = writer.sent;
    return sent == null
        ? MappedRecall.getDefaultInstance()
        : MappedRecall.newBuilder().setNumber(sent.number).addAllInodes(sent.inodes).build();
  }

  /** Forgets a session whose rows are gone, and ends the waits for it. */
  void removeSession(SessionId session) {
    List<Recall> ended;
    synchronized (this) {
      Writer writer = writers.remove(session);
      ended =
          writer == null
              ? List.of()
              : Stream.of(writer.sent, writer.next).filter(Objects::nonNull).toList();
    }
    files.forEach(
        (file, sessions) -> {
          if (sessions.contains(session)) {
            reload(file);
          }
        });
    ended.forEach(recall -> recall.done.complete(false));
  }
}
