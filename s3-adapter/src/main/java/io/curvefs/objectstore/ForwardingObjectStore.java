package io.curvefs.objectstore;

import io.curvefs.objectstore.PrefixListing.Position;
import java.nio.ByteBuffer;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/**
 * Passes each request to another store, which it owns. A subclass overrides the requests that it
 * changes; one that changes reads must override both {@link #get} and {@link #tryGet}.
 */
public abstract class ForwardingObjectStore implements ObjectStore {
  protected final ObjectStore store;

  protected ForwardingObjectStore(ObjectStore store) {
    this.store = store;
  }

  @Override
  public CompletableFuture<Void> put(String key, List<ByteBuffer> body) {
    return store.put(key, body);
  }

  @Override
  public long uploadWindowBytes() {
    return store.uploadWindowBytes();
  }

  @Override
  public void get(String key, int objectLength, int offset, int length, List<ByteBuffer> into)
      throws ObjectStoreException {
    store.get(key, objectLength, offset, length, into);
  }

  @Override
  public boolean tryGet(String key, int objectLength, int offset, int length, List<ByteBuffer> into)
      throws ObjectStoreException {
    return store.tryGet(key, objectLength, offset, length, into);
  }

  @Override
  public void delete(Collection<String> keys) throws ObjectStoreException {
    store.delete(keys);
  }

  @Override
  public ListResponse requestListing(String prefix, Position from, int limit)
      throws ObjectStoreException {
    return store.requestListing(prefix, from, limit);
  }

  @Override
  public boolean keepsOldVersions(String prefix) {
    return store.keepsOldVersions(prefix);
  }

  @Override
  public Optional<String> findHarmfulRule(String prefix) throws ObjectStoreException {
    return store.findHarmfulRule(prefix);
  }

  @Override
  public ObjectStoreMetrics metrics() {
    return store.metrics();
  }

  @Override
  public void close() {
    store.close();
  }
}
