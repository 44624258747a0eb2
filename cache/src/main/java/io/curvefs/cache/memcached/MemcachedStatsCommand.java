package io.curvefs.cache.memcached;

import com.google.code.yanf4j.buffer.IoBuffer;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import net.rubyeye.xmemcached.command.Command;
import net.rubyeye.xmemcached.command.CommandType;
import net.rubyeye.xmemcached.exception.MemcachedDecodeException;
import net.rubyeye.xmemcached.impl.MemcachedTCPSession;

/**
 * A {@code stats} request. Unlike xmemcached's own it has no fixed timeout, so it can wait behind
 * large transfers on the same connection.
 */
final class MemcachedStatsCommand extends Command {
  private static final int VALUES_MAX = 4096;

  private final Runnable onBytes;
  private final Map<String, String> values = new ConcurrentHashMap<>();

  /**
   * @param request such as {@code stats slabs}
   * @param onBytes called whenever data has arrived
   */
  MemcachedStatsCommand(String request, CountDownLatch answered, Runnable onBytes) {
    super(request, CommandType.STATS, answered);
    this.onBytes = onBytes;
    setIoBuffer(IoBuffer.wrap((request + "\r\n").getBytes(StandardCharsets.US_ASCII)));
  }

  /** Complete once the latch is open. */
  Map<String, String> values() {
    return values;
  }

  @Override
  public void encode() {
    // Done by the constructor.
  }

  @Override
  public boolean decode(MemcachedTCPSession session, ByteBuffer buffer) {
    onBytes.run();
    for (String line = ResponseLineParser.next(buffer);
        line != null;
        line = ResponseLineParser.next(buffer)) {
      if (!line.startsWith("STAT ")) { // END, or an error, which leaves the values empty
        countDownLatch();
        return true;
      }
      if (values.size() == VALUES_MAX) {
        throw new MemcachedDecodeException("invalid memcached response: too many statistics");
      }
      String[] words = line.split(" ", 3);
      if (words.length == 3) {
        values.put(words[1], words[2]);
      }
    }
    return false;
  }
}
