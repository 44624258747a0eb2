package io.curvefs.runtime.rpc;

import com.google.protobuf.MessageLite;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.runtime.rpc.ConnectionAcceptor.ConnectionHandler;
import io.netty.bootstrap.ServerBootstrap;
import io.netty.channel.Channel;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInitializer;
import io.netty.channel.ChannelOption;
import io.netty.channel.SimpleChannelInboundHandler;
import io.netty.channel.nio.NioEventLoopGroup;
import io.netty.channel.socket.nio.NioChannelOption;
import io.netty.channel.socket.nio.NioServerSocketChannel;
import io.netty.util.concurrent.DefaultThreadFactory;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import javax.net.ssl.SSLException;
import jdk.net.ExtendedSocketOptions;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Listens for requests and dispatches them through its {@link ConnectionAcceptor}. Thread-safe. */
public final class RpcServer implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(RpcServer.class);
  private static final int BACKLOG = 1024;

  private final NioEventLoopGroup acceptor;
  private final NioEventLoopGroup workers;
  private final Channel listening;

  private RpcServer(NioEventLoopGroup acceptor, NioEventLoopGroup workers, Channel listening) {
    this.acceptor = acceptor;
    this.workers = workers;
    this.listening = listening;
  }

  /**
   * Starts listening.
   *
   * @throws IOException if the address cannot be bound; the message names it
   */
  public static RpcServer start(
      HostPort address, int threads, ConnectionAcceptor connectionAcceptor) throws IOException {
    NioEventLoopGroup acceptor =
        new NioEventLoopGroup(1, new DefaultThreadFactory("rpc-accept", true));
    NioEventLoopGroup workers =
        new NioEventLoopGroup(threads, new DefaultThreadFactory("rpc-server", true));
    ServerBootstrap bootstrap =
        new ServerBootstrap()
            .group(acceptor, workers)
            .channel(NioServerSocketChannel.class)
            .option(ChannelOption.SO_BACKLOG, BACKLOG)
            .option(ChannelOption.SO_REUSEADDR, true)
            // A host that loses power sends no FIN, so its connection would stay forever. After one
            // idle minute, the kernel sends six probes within a minute; see tcp(7).
            .childOption(ChannelOption.SO_KEEPALIVE, true)
            .childOption(NioChannelOption.of(ExtendedSocketOptions.TCP_KEEPIDLE), 60)
            .childOption(NioChannelOption.of(ExtendedSocketOptions.TCP_KEEPINTERVAL), 10)
            .childOption(NioChannelOption.of(ExtendedSocketOptions.TCP_KEEPCOUNT), 6)
            .childHandler(
                new ChannelInitializer<Channel>() {
                  @Override
                  protected void initChannel(Channel channel) {
                    InetAddress from = ((InetSocketAddress) channel.remoteAddress()).getAddress();
                    RequestDispatcher requests =
                        new RequestDispatcher(connectionAcceptor.accept(from, false));
                    channel
                        .pipeline()
                        .addLast(
                            new OptionalTlsHandler(
                                connectionAcceptor::tls,
                                hasTls ->
                                    requests.handler = connectionAcceptor.accept(from, hasTls)));
                    FrameCodec.install(channel, method -> requests.handler.authorize(method));
                    channel.pipeline().addLast(requests);
                  }
                });

    try {
      Channel listening = bootstrap.bind(address.resolve()).sync().channel();
      return new RpcServer(acceptor, workers, listening);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IOException("interrupted while binding " + address, e);
    } catch (Exception e) { // sync() rethrows the checked bind exception without declaring it
      acceptor.shutdownGracefully(0, 0, TimeUnit.SECONDS);
      workers.shutdownGracefully(0, 0, TimeUnit.SECONDS);
      throw new IOException(
          "cannot listen on " + address + " (" + e.getMessage() + "): is it in use?", e);
    }
  }

  public int port() {
    return ((InetSocketAddress) listening.localAddress()).getPort();
  }

  @Override
  public void close() {
    listening.close().syncUninterruptibly();
    acceptor.shutdownGracefully(0, 1, TimeUnit.SECONDS).syncUninterruptibly();
    workers.shutdownGracefully(0, 1, TimeUnit.SECONDS).syncUninterruptibly();
  }

  /** Dispatches the requests of one connection. */
  private static final class RequestDispatcher extends SimpleChannelInboundHandler<RpcFrame> {
    private ConnectionHandler handler;

    RequestDispatcher(ConnectionHandler handler) {
      this.handler = handler;
    }

    @Override
    protected void channelRead0(ChannelHandlerContext context, RpcFrame request) {
      if (request.kind() == RpcFrame.Kind.REFUSAL) { // rejected by authorization during decoding
        context.writeAndFlush(request);
        return;
      }
      Deadline deadline = Deadline.in(Duration.ofMillis(request.timeoutMillis()));
      CompletableFuture<? extends MessageLite> handled;
      try {
        handled = handler.handle(request.method(), request.body(), deadline);
      } catch (RuntimeException e) { // keep the connection open: it carries other requests too
        handled = CompletableFuture.failedFuture(e);
      }
      handled.whenComplete((reply, failure) -> sendReply(context, request, reply, failure));
    }

    private static void sendReply(
        ChannelHandlerContext context, RpcFrame request, MessageLite reply, Throwable failure) {
      if (failure == null) {
        context.writeAndFlush(
            new RpcFrame(request.id(), RpcFrame.Kind.REPLY, request.method(), 0, reply));
        return;
      }
      Throwable cause = RpcErrors.unwrap(failure);
      if (!(cause instanceof ErrorCodeException) && !(cause instanceof NotLeaderException)) {
        log.error("{} failed", request.method(), cause);
      }
      context.writeAndFlush(
          new RpcFrame(
              request.id(),
              RpcFrame.Kind.REFUSAL,
              request.method(),
              0,
              RpcErrors.toMessage(cause)));
    }

    @Override
    public void exceptionCaught(ChannelHandlerContext context, Throwable cause) {
      if (!(cause instanceof IOException) && !(cause.getCause() instanceof SSLException)) {
        log.warn("closing the connection of {}", context.channel().remoteAddress(), cause);
      }
      context.close();
    }
  }
}
