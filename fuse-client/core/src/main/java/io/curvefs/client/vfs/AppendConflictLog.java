package io.curvefs.client.vfs;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.lease.EntryName;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.pagecache.CachedHandle;
import io.curvefs.client.state.MountState;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.Executor;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Warns of appends that keep the offset which this mount has chosen, if another host has written to
 * the file between that choice and the commit. It logs each file once a minute. Thread-safe.
 */
final class AppendConflictLog {
  private static final Logger log = LoggerFactory.getLogger(AppendConflictLog.class);
  private static final int FILES_MAX = 10_000;
  private static final Duration QUIET_PERIOD = Duration.ofMinutes(1);

  private final NamespaceClient namespace;
  private final MountState state;
  private final WritebackSelector names;
  private final PendingDataLog paths;
  private final Executor thread;
  private final Cache<InodeId, Boolean> logged;

  AppendConflictLog(
      NamespaceClient namespace,
      MountState state,
      Scheduler scheduler,
      WritebackSelector names,
      PendingDataLog paths) {
    this.namespace = namespace;
    this.state = state;
    this.names = names;
    this.paths = paths;
    this.thread = scheduler.newElasticPool("append-warnings", 1);
    this.logged =
        Caffeine.newBuilder()
            .maximumSize(FILES_MAX)
            .expireAfterWrite(QUIET_PERIOD)
            .ticker(scheduler::nanoTime)
            .executor(Runnable::run)
            .build();
  }

  /** Call it before such an append is written at an offset. */
  void beforeAppend(InodeId inode, CachedHandle handle, long offset) {
    Attributes committed = namespace.lastCached(inode);
    if (committed == null) {
      return;
    }
    if (offset < committed.length()
        && !state
            .currentRequest()
            .isResent()) { // with O_DIRECT, the kernel's length can be that old
      warn(inode);
    }
    handle.watchNextCommit(committed.dataVersion(), () -> warn(inode));
  }

  private void warn(InodeId inode) {
    if (logged.asMap().putIfAbsent(inode, true) == null) {
      EntryName name = names.nameOf(inode);
      thread.execute(
          () ->
              log.warn(
                  "{}: an append has probably overwritten data of another host: append under a"
                      + " lock",
                  Objects.requireNonNullElse(paths.pathOf(name), "inode " + inode)));
    }
  }
}
