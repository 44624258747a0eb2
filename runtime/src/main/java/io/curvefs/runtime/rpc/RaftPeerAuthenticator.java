package io.curvefs.runtime.rpc;

import com.google.protobuf.ByteString;
import io.curvefs.proto.AuthStage;
import io.curvefs.runtime.auth.TlsContext;
import io.netty.channel.ChannelDuplexHandler;
import io.netty.channel.ChannelHandler;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelPromise;
import io.netty.handler.ssl.SslHandler;
import io.netty.handler.ssl.SslHandshakeCompletionEvent;
import io.netty.util.ReferenceCountUtil;
import java.nio.channels.ClosedChannelException;
import java.security.cert.CertificateException;
import java.util.List;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import javax.net.ssl.SSLPeerUnverifiedException;
import org.jspecify.annotations.Nullable;

/**
 * Restricts Raft connections, which do not use the CurveFS RPC protocol, to the metaservers of one
 * cluster. Both sides prove possession of the cluster key through mutual TLS, which then carries
 * all traffic. Thread-safe.
 *
 * @param authStage supplies this server's current stage of authentication enforcement
 * @param inbound supplies the TLS context of inbound connections, which has two keys while the
 *     servers switch to a new one
 * @param outbound supplies the TLS context with the cluster key
 */
public record RaftPeerAuthenticator(
    Supplier<AuthStage> authStage, Supplier<TlsContext> inbound, Supplier<TlsContext> outbound) {
  /** Returns the first pipeline handlers of an inbound connection. */
  public List<ChannelHandler> inboundHandlers() {
    TlsEnforcer enforcer = new TlsEnforcer(AuthStage.AUTH_STAGE_ENFORCED, inbound);
    return List.of(
        new OptionalTlsHandler(() -> inbound.get().server(true), isTls -> enforcer.hasTls = isTls),
        enforcer);
  }

  /** Returns the first pipeline handlers of an outbound connection. */
  public List<ChannelHandler> outboundHandlers() {
    TlsEnforcer enforcer = new TlsEnforcer(AuthStage.AUTH_STAGE_ENABLING, outbound);
    enforcer.hasTls = enforcer.isTlsRequired();
    return enforcer.hasTls
        ? List.of(OptionalTlsHandler.handler(outbound.get().client()), enforcer)
        : List.of(enforcer);
  }

  /**
   * Closes a plaintext connection once TLS is required, a TLS connection once its peer's key has
   * been replaced, and any connection on which TLS fails.
   */
  private final class TlsEnforcer extends ChannelDuplexHandler {
    private final AuthStage requiredFrom;
    private final Supplier<TlsContext> tls;
    private boolean hasTls;

    /** The fingerprint of the peer's key; null until the handshake has succeeded. */
    private @Nullable ByteString peer;

    TlsEnforcer(AuthStage requiredFrom, Supplier<TlsContext> tls) {
      this.requiredFrom = requiredFrom;
      this.tls = tls;
    }

    private boolean hasReplacedKey() {
      return peer != null && !tls.get().accepts(peer);
    }

    @Override
    public void userEventTriggered(ChannelHandlerContext context, Object event)
        throws SSLPeerUnverifiedException, CertificateException {
      if (event instanceof SslHandshakeCompletionEvent handshake && handshake.isSuccess()) {
        peer = TlsContext.peer(context.pipeline().get(SslHandler.class).engine());
        // otherwise an idle connection would fail at its next use, which may be a request for a
        // vote
        Future<?> check =
            context
                .executor()
                .scheduleWithFixedDelay(
                    () -> {
                      if (hasReplacedKey()) {
                        context.channel().close();
                      }
                    },
                    1,
                    1,
                    TimeUnit.SECONDS);
        context.channel().closeFuture().addListener(closed -> check.cancel(false));
      }
      context.fireUserEventTriggered(event);
    }

    @Override
    public void write(ChannelHandlerContext context, Object message, ChannelPromise promise) {
      if (hasReplacedKey()) {
        ReferenceCountUtil.release(message);
        promise.tryFailure(new ClosedChannelException());
        context.channel().close();
      } else {
        context.write(message, promise);
      }
    }

    boolean isTlsRequired() {
      return authStage.get().getNumber() >= requiredFrom.getNumber();
    }

    @Override
    public void channelRead(ChannelHandlerContext context, Object message) {
      if (hasTls ? !hasReplacedKey() : !isTlsRequired()) {
        context.fireChannelRead(message);
      } else {
        ReferenceCountUtil.release(message);
        context.channel().close();
      }
    }

    @Override
    public void exceptionCaught(ChannelHandlerContext context, Throwable cause) {
      context.channel().close();
    }
  }
}
