package io.curvefs.client.vfs;

import io.curvefs.client.file.FileIo;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.FileWatch;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.session.Updaters;
import io.curvefs.client.pagecache.PageCache;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.GetInodes.UpdateNotice;
import io.curvefs.proto.ReadReply;
import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps the read of an {@linkplain Updaters updater} from ending before data that another mount's
 * updater has written and not flushed; see docs/internals/shared-files.md. MPI-IO would write the
 * unfilled part of its buffer over that data. Thread-safe.
 *
 * <p>Invariant: unless a mount is alone, its updaters announce themselves before they first extend
 * the file, its kernel asks for the length at each read of the end, and the other mounts flush
 * before the reply.
 */
final class ExtensionRecalls {
  private static final Logger log = LoggerFactory.getLogger(ExtensionRecalls.class);

  private static final Duration ANNOUNCEMENT_WAIT_MAX = Duration.ofSeconds(2);

  private final NamespaceClient namespace;
  private final MetaClient meta;
  private final PageCache cache;
  private final ExecutorService threads;

  /** The running announcements. Each future completes when writes no longer wait for it. */
  private final Map<Updaters, CompletableFuture<Boolean>> announcements = new ConcurrentHashMap<>();

  ExtensionRecalls(NamespaceClient namespace, MetaClient meta, PageCache cache) {
    this.namespace = namespace;
    this.meta = meta;
    this.cache = cache;
    this.threads = meta.scheduler().newCachedPool("fuse-announce");
  }

  private @Nullable Updaters updatersOf(InodeId inode) {
    FileWatch watch = meta.watches().watchOf(inode);
    return watch == null ? null : watch.updaters();
  }

  private @Nullable Updaters updatersOf(FileHandle open) {
    return open.isUpdater ? updatersOf(open.data.inode()) : null;
  }

  /** Records a program's handle, before the reply to its open. */
  void onOpened(FileHandle open) {
    open.isUpdater = open.saved != null && open.saved.isUpdater();
    Updaters updaters = updatersOf(open);
    if (updaters != null) {
      updaters.add();
      invalidateIfShared(open.data.inode());
    }
  }

  /** Call it while the file still counts as open. */
  void onReleased(FileHandle open) {
    Updaters updaters = updatersOf(open);
    if (updaters != null) {
      updaters.remove();
    }
  }

  /** Must precede the acknowledgement of each notice. Does not block. */
  void invalidateIfShared(InodeId inode) {
    Updaters updaters = updatersOf(inode);
    if (updaters != null && updaters.takeInvalidation()) {
      cache.invalidateAttributes(inode);
    }
  }

  /** Whether the kernel must not cache a file's attributes. */
  boolean needsRequests(InodeId inode) {
    Updaters updaters = cache.isOpen(inode) ? updatersOf(inode) : null;
    return updaters != null && updaters.mayBeShared();
  }

  /**
   * Must precede each write without O_APPEND. It waits only briefly and once: the leader may be
   * down, or the write may have locked a page whose drop another mount's announcement waits for.
   */
  void beforeWrite(FileHandle open, long end) {
    Updaters updaters = updatersOf(open);
    InodeId inode = open.data.inode();
    if (updaters == null || !updaters.needsAnnouncement()) {
      return;
    }
    Attributes known = namespace.lastCached(inode);
    if (known != null && end <= known.length()) {
      return;
    }
    CompletableFuture<Boolean> waited = new CompletableFuture<>();
    CompletableFuture<Boolean> running = announcements.putIfAbsent(updaters, waited);
    if (running == null) {
      meta.scheduler().completeOnTimeout(waited, false, ANNOUNCEMENT_WAIT_MAX);
      threads.execute(() -> announce(inode, updaters, waited));
    }
    meta.scheduler().join(running == null ? waited : running);
  }

  private void announce(InodeId inode, Updaters updaters, CompletableFuture<Boolean> waited) {
    try {
      if (report(inode, updaters)) {
        notifyOthers(inode, updaters, UpdateNotice.ANNOUNCE);
      }
    } catch (ErrorCodeException e) {
      log.debug("inode {}: cannot announce its extension: {}", inode, e.getMessage());
    } finally {
      announcements.remove(updaters);
      waited.complete(true);
    }
  }

  /**
   * Has the other mounts flush a file whose end a handle is about to read, and returns whether the
   * cached attributes now include their data. The caller must hold no lock.
   */
  boolean beforeReadAtEnd(FileHandle open) throws ErrorCodeException {
    Updaters updaters = updatersOf(open);
    InodeId inode = open.data.inode();
    try {
      if (updaters == null || !updaters.mayBeShared() || !report(inode, updaters)) {
        return false;
      }
      notifyOthers(inode, updaters, UpdateNotice.FLUSH);
      namespace.freshAttributes(inode);
      return true;
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOENT) { // the caller decides what a removed file shows
        throw e;
      }
      return false;
    }
  }

  /** Makes sure that the leader watches for the updaters, and returns false if they are alone. */
  private boolean report(InodeId inode, Updaters updaters) throws ErrorCodeException {
    if (updaters.isUnreported()) {
      var unused = namespace.open(inode);
      namespace.close(inode);
    }
    return updaters.mayBeShared();
  }

  private void notifyOthers(InodeId inode, Updaters updaters, UpdateNotice kind)
      throws ErrorCodeException {
    long before = updaters.beforeAnnouncement();
    ReadReply reply = ReadReply.getDefaultInstance();
    do {
      reply =
          meta.reads()
              .notifyUpdaters(inode, kind, reply.getAwaitedNotice(), meta.session().value());
    } while (reply.getAwaitedNotice() != 0);
    updaters.onAnnounced(before, reply.getShared());
  }

  /** Serves another mount's read. A failure is left to the writer's next flush. */
  void flush(FileIo data) {
    Updaters updaters = updatersOf(data.inode());
    try {
      if (updaters != null && !updaters.isEmpty() && data.isDirty()) {
        data.flush();
      }
    } catch (IOException e) {
      log.warn("inode {}: cannot flush for another host's read: {}", data.inode(), e.getMessage());
    }
  }
}
