package io.curvefs.metaserver.backup;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.raft.RaftGroupReplica;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.metaserver.store.RowSnapshot;
import io.curvefs.proto.BackupHold;
import io.curvefs.proto.BackupRead;
import io.curvefs.proto.BackupReply;
import io.curvefs.proto.BackupRequest;
import io.curvefs.proto.BackupStandby;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ServerInfo;
import io.curvefs.proto.Target;
import io.curvefs.proto.ViewRead;
import io.curvefs.runtime.rpc.NotLeaderException;
import io.curvefs.runtime.rpc.RpcErrors;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Takes snapshots of the Raft groups that this server leads and serves their rows. A group's rows
 * do not change between the responses to HOLD and RESUME. If every group has responded to HOLD
 * before any receives RESUME, the snapshots therefore form one consistent state of the cluster.
 * Because the client may crash, a group is paused for at most {@link #HELD_MAX}. A follower can
 * keep the same rows as a standby (see {@link FrozenGroup}). Thread-safe.
 */
public final class BackupService implements AutoCloseable {
  /** Maximum time that a group is paused, during which client writes wait. */
  public static final Duration HELD_MAX = Duration.ofSeconds(10);

  /** Per group and purpose, so that no purpose can crowd out another. */
  static final int BACKUPS_MAX = 16;

  /** Above the coordinator's limit, because the view of a dead mount outlasts its hold. */
  private static final int SNAPSHOTS_MAX = 256;

  private static final Logger log = LoggerFactory.getLogger(BackupService.class);

  private final ServerInfo self;
  private final Function<RaftGroupId, @Nullable RaftGroupReplica<?>> groups;
  private final Executor readers;
  private final LongSupplier nanoTime;
  private final ScheduledExecutorService timer;
  private final Map<ViewKey, GroupView> views = new ConcurrentHashMap<>();

  private record ViewKey(RaftGroupId group, long number) {}

  /** Reads rows, which it must not use after returning. */
  @FunctionalInterface
  public interface Read<R, T> {
    T apply(R rows) throws ErrorCodeException;
  }

  /**
   * Creates the service.
   *
   * @param readers runs row scans
   * @param nanoTime the monotonic clock
   * @param timer shut down when this service is closed
   */
  public BackupService(
      ServerInfo self,
      Function<RaftGroupId, @Nullable RaftGroupReplica<?>> groups,
      Executor readers,
      LongSupplier nanoTime,
      ScheduledExecutorService timer) {
    this.self = self;
    this.groups = groups;
    this.readers = readers;
    this.nanoTime = nanoTime;
    this.timer = timer;
    timer.scheduleWithFixedDelay(this::expireAbandoned, 1, 1, TimeUnit.SECONDS);
  }

  public CompletableFuture<BackupReply> handle(BackupRequest request) {
    ViewKey key = new ViewKey(new RaftGroupId(request.getGroup()), request.getNumber());
    try {
      return switch (request.getKindCase()) {
        case PROBE ->
            leader(key.group).readBarrier().thenApply(passed -> BackupReply.getDefaultInstance());
        case HOLD ->
            hold(key, request.getHold())
                .frozen
                .thenApply(reply -> reply.toBuilder().setServer(self).build());
        case STANDBY -> {
          standBy(key, request.getStandby());
          yield CompletableFuture.completedFuture(BackupReply.getDefaultInstance());
        }
        case RESUME -> find(key).resume(request.getAppliedIndex());
        case READ -> {
          GroupView view = find(key);
          BackupRead read = request.getRead();
          yield submit(view, request.getAppliedIndex(), rows -> GroupView.page(rows, read));
        }
        case RESOLVE -> {
          GroupView view = find(key);
          yield submit(
              view, request.getAppliedIndex(), rows -> view.resolve(rows, request.getResolve()));
        }
        case DONE -> {
          end(key, find(key));
          yield CompletableFuture.completedFuture(BackupReply.getDefaultInstance());
        }
        case KIND_NOT_SET ->
            throw new ErrorCodeException(
                ErrorCode.BAD_REQUEST, "this metaserver does not support the request: upgrade it");
      };
    } catch (ErrorCodeException | NotLeaderException e) {
      return CompletableFuture.failedFuture(e);
    }
  }

  /** Serves a mount's request to a view of its file system, also on a former leader. */
  public CompletableFuture<ReadReply> handle(
      Target target, ViewRead request, Read<NamespaceRows, ReadReply> read) {
    ViewKey key = new ViewKey(new RaftGroupId(target.getGroup()), request.getId());
    try {
      GroupView view = find(key);
      NamespaceRows namespace = view.namespace(target.getFileSystem());
      if (request.hasRenew()) {
        view.renew();
      } else if (request.hasRelease()) {
        end(key, view);
      } else {
        return submit(view, 0, pinned -> read.apply(namespace));
      }
      return CompletableFuture.completedFuture(ReadReply.getDefaultInstance());
    } catch (ErrorCodeException e) {
      return RpcErrors.failed(e);
    }
  }

  private <T> CompletableFuture<T> submit(
      GroupView view, long appliedIndex, Read<RowSnapshot, T> read) {
    return CompletableFuture.completedFuture(view)
        .thenApplyAsync(
            queued -> {
              try {
                return queued.read(appliedIndex, read);
              } catch (ErrorCodeException e) {
                throw new CompletionException(e);
              }
            },
            readers);
  }

  private RaftGroupReplica<?> leader(RaftGroupId group) throws NotLeaderException {
    RaftGroupReplica<?> raft = groups.apply(group);
    if (raft == null || raft.leaderTerm() < 0) {
      throw new NotLeaderException(null);
    }
    return raft;
  }

  private synchronized GroupView hold(ViewKey key, BackupHold hold)
      throws ErrorCodeException, NotLeaderException {
    RaftGroupReplica<?> raft = leader(key.group);
    GroupView present = views.get(key);
    if (present != null) {
      return present; // retried request
    }
    requireRoom(key.group, hold.getPurpose(), /* isStandby= */ false);
    long millis = hold.getPauseMillisMax();
    Duration pauseMax =
        millis > 0 && millis < HELD_MAX.toMillis() ? Duration.ofMillis(millis) : HELD_MAX;
    GroupView view = GroupView.begin(raft, hold.getPurpose(), pauseMax, nanoTime);
    register(key, view);
    timer.schedule(this::expireAbandoned, pauseMax.toNanos(), TimeUnit.NANOSECONDS);
    return view;
  }

  private synchronized void standBy(ViewKey key, BackupStandby standby) throws ErrorCodeException {
    RaftGroupReplica<?> raft = groups.apply(key.group);
    if (raft != null && !views.containsKey(key)) {
      requireRoom(key.group, standby.getPurpose(), /* isStandby= */ true);
      register(key, GroupView.standBy(raft, standby, nanoTime));
    }
    if (!views.containsKey(key)) {
      throw GroupView.lost(key.group);
    }
  }

  private void register(ViewKey key, GroupView view) {
    views.put(key, view);
    view.frozen.whenComplete(
        (reply, failure) -> {
          if (failure != null) {
            views.remove(key, view);
          }
        });
  }

  /** Standbys are counted separately, so that abandoned ones never prevent a backup. */
  private void requireRoom(RaftGroupId group, BackupHold.Purpose purpose, boolean isStandby)
      throws ErrorCodeException {
    boolean isSnapshot = purpose == BackupHold.Purpose.SNAPSHOT;
    long open =
        views.entrySet().stream()
            .filter(view -> view.getKey().group.equals(group) && view.getValue().purpose == purpose)
            .filter(view -> view.getValue().isStandby == isStandby)
            .count();
    if (open >= (isSnapshot ? SNAPSHOTS_MAX : BACKUPS_MAX)) {
      throw new ErrorCodeException(
          ErrorCode.IN_USE,
          "%s other %s are running, or were killed less than two minutes ago: try again later"
              .formatted(open, isSnapshot ? "snapshots" : "backups or dumps"));
    }
  }

  private GroupView find(ViewKey key) throws ErrorCodeException {
    GroupView view = views.get(key);
    if (view == null) {
      throw GroupView.lost(key.group);
    }
    return view;
  }

  private void end(ViewKey key, GroupView view) {
    view.close();
    views.remove(key, view);
  }

  private void expireAbandoned() {
    views.forEach(
        (key, view) -> {
          if (view.isExpired()) {
            log.warn(
                "dropping a view of group {}: its backup or snapshot has timed out", key.group);
            end(key, view);
          }
        });
  }

  /** Whether a view reads this server's replica of a group. */
  public boolean hasViewOf(RaftGroupId group) {
    return views.keySet().stream().anyMatch(key -> key.group.equals(group));
  }

  @Override
  public void close() {
    timer.shutdownNow();
    views.forEach(this::end);
  }
}
