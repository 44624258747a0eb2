package io.curvefs.client.mount;

import io.curvefs.objectstore.S3Location;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ObjectStoreConfig;
import java.util.function.Supplier;

/**
 * Supplies the current location and credentials of a file system's bucket, both of which an admin
 * may change while it is mounted. Thread-safe.
 */
public final class BucketLocationSupplier implements Supplier<S3Location> {
  private record CachedLocation(ObjectStoreConfig config, S3Location location) {
    static CachedLocation of(ObjectStoreConfig config) {
      return new CachedLocation(config, S3Location.of(config));
    }
  }

  private final Supplier<FileSystem> fileSystem;
  private volatile CachedLocation known;

  /**
   * Creates the supplier.
   *
   * @param fileSystem supplies the latest description received from the metaservers
   */
  public BucketLocationSupplier(Supplier<FileSystem> fileSystem) {
    this.fileSystem = fileSystem;
    this.known = CachedLocation.of(fileSystem.get().getObjectStore());
  }

  @Override
  public S3Location get() {
    ObjectStoreConfig config = fileSystem.get().getObjectStore();
    CachedLocation last = known;
    if (!last.config.equals(config)) {
      last = CachedLocation.of(config);
      known = last;
    }
    return last.location;
  }
}
