package io.curvefs.metaserver.store;

import java.io.Serial;
import java.nio.file.Path;

/** Thrown when a store's disk fails or its files are damaged. The replica must stop. */
public final class RowStoreFailedException extends RuntimeException {
  @Serial private static final long serialVersionUID = 1;

  public RowStoreFailedException(Path directory, Throwable cause) {
    super("the store in " + directory + " failed: " + cause.getMessage(), cause);
  }
}
