package io.curvefs.metaserver.coordinator.filesystem;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ObjectStoreConfig;
import java.io.IOException;

/** Computes and verifies a new bucket configuration; fails if it is unusable. */
@FunctionalInterface
interface ObjectStoreUpdate {
  ObjectStoreConfig of(FileSystem fileSystem) throws IOException;

  /** Runs the update, and reports any failure as {@link ErrorCode#BAD_OBJECT_STORE}. */
  static ObjectStoreConfig checked(ObjectStoreUpdate next, FileSystem fileSystem)
      throws ErrorCodeException {
    try {
      return next.of(fileSystem);
    } catch (IOException e) {
      throw new ErrorCodeException(ErrorCode.BAD_OBJECT_STORE, String.valueOf(e.getMessage()));
    }
  }
}
