package io.curvefs.hadoop;

import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import org.apache.hadoop.fs.FSExceptionMessages;
import org.apache.hadoop.fs.FSInputStream;
import org.apache.hadoop.fs.FileSystem;

/** An unbuffered reader. Only its positioned reads are thread-safe. */
final class CurvefsInputStream extends FSInputStream {
  /** Java keeps a direct buffer of the size of each thread's largest read. */
  private static final int READ_BYTES_MAX = 1 << 20;

  private final FileChannel channel;
  private final FileSystem.Statistics statistics;
  private long position;

  CurvefsInputStream(FileChannel channel, FileSystem.Statistics statistics) {
    this.channel = channel;
    this.statistics = statistics;
  }

  @Override
  public int read() throws IOException {
    byte[] one = new byte[1];
    return read(one, 0, 1) < 0 ? -1 : one[0] & 0xff;
  }

  @Override
  public int read(byte[] bytes, int offset, int length) throws IOException {
    int count = read(position, bytes, offset, length);
    position += Math.max(count, 0);
    return count;
  }

  @Override
  public int read(long at, byte[] bytes, int offset, int length) throws IOException {
    validatePositionedReadArgs(at, bytes, offset, length);
    ByteBuffer into = ByteBuffer.wrap(bytes, offset, Math.min(length, READ_BYTES_MAX));
    int count = DeferredInterrupt.during(() -> channel.read(into, at));
    statistics.incrementBytesRead(Math.max(count, 0));
    return count;
  }

  @Override
  public void seek(long to) throws IOException {
    if (to < 0) {
      throw new EOFException(FSExceptionMessages.NEGATIVE_SEEK);
    }
    position = to;
  }

  @Override
  public long getPos() {
    return position;
  }

  @Override
  public boolean seekToNewSource(long to) {
    return false;
  }

  @Override
  public int available() throws IOException {
    return (int)
        Math.max(
            0, Math.min(Integer.MAX_VALUE, DeferredInterrupt.during(channel::size) - position));
  }

  @Override
  public void close() throws IOException {
    channel.close();
  }
}
