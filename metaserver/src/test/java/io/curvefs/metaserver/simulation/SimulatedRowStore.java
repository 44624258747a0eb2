package io.curvefs.metaserver.simulation;

import io.curvefs.metaserver.store.RowSnapshot;
import io.curvefs.metaserver.store.RowStoreClosedException;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.WriteSet;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** The current rows of one running replica. */
final class SimulatedRowStore implements RowView {
  private Checkpoint current;
  private int restores;
  private boolean isClosed;

  SimulatedRowStore(Checkpoint initial) {
    current = initial;
  }

  Checkpoint checkpoint() {
    return current;
  }

  void write(long index, WriteSet changes) {
    current = new Checkpoint(index, current.rows().with(changes));
  }

  /** Replaces all rows, which makes open snapshots unreadable. */
  void restore(Checkpoint checkpoint) {
    current = checkpoint;
    restores++;
  }

  void close() {
    isClosed = true;
  }

  private ImmutableRows rows() {
    if (isClosed) {
      throw new RowStoreClosedException("the store is closed");
    }
    return current.rows();
  }

  @Override
  public byte @Nullable [] get(byte[] key) {
    return rows().get(key);
  }

  @Override
  public List<Row> scan(byte[] prefix, byte @Nullable [] after, int limit) {
    return rows().scan(prefix, after, limit);
  }

  @Override
  public @Nullable Row lower(byte[] prefix, byte[] key) {
    return rows().lower(prefix, key);
  }

  RowSnapshot snapshot() {
    return new Snapshot();
  }

  private final class Snapshot implements RowSnapshot {
    private final ImmutableRows frozen = rows();
    private final int restoresBefore = restores;
    private boolean isReleased;

    @Override
    public boolean isReadable() {
      return !isClosed && restores == restoresBefore;
    }

    private ImmutableRows frozen() {
      if (isReleased) {
        throw new AssertionError("a closed row snapshot was read, which would crash RocksDB");
      }
      if (!isReadable()) {
        throw new RowStoreClosedException("the store was closed or restored");
      }
      return frozen;
    }

    @Override
    public byte @Nullable [] get(byte[] key) {
      return frozen().get(key);
    }

    @Override
    public List<Row> scan(byte[] prefix, byte @Nullable [] after, int limit, long bytesMax) {
      return frozen().scan(prefix, after, limit, bytesMax);
    }

    @Override
    public @Nullable Row lower(byte[] prefix, byte[] key) {
      return frozen().lower(prefix, key);
    }

    @Override
    public void close() {
      isReleased = true;
    }
  }
}
