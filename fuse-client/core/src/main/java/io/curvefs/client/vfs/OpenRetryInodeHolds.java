package io.curvefs.client.vfs;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.github.benmanes.caffeine.cache.RemovalCause;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.StateRecord;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Files and symbolic links that were just looked up for the retry of an open. Each stays available
 * for a few seconds even if another mount replaces it: a file is held open, and a link's target
 * never changes. A hold does not make a name valid. Thread-safe.
 */
final class OpenRetryInodeHolds {
  private static final Duration HELD_MAX = Duration.ofSeconds(5);
  private static final int FILES_MAX = 10_000;

  private final NamespaceClient namespace;
  private final MountState state;
  private final Cache<InodeId, Held> held;

  /** Compared by identity, so that each open is closed once. */
  private static final class Held {
    final Attributes found;

    /** Null unless the file is held open. */
    final @Nullable StateRecord open;

    Held(Attributes found, @Nullable StateRecord open) {
      this.found = found;
      this.open = open;
    }
  }

  OpenRetryInodeHolds(NamespaceClient namespace, MountState state, Scheduler scheduler) {
    this.namespace = namespace;
    this.state = state;
    this.held =
        Caffeine.newBuilder()
            .maximumSize(FILES_MAX)
            .expireAfterAccess(HELD_MAX)
            .ticker(scheduler::nanoTime)
            .scheduler(
                (executor, cleanUp, delay, unit) ->
                    CompletableFuture.runAsync(
                        cleanUp, scheduler.after(Duration.ofNanos(unit.toNanos(delay)))))
            .executor(Runnable::run)
            .removalListener(
                (@Nullable InodeId inode, @Nullable Held last, RemovalCause cause) -> release(last))
            .build();
    for (StateRecord open : state.inherited(RecordKind.HELD_FILE)) {
      state.afterResends(() -> close(open));
    }
  }

  /**
   * @throws ErrorCodeException ENOENT if the file is gone
   */
  void hold(Attributes found) throws ErrorCodeException {
    if (found.isDirectory() || held(found.id()) != null) {
      return;
    }
    StateRecord open = null;
    if (found.isRegular()) {
      namespace.openCached(found.id());
      open = state.add(RecordKind.HELD_FILE, found.id().value());
    }
    held.put(found.id(), new Held(found, open));
  }

  @Nullable Attributes held(InodeId inode) {
    Held last = held.getIfPresent(inode);
    return last == null ? null : last.found;
  }

  private void release(@Nullable Held last) {
    if (last != null && last.open != null) {
      close(last.open);
    }
  }

  private void close(StateRecord open) {
    InodeId inode = new InodeId(open.get(0));
    open.remove();
    namespace.close(inode);
  }
}
