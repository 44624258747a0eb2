package io.curvefs.runtime.rpc;

import io.curvefs.runtime.rpc.RpcFrame.MethodAuthorizer;
import io.netty.buffer.ByteBuf;
import io.netty.channel.Channel;
import io.netty.channel.ChannelDuplexHandler;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelOption;
import io.netty.channel.ChannelPromise;
import io.netty.handler.codec.CorruptedFrameException;
import io.netty.handler.codec.LengthFieldBasedFrameDecoder;
import io.netty.handler.flush.FlushConsolidationHandler;
import java.util.function.LongPredicate;

/** Turns bytes into {@link RpcFrame}s and back. One per connection. */
final class FrameCodec extends ChannelDuplexHandler {
  /**
   * Maximum number of flushes deferred while a connection is being read, so that many replies share
   * one system call.
   */
  private static final int FLUSHES_CONSOLIDATED = 256;

  private final MethodAuthorizer authorizer;
  private final LongPredicate isAwaited;

  private FrameCodec(MethodAuthorizer authorizer, LongPredicate isAwaited) {
    this.authorizer = authorizer;
    this.isAwaited = isAwaited;
  }

  /**
   * Replies whose id is not awaited are dropped unparsed, so that a client that has fallen behind
   * catches up.
   */
  static void installOnClient(Channel channel, LongPredicate isAwaited) {
    install(channel, new FrameCodec(method -> {}, isAwaited));
  }

  static void installOnServer(Channel channel, MethodAuthorizer authorizer) {
    channel.pipeline().addLast(new FlushConsolidationHandler(FLUSHES_CONSOLIDATED, true));
    install(channel, new FrameCodec(authorizer, id -> true));
  }

  private static void install(Channel channel, FrameCodec codec) {
    channel.config().setOption(ChannelOption.TCP_NODELAY, true);
    channel
        .pipeline()
        .addLast(new LengthFieldBasedFrameDecoder(RpcFrame.BYTES_MAX, 0, 4, 0, 4))
        .addLast(codec);
  }

  @Override
  public void channelRead(ChannelHandlerContext context, Object message) throws Exception {
    ByteBuf in = (ByteBuf) message;
    try {
      if (in.readableBytes() < RpcFrame.HEADER_BYTES) {
        throw new CorruptedFrameException("a frame is shorter than its header");
      }
      if (isAwaited.test(in.getLong(in.readerIndex()))) {
        context.fireChannelRead(RpcFrame.decode(in, authorizer));
      }
    } finally {
      in.release();
    }
  }

  @Override
  public void write(ChannelHandlerContext context, Object message, ChannelPromise promise) {
    // a ClientChannel writes frames that it has already encoded
    context.write(
        message instanceof RpcFrame frame ? frame.encode(context.alloc()::ioBuffer) : message,
        promise);
  }
}
