package io.curvefs.runtime.rpc.testing;

import com.google.protobuf.MessageLite;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.ConnectionAcceptor;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.Network;
import io.curvefs.runtime.rpc.ReplyBacklog;
import io.curvefs.runtime.rpc.RpcListener;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.rpc.RpcTransport;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;

/** A network whose outgoing requests pass through an interceptor. */
public record InterceptedNetwork(Network network, Interceptor interceptor) implements Network {
  /** Observes, delays or replaces a call. */
  @FunctionalInterface
  public interface Interceptor {
    CompletableFuture<? extends MessageLite> call(
        MessageLite request,
        Duration timeout,
        Supplier<CompletableFuture<? extends MessageLite>> send);
  }

  @Override
  public RpcTransport connect(int ioThreads, ClientCredentials credentials) {
    RpcTransport transport = network.connect(ioThreads, credentials);
    return new RpcTransport() {
      @Override
      public Scheduler scheduler() {
        return transport.scheduler();
      }

      @Override
      public <T extends MessageLite> CompletableFuture<T> call(
          HostPort address,
          RpcMethod method,
          MessageLite request,
          Class<T> replyType,
          Duration timeout) {
        return interceptor
            .call(
                request,
                timeout,
                () -> transport.call(address, method, request, replyType, timeout))
            .thenApply(replyType::cast);
      }

      @Override
      public void close() {
        transport.close();
      }
    };
  }

  @Override
  public RpcListener listen(
      HostPort address,
      int ioThreads,
      ConnectionAcceptor acceptor,
      ReplyBacklog backlog,
      Runnable onOverload)
      throws IOException {
    return network.listen(address, ioThreads, acceptor, backlog, onOverload);
  }
}
