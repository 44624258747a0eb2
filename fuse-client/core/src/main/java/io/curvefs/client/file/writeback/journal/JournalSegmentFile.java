package io.curvefs.client.file.writeback.journal;

import static java.nio.file.StandardOpenOption.READ;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedByInterruptException;
import java.nio.channels.ClosedChannelException;
import java.nio.channels.FileChannel;
import java.nio.file.OpenOption;
import java.util.ArrayList;
import java.util.List;

/**
 * A journal segment stored in a file. Interrupting a reading thread closes its channel for all
 * users, so reads use a separate channel, which the next reader reopens.
 */
final class JournalSegmentFile implements JournalSegmentStore.Segment {
  private final FileChannel channel;
  private final ChannelOpener opener;
  private final DirectSegmentIo direct;

  @GuardedBy("this")
  private FileChannel reading;

  @GuardedBy("this")
  private boolean closed;

  /** Opens the file, if it still exists. */
  @FunctionalInterface
  interface ChannelOpener {
    FileChannel open(OpenOption... how) throws IOException;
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
    this.direct = new DirectSegmentIo(opener, reading != channel);
  }

  @Override
  public long size() throws IOException {
    return channel.size();
  }

  @Override
  public void append(List<ByteBuffer> buffers) throws IOException {
    long at = channel.size();
    for (int next = 0; next < buffers.size(); ) {
      List<ByteBuffer> rest = buffers.subList(next, buffers.size());
      int count = direct.write(at, rest);
      if (count == 0) {
        count = writeBuffered(at, rest);
      }
      at += consume(rest.subList(0, count));
      next += count;
    }
  }

  /** Writes leading buffers until the offset becomes aligned, and returns their number. */
  private int writeBuffered(long offset, List<ByteBuffer> buffers) throws IOException {
    List<ByteBuffer> views = new ArrayList<>();
    long end = offset;
    for (ByteBuffer buffer : buffers) {
      views.add(buffer.duplicate());
      end += buffer.remaining();
      if (end % JournalFormat.ALIGNMENT == 0 && buffer.remaining() % JournalFormat.ALIGNMENT != 0) {
        break;
      }
    }
    ByteBuffer[] all = views.toArray(ByteBuffer[]::new);
    channel.position(offset);
    for (long left = end - offset; left > 0; ) {
      left -= channel.write(all);
    }
    return all.length;
  }

  /** Advances the buffers to their limits, and returns the number of bytes. */
  private static long consume(List<ByteBuffer> buffers) {
    long bytes = buffers.stream().mapToLong(ByteBuffer::remaining).sum();
    buffers.forEach(buffer -> buffer.position(buffer.limit()));
    return bytes;
  }

  @Override
  public void force() throws IOException {
    channel.force(false);
  }

  /**
   * Closes the channels for writing. The channel for reading stays open, so that the blocks can
   * still be uploaded if the segment's file is deleted.
   */
  @Override
  public void seal() throws IOException {
    try (direct) {
      channel.close();
    }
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

  @Override
  public void read(long offset, List<ByteBuffer> into) throws IOException {
    requireOpen();
    int count = direct.read(offset, into);
    long at = offset + consume(into.subList(0, count));
    JournalSegmentStore.Segment.super.read(at, into.subList(count, into.size()));
  }

  private synchronized FileChannel reading() throws IOException {
    requireOpen();
    if (!reading.isOpen()) {
      reading = opener.open(READ);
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
    try (direct) {
      channel.close();
    } finally {
      reading.close();
    }
  }
}
