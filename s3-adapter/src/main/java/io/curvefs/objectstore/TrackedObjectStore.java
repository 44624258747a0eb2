package io.curvefs.objectstore;

import io.curvefs.runtime.concurrent.RunningWork;
import io.curvefs.runtime.concurrent.RunningWork.Work;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;

/** Registers each put as running work, so that a change of the bucket's settings waits for it. */
public final class TrackedObjectStore extends ForwardingObjectStore {
  /** Registers one put, or rejects it. */
  @FunctionalInterface
  public interface Tracker {
    Work begin() throws ObjectStoreException;
  }

  private final Tracker tracker;

  public TrackedObjectStore(ObjectStore store, Tracker tracker) {
    super(store);
    this.tracker = tracker;
  }

  /** Tracks a store that queries its location for each attempt, so that it need reject no put. */
  public static ObjectStore following(
      ObjectStore store, Supplier<S3Location> location, RunningWork running) {
    return new TrackedObjectStore(
        store,
        () -> {
          S3Location before = location.get();
          return running.begin(() -> before.equals(location.get()));
        });
  }

  @Override
  public CompletableFuture<Void> put(String key, List<ByteBuffer> body) {
    Work work;
    try {
      work = tracker.begin();
    } catch (ObjectStoreException e) {
      return CompletableFuture.failedFuture(e);
    }
    try {
      CompletableFuture<Void> put = store.put(key, body);
      var unused = put.whenComplete((done, failure) -> work.close());
      return put;
    } catch (RuntimeException e) {
      work.close();
      throw e;
    }
  }

  @Override
  public void putAndWait(String key, List<ByteBuffer> body) throws ObjectStoreException {
    Work work = tracker.begin();
    try (work) {
      store.putAndWait(key, body);
    }
  }
}
