package io.curvefs.metaserver.store;

import java.nio.ByteBuffer;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** A point-in-time snapshot of all rows of a replica. Thread-safe. */
public interface RowSnapshot extends RowView, AutoCloseable {
  /**
   * Returns false once the replica's store has been closed or restored. Reads then throw {@link
   * RowStoreClosedException}.
   */
  boolean isReadable();

  /** Returns the index of the last log entry whose effects are in these rows, or 0. */
  default long appliedIndex() {
    byte[] stored = get(RowKeys.appliedIndex());
    return stored == null ? 0 : ByteBuffer.wrap(stored).getLong();
  }

  @Override
  default List<Row> scan(byte[] prefix, byte @Nullable [] after, int limit) {
    return scan(prefix, after, limit, Long.MAX_VALUE);
  }

  /** Also ends with the row whose key and value bring the total to {@code bytesMax}. */
  List<Row> scan(byte[] prefix, byte @Nullable [] after, int limit, long bytesMax);

  @Override
  void close();
}
