package io.curvefs.client.file.writeback.journal;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedByInterruptException;
import java.nio.channels.ClosedChannelException;
import java.nio.channels.FileChannel;
import java.util.List;

/**
 * A journal segment stored in a file. Interrupting a reading thread closes its channel for all
 * users, so reads use a separate channel, which the next reader reopens.
 */
final class JournalSegmentFile implements JournalSegmentStore.Segment {
  private final FileChannel channel;
  private final ChannelOpener opener;

  @GuardedBy("this")
  private FileChannel reading;

  @GuardedBy("this")
  private boolean closed;

  /** Opens the file for reading, if it still exists. */
  @FunctionalInterface
  interface ChannelOpener {
    FileChannel open() throws IOException;
  }

  /**
   * Creates a segment that owns both channels.
   *
   * @param channel the channel for writing
   * @param reading the channel for reading; must be a separate one if the segment will still be
   *     written
   */
  JournalSegmentFile(FileChannel channel, FileChannel reading, ChannelOpener opener) {
    this.channel = channel;
    this.reading = reading;
    this.opener = opener;
  }

  @Override
  public long size() throws IOException {
    return channel.size();
  }

  @Override
  public void append(List<ByteBuffer> buffers) throws IOException {
    ByteBuffer[] all = buffers.toArray(ByteBuffer[]::new);
    long left = buffers.stream().mapToLong(ByteBuffer::remaining).sum();
    channel.position(channel.size());
    while (left > 0) {
      left -= channel.write(all);
    }
  }

  @Override
  public void force() throws IOException {
    channel.force(false);
  }

  @Override
  public void truncate(long size) throws IOException {
    channel.truncate(size);
    channel.force(true);
  }

  @Override
  public void read(long offset, ByteBuffer dst) throws IOException {
    long origin = offset - dst.position();
    while (dst.hasRemaining()) {
      try {
        int count = reading().read(dst, origin + dst.position());
        if (count < 0) {
          throw new EOFException("the segment ends at " + (origin + dst.position()));
        }
      } catch (ClosedByInterruptException e) {
        throw e;
      } catch (ClosedChannelException e) {
        requireOpen(); // another reader was interrupted
      }
    }
  }

  private synchronized FileChannel reading() throws IOException {
    requireOpen();
    if (!reading.isOpen()) {
      reading = opener.open();
    }
    return reading;
  }

  private synchronized void requireOpen() throws ClosedChannelException {
    if (closed) {
      throw new ClosedChannelException();
    }
  }

  @Override
  public synchronized void close() throws IOException {
    closed = true;
    try {
      channel.close();
    } finally {
      reading.close();
    }
  }
}
