package io.curvefs.client.file.writeback.journal;

import static java.nio.file.StandardOpenOption.READ;
import static java.nio.file.StandardOpenOption.WRITE;

import io.curvefs.client.file.writeback.journal.JournalSegmentFile.ChannelOpener;
import io.curvefs.runtime.io.LocalFiles;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Reads and writes large, aligned ranges of a segment with O_DIRECT. Going through the page cache
 * would cost a copy and a new page for each page of data, and would evict cached datasets. Reads
 * are thread-safe.
 *
 * <p>If a transfer is too small, is not aligned or fails, this class reports that it has
 * transferred nothing. The caller then uses buffered I/O, which either works or reports the disk's
 * error.
 */
final class DirectSegmentIo implements Closeable {
  private static final int ALIGNMENT = JournalFormat.ALIGNMENT;

  /** Aligned memory for the frames between the blocks of one write. */
  private static final ThreadLocal<ByteBuffer> FRAMES =
      ThreadLocal.withInitial(() -> ByteBuffer.allocateDirect(256 << 10).alignedSlice(ALIGNMENT));

  private final ChannelOpener opener;

  /** Null if the segment is not written, or its file system refuses O_DIRECT. */
  private final @Nullable FileChannel writing;

  DirectSegmentIo(ChannelOpener opener, boolean writable) {
    this.opener = opener;
    this.writing = writable ? tryOpenForWriting(opener) : null;
  }

  private static @Nullable FileChannel tryOpenForWriting(ChannelOpener opener) {
    try {
      return opener.open(WRITE, LocalFiles.DIRECT);
    } catch (IOException | UnsupportedOperationException e) {
      return null;
    }
  }

  /**
   * Writes leading buffers in one call, so that the kernel keeps many requests in flight.
   *
   * @return how many buffers were written; their positions are unchanged
   */
  int write(long offset, List<ByteBuffer> buffers) {
    if (writing == null) {
      return 0;
    }
    ByteBuffer[] views = alignedPrefix(offset, buffers, FRAMES.get().clear());
    try {
      writing.position(offset);
      for (long left = remaining(views); left > 0; ) {
        left -= writing.write(views);
      }
      return views.length;
    } catch (IOException e) {
      return 0;
    }
  }

  /**
   * Fills leading buffers.
   *
   * @return how many buffers were filled; their positions are unchanged
   */
  int read(long offset, List<ByteBuffer> buffers) {
    ByteBuffer[] views = alignedPrefix(offset, buffers, ByteBuffer.allocate(0));
    if (views.length == 0) {
      return 0;
    }
    // A scattering read uses the channel's position, so readers cannot share a channel.
    try (FileChannel channel = opener.open(READ, LocalFiles.DIRECT)) {
      long wanted = remaining(views);
      return channel.position(offset).read(views) == wanted ? views.length : 0;
    } catch (IOException | UnsupportedOperationException e) {
      return 0;
    }
  }

  /**
   * Returns aligned views of the leading buffers whose sizes are multiples of the alignment. The
   * result is empty if together they are too small for O_DIRECT to be worthwhile.
   *
   * @param scratch receives copies of the buffers that are not in aligned memory
   */
  private static ByteBuffer[] alignedPrefix(
      long offset, List<ByteBuffer> buffers, ByteBuffer scratch) {
    List<ByteBuffer> views = new ArrayList<>();
    for (ByteBuffer buffer : buffers) {
      int bytes = buffer.remaining();
      if (offset % ALIGNMENT != 0 || bytes == 0 || bytes % ALIGNMENT != 0) {
        break;
      } else if (buffer.isDirect() && buffer.alignmentOffset(buffer.position(), ALIGNMENT) == 0) {
        views.add(buffer.slice());
      } else if (bytes <= scratch.remaining()) {
        views.add(scratch.slice(scratch.position(), bytes));
        scratch.put(buffer.duplicate());
      } else {
        break;
      }
    }
    ByteBuffer[] all = views.toArray(ByteBuffer[]::new);
    return remaining(all) >= JournalFormat.ALIGNED_BYTES_MIN ? all : new ByteBuffer[0];
  }

  private static long remaining(ByteBuffer[] buffers) {
    return Arrays.stream(buffers).mapToLong(ByteBuffer::remaining).sum();
  }

  @Override
  public void close() throws IOException {
    if (writing != null) {
      writing.close();
    }
  }
}
