package io.curvefs.metaserver.gc;

import io.curvefs.objectstore.ObjectStore;
import io.curvefs.proto.FileSystem;
import java.io.IOException;

/**
 * Provides the object store of each file system. Thread-safe. The provider owns the stores, so
 * callers must not close them.
 */
@FunctionalInterface
public interface ObjectStoreProvider {
  ObjectStore of(FileSystem fileSystem) throws IOException;
}
