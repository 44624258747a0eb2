package io.curvefs.client.meta.session;

import com.google.protobuf.MessageLite;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.HistoryPosition;
import io.curvefs.proto.KeepOpenReply;
import io.curvefs.proto.KeepOpenRequest;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Target;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.rpc.RpcTransport;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;

/**
 * Adds to each request the position that the mount has seen in its Raft group, so that a leader
 * which has lost that state refuses it. A restore loses states too, so the routing then decides
 * whether the mount continues; see {@link SeenHistory}. Thread-safe.
 */
final class HistoryCheckingTransport implements RpcTransport {
  private final RpcTransport rpc;
  private final SeenHistory history;
  private final Supplier<CompletableFuture<CoordinateReply>> fetchRouting;
  private final AtomicBoolean isJudging = new AtomicBoolean();

  /**
   * @param fetchRouting asks the coordinator through this transport, without blocking
   */
  HistoryCheckingTransport(
      RpcTransport rpc,
      SeenHistory history,
      Supplier<CompletableFuture<CoordinateReply>> fetchRouting) {
    this.rpc = rpc;
    this.history = history;
    this.fetchRouting = fetchRouting;
  }

  @Override
  public Scheduler scheduler() {
    return rpc.scheduler();
  }

  @Override
  public <T extends MessageLite> CompletableFuture<T> call(
      HostPort address,
      RpcMethod method,
      MessageLite request,
      Class<T> replyType,
      Duration timeout) {
    if (history.isLost()) {
      return request instanceof CoordinateRequest report && report.hasReportLostHistory()
          ? rpc.call(address, method, request, replyType, timeout)
          : RpcErrors.failed(SeenHistory.lostError());
    }
    if (request instanceof CoordinateRequest coordinate && coordinate.hasGetRouting()) {
      long number = history.nextRoutingRequest();
      return rpc.call(address, method, request, replyType, timeout)
          .thenCompose(
              reply -> {
                history.onRouting(number, ((CoordinateReply) reply).getRouting().getFileSystem());
                return history.isLost()
                    ? RpcErrors.failed(SeenHistory.lostError())
                    : CompletableFuture.completedFuture(reply);
              });
    }
    SeenHistory.Era era = history.era();
    return rpc.call(address, method, withSeen(request, era), replyType, timeout)
        .handle(
            (reply, failure) -> {
              if (failure == null) {
                positionsIn(reply).forEach(position -> history.record(era, position));
                return reply;
              }
              throw RpcErrors.wrap(
                  RpcErrors.hasCode(failure, ErrorCode.HISTORY_LOST)
                      ? onRefusal(era, RpcErrors.unwrap(failure))
                      : RpcErrors.unwrap(failure));
            });
  }

  /** A shared poll needs no position, because only a leader that knows the session renews it. */
  private static MessageLite withSeen(MessageLite request, SeenHistory.Era era) {
    if (request instanceof ReadRequest read) {
      return read.toBuilder().setTarget(withSeen(read.getTarget(), era)).build();
    }
    if (request instanceof MutateRequest mutate) {
      return mutate.toBuilder().setTarget(withSeen(mutate.getTarget(), era)).build();
    }
    if (request instanceof KeepOpenRequest poll && poll.getPartsCount() == 0) {
      return poll.toBuilder().setTarget(withSeen(poll.getTarget(), era)).build();
    }
    if (request instanceof CoordinateRequest coordinate) {
      return coordinate.toBuilder()
          .setSeen(era.position(MountRoutingTable.COORDINATOR.value()))
          .build();
    }
    return request;
  }

  private static Target withSeen(Target target, SeenHistory.Era era) {
    return target.toBuilder().setSeen(era.position(target.getGroup())).build();
  }

  private static List<HistoryPosition> positionsIn(MessageLite reply) {
    if (reply instanceof ReadReply read) {
      return List.of(read.getPosition());
    }
    if (reply instanceof MutateReply mutate) {
      return mutate.getPositionsList();
    }
    if (reply instanceof KeepOpenReply poll) {
      return List.of(poll.getPosition());
    }
    return reply instanceof CoordinateReply coordinate
        ? List.of(coordinate.getPosition())
        : List.of();
  }

  /** Returns an error that makes the caller retry, until a routing from after the refusal is in. */
  private ErrorCodeException onRefusal(SeenHistory.Era era, Throwable refusal) {
    String reason = String.valueOf(refusal.getMessage());
    if (!isJudging.getAndSet(true)) {
      var unused =
          fetchRouting
              .get()
              .whenComplete(
                  (reply, failure) -> {
                    if (failure == null) {
                      history.onRefusal(era, reason);
                    } else if (RpcErrors.hasCode(failure, ErrorCode.NO_SUCH_FILE_SYSTEM)) {
                      history.lose(reason);
                    }
                    isJudging.set(false);
                  });
    }
    return new ErrorCodeException(ErrorCode.BUSY, reason);
  }

  @Override
  public void close() {
    rpc.close();
  }
}
