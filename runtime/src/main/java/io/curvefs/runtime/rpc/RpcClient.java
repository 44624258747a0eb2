package io.curvefs.runtime.rpc;

import com.google.protobuf.MessageLite;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.runtime.time.PoolSize;
import io.curvefs.runtime.time.Scheduler;
import io.netty.bootstrap.Bootstrap;
import io.netty.channel.ChannelFactory;
import io.netty.channel.ChannelOption;
import io.netty.channel.nio.NioEventLoopGroup;
import io.netty.util.concurrent.DefaultThreadFactory;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;

/**
 * Sends requests to any number of servers. A connection is opened on first use and reopened after
 * it breaks. Each server has one for heartbeats and one for other requests, so that a heartbeat
 * does not wait behind those that a slow server has yet to read. Thread-safe.
 */
public final class RpcClient implements RpcTransport {
  private static final int CONNECT_MILLIS_MAX = 2_000;
  private static final Duration IDLE_TIMEOUT = Duration.ofSeconds(4);

  private final NioEventLoopGroup threads;
  private final Bootstrap bootstrap;
  private final ConcurrentHashMap<Route, RpcConnection> connections = new ConcurrentHashMap<>();

  private final Duration idleTimeout;

  private final ClientCredentials credentials;

  private record Route(HostPort address, boolean isForHeartbeats) {}

  public RpcClient(int ioThreads, ClientCredentials credentials) {
    this(ioThreads, credentials, IDLE_TIMEOUT);
  }

  /**
   * Creates a client with a custom idle timeout.
   *
   * @param idleTimeout see {@link RpcConnection}
   */
  RpcClient(int ioThreads, ClientCredentials credentials, Duration idleTimeout) {
    this.credentials = credentials;
    this.idleTimeout = idleTimeout;
    threads =
        new NioEventLoopGroup(PoolSize.of(ioThreads), new DefaultThreadFactory("rpc-client", true));
    bootstrap =
        new Bootstrap()
            .group(threads)
            .channelFactory((ChannelFactory<ClientChannel>) ClientChannel::new)
            .option(ChannelOption.CONNECT_TIMEOUT_MILLIS, CONNECT_MILLIS_MAX);
  }

  @Override
  public Scheduler scheduler() {
    return Scheduler.SYSTEM;
  }

  @Override
  public <T extends MessageLite> CompletableFuture<T> call(
      HostPort address,
      RpcMethod method,
      MessageLite request,
      Class<T> replyType,
      Duration timeout) {
    // The polls for settings open the connection early, and keep it from seeming dead while the
    // responses to heartbeats wait for Raft.
    boolean isForHeartbeats =
        request instanceof CoordinateRequest coordinate
            && (coordinate.hasHeartbeat() || coordinate.hasWatchSettings());
    return connections
        .computeIfAbsent(
            new Route(address, isForHeartbeats),
            route -> new RpcConnection(address, bootstrap, credentials, idleTimeout))
        .call(method, request, timeout)
        .thenApply(replyType::cast);
  }

  @Override
  public void close() {
    connections.values().forEach(RpcConnection::close);
    threads.shutdownGracefully(0, 1, TimeUnit.SECONDS).syncUninterruptibly();
  }
}
