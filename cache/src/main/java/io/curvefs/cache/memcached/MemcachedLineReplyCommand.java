package io.curvefs.cache.memcached;

import com.google.code.yanf4j.buffer.IoBuffer;
import io.curvefs.cache.SliceBlockId;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import net.rubyeye.xmemcached.command.Command;
import net.rubyeye.xmemcached.command.CommandType;
import net.rubyeye.xmemcached.impl.MemcachedTCPSession;

/**
 * A request with a single-line response of any content. (xmemcached's own {@code set} copies the
 * value twice.) Several commands share a latch, which opens when all have their response; {@code
 * onBytes} is called when response data arrives.
 */
final class MemcachedLineReplyCommand extends Command {
  private final Runnable onBytes;
  private volatile String response = "";

  private MemcachedLineReplyCommand(
      String key, CommandType type, ByteBuffer request, CountDownLatch answered, Runnable onBytes) {
    super(key, type, answered);
    this.onBytes = onBytes;
    setIoBuffer(IoBuffer.wrap(request));
  }

  /** Creates a {@code set} of a part without expiry; the expected response is STORED. */
  static MemcachedLineReplyCommand set(
      MemcachedPartFormat format,
      SliceBlockId id,
      int part,
      List<ByteBuffer> content,
      CountDownLatch answered,
      Runnable onBytes) {
    String key = format.key(id, part);
    int bytes = format.valueBytes(id, part);
    byte[] line = ascii("set " + key + " 0 0 " + bytes + "\r\n");
    ByteBuffer request = ByteBuffer.allocate(line.length + bytes + 2).put(line);
    format.encode(request, id, part, content);
    request.put((byte) '\r').put((byte) '\n').flip();
    return new MemcachedLineReplyCommand(key, CommandType.SET, request, answered, onBytes);
  }

  /** Any other request about one key, without its last line end. */
  static MemcachedLineReplyCommand of(
      String key, String request, CountDownLatch answered, Runnable onBytes) {
    ByteBuffer bytes = ByteBuffer.wrap(ascii(request + "\r\n"));
    return new MemcachedLineReplyCommand(key, CommandType.TOUCH, bytes, answered, onBytes);
  }

  private static byte[] ascii(String text) {
    return text.getBytes(StandardCharsets.US_ASCII);
  }

  /** Returns the server's response; empty until it has arrived. */
  String response() {
    return response;
  }

  @Override
  public void encode() {
    // Done by the factories.
  }

  @Override
  public boolean decode(MemcachedTCPSession session, ByteBuffer buffer) {
    onBytes.run();
    String line = ResponseLineParser.next(buffer);
    if (line == null) {
      return false;
    }
    response = line;
    countDownLatch();
    return true;
  }
}
