package io.curvefs.client.file.object;

import io.curvefs.objectstore.ObjectStoreException;
import java.io.IOException;
import java.io.Serial;

/** Thrown when a block of an imported slice cannot be read from its source. */
final class ImportedReadException extends IOException {
  @Serial private static final long serialVersionUID = 1;

  private final long slice;
  private final boolean isStale;

  ImportedReadException(long slice, boolean isStale, String message, ObjectStoreException cause) {
    super(message, cause);
    this.slice = slice;
    this.isStale = isStale;
  }

  long slice() {
    return slice;
  }

  /** Whether the imported version of the object no longer exists. */
  boolean isStale() {
    return isStale;
  }
}
