package io.curvefs.metaserver.server;

import com.google.protobuf.MessageLite;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.backup.BackupService;
import io.curvefs.metaserver.coordinator.CoordinatorService;
import io.curvefs.metaserver.gc.InlineBlockUploader;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.integrity.ReplicaHealth;
import io.curvefs.metaserver.node.ServerMetrics;
import io.curvefs.metaserver.raft.RaftGroupReplica;
import io.curvefs.metaserver.service.NamespaceService;
import io.curvefs.metaserver.service.SharedPoll;
import io.curvefs.metaserver.service.ViewReader;
import io.curvefs.metaserver.store.DamageMarker;
import io.curvefs.metaserver.store.RowStoreClosedException;
import io.curvefs.metaserver.store.RowStoreFailedException;
import io.curvefs.metaserver.transaction.ParticipantRequestHandler;
import io.curvefs.proto.BackupRequest;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.HelloReply;
import io.curvefs.proto.HelloRequest;
import io.curvefs.proto.KeepOpenRequest;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.ReconfigureGroupReply;
import io.curvefs.proto.ReconfigureGroupRequest;
import io.curvefs.proto.ServerInfo;
import io.curvefs.proto.ServerStatsReply;
import io.curvefs.proto.ServerStatsRequest;
import io.curvefs.proto.Target;
import io.curvefs.runtime.metrics.BuildVersion;
import io.curvefs.runtime.metrics.MeterValues;
import io.curvefs.runtime.rpc.ClusterIdTag;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.NotLeaderException;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.rpc.RpcHandler;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.time.Scheduler;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Routes each request to the service that handles it. Thread-safe.
 *
 * @param isRetired whether a group has been split, as far as this server knows
 * @param leaders returns a group's leader, as far as this server knows
 * @param cluster the UUID of this server's cluster; empty until it has joined
 * @param unreachable returns those of the given servers whose Raft port this server cannot reach
 * @param readers the executor for requests that read many rows or files
 * @param control the executor for status requests, which must not wait for large reads
 */
record RequestDispatcher(
    Function<RaftGroupId, @Nullable MetadataRaftGroup> groups,
    Predicate<RaftGroupId> isRetired,
    NamespaceService namespace,
    InlineBlockUploader uploader,
    CoordinatorService coordinator,
    BackupService backups,
    Function<ReconfigureGroupRequest, CompletableFuture<ReconfigureGroupReply>> reconfigure,
    ReplicaHealth health,
    HistoryGuard history,
    Function<RaftGroupId, Optional<ServerInfo>> leaders,
    DiskReserve reserve,
    Function<HelloRequest, HelloReply> hello,
    Supplier<String> cluster,
    ServerMetrics metrics,
    Scheduler scheduler,
    Function<List<Integer>, CompletableFuture<List<Integer>>> unreachable,
    Executor readers,
    Executor control)
    implements RpcHandler {
  @Override
  public CompletableFuture<? extends MessageLite> handle(
      RpcMethod method, MessageLite request, Deadline deadline) {
    long begun = scheduler.nanoTime();
    return dispatch(method, request, deadline)
        .whenComplete(
            (answer, failure) ->
                metrics.recordRequest(method, request, scheduler.nanoTime() - begun));
  }

  private CompletableFuture<? extends MessageLite> dispatch(
      RpcMethod method, MessageLite request, Deadline deadline) {
    return switch (method) {
      case READ -> {
        ReadRequest read = (ReadRequest) request;
        if (read.hasView()) {
          yield backups.handle(
              read.getTarget(), read.getView(), rows -> ViewReader.read(rows, read.getView()));
        }
        yield inGroup(
            read.getTarget(),
            group -> {
              group.partitionRequests().count(read);
              return read.hasDrainInlineBlocks()
                  ? uploader.drain(group, read)
                  : namespace.read(group, read, deadline);
            });
      }
      case MUTATE -> {
        MutateRequest mutate = (MutateRequest) request;
        try {
          reserve.require(mutate);
        } catch (ErrorCodeException e) {
          yield CompletableFuture.failedFuture(e);
        }
        yield inGroup(
            mutate.getTarget(),
            group -> {
              group.partitionRequests().count(mutate);
              return history.afterComparison(
                  group.id(), () -> namespace.mutate(group, mutate, deadline));
            });
      }
      case KEEP_OPEN -> {
        KeepOpenRequest keep = (KeepOpenRequest) request;
        if (keep.getPartsCount() > 0) {
          yield SharedPoll.handle(
              scheduler,
              keep,
              (part, isAbandoned) ->
                  inGroup(part.getTarget(), group -> namespace.keepOpen(group, part, isAbandoned)));
        }
        yield inGroup(keep.getTarget(), group -> namespace.keepOpen(group, keep));
      }
      case PARTICIPATE -> {
        ParticipateRequest participate = (ParticipateRequest) request;
        if (isRetired.test(new RaftGroupId(participate.getGroup()))) {
          yield ParticipantRequestHandler.handleForRetired(participate);
        }
        yield inGroup(
            participate.getGroup(),
            group -> ParticipantRequestHandler.handle(group, participate, readers));
      }
      case COORDINATE -> {
        CoordinateRequest coordinate = (CoordinateRequest) request;
        yield isForThisCluster(coordinate.getCluster())
            ? withLeaderHint(RaftGroupId.COORDINATOR, leaders, () -> coordinate(coordinate))
            : CompletableFuture.failedFuture(otherCluster());
      }
      case HELLO -> {
        HelloRequest greeting = (HelloRequest) request;
        yield greeting.getRecall() // which reads a file
            ? CompletableFuture.supplyAsync(() -> greet(greeting), control)
            : CompletableFuture.completedFuture(greet(greeting));
      }
      case BACKUP -> {
        BackupRequest backup = (BackupRequest) request;
        RaftGroupId group = new RaftGroupId(backup.getGroup());
        // A view that has begun goes on reading a retired group.
        yield (backup.hasProbe() || backup.hasHold()) && isRetired.test(group)
            ? RpcErrors.failed(RpcErrors.retired(group))
            : withLeaderHint(group, leaders, () -> backups.handle(backup));
      }
      case RECONFIGURE_GROUP -> {
        ReconfigureGroupRequest steer = (ReconfigureGroupRequest) request;
        RaftGroupId group = new RaftGroupId(steer.getGroup());
        yield isRetired.test(group)
            ? RpcErrors.failed(RpcErrors.retired(group))
            : withLeaderHint(
                group,
                leaders,
                () ->
                    steer.hasSeen()
                        ? history.advance(group, steer.getSeen())
                        : reconfigure.apply(steer));
      }
      case AUTHENTICATE, KEY ->
          RpcErrors.failedWith(
              ErrorCode.BAD_REQUEST, "authentication requests are not handled here");
      case STATS ->
          unreachable
              .apply(((ServerStatsRequest) request).getProbeServersList())
              .thenApplyAsync(
                  servers ->
                      ServerStatsReply.newBuilder()
                          .addAllValues(MeterValues.toMessages(metrics.values()))
                          .addAllUnreachableServers(servers)
                          .addAllIntegrity(health.all())
                          .addAllRepairs(health.damaged().repairs())
                          .setVersion(BuildVersion.text())
                          .build(),
                  control);
    };
  }

  private CompletableFuture<CoordinateReply> coordinate(CoordinateRequest request) {
    Supplier<CompletableFuture<CoordinateReply>> work =
        () ->
            request.hasOpenSession()
                ? history.afterComparison(
                    RaftGroupId.COORDINATOR, () -> coordinator.handle(request))
                : coordinator.handle(request);
    return request.hasSeen()
        ? history.serve(RaftGroupId.COORDINATOR, 0, request.getSeen(), work)
        : work.get();
  }

  /** Every mount asks for the time, so that reply must not grow with the cluster. */
  private HelloReply greet(HelloRequest request) {
    return request.getTimeOnly()
        ? HelloReply.newBuilder()
            .setClusterUuid(cluster.get())
            .setNowMicros(scheduler.micros())
            .build()
        : hello.apply(request);
  }

  /** Returns whether a request with the given cluster mark is addressed to this cluster. */
  private boolean isForThisCluster(long mark) {
    return mark == ClusterIdTag.ANY || mark == ClusterIdTag.of(cluster.get());
  }

  /**
   * Uses BUSY because the expected cluster may return. Until then it counts as unavailable, and its
   * state is unknown.
   */
  private ErrorCodeException otherCluster() {
    HelloReply self = hello.apply(HelloRequest.getDefaultInstance());
    return new ErrorCodeException(
        ErrorCode.BUSY,
        "a different cluster now responds at "
            + LeaderClient.address(self.getServer())
            + ": is the disk of that metaserver's --data-dir mounted?");
  }

  private <T extends MessageLite> CompletableFuture<T> inGroup(
      Target target, Function<MetadataRaftGroup, CompletableFuture<T>> work) {
    if (!isForThisCluster(target.getCluster())) {
      return CompletableFuture.failedFuture(otherCluster());
    }
    return inGroup(
        target.getGroup(),
        group ->
            target.hasSeen()
                ? history.serve(
                    group.id(), target.getFileSystem(), target.getSeen(), () -> work.apply(group))
                : work.apply(group));
  }

  private <T extends MessageLite> CompletableFuture<T> inGroup(
      int number, Function<MetadataRaftGroup, CompletableFuture<T>> work) {
    RaftGroupId id = new RaftGroupId(number);
    MetadataRaftGroup group = groups.apply(id);
    if ((group == null || group.leadership() == null) && isRetired.test(id)) {
      return RpcErrors.failed(RpcErrors.retired(id));
    }
    if (group == null) {
      // The group has not started yet or has moved: the caller tries the other members.
      return CompletableFuture.failedFuture(new NotLeaderException(null));
    }
    if (group.leadership() != null) {
      group.countRequest();
    }
    try {
      return withLeaderHint(id, leaders, () -> failIfLost(group.raft(), () -> work.apply(group)));
    } catch (IllegalArgumentException e) {
      return RpcErrors.failedWith(ErrorCode.BAD_REQUEST, String.valueOf(e.getMessage()));
    }
  }

  /** Fails a request at once if it needs a corrupt row of a last copy, as no retry can succeed. */
  private static <T> CompletableFuture<T> failIfLost(
      RaftGroupReplica<?> replica, Supplier<CompletableFuture<T>> work) {
    return started(work)
        .exceptionallyCompose(
            failure ->
                RpcErrors.unwrap(failure) instanceof RowStoreFailedException failed
                        && failed.isDamage()
                        && !DamageMarker.isReadError(String.valueOf(failed.getMessage()))
                        && replica.isLastCopy()
                    ? RpcErrors.failedWith(
                        ErrorCode.EIO,
                        "this part of the metadata of group %s is damaged: see 'curvefs cluster'"
                            .formatted(replica.id()))
                    : CompletableFuture.failedFuture(failure));
  }

  private static <T> CompletableFuture<T> started(Supplier<CompletableFuture<T>> work) {
    try {
      return work.get();
    } catch (RowStoreClosedException | RowStoreFailedException e) {
      return CompletableFuture.failedFuture(e);
    }
  }

  /**
   * Redirects the caller to the leader, if this server does not lead or has closed its replica or
   * found it damaged.
   */
  static <T extends MessageLite> CompletableFuture<T> withLeaderHint(
      RaftGroupId group,
      Function<RaftGroupId, Optional<ServerInfo>> leaders,
      Supplier<CompletableFuture<T>> work) {
    return started(work)
        .exceptionallyCompose(
            failure -> {
              Throwable cause = RpcErrors.unwrap(failure);
              return RpcErrors.failed(
                  cause instanceof NotLeaderException
                          || cause instanceof RowStoreClosedException
                          || (cause instanceof RowStoreFailedException failed && failed.isDamage())
                      ? new NotLeaderException(leaders.apply(group).orElse(null))
                      : cause);
            });
  }
}
