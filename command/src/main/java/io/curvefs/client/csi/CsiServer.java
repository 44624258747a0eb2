package io.curvefs.client.csi;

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
import java.util.concurrent.TimeUnit;

/** The driver's services on a Unix socket that only its own user may connect to. */
public final class CsiServer implements AutoCloseable {
  /** Callers repeat what was cut off. */
  private static final Duration END_MAX = Duration.ofSeconds(10);

  private static final Duration WARM_UP_MAX = Duration.ofMinutes(1);

  private final EventLoopGroup loop =
      new MultiThreadIoEventLoopGroup(1, EpollIoHandler.newFactory());
  private final Server server;

  /**
   * Serves when this returns.
   *
   * @param socket what a killed driver has left there is replaced
   */
  public CsiServer(Path socket, List<ServerServiceDefinition> services) throws IOException {
    prepare(socket);
    this.server =
        NettyServerBuilder.forAddress(new DomainSocketAddress(socket.toString()))
            .channelType(EpollServerDomainSocketChannel.class)
            .bossEventLoopGroup(loop)
            .workerEventLoopGroup(loop)
            .withChildOption(ChannelOption.SO_KEEPALIVE, null) // of TCP
            .addServices(services)
            .build()
            .start();
    Files.setPosixFilePermissions(socket, PosixFilePermissions.fromString("rw-------"));
  }

  /**
   * Answers a first call on a socket that nobody else knows. Kubernetes' sidecars exit when their
   * connection is not greeted within a second, and a busy node needs longer for a JVM's first.
   */
  public static void warmUp() throws IOException {
    Path directory = Files.createTempDirectory("csi");
    Path socket = directory.resolve("s");
    CsiServer own = new CsiServer(socket, List.of(IdentityService.of("warm-up", "")));
    try (own;
        CsiClient client = new CsiClient(socket)) {
      client.call(CsiMethods.PROBE, CsiMethods.NOTHING, WARM_UP_MAX);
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
      server.shutdown().awaitTermination(END_MAX.toMillis(), TimeUnit.MILLISECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    server.shutdownNow();
    loop.shutdownGracefully();
  }
}
