package io.curvefs.cache.memcached;

import com.google.code.yanf4j.buffer.IoBuffer;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.ScatteringByteChannel;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import net.rubyeye.xmemcached.command.Command;
import net.rubyeye.xmemcached.command.CommandType;
import net.rubyeye.xmemcached.exception.MemcachedDecodeException;
import net.rubyeye.xmemcached.impl.MemcachedTCPSession;
import org.jspecify.annotations.Nullable;

/**
 * A {@code get} of several parts that reads their data from the socket directly into the
 * destination. (xmemcached's own command allocates an array of whatever length the server
 * announces.) The connection's thread writes to the parts until {@link #abandon}.
 */
final class MemcachedGetPartsCommand extends Command {
  private static final int CRLF_BYTES = 2;

  private final Runnable onBytes;

  @GuardedBy("this")
  private final Map<String, MemcachedPartReceiver> parts = new HashMap<>();

  /** Bytes of the current value and its CRLF that have not been received yet. */
  @GuardedBy("this")
  private long valueBytesLeft;

  /** The part that receives the current value; null if the value is skipped. */
  @GuardedBy("this")
  private @Nullable MemcachedPartReceiver currentPart;

  /**
   * @param onBytes called whenever data is received
   */
  MemcachedGetPartsCommand(List<MemcachedPartReceiver> wanted, Runnable onBytes) {
    super(wanted.get(0).key(), CommandType.GET_MANY, new CountDownLatch(1));
    this.onBytes = onBytes;
    StringBuilder line = new StringBuilder("get");
    for (MemcachedPartReceiver part : wanted) {
      parts.put(part.key(), part);
      line.append(' ').append(part.key());
    }
    line.append("\r\n");
    setIoBuffer(IoBuffer.wrap(line.toString().getBytes(StandardCharsets.US_ASCII)));
  }

  @Override
  public void encode() {
    // Done by the constructor.
  }

  /** Stops writing to the parts; any remaining response data is skipped. */
  synchronized void abandon() {
    parts.clear();
    currentPart = null;
  }

  /**
   * Reads once from a non-blocking channel: the rest of the current value into its part, and what
   * follows into {@code buffer}. All earlier data must have been passed to {@link #decode}, which
   * leaves none in the buffer while a value is incomplete.
   *
   * @return the number of bytes read, or -1 at the end of the stream
   */
  synchronized long read(ScatteringByteChannel channel, ByteBuffer buffer) throws IOException {
    if (currentPart == null) {
      return channel.read(buffer);
    }
    List<ByteBuffer> targets = new ArrayList<>(currentPart.unfilled());
    targets.add(buffer);
    int start = buffer.position();
    long count = channel.read(targets.toArray(ByteBuffer[]::new));
    if (count > 0) {
      onBytes.run();
      valueBytesLeft -= count - (buffer.position() - start);
    }
    return count;
  }

  @Override
  public synchronized boolean decode(MemcachedTCPSession session, ByteBuffer buffer) {
    onBytes.run();
    while (skipOrTakeValue(buffer)) {
      String line = ResponseLineParser.next(buffer);
      if (line == null) {
        return false;
      }
      if (line.equals("END")) {
        countDownLatch();
        return true;
      }
      if (!line.startsWith("VALUE ")) {
        return decodeError(line);
      }
      beginValue(line);
    }
    return false;
  }

  /** Consumes data of the current value; returns whether the value is complete. */
  @GuardedBy("this")
  private boolean skipOrTakeValue(ByteBuffer buffer) {
    int count = (int) Math.min(valueBytesLeft, buffer.remaining());
    int contentCount = (int) Math.min(Math.max(0, valueBytesLeft - CRLF_BYTES), count);
    if (currentPart != null) {
      currentPart.receive(buffer.slice(buffer.position(), contentCount));
    }
    buffer.position(buffer.position() + count);
    valueBytesLeft -= count;
    return valueBytesLeft == 0;
  }

  /** Parses {@code VALUE <key> <flags> <bytes>}. */
  @GuardedBy("this")
  private void beginValue(String line) {
    String[] words = line.split(" ", -1);
    long bytes;
    try {
      bytes = Integer.toUnsignedLong(Integer.parseUnsignedInt(words[words.length - 1]));
    } catch (NumberFormatException e) {
      throw new MemcachedDecodeException("invalid memcached response: " + line, e);
    }
    MemcachedPartReceiver part = parts.get(words[1]);
    currentPart = part != null && part.begin(bytes) ? part : null;
    valueBytesLeft = bytes + CRLF_BYTES;
  }
}
