package io.curvefs.simulation;

import io.curvefs.objectstore.ListResponse;
import io.curvefs.objectstore.ObjectListPage;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.PrefixListing.Position;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * One process's client of a {@link SimulatedBucket}. A request that has been sent takes effect even
 * if the process is suspended or killed.
 */
final class SimulatedObjectStore implements ObjectStore {
  private static final int EMPTY_PAGES_MAX = 3;

  private static final Duration LATENCY_MIN = Duration.ofMillis(1);
  private static final Duration LATENCY_MAX = Duration.ofMillis(50);
  private static final Duration SLOW_LATENCY_MAX = Duration.ofSeconds(4);

  private final SimulatedBucket bucket;
  private final SimulatedProcess process;
  private final Function<String, Duration> backdating;
  private final Simulation simulation;
  private final ObjectStoreMetrics metrics = new ObjectStoreMetrics();
  private boolean isClosed;

  SimulatedObjectStore(
      SimulatedBucket bucket, SimulatedProcess process, Function<String, Duration> backdating) {
    this.backdating = backdating;
    this.bucket = bucket;
    this.process = process;
    this.simulation = process.simulation();
  }

  @Override
  public CompletableFuture<Void> put(String key, List<ByteBuffer> body) {
    if (isClosed) {
      return CompletableFuture.failedFuture(closed());
    }
    ByteBuffer content = ByteBuffer.allocate(body.stream().mapToInt(ByteBuffer::remaining).sum());
    body.forEach(buffer -> content.put(buffer.duplicate()));
    boolean isLate = simulation.chance(bucket.faults().latePut());
    boolean fails = isLate || fails();
    CompletableFuture<Void> done = new CompletableFuture<>();
    if (fails) {
      if (isLate) {
        simulation.count("store.late-put");
        Duration delay = simulation.between(LATENCY_MAX, SimulatedBucket.LATE_PUT_MAX);
        bucket.putAfter(delay, key, content.array(), process, () -> {});
      } else if (simulation.chance(0.5)) {
        bucket.putAfter(latency(), key, content.array(), process, () -> {});
      }
      process
          .after(latency())
          .execute(() -> done.completeExceptionally(injected("writing " + key)));
    } else {
      Runnable respond = () -> process.after(latency()).execute(() -> done.complete(null));
      bucket
          .putStall(process)
          .thenRun(() -> bucket.putAfter(latency(), key, content.array(), process, respond));
    }
    return done;
  }

  @Override
  public void putAndWait(String key, List<ByteBuffer> body) throws ObjectStoreException {
    await(put(key, body));
  }

  @Override
  public void get(String key, int objectLength, int offset, int length, List<ByteBuffer> into)
      throws ObjectStoreException {
    Objects.checkFromIndexSize(offset, length, objectLength);
    if (length < 1 || into.stream().mapToLong(ByteBuffer::remaining).sum() != length) {
      throw new IllegalArgumentException("the buffers do not fit a range of " + length);
    }
    byte[] bytes = request("reading " + key, fails(), () -> bucket.bytes(key));
    if (bytes == null) {
      throw new ObjectStoreException(Kind.NOT_FOUND, "no object '" + key + "'");
    }
    if (bytes.length != objectLength) {
      throw new ObjectStoreException(
          Kind.CORRUPT, "'" + key + "' has " + bytes.length + " bytes, not " + objectLength);
    }
    int from = offset;
    for (ByteBuffer buffer : into) {
      buffer.duplicate().put(bytes, from, buffer.remaining());
      from += buffer.remaining();
    }
  }

  @Override
  public void delete(Collection<String> keys) throws ObjectStoreException {
    await(bucket.deleteStall());
    boolean fails = fails();
    List<String> deleted =
        keys.stream().sorted().filter(key -> !fails || simulation.chance(0.5)).toList();
    request(
        "deleting",
        fails,
        () -> {
          deleted.forEach(key -> bucket.delete(key, process));
          return deleted;
        });
  }

  @Override
  public ListResponse requestListing(String prefix, Position from, int limit)
      throws ObjectStoreException {
    boolean isShort = simulation.chance(bucket.faults().shortPage());
    int size = isShort ? simulation.random().nextInt(Math.min(limit, 4) + 1) : limit;
    // Consecutive empty pages stay far below the number at which a listing gives up.
    if (size == 0 && from.token().length() < EMPTY_PAGES_MAX) {
      simulation.count("store.empty-page");
      return request(
          "listing " + prefix,
          fails(),
          () -> new ListResponse(List.of(), true, from.token() + "e"));
    }
    ObjectListPage page =
        request(
            "listing " + prefix,
            fails(),
            () -> bucket.list(prefix, from.after(), Math.max(1, size), backdating));
    if (page.more() && size < limit) {
      simulation.count("store.short-page");
    }
    return new ListResponse(page.objects(), page.more(), "");
  }

  private <T extends @Nullable Object> T request(String doing, boolean fails, Supplier<T> effect)
      throws ObjectStoreException {
    if (isClosed) {
      throw closed();
    }
    CompletableFuture<T> response = new CompletableFuture<>();
    Runnable arrive =
        () -> {
          T result = effect.get();
          process.after(latency()).execute(() -> response.complete(result));
        };
    simulation.driver().after(latency()).execute(arrive);
    T result = await(response);
    if (fails) {
      throw injected(doing);
    }
    return result;
  }

  private <T extends @Nullable Object> T await(CompletableFuture<T> response)
      throws ObjectStoreException {
    try {
      return process.await(response);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw ObjectStoreException.interrupted("waiting for the store", e);
    } catch (ExecutionException e) {
      throw (ObjectStoreException) e.getCause();
    }
  }

  private boolean fails() {
    return simulation.chance(bucket.faults().error());
  }

  private Duration latency() {
    boolean isSlow = simulation.chance(bucket.faults().slowness());
    return simulation.between(LATENCY_MIN, isSlow ? SLOW_LATENCY_MAX : LATENCY_MAX);
  }

  private ObjectStoreException injected(String doing) {
    simulation.count("store.error");
    simulation.trace(() -> doing + " fails");
    Kind kind = simulation.chance(0.5) ? Kind.UNREACHABLE : Kind.OVERLOADED;
    return new ObjectStoreException(kind, doing + ": injected fault");
  }

  private static ObjectStoreException closed() {
    return new ObjectStoreException(Kind.REJECTED, "the store is closed");
  }

  @Override
  public ObjectStoreMetrics metrics() {
    return metrics;
  }

  @Override
  public void close() {
    isClosed = true;
  }
}
