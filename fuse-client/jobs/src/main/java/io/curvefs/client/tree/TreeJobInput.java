package io.curvefs.client.tree;

import com.google.protobuf.ByteString;
import io.curvefs.client.job.MemoryAllowance;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.TimeUnit;

/** The bytes that a command sends to its job. Thread-safe, with one reader. */
final class TreeJobInput extends InputStream {
  /** More would not make a job faster. Each message has at most 64 KiB. */
  private static final int MESSAGES_MAX = 64;

  private static final int INCLUDED_BYTES = 128 << 10;

  /** A job that waits for the budget takes a short input, so that its command goes on to poll. */
  private static final int WAITING_BYTES = 1 << 10;

  private static final int POLL_MILLIS = 100;

  private final TreeJobContext job;
  private final BlockingQueue<ByteString> messages = new ArrayBlockingQueue<>(MESSAGES_MAX);
  private final MemoryAllowance memory;
  private ByteBuffer current = ByteBuffer.allocate(0);
  private boolean ended;

  TreeJobInput(TreeJobContext job) {
    this.job = job;
    this.memory = job.reservation().allowance(INCLUDED_BYTES);
  }

  /**
   * Appends a message. An empty one ends the input.
   *
   * @return false if the buffer is full
   */
  synchronized boolean offer(ByteString message) {
    boolean isFull =
        messages.remainingCapacity() == 0
            || (!job.reservation().isAdmitted()
                && message.size() + messages.stream().mapToInt(ByteString::size).sum()
                    > WAITING_BYTES);
    return !isFull && memory.tryAdd(message.size()) && messages.add(message);
  }

  @Override
  public int read() throws IOException {
    return fill() ? Byte.toUnsignedInt(current.get()) : -1;
  }

  @Override
  public int read(byte[] into, int offset, int length) throws IOException {
    if (length == 0) {
      return 0;
    }
    if (!fill()) {
      return -1;
    }
    int count = Math.min(length, current.remaining());
    current.get(into, offset, count);
    return count;
  }

  @Override
  public int available() {
    ByteString next = messages.peek();
    return current.remaining() + (next == null ? 0 : next.size());
  }

  /** Waits for bytes, and returns false at the end of the input. */
  private boolean fill() throws IOException {
    while (!current.hasRemaining() && !ended) {
      job.checkCancelled();
      try {
        ByteString next = messages.poll(POLL_MILLIS, TimeUnit.MILLISECONDS);
        if (next != null) {
          memory.remove(next.size());
          current = next.asReadOnlyByteBuffer();
          ended = next.isEmpty();
        }
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw new ErrorCodeException(ErrorCode.EINTR);
      }
    }
    return !ended;
  }
}
