package io.curvefs.simulation;

import io.curvefs.objectstore.ForwardingObjectStore;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.runtime.simulation.SimulatedProcess;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.function.Supplier;

/** Delays each PUT inside its process, so that a crash in the meantime prevents it. */
public final class SlowUplink extends ForwardingObjectStore {
  private final SimulatedProcess process;
  private final Supplier<Duration> delays;

  public SlowUplink(ObjectStore store, SimulatedProcess process, Supplier<Duration> delays) {
    super(store);
    this.process = process;
    this.delays = delays;
  }

  @Override
  public CompletableFuture<Void> put(String key, List<ByteBuffer> body) {
    CompletableFuture<Void> done = new CompletableFuture<>();
    process.after(delays.get()).execute(() -> send(key, body, done));
    return done;
  }

  private void send(String key, List<ByteBuffer> body, CompletableFuture<Void> done) {
    store
        .put(key, body)
        .whenComplete(
            (ignored, failure) -> {
              if (failure == null) {
                done.complete(null);
              } else {
                done.completeExceptionally(failure);
              }
            });
  }

  @Override
  public void putAndWait(String key, List<ByteBuffer> body) throws ObjectStoreException {
    try {
      process.await(put(key, body));
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw ObjectStoreException.interrupted("waiting for the store", e);
    } catch (ExecutionException e) {
      throw (ObjectStoreException) e.getCause();
    }
  }
}
