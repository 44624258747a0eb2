package io.curvefs.client.mount;

import io.curvefs.objectstore.ForwardingObjectStore;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.ObjectStoreException;
import java.nio.ByteBuffer;
import java.util.List;

/**
 * Reads blocks from a site's replica first. Blocks are immutable, so a replica that lags can only
 * lack them. All other requests go to the primary bucket, which alone determines failures and the
 * metrics. Owns the primary, but not the replica. Thread-safe.
 */
final class ReplicaReadingObjectStore extends ForwardingObjectStore {
  private final SiteReplicaReader replica;

  ReplicaReadingObjectStore(ObjectStore primary, SiteReplicaReader replica) {
    super(primary);
    this.replica = replica;
  }

  @Override
  public void get(String key, int objectLength, int offset, int length, List<ByteBuffer> into)
      throws ObjectStoreException {
    if (!tryReplica(key, objectLength, offset, length, into)) {
      store.get(key, objectLength, offset, length, into);
    }
  }

  @Override
  public boolean tryGet(String key, int objectLength, int offset, int length, List<ByteBuffer> into)
      throws ObjectStoreException {
    return tryReplica(key, objectLength, offset, length, into)
        || store.tryGet(key, objectLength, offset, length, into);
  }

  /** A failed read has ended, and has moved no position, so the primary overwrites all of it. */
  private boolean tryReplica(
      String key, int objectLength, int offset, int length, List<ByteBuffer> into)
      throws ObjectStoreException {
    return ObjectKeys.parseBlock(key).isPresent()
        && replica.tryGet(key, objectLength, offset, length, into, metrics().outageSeconds() > 0);
  }
}
