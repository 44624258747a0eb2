package io.curvefs.client.file.cached;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import io.curvefs.client.file.ReadPatternTracker;
import io.curvefs.id.InodeId;
import io.curvefs.slice.ChunkLayout;
import java.nio.ByteBuffer;

/**
 * Recognizes the files of a mount from which readers pick parts, such as Parquet, Arrow and ORC:
 * their readers begin with the index at the end. Passes the length of the runs in one such file on
 * to the next, since a file may have too few row groups to learn from. Thread-safe.
 *
 * <p>A file is remembered after its close, because readers open it once for the footer and again
 * for the columns.
 */
final class ColumnarFiles {
  /** A first read this close to the end is that of a footer. */
  private static final long FOOTER_BYTES_MAX = 1 << 20;

  /** Read-ahead can waste little in a shorter file. */
  private static final long FILE_BYTES_MIN = 2L * ChunkLayout.BLOCK_BYTES;

  /** The last record of a zip archive without a comment, and its first bytes. */
  private static final int ZIP_END_BYTES = 22;

  private static final ByteBuffer ZIP_END_SIGNATURE = ByteBuffer.wrap(new byte[] {'P', 'K', 5, 6});

  private static final int FILES_MAX = 65_536;

  /** Whether each file that was first read at its end is columnar. */
  private final Cache<InodeId, Boolean> known =
      Caffeine.newBuilder().maximumSize(FILES_MAX).executor(Runnable::run).build();

  private volatile long runBytes;

  void onOpen(InodeId inode, ReadPatternTracker stream) {
    if (Boolean.TRUE.equals(known.getIfPresent(inode))) {
      stream.expectColumns(runBytes);
    }
  }

  void beforeRead(InodeId inode, ReadPatternTracker stream, long offset, long fileLength) {
    if (fileLength >= FILE_BYTES_MIN
        && fileLength - offset <= FOOTER_BYTES_MAX
        && !stream.hasReads()) {
      known.asMap().putIfAbsent(inode, true);
      onOpen(inode, stream);
    }
  }

  /**
   * Exempts a zip archive, such as a PyTorch checkpoint. Its index is at the end too, but its
   * readers usually want all members, and in another order than the file's.
   *
   * @param data has the last {@code length} bytes of the file before its position
   */
  void onEndRead(InodeId inode, ReadPatternTracker stream, ByteBuffer data, int length) {
    if (length >= ZIP_END_BYTES
        && data.slice(data.position() - ZIP_END_BYTES, ZIP_END_SIGNATURE.capacity())
            .equals(ZIP_END_SIGNATURE)) {
      known.asMap().replace(inode, false);
      stream.expectNoColumns();
    }
  }

  void onClose(ReadPatternTracker stream) {
    long bytes = stream.columnRunBytes();
    if (bytes > 0) {
      runBytes = bytes;
    }
  }
}
