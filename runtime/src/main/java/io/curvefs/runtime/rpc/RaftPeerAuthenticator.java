package io.curvefs.runtime.rpc;

import io.curvefs.proto.Closure;
import io.curvefs.runtime.auth.TlsContext;
import io.netty.channel.ChannelDuplexHandler;
import io.netty.channel.ChannelHandler;
import io.netty.channel.ChannelHandlerContext;
import io.netty.util.ReferenceCountUtil;
import java.util.List;
import java.util.function.Supplier;

/**
 * Restricts Raft connections, which do not use the CurveFS RPC protocol, to the metaservers of one
 * cluster. Both sides prove possession of the cluster key through mutual TLS, which then carries
 * all traffic. Thread-safe.
 *
 * @param closure supplies this server's current stage of authentication enforcement
 * @param tls supplies the TLS context with the cluster key
 */
public record RaftPeerAuthenticator(Supplier<Closure> closure, Supplier<TlsContext> tls) {
  /** For a cluster that never enables authentication. */
  public static final RaftPeerAuthenticator OPEN =
      new RaftPeerAuthenticator(() -> Closure.CLOSURE_OPEN, TlsContext::withoutKey);

  /** Returns the first pipeline handlers of an inbound connection. */
  public List<ChannelHandler> inboundHandlers() {
    TlsEnforcer enforcer = new TlsEnforcer(Closure.CLOSURE_CLOSED);
    return List.of(
        new OptionalTlsHandler(() -> tls.get().server(true), isTls -> enforcer.hasTls = isTls),
        enforcer);
  }

  /** Returns the first pipeline handlers of an outbound connection. */
  public List<ChannelHandler> outboundHandlers() {
    TlsEnforcer enforcer = new TlsEnforcer(Closure.CLOSURE_CLOSING);
    enforcer.hasTls = enforcer.isTlsRequired();
    return enforcer.hasTls
        ? List.of(OptionalTlsHandler.handler(tls.get().client()), enforcer)
        : List.of(enforcer);
  }

  /** Closes a plaintext connection once TLS is required, and any connection on which TLS fails. */
  private final class TlsEnforcer extends ChannelDuplexHandler {
    private final Closure requiredFrom;
    private boolean hasTls;

    TlsEnforcer(Closure requiredFrom) {
      this.requiredFrom = requiredFrom;
    }

    boolean isTlsRequired() {
      return closure.get().getNumber() >= requiredFrom.getNumber();
    }

    @Override
    public void channelRead(ChannelHandlerContext context, Object message) {
      if (hasTls || !isTlsRequired()) {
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
