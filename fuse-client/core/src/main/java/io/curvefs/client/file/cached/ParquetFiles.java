package io.curvefs.client.file.cached;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import io.curvefs.client.file.ReadPatternTracker;
import io.curvefs.id.InodeId;
import io.curvefs.slice.ChunkLayout;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Set;

/**
 * Recognizes the Parquet files of a mount when their footers are read, and passes the length of the
 * runs in one file on to the next, since a file may have too few row groups to learn from.
 * Thread-safe.
 *
 * <p>A file is remembered after its close, because readers open it once for the footer and again
 * for the columns.
 */
final class ParquetFiles {
  /** The last bytes of a file with a plain or an encrypted footer. */
  private static final Set<ByteBuffer> MAGIC =
      Set.of(StandardCharsets.US_ASCII.encode("PAR1"), StandardCharsets.US_ASCII.encode("PARE"));

  private static final int MAGIC_BYTES = 4;

  /** Read-ahead can waste little in a shorter file. */
  private static final long FILE_BYTES_MIN = 2L * ChunkLayout.BLOCK_BYTES;

  private static final int FILES_MAX = 65_536;

  private final Cache<InodeId, Boolean> known =
      Caffeine.newBuilder().maximumSize(FILES_MAX).executor(Runnable::run).build();

  private volatile long runBytes;

  void onOpen(InodeId inode, ReadPatternTracker stream) {
    if (known.getIfPresent(inode) != null) {
      stream.expectColumns(runBytes);
    }
  }

  /**
   * Inspects a read that reached the end of its file.
   *
   * @param data has the last byte of the file before its position
   */
  void onEndRead(
      InodeId inode, ReadPatternTracker stream, ByteBuffer data, int length, long fileLength) {
    if (fileLength >= FILE_BYTES_MIN
        && length >= MAGIC_BYTES
        && MAGIC.contains(data.slice(data.position() - MAGIC_BYTES, MAGIC_BYTES))) {
      known.put(inode, true);
      stream.expectColumns(runBytes);
    }
  }

  void onClose(ReadPatternTracker stream) {
    long bytes = stream.columnRunBytes();
    if (bytes > 0) {
      runBytes = bytes;
    }
  }
}
