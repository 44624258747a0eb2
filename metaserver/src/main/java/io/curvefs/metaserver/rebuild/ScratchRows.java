package io.curvefs.metaserver.rebuild;

import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.WriteSet;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** Temporary sorted rows on disk, so that a repair's memory does not grow with the file system. */
final class ScratchRows {
  private static final int BATCH_ROWS = 1000;

  private final RowView rows;
  private final Consumer<WriteSet> writer;
  private WriteSet batch;
  private int batchRows;

  ScratchRows(RowView rows, Consumer<WriteSet> writer) {
    this.rows = rows;
    this.writer = writer;
    this.batch = new WriteSet(rows);
  }

  void put(byte[] key, byte[] value) {
    batch.put(key, value);
    if (++batchRows == BATCH_ROWS) {
      flush();
    }
  }

  byte @Nullable [] get(byte[] key) {
    return batch.get(key);
  }

  /** Returns a view of all rows that were put so far. */
  RowView view() {
    if (batchRows > 0) {
      flush();
    }
    return rows;
  }

  private void flush() {
    writer.accept(batch);
    batch = new WriteSet(rows);
    batchRows = 0;
  }
}
