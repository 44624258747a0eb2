package io.curvefs.runtime.simulation;

import com.google.protobuf.MessageLite;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.ErrorReply;
import io.curvefs.runtime.rpc.ConnectionAcceptor;
import io.curvefs.runtime.rpc.ConnectionAcceptor.ConnectionHandler;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.ProtocolVersion;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.rpc.RpcListener;
import io.curvefs.runtime.rpc.RpcMethod;
import java.net.InetAddress;
import java.time.Duration;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;

/** A simulated server's port. Passes requests to the real handlers. */
final class SimulatedListener implements RpcListener {
  private static final Duration PROGRESS_INTERVAL = Duration.ofMillis(500);

  final SimulatedProcess process;

  /** For each call in flight, what tells its caller that the connection is lost. */
  final Set<Runnable> resets = new LinkedHashSet<>();

  private final ConnectionAcceptor acceptor;
  private final Runnable onOverload;
  private final Map<SimulatedTransport, ConnectionHandler> connections = new HashMap<>();
  private boolean isOpen = true;

  SimulatedListener(SimulatedProcess process, ConnectionAcceptor acceptor, Runnable onOverload) {
    this.process = process;
    this.acceptor = acceptor;
    this.onOverload = onOverload;
    process.onKill(
        () -> {
          if (process.simulation().chance(0.5)) {
            resets.clear(); // a host that loses power closes no connection
          }
          close();
        });
  }

  boolean isOpen() {
    return isOpen;
  }

  /** Handles a request, and responds with its reply or with an {@link ErrorReply}. */
  @SuppressWarnings("FutureReturnValueIgnored") // responding does not throw
  void receive(
      SimulatedTransport from,
      RpcMethod method,
      MessageLite request,
      Duration timeout,
      Consumer<MessageLite> respond) {
    if (!isOpen) {
      return;
    }
    ConnectionHandler handler =
        connections.computeIfAbsent(
            from, unused -> acceptor.accept(InetAddress.getLoopbackAddress(), false));
    CompletableFuture<? extends MessageLite> handled;
    try {
      handler.authorize(method);
      ProtocolVersion.admit(from.protocol, request);
      handled = handler.handle(method, request, Deadline.in(process, timeout));
    } catch (ErrorCodeException | RuntimeException e) {
      handled = CompletableFuture.failedFuture(e);
    }
    handled.handle(
        (reply, failure) -> {
          if (isOpen) {
            respond.accept(failure == null ? reply : refusal(method, failure));
          }
          return null;
        });
  }

  private ErrorReply refusal(RpcMethod method, Throwable failure) {
    ErrorReply refusal = RpcErrors.toMessage(failure);
    if (refusal.getRetryAfterMillis() > 0) {
      onOverload.run();
    } else if (refusal.getCode() == ErrorCode.INTERNAL.code()) {
      Throwable cause = RpcErrors.unwrap(failure);
      process.simulation().fail(new AssertionError(method + " failed with " + cause, cause));
    }
    return refusal;
  }

  @Override
  public void reportProgressTo(Runnable listener) {
    process.startAfter(
        PROGRESS_INTERVAL.toNanos(),
        () -> {
          if (isOpen) {
            listener.run();
            reportProgressTo(listener);
          }
        });
  }

  @Override
  public void close() {
    isOpen = false;
    List.copyOf(resets).forEach(Runnable::run);
    resets.clear();
  }
}
