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
 * Keeps connections of another protocol than ours, which is raft's, among the metaservers of a
 * cluster: both sides prove that they have its key, and TLS carries all. Thread-safe.
 *
 * @param closure of this server, as it is now
 * @param tls with the cluster's key
 */
public record PeerGuard(Supplier<Closure> closure, Supplier<Tls> tls) {
  /** Of a cluster that is never closed. */
  public static final PeerGuard OPEN = new PeerGuard(() -> Closure.CLOSURE_OPEN, Tls::withoutKey);

  /** The first handlers of a connection that was accepted. */
  public List<ChannelHandler> accepted() {
    Gate gate = new Gate(Closure.CLOSURE_CLOSED);
    return List.of(new FirstByte(() -> tls.get().server(true), isTls -> gate.hasTls = isTls), gate);
  }

  /** The first handlers of a connection to another server. */
  public List<ChannelHandler> dialed() {
    Gate gate = new Gate(Closure.CLOSURE_CLOSING);
    gate.hasTls = gate.isDue();
    return gate.hasTls ? List.of(FirstByte.handler(tls.get().client()), gate) : List.of(gate);
  }

  /** Ends a connection without TLS once that is due, and one whose TLS has failed. */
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
