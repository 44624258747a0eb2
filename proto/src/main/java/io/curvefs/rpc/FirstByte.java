package io.curvefs.rpc;

import io.netty.buffer.ByteBuf;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.handler.ssl.SslHandler;
import java.time.Duration;
import java.util.function.Consumer;
import java.util.function.Supplier;
import javax.net.ssl.SSLEngine;

/**
 * Lets one port take connections with and without TLS: it looks at the first byte, puts TLS in its
 * own place where that is due, and leaves. No frame of ours or of raft begins as TLS does.
 */
final class FirstByte extends ChannelInboundHandlerAdapter {
  private static final byte TLS_HANDSHAKE = 0x16;

  /** A busy process that has never shaken hands needs some seconds. */
  static final Duration HANDSHAKE_MAX = Duration.ofSeconds(20);

  private final Supplier<SSLEngine> tls;
  private final Consumer<Boolean> seen;

  /**
   * @param seen hears whether it is TLS, before anything is passed on
   */
  FirstByte(Supplier<SSLEngine> tls, Consumer<Boolean> seen) {
    this.tls = tls;
    this.seen = seen;
  }

  static SslHandler handler(SSLEngine engine) {
    SslHandler handler = new SslHandler(engine);
    handler.setHandshakeTimeoutMillis(HANDSHAKE_MAX.toMillis());
    return handler;
  }

  @Override
  public void channelRead(ChannelHandlerContext context, Object message) {
    ByteBuf in = (ByteBuf) message;
    if (in.isReadable()) {
      boolean isTls = in.getByte(in.readerIndex()) == TLS_HANDSHAKE;
      if (isTls) {
        context.pipeline().addAfter(context.name(), null, handler(tls.get()));
      }
      seen.accept(isTls);
      context.pipeline().remove(this);
    }
    context.fireChannelRead(message);
  }
}
