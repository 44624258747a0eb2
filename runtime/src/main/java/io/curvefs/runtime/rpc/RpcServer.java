package io.curvefs.runtime.rpc;

import com.google.protobuf.MessageLite;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.ErrorReply;
import io.curvefs.runtime.rpc.ConnectionAcceptor.ConnectionHandler;
import io.curvefs.runtime.time.PoolSize;
import io.netty.bootstrap.ServerBootstrap;
import io.netty.channel.Channel;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInitializer;
import io.netty.channel.ChannelOption;
import io.netty.channel.SimpleChannelInboundHandler;
import io.netty.channel.WriteBufferWaterMark;
import io.netty.channel.nio.NioEventLoopGroup;
import io.netty.channel.socket.nio.NioChannelOption;
import io.netty.channel.socket.nio.NioServerSocketChannel;
import io.netty.util.concurrent.DefaultThreadFactory;
import io.netty.util.concurrent.EventExecutor;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import javax.net.ssl.SSLException;
import jdk.net.ExtendedSocketOptions;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Listens for requests and dispatches them through its {@link ConnectionAcceptor}. Reads and
 * mutations pass through a {@link RequestQueue}, and are rejected under overload. All other
 * requests keep sessions and leases alive, finish admitted work or come from an operator, and start
 * at once. Thread-safe.
 */
public final class RpcServer implements RpcListener {
  private static final Logger log = LoggerFactory.getLogger(RpcServer.class);
  private static final int BACKLOG = 1024;
  static final int PROGRESS_CHECK_MILLIS = 250;

  /** A connection with this many bytes of unsent replies has its reads and mutations rejected. */
  private static final WriteBufferWaterMark UNSENT_BYTES =
      new WriteBufferWaterMark(2 << 20, 4 << 20);

  /**
   * A connection with this many more is no longer read. That is the last resort, because lease
   * polls then wait in the socket, and requests expire there unnoticed.
   */
  private static final int UNSENT_BYTES_MAX = 64 << 20;

  private final NioEventLoopGroup acceptor;
  private final NioEventLoopGroup workers;
  private final Channel listening;

  RpcServer(NioEventLoopGroup acceptor, NioEventLoopGroup workers, Channel listening) {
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
    return start(address, threads, connectionAcceptor, new ReplyBacklog(threads), () -> {});
  }

  /**
   * Starts listening.
   *
   * @param onOverload called for each request that is rejected because of overload; must not block
   */
  public static RpcServer start(
      HostPort address,
      int threads,
      ConnectionAcceptor connectionAcceptor,
      ReplyBacklog backlog,
      Runnable onOverload)
      throws IOException {
    NioEventLoopGroup acceptor =
        new NioEventLoopGroup(1, new DefaultThreadFactory("rpc-accept", true));
    NioEventLoopGroup workers =
        new NioEventLoopGroup(PoolSize.of(threads), new DefaultThreadFactory("rpc-server", true));
    Map<EventExecutor, RequestQueue> queues = new ConcurrentHashMap<>();
    ServerBootstrap bootstrap =
        new ServerBootstrap()
            .group(acceptor, workers)
            .channel(NioServerSocketChannel.class)
            .option(ChannelOption.SO_BACKLOG, BACKLOG)
            .option(ChannelOption.SO_REUSEADDR, true)
            .childOption(ChannelOption.WRITE_BUFFER_WATER_MARK, UNSENT_BYTES)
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
                        new RequestDispatcher(
                            connectionAcceptor.accept(from, false),
                            queues.computeIfAbsent(channel.eventLoop(), RequestQueue::new),
                            backlog,
                            onOverload);
                    channel
                        .pipeline()
                        .addLast(
                            new OptionalTlsHandler(
                                connectionAcceptor::tls,
                                hasTls ->
                                    requests.handler = connectionAcceptor.accept(from, hasTls)));
                    FrameCodec.installOnServer(
                        channel, method -> requests.handler.authorize(method));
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

  @Override
  public void reportProgressTo(Runnable listener) {
    AtomicInteger pending = new AtomicInteger(acceptor.executorCount() + workers.executorCount());
    Runnable check =
        () -> {
          if (pending.decrementAndGet() == 0) {
            listener.run();
            reportProgressTo(listener);
          }
        };
    for (NioEventLoopGroup threads : List.of(acceptor, workers)) {
      threads.forEach(one -> one.schedule(check, PROGRESS_CHECK_MILLIS, TimeUnit.MILLISECONDS));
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
    private final RequestQueue queue;
    private final ReplyBacklog backlog;
    private final Runnable onOverload;
    private ConnectionHandler handler;

    RequestDispatcher(
        ConnectionHandler handler, RequestQueue queue, ReplyBacklog backlog, Runnable onOverload) {
      this.handler = handler;
      this.queue = queue;
      this.backlog = backlog;
      this.onOverload = onOverload;
    }

    @Override
    public void channelWritabilityChanged(ChannelHandlerContext context) {
      if (context.channel().isWritable()) {
        context.channel().config().setAutoRead(true);
      }
    }

    @Override
    protected void channelRead0(ChannelHandlerContext context, RpcFrame request) {
      if (context.channel().bytesBeforeWritable() > UNSENT_BYTES_MAX) {
        context.channel().config().setAutoRead(false);
      }
      if (request.kind() == RpcFrame.Kind.REFUSAL) { // rejected by authorization during decoding
        context.writeAndFlush(request);
        return;
      }
      Deadline deadline = Deadline.in(Duration.ofMillis(request.timeoutMillis()));
      if (request.method() == RpcMethod.READ || request.method() == RpcMethod.MUTATE) {
        enqueue(context, request, deadline);
      } else {
        dispatch(context, request, deadline);
      }
    }

    private void enqueue(ChannelHandlerContext context, RpcFrame request, Deadline deadline) {
      Deadline latestStart = deadline.latestStart();
      Runnable start =
          () -> {
            if (!latestStart.hasPassed() && context.channel().isWritable()) {
              dispatch(context, request, deadline);
            } else if (context.channel().isActive()) {
              sendError(context, request, RpcErrors.overloaded());
            }
          };
      if (!queue.offer(start)) {
        sendError(context, request, RpcErrors.overloaded());
      }
    }

    private void dispatch(ChannelHandlerContext context, RpcFrame request, Deadline deadline) {
      CompletableFuture<? extends MessageLite> handled;
      try {
        ProtocolVersion.admit(request.protocol(), request.body());
        handled = handler.handle(request.method(), request.body(), deadline);
      } catch (ErrorCodeException | RuntimeException e) { // the connection carries other requests
        handled = CompletableFuture.failedFuture(e);
      }
      handled.whenComplete((reply, failure) -> sendReply(context, request, reply, failure));
    }

    private void sendReply(
        ChannelHandlerContext context, RpcFrame request, MessageLite reply, Throwable failure) {
      if (failure != null) {
        sendError(context, request, RpcErrors.unwrap(failure));
        return;
      }
      int bytes = reply.getSerializedSize();
      context.writeAndFlush(
          new RpcFrame(request.id(), RpcFrame.Kind.REPLY, request.method(), 0, reply));
      if (bytes >= ReplyBacklog.REPLY_BYTES_MIN) {
        backlog.add(bytes);
        // The write is a task, which queues the flush as another. This runs after both.
        EventExecutor thread = context.executor();
        thread.execute(() -> thread.execute(() -> backlog.remove(bytes)));
      }
    }

    private void sendError(ChannelHandlerContext context, RpcFrame request, Throwable cause) {
      ErrorReply error = RpcErrors.toMessage(cause);
      if (error.getRetryAfterMillis() > 0) {
        onOverload.run();
      } else if (!(cause instanceof ErrorCodeException) && !(cause instanceof NotLeaderException)) {
        log.error("{} failed", request.method(), cause);
      }
      context.writeAndFlush(
          new RpcFrame(request.id(), RpcFrame.Kind.REFUSAL, request.method(), 0, error));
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
