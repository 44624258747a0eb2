package io.curvefs.cli.cluster;

import com.google.protobuf.MessageLite;
import io.curvefs.error.ErrorCode;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.ReadRequest;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.ConnectionAcceptor;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.Network;
import io.curvefs.runtime.rpc.ReplyBacklog;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.rpc.RpcListener;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.rpc.RpcTransport;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;

/**
 * The network of a client that learns of a split as late as possible: it gets the routing from
 * before the split until a group has answered WRONG_GROUP, or until it has opened a view.
 */
final class LateRoutingNetwork implements Network {
  /** The groups that the client has asked which of its uploads are awaited. */
  final Set<Integer> polledGroups = ConcurrentHashMap.newKeySet();

  private volatile CoordinateReply beforeSplit = CoordinateReply.getDefaultInstance();
  private volatile boolean knowsSplit;

  boolean knowsSplit() {
    return knowsSplit;
  }

  @Override
  public RpcTransport connect(int ioThreads, ClientCredentials credentials) {
    RpcTransport real = Network.TCP.connect(ioThreads, credentials);
    return new RpcTransport() {
      @Override
      public Scheduler scheduler() {
        return real.scheduler();
      }

      @Override
      public <T extends MessageLite> CompletableFuture<T> call(
          HostPort address, RpcMethod method, MessageLite request, Class<T> type, Duration max) {
        if (request instanceof ReadRequest read && read.hasAwaitUploadRequests()) {
          polledGroups.add(read.getTarget().getGroup());
        }
        return real.call(address, method, request, type, max)
            .whenComplete(
                (reply, failure) -> {
                  if (failure == null
                      ? reply instanceof CoordinateReply view && view.getView().getGroupsCount() > 0
                      : RpcErrors.hasCode(failure, ErrorCode.WRONG_GROUP)) {
                    knowsSplit = true;
                  }
                })
            .thenApply(
                reply ->
                    request instanceof CoordinateRequest asked && asked.hasGetRouting()
                        ? type.cast(delayed((CoordinateReply) reply))
                        : reply);
      }

      @Override
      public void close() {
        real.close();
      }
    };
  }

  private CoordinateReply delayed(CoordinateReply latest) {
    if (knowsSplit) {
      return latest;
    }
    if (!beforeSplit.hasRouting()
        || beforeSplit.getRouting().getSplitsCount() == latest.getRouting().getSplitsCount()) {
      beforeSplit = latest;
    }
    return beforeSplit;
  }

  @Override
  public RpcListener listen(
      HostPort address,
      int ioThreads,
      ConnectionAcceptor acceptor,
      ReplyBacklog backlog,
      Runnable onOverload) {
    throw new UnsupportedOperationException();
  }
}
