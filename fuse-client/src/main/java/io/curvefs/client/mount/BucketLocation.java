package io.curvefs.client.mount;

import io.curvefs.objectstore.S3Location;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ObjectStoreConfig;
import java.util.function.Supplier;

/**
 * Where a file system's bucket is now, and with which keys: an admin may change both while it is
 * mounted. Thread-safe.
 */
final class BucketLocation implements Supplier<S3Location> {
  private record Known(ObjectStoreConfig config, S3Location location) {
    static Known of(ObjectStoreConfig config) {
      return new Known(config, S3Location.of(config));
    }
  }

  private final Supplier<FileSystem> fileSystem;
  private volatile Known known;

  /**
   * @param fileSystem as the metaservers have last told of it
   */
  BucketLocation(Supplier<FileSystem> fileSystem) {
    this.fileSystem = fileSystem;
    this.known = Known.of(fileSystem.get().getObjectStore());
  }

  @Override
  public S3Location get() {
    ObjectStoreConfig config = fileSystem.get().getObjectStore();
    Known last = known;
    if (!last.config.equals(config)) {
      last = Known.of(config);
      known = last;
    }
    return last.location;
  }
}
