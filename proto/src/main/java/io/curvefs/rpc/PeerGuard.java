package io.curvefs.rpc;

import io.curvefs.access.Tls;
import io.curvefs.proto.Closure;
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
public record PeerGuard(Supplier<Closure> closure, Supplier<Tls> tls) {
  /** For a cluster that never enables authentication. */
  public static final PeerGuard OPEN = new PeerGuard(() -> Closure.CLOSURE_OPEN, Tls::withoutKey);

  /** Returns the first pipeline handlers of an inbound connection. */
  public List<ChannelHandler> accepted() {
    Gate gate = new Gate(Closure.CLOSURE_CLOSED);
    return List.of(new FirstByte(() -> tls.get().server(true), isTls -> gate.hasTls = isTls), gate);
  }

  /** Returns the first pipeline handlers of an outbound connection. */
  public List<ChannelHandler> dialed() {
    Gate gate = new Gate(Closure.CLOSURE_CLOSING);
    gate.hasTls = gate.isDue();
    return gate.hasTls ? List.of(FirstByte.handler(tls.get().client()), gate) : List.of(gate);
  }

  /** Closes a plaintext connection once TLS is required, and any connection on which TLS fails. */
  private final class Gate extends ChannelDuplexHandler {
    private final Closure due;
    private boolean hasTls;

    Gate(Closure due) {
      this.due = due;
    }

    boolean isDue() {
      return closure.get().getNumber() >= due.getNumber();
    }

    @Override
    public void channelRead(ChannelHandlerContext context, Object message) {
      if (hasTls || !isDue()) {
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
