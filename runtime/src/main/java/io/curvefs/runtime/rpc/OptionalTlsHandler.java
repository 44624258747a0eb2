package io.curvefs.runtime.rpc;

import io.netty.buffer.ByteBuf;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.handler.ssl.SslHandler;
import java.time.Duration;
import java.util.function.Consumer;
import java.util.function.Supplier;
import javax.net.ssl.SSLEngine;

/**
 * Lets one port accept both TLS and plaintext connections. Inspects the first byte, adds a TLS
 * handler if needed, and removes itself from the pipeline. No CurveFS or Raft frame starts with the
 * byte of a TLS handshake.
 */
final class OptionalTlsHandler extends ChannelInboundHandlerAdapter {
  private static final byte TLS_HANDSHAKE = 0x16;

  /** A busy process needs several seconds for its first handshake. */
  static final Duration HANDSHAKE_TIMEOUT = Duration.ofSeconds(20);

  private final Supplier<SSLEngine> tls;
  private final Consumer<Boolean> onDetected;

  /**
   * Creates the handler for one connection.
   *
   * @param onDetected receives whether the connection uses TLS, before any data is forwarded
   */
  OptionalTlsHandler(Supplier<SSLEngine> tls, Consumer<Boolean> onDetected) {
    this.tls = tls;
    this.onDetected = onDetected;
  }

  static SslHandler handler(SSLEngine engine) {
    SslHandler handler = new SslHandler(engine);
    handler.setHandshakeTimeoutMillis(HANDSHAKE_TIMEOUT.toMillis());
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
      onDetected.accept(isTls);
      context.pipeline().remove(this);
    }
    context.fireChannelRead(message);
  }
}
