package io.curvefs.client.testing;

import com.google.protobuf.MessageLite;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.SessionId;
import io.curvefs.proto.CloseSessionRequest;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.KeepOpenRequest;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Target;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.ConnectionAcceptor;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.NotLeaderException;
import io.curvefs.runtime.rpc.RpcClient;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.rpc.RpcServer;
import io.curvefs.runtime.rpc.testing.FreePorts;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/** The network between mounts and a cluster of one metaserver, which fails at a chosen request. */
public final class FaultyLink implements AutoCloseable {
  private final LocalCluster cluster;
  private final RpcClient rpc = new RpcClient(1, ClientCredentials.none());
  private final RpcServer server;
  private volatile boolean down;
  private volatile boolean forgetsSessions;
  private volatile boolean declinesInline;
  private volatile boolean losesCommitReplies;
  private volatile Predicate<MessageLite> dropped = request -> false;
  private volatile Fault fault = new Fault(request -> false, Loss.REQUEST);
  private final AtomicReference<@Nullable Hold> hold = new AtomicReference<>();

  /** What is lost of the request at which the link goes down. */
  public enum Loss {
    REQUEST,
    REPLY
  }

  private record Fault(Predicate<MessageLite> at, Loss loss, CompletableFuture<Boolean> happened) {
    Fault(Predicate<MessageLite> at, Loss loss) {
      this(at, loss, new CompletableFuture<>());
    }
  }

  private record Hold(Predicate<MessageLite> at, CompletableFuture<Runnable> held) {}

  public FaultyLink(LocalCluster cluster) throws IOException {
    this.cluster = cluster;
    this.server =
        RpcServer.start(
            new HostPort("127.0.0.1", FreePorts.pair()),
            1,
            ConnectionAcceptor.unauthenticated(this::relay));
  }

  public HostPort address() {
    return new HostPort("127.0.0.1", server.port());
  }

  /** Goes down at the next such request; the result completes when it has. */
  public CompletableFuture<Boolean> failAt(Predicate<MessageLite> at, Loss loss) {
    fault = new Fault(at, loss);
    return fault.happened;
  }

  /**
   * Holds the reply to the next such request. The result then gives the action that delivers it.
   */
  public CompletableFuture<Runnable> holdReply(Predicate<MessageLite> at) {
    Hold next = new Hold(at, new CompletableFuture<>());
    hold.set(next);
    return next.held;
  }

  public void fail() {
    down = true;
  }

  /** Until {@link #heal}, commits are delivered but their replies are lost. */
  public void loseCommitReplies() {
    losesCommitReplies = true;
  }

  public void heal() {
    healExcept(request -> false);
  }

  /** Until {@link #heal}, only such requests are lost. */
  public void healExcept(Predicate<MessageLite> lost) {
    dropped = lost;
    losesCommitReplies = false;
    down = false;
  }

  /** From now on the replies and locks of expired sessions are gone, as after a long absence. */
  public void forgetExpiredSessions() {
    forgetsSessions = true;
  }

  /** From now on commits with inline blocks are declined. */
  public void declineInlineCommits() {
    declinesInline = true;
  }

  /** Ends a session, and returns when every group of the file system refuses it. */
  public void expire(SessionId session, FileSystem fileSystem) throws IOException {
    cluster.coordinate(
        CoordinateRequest.newBuilder()
            .setCloseSession(CloseSessionRequest.newBuilder().setSession(session.value())));
    for (int group : fileSystem.getPartitionGroupsList()) {
      KeepOpenRequest request =
          KeepOpenRequest.newBuilder()
              .setTarget(
                  Target.newBuilder()
                      .setGroup(group)
                      .setFileSystem(fileSystem.getId())
                      .setSession(session.value()))
              .build();
      while (!forward(RpcMethod.KEEP_OPEN, request)
          .handle((reply, failure) -> isExpiry(failure))
          .join()) {
        LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(5));
      }
    }
  }

  private static boolean isExpiry(@Nullable Throwable failure) {
    return failure != null
        && RpcErrors.unwrap(failure) instanceof ErrorCodeException refused
        && refused.errorCode() == ErrorCode.SESSION_EXPIRED;
  }

  private CompletableFuture<MessageLite> relay(
      RpcMethod method, MessageLite request, Deadline deadline) {
    if (down || dropped.test(request)) {
      return unreachable();
    }
    if (forgetsSessions && request instanceof ReadRequest read && read.hasGetLostReply()) {
      return RpcErrors.failedWith(ErrorCode.EIO, "the replies are no longer stored");
    }
    if (forgetsSessions && request instanceof MutateRequest change && change.hasReclaimLocks()) {
      return RpcErrors.failedWith(ErrorCode.ENOLCK, "the locks are no longer stored");
    }
    if (declinesInline
        && request instanceof MutateRequest change
        && change.getCommit().getInlineBlocksCount() > 0) {
      return RpcErrors.failedWith(ErrorCode.INLINE_DECLINED, "declined by the link");
    }
    if (losesCommitReplies && request instanceof MutateRequest change && change.hasCommit()) {
      return forward(method, request).thenCompose(applied -> unreachable());
    }
    Hold wanted = hold.get();
    if (wanted != null && wanted.at.test(request) && hold.compareAndSet(wanted, null)) {
      CompletableFuture<MessageLite> delivered = new CompletableFuture<>();
      return forward(method, request)
          .thenCompose(
              reply -> {
                wanted.held.complete(() -> delivered.complete(reply));
                return delivered;
              });
    }
    Fault next = fault;
    if (next.happened.isDone() || !next.at.test(request)) {
      return forward(method, request);
    }
    if (next.loss == Loss.REQUEST) {
      return happen(next);
    }
    return forward(method, request).thenCompose(applied -> happen(next));
  }

  private CompletableFuture<MessageLite> happen(Fault next) {
    down = true;
    next.happened.complete(true);
    return unreachable();
  }

  /** Clients retry this as they do a timeout, only sooner. */
  private static CompletableFuture<MessageLite> unreachable() {
    return RpcErrors.failedWith(ErrorCode.BUSY, "the link is down");
  }

  /** Nothing that comes back names the metaserver's own address. */
  private CompletableFuture<MessageLite> forward(RpcMethod method, MessageLite request) {
    return rpc.call(
            cluster.addresses().get(0), method, request, MessageLite.class, Duration.ofSeconds(10))
        .thenApply(this::throughLink)
        .exceptionallyCompose(
            failure ->
                RpcErrors.unwrap(failure) instanceof NotLeaderException
                    ? unreachable()
                    : CompletableFuture.failedFuture(failure));
  }

  private MessageLite throughLink(MessageLite reply) {
    if (!(reply instanceof CoordinateReply coordinated) || !coordinated.hasRouting()) {
      return reply;
    }
    CoordinateReply.Builder changed = coordinated.toBuilder();
    changed.getRoutingBuilder().getServersBuilderList().forEach(one -> one.setPort(server.port()));
    return changed.build();
  }

  @Override
  public void close() {
    server.close();
    rpc.close();
  }
}
