package io.curvefs.client.vfs;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.InodeId;
import io.curvefs.proto.ChangeNotice;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.slice.ContentChanges;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Applies notices of other hosts' changes on background threads. Each file has at most one running
 * and one queued, into which later ones are merged. Thread-safe.
 *
 * <p>The work waits for the file's reads in flight, which may take hours. Only a few files are
 * worked on at a time, but one that has stalled no longer counts among them.
 */
final class NoticeQueue {
  private static final Logger log = LoggerFactory.getLogger(NoticeQueue.class);

  private static final int ACTIVE_MAX = 8;
  private static final Duration STALLED_AFTER = Duration.ofMillis(200);

  private static final class Work {
    @Nullable ChangeNotice queued;
    CompletableFuture<Boolean> queuedDone = new CompletableFuture<>();
    CompletableFuture<Boolean> runningDone = new CompletableFuture<>();
  }

  private final Consumer<ChangeNotice> apply;
  private final Scheduler scheduler;
  private final ExecutorService threads;
  private final Set<InodeId> late = ConcurrentHashMap.newKeySet();

  @GuardedBy("this")
  private final Map<InodeId, Work> files = new HashMap<>();

  /** The files that have no thread yet. */
  @GuardedBy("this")
  private final Deque<InodeId> waiting = new ArrayDeque<>();

  @GuardedBy("this")
  private int active;

  NoticeQueue(Scheduler scheduler, Consumer<ChangeNotice> apply) {
    this.apply = apply;
    this.scheduler = scheduler;
    this.threads = scheduler.newCachedPool("fuse-follow");
  }

  /** Returns a future that completes when the notice has been applied. Does not block. */
  synchronized CompletableFuture<?> add(ChangeNotice notice, boolean isLate) {
    InodeId inode = new InodeId(notice.getInode());
    Work work = files.get(inode);
    if (work == null) {
      work = new Work();
      files.put(inode, work);
      waiting.add(inode);
    }
    if (isLate) {
      late.add(inode);
    }
    work.queued = work.queued == null ? notice : ContentChanges.merge(work.queued, notice);
    startWaiting();
    return work.queuedDone;
  }

  private synchronized void startWaiting() {
    while (active < ACTIVE_MAX && !waiting.isEmpty()) {
      InodeId inode = waiting.element();
      CompletableFuture<Boolean> ended = new CompletableFuture<>();
      ended.thenRun(this::onInactive);
      threads.execute(
          () -> {
            scheduler.completeOnTimeout(ended, false, STALLED_AFTER);
            run(inode);
            ended.complete(true);
          });
      waiting.remove();
      active++;
    }
  }

  private synchronized void onInactive() {
    active--;
    startWaiting();
  }

  /** Whether a file has a notice to apply that its writer may no longer be waiting for. */
  boolean isLate(InodeId inode) {
    return late.contains(inode);
  }

  /** Completes the futures of a file's notices, although their work continues. */
  void giveUpWaiting(InodeId inode) {
    List<CompletableFuture<Boolean>> waits;
    synchronized (this) {
      Work work = files.get(inode);
      if (work == null) {
        return;
      }
      waits = List.of(work.runningDone, work.queuedDone);
      work.queuedDone = new CompletableFuture<>();
    }
    waits.forEach(done -> done.complete(false));
  }

  private void run(InodeId inode) {
    while (true) {
      ChangeNotice notice;
      CompletableFuture<Boolean> done;
      synchronized (this) {
        Work work = Objects.requireNonNull(files.get(inode));
        notice = work.queued;
        if (notice == null) {
          files.remove(inode);
          late.remove(inode);
          return;
        }
        done = work.queuedDone;
        work.runningDone = done;
        work.queued = null;
        work.queuedDone = new CompletableFuture<>();
      }
      try {
        apply.accept(notice);
      } catch (RuntimeException e) { // keep running, or later notices would wait forever
        log.error("cannot apply another host's change of inode {}", inode, e);
      }
      done.complete(true);
    }
  }
}
