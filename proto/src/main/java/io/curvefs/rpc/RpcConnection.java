package io.curvefs.rpc;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import com.google.protobuf.MessageLite;
import io.curvefs.access.Tls;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.proto.EnterRequest;
import io.curvefs.proto.HelloRequest;
import io.curvefs.proto.RefusalMessage;
import io.netty.bootstrap.Bootstrap;
import io.netty.channel.Channel;
import io.netty.channel.ChannelFuture;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInitializer;
import io.netty.channel.SimpleChannelInboundHandler;
import io.netty.handler.ssl.SslHandler;
import io.netty.util.concurrent.Future;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.UnknownHostException;
import java.security.cert.CertificateException;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import javax.net.ssl.SSLEngine;
import org.jspecify.annotations.Nullable;

/** The connection to one server: connects when needed, pairs replies with requests. Thread-safe. */
final class RpcConnection {
  /** How late a time-out may be noticed. */
  private static final int SWEEP_MILLIS = 50;

  /**
   * What the first handshake with a server may take, however short the request's own bound is: with
   * code that is not compiled yet, on a busy host, a server that runs would be taken for down.
   */
  private static final long FIRST_HANDSHAKE_MILLIS = 5000;

  private final HostPort address;
  private final Bootstrap bootstrap;
  private final Passport passport;
  private final Duration silentMax;
  private final AtomicLong nextId = new AtomicLong();

  /** What is being connected or connected; null or failed: the next call connects anew. */
  @GuardedBy("this")
  private @Nullable CompletableFuture<Channel> connecting;

  /** Where the server was last reached; asked for anew when it is not there any more. */
  private volatile @Nullable InetSocketAddress reached;

  private volatile boolean hasTriedTls;
  private volatile boolean isAtFirstHandshake;

  @GuardedBy("this")
  private boolean closed;

  /**
   * @param silentMax when nothing has come for so long, while a request went unanswered, the
   *     connection is given up: the next call connects anew, which may work where this leads
   *     nowhere
   */
  RpcConnection(HostPort address, Bootstrap bootstrap, Passport passport, Duration silentMax) {
    this.passport = passport;
    this.address = address;
    this.bootstrap = bootstrap;
    this.silentMax = silentMax;
  }

  CompletableFuture<MessageLite> call(RpcMethod method, MessageLite request, Duration timeout) {
    CompletableFuture<MessageLite> reply = new CompletableFuture<>();
    long millis = timeout.toMillis();
    if (millis <= 0) {
      reply.completeExceptionally(
          new RefusedException(
              Refusal.UNREACHABLE, "timed out before the request could be sent to " + address));
      return reply;
    }
    Frame frame =
        new Frame(
            nextId.incrementAndGet(),
            Frame.Kind.REQUEST,
            method,
            (int) Math.min(millis, Integer.MAX_VALUE),
            request);
    CompletableFuture<Channel> connected = channel();
    AtomicBoolean decided = new AtomicBoolean(); // what is said not to be sent never is
    if (!connected.isDone()) {
      Runnable giveUp =
          () -> {
            if (!decided.getAndSet(true)) {
              reply.completeExceptionally(unreachable(null));
            }
          };
      later(millis, () -> later(isAtFirstHandshake ? FIRST_HANDSHAKE_MILLIS - millis : 0, giveUp));
    }
    connected.whenComplete(
        (channel, failure) -> {
          if (decided.getAndSet(true)) {
            return;
          }
          if (failure == null) {
            send(channel, frame, reply, true);
          } else {
            Throwable cause = RefusalReply.unwrap(failure);
            reply.completeExceptionally(
                cause instanceof RefusedException ? cause : unreachable(cause));
          }
        });
    return reply;
  }

  private void later(long millis, Runnable task) {
    bootstrap.config().group().schedule(task, millis, TimeUnit.MILLISECONDS);
  }

  private synchronized CompletableFuture<Channel> channel() {
    if (closed) {
      throw new IllegalStateException("closed");
    }
    CompletableFuture<Channel> current = connecting;
    boolean usable =
        current != null
            && (!current.isDone()
                || (!current.isCompletedExceptionally() && isGood(current.join())));
    if (current == null || !usable) {
      current = connect();
      connecting = current;
    }
    return current;
  }

  /** Whether new requests may go over it: TLS, or another token, may be needed by now. */
  private boolean isGood(Channel channel) {
    Replies replies = channel.pipeline().get(Replies.class);
    return channel.isActive()
        && replies != null
        && !replies.isSpent
        && (!passport.isOfCluster() || channel.pipeline().get(SslHandler.class) != null);
  }

  /**
   * Names are looked up and tokens read on a thread of their own: that may take long, and those who
   * call must go on with what other servers answer.
   */
  private CompletableFuture<Channel> connect() {
    InetSocketAddress before = reached;
    if (before != null && passport.isLoaded()) {
      return connect(before);
    }
    return CompletableFuture.completedFuture(address)
        .thenComposeAsync(
            named -> {
              try {
                passport.load();
              } catch (RefusedException e) {
                return CompletableFuture.failedFuture(e);
              }
              return connect(before != null ? before : named.resolve());
            },
            task -> {
              Thread resolving = new Thread(task, "rpc-resolve");
              resolving.setDaemon(true);
              resolving.start();
            });
  }

  private CompletableFuture<Channel> connect(InetSocketAddress target) {
    if (target.isUnresolved()) {
      return CompletableFuture.failedFuture(new UnknownHostException("unknown host"));
    }
    return switch (passport.way(address, target.getAddress().isLoopbackAddress())) {
      case PLAIN -> open(target);
      case KNOCK -> open(target).thenCompose(channel -> knock(channel, target));
      case TLS -> open(target).thenCompose(this::enter);
    };
  }

  private CompletableFuture<Channel> open(InetSocketAddress target) {
    CompletableFuture<Channel> connected = new CompletableFuture<>();
    ChannelFuture channel =
        bootstrap
            .clone()
            .handler(
                new ChannelInitializer<Channel>() {
                  @Override
                  protected void initChannel(Channel channel) {
                    FrameCodec.install(channel);
                    channel.pipeline().addLast(new Replies());
                  }
                })
            .connect(target);
    channel.addListener(
        done -> {
          reached = done.isSuccess() ? target : null;
          if (done.isSuccess()) {
            connected.complete(channel.channel());
          } else {
            connected.completeExceptionally(done.cause());
          }
        });
    return connected;
  }

  /** Goes on without TLS unless the server is closed. */
  private CompletableFuture<Channel> knock(Channel channel, InetSocketAddress target) {
    return first(channel, RpcMethod.HELLO, HelloRequest.getDefaultInstance())
        .thenApply(hello -> channel)
        .exceptionallyCompose(
            failure -> {
              channel.close();
              return RefusalReply.is(failure, Refusal.NO_TOKEN)
                  ? open(target).thenCompose(this::enter)
                  : notEntered(failure);
            });
  }

  /** Has the server prove who it is, then shows it the tokens of its cluster. */
  private CompletableFuture<Channel> enter(Channel channel) {
    isAtFirstHandshake = !hasTriedTls;
    hasTriedTls = true;
    SslHandler tls = FirstByte.handler(ClientTls.ONE.client());
    CompletableFuture<SSLEngine> shaken = new CompletableFuture<>();
    channel.pipeline().addFirst(tls);
    tls.handshakeFuture()
        .addListener(
            done -> {
              if (done.isSuccess()) {
                shaken.complete(tls.engine());
              } else {
                shaken.completeExceptionally(passport.unproved(address));
              }
            });
    return shaken
        .thenCompose(engine -> show(channel, engine))
        .whenComplete((entered, failure) -> isAtFirstHandshake = false)
        .exceptionallyCompose(
            failure -> {
              channel.close();
              if (RefusalReply.isOfToken(failure)) {
                passport.refused();
              }
              return notEntered(failure);
            });
  }

  private CompletableFuture<Channel> show(Channel channel, SSLEngine shaken) {
    try {
      ByteString cluster = Tls.peer(shaken);
      EnterRequest shown = passport.shownTo(address, cluster);
      if (shown == null) {
        return CompletableFuture.completedFuture(channel);
      }
      return first(channel, RpcMethod.ENTER, shown)
          .thenApply(
              reply -> {
                passport.entered(cluster);
                return channel;
              });
    } catch (IOException | CertificateException e) {
      return CompletableFuture.failedFuture(e);
    }
  }

  /** Whatever became of the first request, that of the caller was not sent. */
  private CompletableFuture<Channel> notEntered(Throwable failure) {
    return CompletableFuture.failedFuture(
        RefusalReply.is(failure, Refusal.TIMED_OUT)
            ? unreachable(RefusalReply.unwrap(failure))
            : failure);
  }

  private CompletableFuture<MessageLite> first(
      Channel channel, RpcMethod method, MessageLite request) {
    CompletableFuture<MessageLite> reply = new CompletableFuture<>();
    int millis = (int) FirstByte.HANDSHAKE_MAX.toMillis();
    send(
        channel,
        new Frame(nextId.incrementAndGet(), Frame.Kind.REQUEST, method, millis, request),
        reply,
        false);
    return reply;
  }

  /** Made when it is first needed, which takes long. */
  private static final class ClientTls {
    static final Tls ONE = Tls.withoutKey();
  }

  private void send(
      Channel channel, Frame frame, CompletableFuture<MessageLite> reply, boolean isEntered) {
    Replies replies = channel.pipeline().get(Replies.class);
    if (replies == null) {
      reply.completeExceptionally(unreachable(null));
      return;
    }
    replies.isEntered = isEntered;
    Deadline deadline = Deadline.in(Duration.ofMillis(frame.timeoutMillis()));
    replies.waiting.put(frame.id(), new Waiting(reply, deadline, System.nanoTime()));
    channel.writeAndFlush(frame);
    if (!channel.isActive()) {
      replies.failAll(); // it broke before the reply was registered
    }
  }

  private RefusedException unreachable(@Nullable Throwable cause) {
    String why = cause == null ? "" : " (" + cause.getMessage() + ")";
    return new RefusedException(
        Refusal.UNREACHABLE,
        "cannot connect to a metaserver at " + address + why + ": is it running?");
  }

  synchronized void close() {
    closed = true;
    if (connecting != null) {
      connecting.thenAccept(Channel::close);
    }
  }

  /**
   * @param sent on the monotonic clock
   */
  private record Waiting(CompletableFuture<MessageLite> reply, Deadline deadline, long sent) {}

  /** Requests of one connection that wait for their replies. */
  private final class Replies extends SimpleChannelInboundHandler<Frame> {
    final ConcurrentHashMap<Long, Waiting> waiting = new ConcurrentHashMap<>();
    private @Nullable Future<?> sweep;

    /** Whether the requests are those of callers by now. */
    volatile boolean isEntered;

    /** Whether its token, or the lack of one, has been refused. */
    volatile boolean isSpent;

    /** When the last reply came. */
    private long heard = System.nanoTime();

    @Override
    public void channelActive(ChannelHandlerContext context) {
      sweep =
          context
              .executor()
              .scheduleAtFixedRate(
                  () -> failOverdue(context), SWEEP_MILLIS, SWEEP_MILLIS, TimeUnit.MILLISECONDS);
    }

    @Override
    protected void channelRead0(ChannelHandlerContext context, Frame frame) {
      heard = System.nanoTime();
      Waiting asked = waiting.remove(frame.id());
      if (asked == null) {
        return; // came too late
      }
      if (frame.body() instanceof RefusalMessage refusal) {
        asked.reply.completeExceptionally(refused(context, refusal));
      } else {
        asked.reply.complete(frame.body());
      }
    }

    /** When the token is what is wrong, the next call begins anew, with what is there by then. */
    private Exception refused(ChannelHandlerContext context, RefusalMessage message) {
      Exception refusal = RefusalReply.toException(message);
      if (!isEntered || !RefusalReply.isOfToken(refusal)) {
        return refusal;
      }
      boolean isPlain = context.pipeline().get(SslHandler.class) == null;
      boolean hasTokens = passport.hasTokens();
      passport.refused();
      isSpent = true;
      if (isPlain) { // with tokens: it was closed since this connection began
        return hasTokens ? unreachable(refusal) : passport.missing(address);
      }
      return refusal;
    }

    @Override
    public void channelInactive(ChannelHandlerContext context) {
      if (sweep != null) {
        sweep.cancel(false);
      }
      failAll();
    }

    @Override
    public void exceptionCaught(ChannelHandlerContext context, Throwable cause) {
      context.close();
    }

    private void failOverdue(ChannelHandlerContext context) {
      boolean silent = false;
      for (Map.Entry<Long, Waiting> each : waiting.entrySet()) {
        Waiting asked = each.getValue();
        if (asked.deadline.hasPassed()) {
          long now = System.nanoTime();
          silent |= Math.min(now - asked.sent, now - heard) > silentMax.toNanos();
          fail(each.getKey(), "request to " + address + " timed out");
        }
      }
      if (silent || (isEntered && waiting.isEmpty() && !isGood(context.channel()))) {
        context.close();
      }
    }

    /** Sent requests may have been carried out before the connection broke. */
    void failAll() {
      for (Long id : waiting.keySet()) {
        fail(id, "the connection to " + address + " was lost");
      }
    }

    private void fail(Long id, String why) {
      Waiting asked = waiting.remove(id);
      if (asked != null) {
        asked.reply.completeExceptionally(new RefusedException(Refusal.TIMED_OUT, why));
      }
    }
  }
}
