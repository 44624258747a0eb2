package io.curvefs.csi;

import io.curvefs.client.job.JobBudget;
import io.grpc.Server;
import io.grpc.ServerServiceDefinition;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.netty.shaded.io.netty.channel.ChannelOption;
import io.grpc.netty.shaded.io.netty.channel.EventLoopGroup;
import io.grpc.netty.shaded.io.netty.channel.MultiThreadIoEventLoopGroup;
import io.grpc.netty.shaded.io.netty.channel.epoll.EpollIoHandler;
import io.grpc.netty.shaded.io.netty.channel.epoll.EpollServerDomainSocketChannel;
import io.grpc.netty.shaded.io.netty.channel.unix.DomainSocketAddress;
import java.io.IOException;
import java.net.ConnectException;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;

/**
 * Serves the driver's gRPC services on a Unix socket that only the driver's user can connect to.
 */
final class CsiServer implements AutoCloseable {
  /** The shutdown grace period. Callers retry calls that are aborted. */
  private static final Duration SHUTDOWN_TIMEOUT = Duration.ofSeconds(10);

  private static final Duration WARM_UP_TIMEOUT = Duration.ofMinutes(1);

  private final EventLoopGroup loop =
      new MultiThreadIoEventLoopGroup(1, EpollIoHandler.newFactory());

  /** Calls run tree jobs, which need a large stack for deep trees. */
  private final ExecutorService calls = Executors.newCachedThreadPool(JobBudget::newThread);

  private final Server server;

  /**
   * Starts the server, which accepts calls once this returns.
   *
   * @param socket a stale socket left by a killed driver is replaced
   */
  CsiServer(Path socket, List<ServerServiceDefinition> services) throws IOException {
    prepare(socket);
    this.server =
        NettyServerBuilder.forAddress(new DomainSocketAddress(socket.toString()))
            .channelType(EpollServerDomainSocketChannel.class)
            .bossEventLoopGroup(loop)
            .workerEventLoopGroup(loop)
            .withChildOption(ChannelOption.SO_KEEPALIVE, null) // a TCP-only option
            .executor(calls)
            .addServices(services)
            .build()
            .start();
    Files.setPosixFilePermissions(socket, PosixFilePermissions.fromString("rw-------"));
  }

  /**
   * Warms up the JVM with one call on a private socket. Kubernetes sidecars exit if their
   * connection handshake takes over a second, and a JVM's first handshake takes longer on a busy
   * node.
   */
  static void warmUp() throws IOException {
    Path directory = Files.createTempDirectory("csi");
    Path socket = directory.resolve("s");
    CsiServer own = new CsiServer(socket, List.of(CsiIdentityService.of("warm-up", "")));
    try (own;
        CsiClient client = new CsiClient(socket)) {
      client.call(CsiMethods.PROBE, CsiMethods.NOTHING, WARM_UP_TIMEOUT);
    } finally {
      Files.deleteIfExists(socket);
      Files.delete(directory);
    }
  }

  private static void prepare(Path socket) throws IOException {
    Files.createDirectories(socket.resolveSibling("."));
    if (!Files.exists(socket, LinkOption.NOFOLLOW_LINKS)) {
      return;
    }
    if (!Files.readAttributes(socket, BasicFileAttributes.class, LinkOption.NOFOLLOW_LINKS)
        .isOther()) {
      throw new IOException(
          socket + " exists and is not a socket: choose another path with --endpoint");
    }
    try {
      SocketChannel.open(UnixDomainSocketAddress.of(socket)).close();
    } catch (ConnectException e) {
      Files.delete(socket);
      return;
    }
    throw new IOException(
        "another process is listening on "
            + socket
            + ": stop it, or choose another path with --endpoint");
  }

  @Override
  public void close() {
    try {
      server.shutdown().awaitTermination(SHUTDOWN_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    server.shutdownNow();
    loop.shutdownGracefully();
  }
}
