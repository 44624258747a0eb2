package io.curvefs.metaserver.server;

import io.curvefs.metaserver.gc.ObjectStoreProvider;
import io.curvefs.metaserver.membership.ClusterMap;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.TrackedObjectStore;
import io.curvefs.proto.FileSystem;
import io.curvefs.runtime.concurrent.RunningWork;
import java.io.IOException;

/**
 * Provides the stores for background work that takes its file systems from the map. A store starts
 * no put once the map has other settings for the bucket, and the work is then retried.
 */
record CurrentBuckets(ObjectStoreProvider stores, ClusterMap map, RunningWork running)
    implements ObjectStoreProvider {
  @Override
  public ObjectStore of(FileSystem fileSystem) throws IOException {
    return new TrackedObjectStore(stores.of(fileSystem), () -> beginPut(fileSystem));
  }

  private RunningWork.Work beginPut(FileSystem fileSystem) throws ObjectStoreException {
    RunningWork.Work put = running.begin(() -> map.hasBucketOf(fileSystem));
    if (!put.isCurrent()) {
      put.close();
      throw new ObjectStoreException(
          ObjectStoreException.Kind.UNREACHABLE, "the bucket's settings have changed");
    }
    return put;
  }
}
