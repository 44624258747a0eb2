package io.curvefs.client.meta.session;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.MappedRecall;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.SetMapped;
import io.curvefs.runtime.rpc.Deadline;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.Semaphore;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Registers this mount as a <i>mapped writer</i> of files, and flushes them when a leader recalls
 * them for another mount's open. One thread polls each group that has such a file. Thread-safe.
 */
public final class MappedFileClient implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(MappedFileClient.class);

  /** The pause between polls during a flush, and after a failure. */
  private static final Duration PAUSE = Duration.ofSeconds(1);

  private static final class Registration {
    final Semaphore updating;
    volatile boolean isWanted;

    /** The session that is certain to be registered, if any. */
    volatile @Nullable SessionId session;

    Registration(Semaphore updating) {
      this.updating = updating;
    }
  }

  private final MetaClient meta;
  private final MountRoutingTable routes;
  private final ExecutorService threads;
  private final Map<InodeId, Registration> files = new ConcurrentHashMap<>();
  private final Set<RaftGroupId> polled = ConcurrentHashMap.newKeySet();
  private volatile Consumer<InodeId> flush = inode -> {};

  MappedFileClient(MetaClient meta, MountRoutingTable routes) {
    this.meta = meta;
    this.routes = routes;
    this.threads = meta.scheduler().newCachedPool("mapped-files");
  }

  /**
   * Sets what flushes a recalled file, and registers an earlier worker's files in the background.
   */
  public void start(Consumer<InodeId> flushFile, List<InodeId> inherited) {
    flush = flushFile;
    inherited.forEach(this::add);
    inBackground(() -> inherited.forEach(this::update));
  }

  /** Never blocks; takes effect at the next {@link #update}. */
  public void add(InodeId inode) {
    files.compute(
        inode,
        (same, known) -> {
          Registration file =
              known != null ? known : new Registration(meta.scheduler().newSemaphore(1, false));
          file.isWanted = true;
          return file;
        });
  }

  /** Never blocks; takes effect at the next {@link #update}. */
  public void remove(InodeId inode) {
    Registration known = files.get(inode);
    if (known != null) {
      known.isWanted = false;
    }
  }

  /** Tells the leader of a change, if there is one. A failure is retried in the background. */
  public void update(InodeId inode) {
    Registration file = files.get(inode);
    if (file == null) {
      return;
    }
    file.updating.acquireUninterruptibly(); // the holder's request has a timeout
    try {
      boolean isWanted = file.isWanted;
      if (file.equals(files.get(inode)) && !(isWanted && meta.session().equals(file.session))) {
        file.session = null;
        SessionId session = send(inode, isWanted);
        if (isWanted) {
          file.session = session;
        } else {
          files.computeIfPresent(inode, (same, known) -> known.isWanted ? known : null);
        }
      }
    } catch (ErrorCodeException e) {
      log.warn("inode {}: cannot report its mapping: {}", inode, e.getMessage());
    } finally {
      file.updating.release();
    }
  }

  /** Returns the session in which the change was made. */
  private SessionId send(InodeId inode, boolean isMapped) throws ErrorCodeException {
    RaftGroupId group = routes.groupOf(inode);
    meta.use(group);
    startPolling(group);
    MutateRequest.Builder request =
        MutateRequest.newBuilder()
            .setSetMapped(SetMapped.newBuilder().setInode(inode.value()).setMapped(isMapped));
    Deadline deadline = meta.mutations().deadline();
    return meta.mutations()
        .inSession(
            deadline,
            session -> {
              meta.mutations().mutate(inode, session, request, deadline);
              return session.id;
            });
  }

  private Stream<InodeId> filesOf(RaftGroupId group) {
    return files.keySet().stream().filter(inode -> group.equals(routes.knownGroupOf(inode)));
  }

  /**
   * Starts polling the groups that have the files now. The poll of a retired group ends by itself.
   */
  void pollCurrentGroups() {
    files.keySet().stream()
        .map(routes::knownGroupOf)
        .filter(Objects::nonNull)
        .forEach(this::startPolling);
  }

  private void startPolling(RaftGroupId group) {
    if (polled.add(group)) {
      inBackground(
          () -> {
            poll(group);
            polled.remove(group);
            if (filesOf(group).findAny().isPresent()) { // added just now
              startPolling(group);
            }
          });
    }
  }

  /**
   * Polls until a group has neither files nor recalls. The polls also show that this mount lives.
   */
  private void poll(RaftGroupId group) {
    CompletableFuture<Boolean> flushed = CompletableFuture.completedFuture(true);
    CompletableFuture<Boolean> repaired = flushed;
    long number = 0;
    boolean isNeeded = true;
    while (isNeeded && !threads.isShutdown()) {
      isNeeded = filesOf(group).findAny().isPresent();
      try {
        SessionId session = meta.session();
        MappedRecall recall =
            meta.reads().awaitMappedRecall(group, session.value(), flushed.isDone() ? number : 0);
        List<InodeId> stale = repaired.isDone() ? staleFiles(group, session) : List.of();
        if (!stale.isEmpty()) {
          repaired = inBackground(() -> stale.forEach(this::update));
        }
        if (recall.getNumber() != 0) {
          isNeeded = true;
          if (recall.getNumber() != number) {
            number = recall.getNumber();
            flushed =
                inBackground(
                    () -> recall.getInodesList().stream().map(InodeId::new).forEach(flush));
          }
          meta.scheduler().join(meta.scheduler().completeOnTimeout(flushed.copy(), false, PAUSE));
        }
      } catch (ErrorCodeException e) {
        log.debug("cannot poll group {} for mapped files: {}", group, e.getMessage());
        meta.scheduler().pause(PAUSE);
      }
    }
  }

  /** Returns the files whose update has failed, or was made in an earlier session. */
  private List<InodeId> staleFiles(RaftGroupId group, SessionId session) {
    return files.entrySet().stream()
        .filter(file -> !session.equals(file.getValue().session) || !file.getValue().isWanted)
        .map(Map.Entry::getKey)
        .filter(inode -> group.equals(routes.knownGroupOf(inode)))
        .toList();
  }

  /** The result completes when the task has ended in any way, or never if this client is closed. */
  @CanIgnoreReturnValue
  private CompletableFuture<Boolean> inBackground(Runnable task) {
    CompletableFuture<Boolean> ended = new CompletableFuture<>();
    try {
      threads.execute(
          () -> {
            try {
              task.run();
            } finally {
              ended.complete(true);
            }
          });
    } catch (RejectedExecutionException e) {
      // already closed
    }
    return ended;
  }

  @Override
  public void close() {
    threads.shutdownNow();
  }
}
