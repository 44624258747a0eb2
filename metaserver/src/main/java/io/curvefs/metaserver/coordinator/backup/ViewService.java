package io.curvefs.metaserver.coordinator.backup;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.backup.MetadataSnapshot;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.leader.Coordinator.LeaderTerm;
import io.curvefs.metaserver.coordinator.leader.HoldLeases;
import io.curvefs.metaserver.coordinator.leader.JobStepRunner;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ObjectHold;
import io.curvefs.proto.ViewReply;
import io.curvefs.proto.ViewRequest;
import io.curvefs.runtime.rpc.RpcErrors;
import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.function.LongSupplier;

/**
 * Opens views for mounts: places a hold, then freezes the groups. Opens one at a time, and tells
 * other mounts to ask again. An open view needs only its hold here, so it survives a change of the
 * coordinator's leader. Non-blocking and thread-safe.
 */
public final class ViewService {
  private static final int VIEWS_PER_FILE_SYSTEM_MAX = 16;
  private static final int VIEWS_MAX = 64;

  /** After a pause, writers run for this many times as long before the next one. */
  private static final int REST_FACTOR = 9;

  private static final Duration FAILED_PAUSE = Duration.ofSeconds(1);
  private static final Duration CANCEL_TIMEOUT = Duration.ofSeconds(10);
  private static final Duration POLL = Duration.ofSeconds(1);

  private final Coordinator coordinator;
  private final HoldService holds;
  private final Freezer freezer;
  private final LongSupplier nanoTime;
  private final Executor executor;

  /** Recent open requests, so that a repeated one gets the same view. */
  private final Map<RequestKey, CompletableFuture<OpenView>> recent = new ConcurrentHashMap<>();

  @GuardedBy("this")
  private final Map<Integer, CollectionGaps> gaps = new HashMap<>();

  @GuardedBy("this")
  private CompletableFuture<?> opening = CompletableFuture.completedFuture(null);

  private volatile long nextPauseAt;

  /** Takes a snapshot of all groups. Blocks. */
  @FunctionalInterface
  public interface Freezer {
    MetadataSnapshot freeze() throws IOException;
  }

  private record RequestKey(long term, int fileSystem, long nonce) {}

  private record OpenView(MetadataSnapshot snapshot, ViewReply reply) {}

  public ViewService(
      Coordinator coordinator, Freezer freezer, LongSupplier nanoTime, Executor executor) {
    this.coordinator = coordinator;
    this.holds = new HoldService(coordinator);
    this.freezer = freezer;
    this.nanoTime = nanoTime;
    this.executor = executor;
    this.nextPauseAt = nanoTime.getAsLong();
  }

  public CompletableFuture<CoordinateReply> handle(LeaderTerm term, ViewRequest request) {
    return coordinator.read(tables -> handle(term, tables, request));
  }

  private synchronized CompletableFuture<CoordinateReply> handle(
      LeaderTerm term, CoordinatorTables tables, ViewRequest request) throws ErrorCodeException {
    int id = request.getFileSystem();
    FileSystem fileSystem = tables.fileSystem(id);
    if (fileSystem == null) {
      throw new ErrorCodeException(ErrorCode.NO_SUCH_FILE_SYSTEM);
    }
    // A mount must not renew or cancel the hold of a backup.
    List<Long> held = snapshotHolds(fileSystem);
    long now = nanoTime.getAsLong();
    CollectionGaps gap = gaps.computeIfAbsent(id, first -> new CollectionGaps(now));
    gap.observe(now, held);
    RequestKey key = new RequestKey(term.term(), id, request.getNonce());
    return switch (request.getKindCase()) {
      case OPEN -> {
        CompletableFuture<OpenView> view = recent.get(key);
        if (view == null) {
          requireBucket(fileSystem);
          if (!gap.admits(now, held)) {
            yield CompletableFuture.completedFuture(
                waiting("garbage collection must run between snapshots"));
          }
          if (!hasRoom(tables, held, now)) {
            yield CompletableFuture.completedFuture(waiting("other snapshots are in progress"));
          }
          view = open(term, key);
        }
        yield coordinator
            .scheduler()
            .completeOnTimeout(
                view.thenApply(open -> CoordinateReply.newBuilder().setView(open.reply).build()),
                waiting("a Raft group is slow or has no leader; see 'curvefs cluster'"),
                POLL);
      }
      case RENEW ->
          held.contains(request.getRenew())
              ? holds.renew(term, id, request.getRenew())
              : RpcErrors.failedWith(ErrorCode.CHANGED, "the hold on its objects has expired");
      case CLOSE -> {
        CompletableFuture<OpenView> view = recent.remove(key);
        if (view != null && request.getClose() == 0) {
          view.thenAccept(
              abandoned -> {
                abandoned.snapshot.release();
                holds.cancel(term, id, abandoned.reply.getHold());
              });
        }
        yield held.contains(request.getClose())
            ? holds.cancel(term, id, request.getClose())
            : CompletableFuture.completedFuture(CoordinateReply.getDefaultInstance());
      }
      case KIND_NOT_SET -> throw new ErrorCodeException(ErrorCode.BAD_REQUEST);
    };
  }

  private static void requireBucket(FileSystem fileSystem) throws ErrorCodeException {
    if (fileSystem.hasVolumeStorage()) {
      throw new ErrorCodeException(
          ErrorCode.EOPNOTSUPP, "snapshots need a file system in a bucket");
    }
  }

  @GuardedBy("this")
  private boolean hasRoom(CoordinatorTables tables, List<Long> held, long now) {
    return opening.isDone()
        && now - nextPauseAt >= 0
        && held.size() < VIEWS_PER_FILE_SYSTEM_MAX
        && tables.fileSystems().stream().mapToInt(each -> snapshotHolds(each).size()).sum()
            < VIEWS_MAX;
  }

  @GuardedBy("this")
  private CompletableFuture<OpenView> open(LeaderTerm term, RequestKey key) {
    CompletableFuture<OpenView> view =
        holds
            .placeForSnapshot(term, key.fileSystem, key.nonce)
            .thenApplyAsync(hold -> freeze(term, key.fileSystem, hold), executor);
    opening = view;
    recent.put(key, view);
    view.whenComplete(
        (open, failure) -> {
          // The mount repeats a request that failed with BUSY, and must then start afresh.
          boolean isRetried = failure != null && RpcErrors.hasCode(failure, ErrorCode.BUSY);
          coordinator
              .scheduler()
              .after(isRetried ? Duration.ZERO : HoldLeases.LEASE)
              .execute(() -> recent.remove(key, view));
        });
    return view;
  }

  private OpenView freeze(LeaderTerm term, int fileSystem, long hold) {
    MetadataSnapshot snapshot = null;
    Duration pause = FAILED_PAUSE;
    try {
      snapshot = freezer.freeze();
      pause = snapshot.writePause();
      return new OpenView(snapshot, snapshot.openToMounts(fileSystem).setHold(hold).build());
    } catch (IOException e) {
      if (snapshot != null) {
        snapshot.close();
      }
      // Waits, so that the mount's retry does not get the hold that is being cancelled.
      JobStepRunner.attempt(
          "cancelling a snapshot's hold",
          () -> coordinator.await(holds.cancel(term, fileSystem, hold), CANCEL_TIMEOUT));
      ErrorCode code = snapshot == null ? ErrorCode.EAGAIN : ErrorCode.VIEW_LOST;
      if (RpcErrors.isTransient(e)) {
        // The next attempt pauses nothing until all groups have leaders.
        code = ErrorCode.BUSY;
        pause = Duration.ZERO;
      }
      throw new CompletionException(
          new ErrorCodeException(code, "cannot take a consistent view: " + e.getMessage()));
    } finally {
      nextPauseAt = nanoTime.getAsLong() + REST_FACTOR * pause.toNanos();
    }
  }

  private static List<Long> snapshotHolds(FileSystem fileSystem) {
    return fileSystem.getHolds().getHoldsList().stream()
        .filter(hold -> hold.getKind() == ObjectHold.Kind.SNAPSHOT)
        .map(ObjectHold::getId)
        .toList();
  }

  private static CoordinateReply waiting(String reason) {
    return CoordinateReply.newBuilder().setView(ViewReply.newBuilder().setWaiting(reason)).build();
  }
}
