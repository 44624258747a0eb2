package io.curvefs.runtime.rpc;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.InvalidProtocolBufferException;
import io.curvefs.proto.ErrorReply;
import io.curvefs.testing.FuzzTarget;
import io.netty.buffer.ByteBufUtil;
import io.netty.buffer.Unpooled;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.channel.embedded.EmbeddedChannel;
import io.netty.handler.codec.DecoderException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

/** The input is what a connection receives. */
class RpcFrameFuzzTest extends FuzzTarget {
  @Override
  protected List<byte[]> seeds() throws IOException {
    List<byte[]> seeds = new ArrayList<>();
    for (RpcMethod method : RpcMethod.values()) {
      seeds.add(
          encode(
              new RpcFrame(
                  1,
                  RpcFrame.Kind.REQUEST,
                  method,
                  1000,
                  method.requestParser().parseFrom(new byte[0]))));
      seeds.add(
          encode(
              new RpcFrame(
                  2, RpcFrame.Kind.REPLY, method, 0, method.replyParser().parseFrom(new byte[0]))));
      seeds.add(
          encode(
              new RpcFrame(
                  3,
                  RpcFrame.Kind.REFUSAL,
                  method,
                  0,
                  RpcErrors.toMessage(RpcErrors.overloaded()))));
    }
    return seeds;
  }

  private static byte[] encode(RpcFrame frame) {
    return ByteBufUtil.getBytes(frame.encode(Unpooled::buffer));
  }

  @Override
  protected boolean parse(byte[] input) throws IOException {
    boolean accepted = receive(input);
    if (!accepted && input.length >= Integer.BYTES) {
      receive(ByteBuffer.wrap(input).putInt(input.length - Integer.BYTES).array());
    }
    return accepted;
  }

  private static boolean receive(byte[] input) throws IOException {
    EmbeddedChannel channel = new EmbeddedChannel();
    List<Throwable> errors = new ArrayList<>();
    FrameCodec.installOnServer(channel, method -> {});
    channel
        .pipeline()
        .addLast(
            new ChannelInboundHandlerAdapter() {
              @Override
              public void exceptionCaught(ChannelHandlerContext context, Throwable cause) {
                errors.add(cause);
              }
            });
    channel.writeInbound(Unpooled.wrappedBuffer(input));
    boolean received = channel.finish();
    for (Throwable error : errors) {
      if (!(error instanceof DecoderException
          || error instanceof InvalidProtocolBufferException
          || error instanceof IllegalArgumentException)) {
        throw new AssertionError(error);
      }
    }
    for (RpcFrame frame = channel.readInbound(); frame != null; frame = channel.readInbound()) {
      if (frame.body() instanceof ErrorReply error) {
        assertThat(RpcErrors.toException(error).getMessage()).isNotNull();
      }
      RpcFrame again =
          RpcFrame.decode(frame.encode(Unpooled::buffer).skipBytes(Integer.BYTES), method -> {});
      assertThat(encode(again)).isEqualTo(encode(frame));
    }
    return received && errors.isEmpty();
  }

  @Test
  void a_frame_shorter_than_its_header_is_malformed() throws Exception {
    for (int length = 0; length < RpcFrame.HEADER_BYTES; length++) {
      assertThat(accepts(ByteBuffer.allocate(Integer.BYTES + length).putInt(length).array()))
          .isFalse();
    }
  }
}
