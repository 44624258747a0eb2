package io.curvefs.objectstore;

import java.nio.ByteBuffer;
import java.util.List;

/** Whether an object can be used. A listing does not tell that; only a read does. */
public enum ObjectReadability {
  READABLE,
  MISSING,
  CORRUPT,
  ARCHIVED;

  /** Reads the first byte of a block. */
  public static ObjectReadability of(ObjectStore store, DataObjectKey block)
      throws ObjectStoreException {
    return of(store, block, ByteBuffer.allocate(1));
  }

  /**
   * Fills the buffer from the start of a block.
   *
   * @throws ObjectStoreException if the fault is not that of this object
   */
  public static ObjectReadability of(ObjectStore store, DataObjectKey block, ByteBuffer into)
      throws ObjectStoreException {
    try {
      store.get(ObjectKeys.block(block), block.blockLength(), 0, into.remaining(), List.of(into));
      return READABLE;
    } catch (ObjectStoreException e) {
      return switch (e.kind()) {
        case NOT_FOUND -> MISSING;
        case CORRUPT -> CORRUPT;
        case ARCHIVED -> ARCHIVED;
        case NO_SUCH_BUCKET,
            ACCESS_DENIED,
            UNREACHABLE,
            OVERLOADED,
            REJECTED,
            CHANGED,
            FULL,
            OVER_QUOTA ->
            throw e;
      };
    }
  }
}
