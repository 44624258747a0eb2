package io.curvefs.client.pagecache;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.client.pagecache.KernelAction.Attempt;
import io.curvefs.client.pagecache.KernelAction.DropPages;
import io.curvefs.client.pagecache.KernelAction.DropPagesBriefly;
import io.curvefs.client.pagecache.KernelAction.DropPagesShortly;
import io.curvefs.client.pagecache.KernelAction.FollowUp;
import io.curvefs.client.pagecache.KernelAction.Idle;
import io.curvefs.client.pagecache.KernelAction.RaiseLength;
import io.curvefs.client.pagecache.KernelAction.Step;
import io.curvefs.client.pagecache.KernelAction.Then;
import io.curvefs.client.pagecache.KernelAction.TryRaiseLength;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Performs the {@link KernelAction}s that the events of open files return, and the drops of any
 * file's pages. No other class changes the kernel's pages or lengths. Thread-safe.
 */
final class KernelActionExecutor {
  private static final Logger log = LoggerFactory.getLogger(KernelActionExecutor.class);

  /** Well below {@link io.curvefs.client.file.UnfinishedAppend#PAUSE_MAX}. */
  private static final Duration SHORT_DROP_WAIT = Duration.ofMillis(50);

  final InvalidationQueue drops;

  private final Kernel kernel;
  private final Scheduler scheduler;
  private final Map<InodeId, CachedFile> openFiles;
  private final AtomicLong timeouts = new AtomicLong();

  KernelActionExecutor(Kernel kernel, Scheduler scheduler, Map<InodeId, CachedFile> openFiles) {
    this.kernel = kernel;
    this.scheduler = scheduler;
    this.openFiles = openFiles;
    this.drops = new InvalidationQueue(scheduler, this::dropPages);
  }

  /**
   * Applies an event to a file's state, and performs the resulting actions. Blocks if they do.
   *
   * @return false if they have {@linkplain Step#REFUSE refused} the usual reply
   */
  @CanIgnoreReturnValue
  boolean run(CachedFile file, Function<KernelFileState, List<KernelAction>> event) {
    List<KernelAction> actions = file.withState(event);
    if (actions.isEmpty()) {
      return true;
    }
    Execution execution = new Execution(file);
    try {
      execution.performAll(actions);
    } finally {
      execution.unlock();
    }
    return !execution.isRefused;
  }

  /** The actions of one event and of its follow-ups, which one thread performs. */
  private final class Execution {
    private final CachedFile file;
    private boolean holdsLock;
    private boolean isRefused;

    Execution(CachedFile file) {
      this.file = file;
    }

    void performAll(List<KernelAction> actions) {
      actions.forEach(this::perform);
    }

    private void follow(FollowUp next) {
      performAll(file.withState(state -> next.apply()));
    }

    /** Returns whether the action has succeeded. */
    @CanIgnoreReturnValue
    private boolean perform(KernelAction action) {
      if (action instanceof Step step) {
        return performStep(step);
      } else if (action instanceof TryRaiseLength raise) {
        return kernel.tryRaiseLength(file.inode, raise.length());
      } else if (action instanceof RaiseLength raise) {
        kernel.raiseLength(file.inode, raise.length());
      } else if (action instanceof DropPages drop) {
        invalidating(file.inode, () -> kernel.dropPages(file.inode, drop.from(), drop.to()));
      } else if (action instanceof DropPagesShortly drop) {
        Runnable then = () -> file.record(KernelFileState::onDropEnded);
        var unused = tryDrop(file, drop.from(), Long.MAX_VALUE, SHORT_DROP_WAIT, then);
      } else if (action instanceof DropPagesBriefly drop) {
        Duration wait = drop.mayHoldLock() ? SHORT_DROP_WAIT : BriefWait.MAX;
        boolean hasEnded = tryDrop(file, drop.from(), drop.to(), wait, () -> {});
        return drop.mayHoldLock() ? hasEnded : reportIfLate(file.inode, hasEnded);
      } else if (action instanceof Idle idle) {
        kernel.runIdle(() -> performAll(idle.actions()));
      } else if (action instanceof Then then) {
        follow(then.next());
      } else {
        Attempt attempt = (Attempt) action;
        follow(perform(attempt.action()) ? attempt.onSuccess() : attempt.onFailure());
      }
      return true;
    }

    private boolean performStep(Step step) {
      return switch (step) {
        case INVALIDATE_ATTRIBUTES -> always(() -> kernel.invalidateAttributes(file.inode.value()));
        case START_DROP -> always(() -> drops.add(file.inode, true));
        case AWAIT_DROPS -> awaitDrops(file.inode);
        case EXPECT_INVALIDATION -> always(file.mappedWrites()::expectInvalidation);
        case START_RESET -> startReset(file);
        case AWAIT_RESET -> awaitReset(file.resetting);
        case LOCK -> onLockAttempt(always(file.notifying::acquireUninterruptibly));
        case TRY_LOCK -> onLockAttempt(file.notifying.tryAcquire());
        case LOCK_BRIEFLY ->
            onLockAttempt(reportIfLate(file.inode, BriefWait.tryAcquire(file.notifying)));
        case UNLOCK -> always(this::unlock);
        case REFUSE -> always(() -> isRefused = true);
      };
    }

    private boolean onLockAttempt(boolean isAcquired) {
      holdsLock = isAcquired;
      return isAcquired;
    }

    void unlock() {
      if (holdsLock) {
        holdsLock = false;
        file.notifying.release();
      }
    }
  }

  /** Performs an action that cannot fail. */
  private static boolean always(Runnable action) {
    action.run();
    return true;
  }

  /** Drops pages on another thread, and returns whether that has ended in time. */
  private boolean tryDrop(CachedFile file, long from, long to, Duration wait, Runnable then) {
    CompletableFuture<Boolean> dropped = new CompletableFuture<>();
    drops.runNow(
        () -> {
          try {
            invalidating(file.inode, () -> kernel.dropPages(file.inode, from, to));
          } finally {
            then.run();
            dropped.complete(true);
          }
        });
    return scheduler.join(scheduler.completeOnTimeout(dropped, false, wait));
  }

  private boolean startReset(CachedFile file) {
    boolean starts = file.resetting.tryAcquire();
    if (starts) {
      kernel.resetLength(
          file.inode,
          () -> {
            file.record(KernelFileState::onResetEnded);
            file.resetting.release();
          });
    }
    return starts;
  }

  private boolean awaitReset(Semaphore resetting) {
    if (resetting.availablePermits() > 0) {
      return true;
    }
    AtomicBoolean hasEnded = new AtomicBoolean();
    kernel.runIdle(
        () -> {
          if (BriefWait.tryAcquire(resetting)) {
            resetting.release();
            hasEnded.set(true);
          }
        });
    return hasEnded.get();
  }

  /** Writes back and drops a file's pages. Blocks. */
  void dropPages(InodeId inode) {
    invalidating(inode, () -> kernel.dropPages(inode, 0, Long.MAX_VALUE));
  }

  /** See {@link Kernel#syncPages}. */
  void syncPages(InodeId inode) {
    invalidating(inode, () -> kernel.syncPages(inode));
  }

  private void invalidating(InodeId inode, Runnable notification) {
    CachedFile file = openFiles.get(inode);
    if (file == null) {
      notification.run();
      return;
    }
    file.record(KernelFileState::onInvalidationBegun);
    try {
      file.mappedWrites().runInvalidation(notification);
    } finally {
      file.record(KernelFileState::onInvalidationEnded);
    }
  }

  /** Waits briefly for a file's queued drops, and returns whether they have ended. */
  boolean awaitDrops(InodeId inode) {
    CompletableFuture<Boolean> dropped = drops.expedite(inode);
    return dropped == null
        || reportIfLate(
            inode, scheduler.join(scheduler.completeOnTimeout(dropped, false, BriefWait.MAX)));
  }

  private boolean reportIfLate(InodeId inode, boolean isInTime) {
    if (!isInTime) {
      timeouts.incrementAndGet();
      log.warn(
          "the kernel has not dropped the pages of inode {} within {} s, because I/O on them is"
              + " still in flight; programs may read stale pages until it has",
          inode,
          BriefWait.MAX.toSeconds());
    }
    return isInTime;
  }

  long timeouts() {
    return timeouts.get();
  }
}
