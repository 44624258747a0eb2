package io.curvefs.runtime.rpc;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import com.google.protobuf.MessageLite;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.AuthenticateRequest;
import io.curvefs.proto.ErrorReply;
import io.curvefs.runtime.auth.TlsContext;
import io.netty.bootstrap.Bootstrap;
import io.netty.channel.Channel;
import io.netty.channel.ChannelFuture;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInitializer;
import io.netty.channel.ConnectTimeoutException;
import io.netty.channel.SimpleChannelInboundHandler;
import io.netty.util.concurrent.Future;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.UnknownHostException;
import java.security.cert.CertificateException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import javax.net.ssl.SSLEngine;
import org.jspecify.annotations.Nullable;

/**
 * The connection to one server. Connects on demand and matches replies to requests. Thread-safe.
 */
final class RpcConnection {
  /** How often a connection is checked for being dead or unusable. */
  private static final int SWEEPS_PER_IDLE_TIMEOUT = 4;

  /** Lets a reply arrive that the server sent at the request's deadline. */
  private static final int REPLY_GRACE_MILLIS = 50;

  /**
   * Time allowed for the first handshake with a server, even if the request's timeout is shorter.
   * Otherwise, before JIT compilation and on a busy host, a running server would be considered
   * down.
   */
  private static final long FIRST_HANDSHAKE_MILLIS = 5000;

  private final HostPort address;
  private final Bootstrap bootstrap;
  private final ClientCredentials credentials;
  private final Duration idleTimeout;
  private final AtomicLong nextId = new AtomicLong(RpcFrame.FIRST_ID);

  /** The pending or established connection. If null or failed, the next call reconnects. */
  @GuardedBy("this")
  private @Nullable CompletableFuture<ClientChannel> connecting;

  /** The server's last working address. The name is resolved again when connecting to it fails. */
  private volatile @Nullable InetSocketAddress lastAddress;

  /** Whether the last attempt to connect succeeded or timed out, rather than being refused. */
  private volatile boolean seemsToRun;

  /** Whether the server has refused a plaintext request since the last attempt to connect. */
  private final AtomicBoolean wasRefused = new AtomicBoolean();

  private volatile boolean hasTriedTls;
  private volatile boolean isAtFirstHandshake;

  @GuardedBy("this")
  private boolean closed;

  /**
   * Creates a connection that is not yet established.
   *
   * @param idleTimeout if nothing is received for this long after a request has timed out, the
   *     connection is closed, so that the next call replaces a possibly dead connection
   */
  RpcConnection(
      HostPort address, Bootstrap bootstrap, ClientCredentials credentials, Duration idleTimeout) {
    this.credentials = credentials;
    this.address = address;
    this.bootstrap = bootstrap;
    this.idleTimeout = idleTimeout;
  }

  CompletableFuture<MessageLite> call(RpcMethod method, MessageLite request, Duration timeout) {
    CompletableFuture<MessageLite> reply = new CompletableFuture<>();
    attempt(method, request, timeout.toMillis(), reply, null);
    return reply;
  }

  /**
   * @param rejection why the server has rejected the first attempt, or null if this is the first
   */
  private void attempt(
      RpcMethod method,
      MessageLite request,
      long millis,
      CompletableFuture<MessageLite> reply,
      @Nullable Exception rejection) {
    if (millis <= 0) {
      reply.completeExceptionally(
          new ErrorCodeException(
              ErrorCode.UNREACHABLE, "timed out before the request could be sent to " + address));
      return;
    }
    RpcFrame frame =
        new RpcFrame(
            nextId.getAndIncrement(),
            RpcFrame.Kind.REQUEST,
            method,
            (int) Math.min(millis, Integer.MAX_VALUE),
            request);
    CompletableFuture<ClientChannel> connected = channel();
    // ensures that a request reported as not sent is never sent
    AtomicBoolean decided = new AtomicBoolean();
    if (!connected.isDone()) {
      Runnable giveUp =
          () -> {
            if (!decided.getAndSet(true)) {
              reply.completeExceptionally(unreachable(null));
            }
          };
      schedule(
          millis, () -> schedule(isAtFirstHandshake ? FIRST_HANDSHAKE_MILLIS - millis : 0, giveUp));
    }
    connected.whenComplete(
        (channel, failure) -> {
          if (decided.getAndSet(true)) {
            return;
          }
          if (failure == null) {
            send(channel, frame, reply, true, rejection == null);
          } else if (rejection != null) {
            reply.completeExceptionally(RpcErrors.wrap(rejection));
          } else {
            Throwable cause = RpcErrors.unwrap(failure);
            reply.completeExceptionally(
                cause instanceof ErrorCodeException ? cause : unreachable(cause));
          }
        });
  }

  /**
   * Sends a request once more, after the server has rejected its connection's token. The new
   * connection presents the tokens that are in the files now, so a replaced token causes no error.
   */
  private boolean resend(RpcFrame request, PendingCall pending, Exception rejection) {
    long millis = TimeUnit.NANOSECONDS.toMillis(pending.deadlineNanos - System.nanoTime());
    try {
      attempt(
          request.method(), request.body(), millis - REPLY_GRACE_MILLIS, pending.reply, rejection);
      return true;
    } catch (IllegalStateException closedMeanwhile) {
      return false;
    }
  }

  private void schedule(long millis, Runnable task) {
    bootstrap.config().group().schedule(task, millis, TimeUnit.MILLISECONDS);
  }

  private synchronized CompletableFuture<ClientChannel> channel() {
    if (closed) {
      throw new IllegalStateException("closed");
    }
    if (connecting == null
        || (connecting.isDone()
            && (connecting.isCompletedExceptionally() || !isUsable(connecting.join())))) {
      connecting = connect();
    }
    return connecting;
  }

  /**
   * Whether the channel can carry new requests. TLS or a different token may have become necessary.
   */
  private boolean isUsable(ClientChannel channel) {
    ReplyHandler replies = channel.pipeline().get(ReplyHandler.class);
    return channel.isActive()
        && replies != null
        && !replies.isAuthRejected
        && !replies.hasReplacedKey()
        && (!credentials.isBoundToCluster() || channel.isEncrypted());
  }

  /**
   * Resolves names and loads tokens on a separate thread. Both can be slow, and callers must keep
   * processing responses from other servers.
   */
  private CompletableFuture<ClientChannel> connect() {
    InetSocketAddress before = lastAddress;
    if (before != null && credentials.isLoaded()) {
      return connect(before);
    }
    return CompletableFuture.completedFuture(address)
        .thenComposeAsync(
            named -> {
              try {
                credentials.load();
              } catch (ErrorCodeException e) {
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

  private CompletableFuture<ClientChannel> connect(InetSocketAddress target) {
    if (target.isUnresolved()) {
      return CompletableFuture.failedFuture(new UnknownHostException("unknown host"));
    }
    return credentials.requiresTls(wasRefused.getAndSet(false))
        ? open(target).thenCompose(this::authenticate)
        : open(target);
  }

  private CompletableFuture<ClientChannel> open(InetSocketAddress target) {
    CompletableFuture<ClientChannel> connected = new CompletableFuture<>();
    ChannelFuture channel =
        bootstrap
            .clone()
            .handler(
                new ChannelInitializer<ClientChannel>() {
                  @Override
                  protected void initChannel(ClientChannel channel) {
                    ReplyHandler replies = new ReplyHandler(channel);
                    FrameCodec.installOnClient(channel, replies.waiting::containsKey);
                    channel.pipeline().addLast(replies);
                  }
                })
            .connect(target);
    channel.addListener(
        done -> {
          lastAddress = done.isSuccess() ? target : null;
          seemsToRun = done.isSuccess() || done.cause() instanceof ConnectTimeoutException;
          if (done.isSuccess()) {
            connected.complete((ClientChannel) channel.channel());
          } else {
            connected.completeExceptionally(done.cause());
          }
        });
    return connected;
  }

  /** Authenticates the server through TLS, then presents the tokens for its cluster. */
  private CompletableFuture<ClientChannel> authenticate(ClientChannel channel) {
    isAtFirstHandshake = !hasTriedTls;
    hasTriedTls = true;
    return channel
        .startTls(ClientTlsHolder.ONE.client(credentials.wantedKeys()))
        .exceptionallyCompose(
            failure ->
                CompletableFuture.failedFuture(
                    RpcErrors.hasCode(failure, ErrorCode.TIMED_OUT)
                        ? failure
                        : credentials.handshakeFailedError(address)))
        .thenCompose(engine -> presentTokens(channel, engine))
        .whenComplete((entered, failure) -> isAtFirstHandshake = false)
        .exceptionallyCompose(
            failure -> {
              channel.close();
              if (RpcErrors.isAuthFailure(failure)
                  && RpcErrors.unwrap(failure) instanceof ErrorCodeException refusal) {
                credentials.invalidateTokens();
                return setupFailed(credentials.withSkippedLines(refusal));
              }
              return setupFailed(failure);
            });
  }

  private CompletableFuture<ClientChannel> presentTokens(
      ClientChannel channel, SSLEngine handshake) {
    try {
      ByteString cluster = TlsContext.peer(handshake);
      AuthenticateRequest authRequest = credentials.authRequestFor(address, cluster);
      if (authRequest == null) {
        return CompletableFuture.completedFuture(channel);
      }
      return sendSetupRequest(channel, RpcMethod.AUTHENTICATE, authRequest)
          .thenApply(
              reply -> {
                credentials.onAuthenticated(cluster);
                ReplyHandler replies = channel.pipeline().get(ReplyHandler.class);
                if (replies != null) {
                  replies.serverKey = cluster;
                }
                return channel;
              });
    } catch (IOException | CertificateException e) {
      return CompletableFuture.failedFuture(e);
    }
  }

  /**
   * Reports a timeout during connection setup as UNREACHABLE, because the caller's request was not
   * sent.
   */
  private CompletableFuture<ClientChannel> setupFailed(Throwable failure) {
    return CompletableFuture.failedFuture(
        RpcErrors.hasCode(failure, ErrorCode.TIMED_OUT)
            ? unreachable(RpcErrors.unwrap(failure))
            : failure);
  }

  private CompletableFuture<MessageLite> sendSetupRequest(
      ClientChannel channel, RpcMethod method, MessageLite request) {
    CompletableFuture<MessageLite> reply = new CompletableFuture<>();
    int millis = (int) OptionalTlsHandler.HANDSHAKE_TIMEOUT.toMillis();
    send(
        channel,
        new RpcFrame(nextId.getAndIncrement(), RpcFrame.Kind.REQUEST, method, millis, request),
        reply,
        false,
        false);
    return reply;
  }

  /** Lazily holds the client's TLS context, which is slow to create. */
  private static final class ClientTlsHolder {
    static final TlsContext ONE = TlsContext.withoutKey();
  }

  private void send(
      ClientChannel channel,
      RpcFrame frame,
      CompletableFuture<MessageLite> reply,
      boolean isSetupComplete,
      boolean mayResend) {
    ReplyHandler replies = channel.pipeline().get(ReplyHandler.class);
    if (replies == null) {
      reply.completeExceptionally(unreachable(null));
      return;
    }
    replies.isSetupComplete = isSetupComplete;
    long deadline =
        System.nanoTime()
            + TimeUnit.MILLISECONDS.toNanos((long) frame.timeoutMillis() + REPLY_GRACE_MILLIS);
    replies.waiting.put(frame.id(), new PendingCall(reply, deadline, mayResend ? frame : null));
    try {
      replies.checkTimeoutsBy(deadline);
      channel.send(frame);
    } catch (RejectedExecutionException e) {
      replies.failAll(); // the client was closed
      return;
    }
    if (!channel.isActive()) {
      replies.failAll(); // the connection broke before the reply was registered
    }
  }

  private ErrorCodeException unreachable(@Nullable Throwable cause) {
    String why = cause == null ? "" : " (" + cause.getMessage() + ")";
    String advice =
        cause instanceof UnknownHostException
            ? "check the host name"
            : seemsToRun ? "it may be overloaded, restarting or unreachable" : "is it running?";
    return new ErrorCodeException(
        ErrorCode.UNREACHABLE,
        "cannot connect to a metaserver at " + address + why + ": " + advice);
  }

  synchronized void close() {
    closed = true;
    if (connecting != null) {
      connecting.thenAccept(Channel::close);
    }
  }

  private record PendingCall(
      CompletableFuture<MessageLite> reply, long deadlineNanos, @Nullable RpcFrame resendable) {}

  /** Tracks the in-flight requests of one connection and completes them with their replies. */
  private final class ReplyHandler extends SimpleChannelInboundHandler<RpcFrame> {
    final ConcurrentHashMap<Long, PendingCall> waiting = new ConcurrentHashMap<>();
    private final ClientChannel channel;
    private @Nullable Future<?> sweep;

    /** One timer for all requests, due no later than the first deadline. Replies leave it armed. */
    @GuardedBy("this")
    private @Nullable Future<?> timer;

    @GuardedBy("this")
    private long timerDueNanos;

    /** Whether connection setup is complete, so that the requests come from callers. */
    volatile boolean isSetupComplete;

    /** Whether the server has rejected this connection's token, or its lack of one. */
    volatile boolean isAuthRejected;

    /** Whether a request has timed out and nothing has been received since. */
    private boolean isSuspect;

    /** How long that has been so. Counted in sweeps, which excludes pauses of this process. */
    private long suspectSweeps;

    /** The fingerprint of the server's key; null unless this connection has authenticated. */
    volatile @Nullable ByteString serverKey;

    ReplyHandler(ClientChannel channel) {
      this.channel = channel;
    }

    boolean hasReplacedKey() {
      ByteString key = serverKey;
      return key != null && !credentials.accepts(key);
    }

    @Override
    public void channelActive(ChannelHandlerContext context) {
      long nanos = idleTimeout.toNanos() / SWEEPS_PER_IDLE_TIMEOUT;
      sweep =
          context
              .executor()
              .scheduleWithFixedDelay(
                  () -> closeIfDead(context), nanos, nanos, TimeUnit.NANOSECONDS);
    }

    @Override
    public void channelReadComplete(ChannelHandlerContext context) {
      isSuspect = false;
      suspectSweeps = 0;
    }

    @Override
    protected void channelRead0(ChannelHandlerContext context, RpcFrame frame) {
      PendingCall pending = waiting.remove(frame.id());
      if (pending == null) {
        return; // the request has already timed out
      }
      if (frame.body() instanceof ErrorReply refusal) {
        Exception failure = toException(refusal);
        RpcFrame request =
            RpcErrors.hasCode(failure, ErrorCode.BAD_TOKEN) ? pending.resendable : null;
        if (request == null || !resend(request, pending, failure)) {
          pending.reply.completeExceptionally(RpcErrors.wrap(failure));
        }
      } else {
        pending.reply.complete(frame.body());
      }
    }

    /**
     * Converts an error reply. After an authentication failure, the next call reconnects with
     * reloaded tokens.
     */
    private Exception toException(ErrorReply message) {
      Exception refusal = RpcErrors.toException(message);
      if (!isSetupComplete || !RpcErrors.isAuthFailure(refusal)) {
        return refusal;
      }
      boolean isPlain = !channel.isEncrypted();
      boolean hasTokens = credentials.hasTokens();
      credentials.invalidateTokens();
      wasRefused.set(isPlain);
      isAuthRejected = true;
      // if the client has tokens, the next attempt presents them
      if (isPlain) {
        return hasTokens
            ? unreachable(refusal)
            : credentials.withSkippedLines(credentials.missingTokenError(address));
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

    synchronized void checkTimeoutsBy(long deadlineNanos) {
      if (timer != null) {
        if (timerDueNanos - deadlineNanos <= 0) {
          return;
        }
        timer.cancel(false);
      }
      long nanos = deadlineNanos - System.nanoTime();
      timer = channel.eventLoop().schedule(this::failExpired, nanos, TimeUnit.NANOSECONDS);
      timerDueNanos = deadlineNanos;
    }

    private void failExpired() {
      synchronized (this) {
        timer = null;
      }
      long now = System.nanoTime();
      waiting.forEach(
          (id, call) -> {
            if (call.deadlineNanos - now > 0) {
              checkTimeoutsBy(call.deadlineNanos);
            } else {
              isSuspect = true;
              fail(id, "request to " + address + " timed out");
            }
          });
    }

    private void closeIfDead(ChannelHandlerContext context) {
      suspectSweeps += isSuspect ? 1 : 0;
      boolean silent = suspectSweeps >= SWEEPS_PER_IDLE_TIMEOUT;
      if (silent || (isSetupComplete && waiting.isEmpty() && !isUsable(channel))) {
        context.close();
      }
    }

    /**
     * Fails all in-flight requests with TIMED_OUT, because they may have been executed before the
     * connection broke.
     */
    void failAll() {
      for (Long id : waiting.keySet()) {
        fail(id, "the connection to " + address + " was lost");
      }
    }

    private void fail(Long id, String why) {
      PendingCall pending = waiting.remove(id);
      if (pending != null) {
        pending.reply.completeExceptionally(new ErrorCodeException(ErrorCode.TIMED_OUT, why));
      }
    }
  }
}
