package io.curvefs.metaserver.store;

import java.io.Serial;
import java.nio.file.Path;
import org.rocksdb.RocksDBException;

/** Thrown when a store's disk fails or its files are damaged. The replica must stop. */
public final class RowStoreFailedException extends RuntimeException {
  @Serial private static final long serialVersionUID = 1;

  public RowStoreFailedException(Path directory, Throwable cause) {
    super("the store in " + directory + " failed: " + cause.getMessage(), cause);
  }

  /** Whether the store's files are damaged, as opposed to a disk that is full, for example. */
  public boolean isDamage() {
    return getCause() instanceof RocksDBException cause && RocksDbFiles.isDamage(cause);
  }
}
