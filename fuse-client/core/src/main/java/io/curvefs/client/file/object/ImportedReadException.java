package io.curvefs.client.file.object;

import io.curvefs.objectstore.ObjectStoreException;
import java.io.IOException;
import java.io.Serial;
import org.jspecify.annotations.Nullable;

/**
 * Thrown when a block of an imported slice cannot be read from its source, which the message names.
 */
public final class ImportedReadException extends IOException {
  @Serial private static final long serialVersionUID = 1;

  private final long slice;
  private final boolean isStale;

  ImportedReadException(long slice, boolean isStale, String message, ObjectStoreException cause) {
    super(message, cause);
    this.slice = slice;
    this.isStale = isStale;
  }

  /**
   * Returns a failure's message without the details of the source, for a user who may not be
   * allowed to access that source.
   */
  public static @Nullable String messageWithoutSource(Throwable failure) {
    for (Throwable one = failure; one != null; one = one.getCause()) {
      if (one instanceof ImportedReadException read) {
        return read.isStale
            ? "its object is gone or has changed since it was imported: run 'curvefs import' again"
            : "its object cannot be read from the source; after a read of the file, the mount's log has the reason";
      }
    }
    return failure.getMessage();
  }

  long slice() {
    return slice;
  }

  /** Whether the imported version of the object no longer exists. */
  boolean isStale() {
    return isStale;
  }
}
