package io.curvefs.runtime.rpc;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.CodedOutputStream;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.MessageLite;
import com.google.protobuf.Parser;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.ErrorReply;
import io.netty.buffer.ByteBuf;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.function.IntFunction;

/**
 * One message on the wire: {@code length u32 | id u64 | kind u8 | method u8 | timeout millis u32 |
 * protobuf}. The length excludes its own field.
 *
 * @param id matches a reply to its request within one connection. Its upper 16 bits are the
 *     caller's {@link ProtocolVersion}
 * @param timeoutMillis the caller's timeout; requests only
 */
record RpcFrame(long id, Kind kind, RpcMethod method, int timeoutMillis, MessageLite body) {
  enum Kind {
    REQUEST(0),
    REPLY(1),
    REFUSAL(2);

    private final int number;

    Kind(int number) {
      this.number = number;
    }

    static Kind ofNumber(int number) {
      return switch (number) {
        case 0 -> REQUEST;
        case 1 -> REPLY;
        case 2 -> REFUSAL;
        default -> throw new IllegalArgumentException("unknown frame kind " + number);
      };
    }
  }

  /** Longer frames are rejected. No legitimate message comes close to this size. */
  static final int BYTES_MAX = 32 << 20;

  static final int HEADER_BYTES = 8 + 1 + 1 + 4;

  private static final int PROTOCOL_SHIFT = 48;

  /** The id of a connection's first request. */
  static final long FIRST_ID = (long) ProtocolVersion.CURRENT << PROTOCOL_SHIFT;

  int protocol() {
    return (int) (id >>> PROTOCOL_SHIFT);
  }

  /** Encodes the frame into a buffer that the allocator returns for its size. */
  ByteBuf encode(IntFunction<ByteBuf> allocator) {
    int bodyBytes = body.getSerializedSize();
    ByteBuf out = allocator.apply(4 + HEADER_BYTES + bodyBytes).clear();
    out.writeInt(HEADER_BYTES + bodyBytes);
    out.writeLong(id);
    out.writeByte(kind.number);
    out.writeByte(method.number());
    out.writeInt(timeoutMillis);
    try {
      CodedOutputStream coded =
          CodedOutputStream.newInstance(out.nioBuffer(out.writerIndex(), bodyBytes));
      body.writeTo(coded);
      coded.flush();
    } catch (IOException e) {
      out.release();
      // cannot happen: the buffer was sized from the same message
      throw new UncheckedIOException(e);
    }
    out.writerIndex(out.writerIndex() + bodyBytes);
    return out;
  }

  /** Authorizes a method before the frame's body is parsed. */
  @FunctionalInterface
  interface MethodAuthorizer {
    void authorize(RpcMethod method) throws ErrorCodeException;
  }

  /**
   * Decodes a frame whose length field has been stripped. If its method is not authorized, returns
   * an error frame whose body is the reason.
   */
  static RpcFrame decode(ByteBuf in, MethodAuthorizer authorizer)
      throws InvalidProtocolBufferException {
    long id = in.readLong();
    Kind kind = Kind.ofNumber(in.readByte());
    RpcMethod method = RpcMethod.ofNumber(in.readByte());
    int timeoutMillis = in.readInt();
    try {
      authorizer.authorize(method);
    } catch (ErrorCodeException e) {
      return new RpcFrame(id, Kind.REFUSAL, method, 0, RpcErrors.toMessage(e));
    }
    Parser<? extends MessageLite> parser =
        switch (kind) {
          case REQUEST -> method.requestParser();
          case REPLY -> method.replyParser();
          case REFUSAL -> ErrorReply.parser();
        };
    MessageLite body = parser.parseFrom(CodedInputStream.newInstance(in.nioBuffer()));
    return new RpcFrame(id, kind, method, timeoutMillis, body);
  }
}
