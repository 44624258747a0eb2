package io.curvefs.cli.copy;

import io.curvefs.proto.CopyEntry;
import java.io.Closeable;
import java.io.IOException;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** The entries of a directory or an archive, one after the other. Not thread-safe. */
interface CopySource extends Closeable {
  /** A range of a file that holds data. */
  record Segment(long offset, int length) {}

  /** One file cannot be read. Unlike after any other failure, the source can continue. */
  final class UnreadableFileException extends IOException {
    private static final long serialVersionUID = 1;

    UnreadableFileException(String reason) {
      super(reason);
    }
  }

  /** Returns what the user should know about the entries read so far. Any thread may call it. */
  default List<String> notes() {
    return List.of();
  }

  /** Skips the rest of the current entry and returns the next one, or null at the end. */
  @Nullable CopyEntry next() throws IOException;

  /**
   * Reads the next data of the current entry into the start of the buffer. Only sparse entries have
   * gaps between segments.
   *
   * @param buffer of {@link io.curvefs.client.tree.copy.CopyStreamWriter#SEGMENT_BYTES_MAX} bytes
   * @return null once all data is read and known to be complete
   */
  @Nullable Segment read(byte[] buffer) throws IOException;
}
