package io.curvefs.simulation;

import io.curvefs.objectstore.ObjectListPage;
import io.curvefs.objectstore.ObjectListPage.ListedObject;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.NavigableSet;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * The objects of a simulated bucket, which checkers read directly. Processes use {@link #open}.
 * Overwriting a block with other bytes is a violation.
 */
public final class SimulatedBucket {
  /** A PUT takes effect at most this long after it was sent, even if its caller saw it fail. */
  public static final Duration LATE_PUT_MAX = Duration.ofSeconds(30);

  public static final ObjectStoreConfig CONFIG =
      ObjectStoreConfig.newBuilder()
          .setBucket("simulated")
          .setEndpoint("http://store.invalid")
          .setRegion("us-east-1")
          .setAccessKey("any")
          .setSecretKey("any")
          .build();

  /**
   * The probabilities of faults for each request.
   *
   * @param error the request fails, before or after its effect
   * @param slowness the request or its response takes up to seconds
   * @param latePut a PUT fails and takes effect afterwards
   * @param shortPage a listing returns fewer objects than it could, or none
   */
  public record Faults(double error, double slowness, double latePut, double shortPage) {
    public static final Faults NONE = new Faults(0, 0, 0, 0);
  }

  /** Sees a change just before it takes effect. Must not wait. An exception is a violation. */
  @FunctionalInterface
  public interface Observer {
    void before(String key, SimulatedProcess caller);
  }

  @SuppressWarnings("ArrayRecordComponent") // never compared
  private record Stored(byte[] bytes, Instant modified) {}

  private final Simulation simulation;
  private final NavigableMap<String, Stored> objects = new TreeMap<>();
  private final List<Observer> putObservers = new ArrayList<>();
  private final List<Observer> deleteObservers = new ArrayList<>();
  private Faults faults = Faults.NONE;
  private CompletableFuture<Void> deleteStall = CompletableFuture.completedFuture(null);
  private final Map<SimulatedProcess, CompletableFuture<Void>> putStalls = new HashMap<>();
  private int putsInFlight;

  public SimulatedBucket(Simulation simulation) {
    this.simulation = simulation;
  }

  /** Returns a client for one process. */
  public ObjectStore open(SimulatedProcess process) {
    return openBackdated(process, key -> false, Duration.ZERO);
  }

  /** Returns a client whose listings show some objects as older than they are. */
  public ObjectStore openBackdated(SimulatedProcess process, Predicate<String> keys, Duration by) {
    return new SimulatedObjectStore(this, process, key -> keys.test(key) ? by : Duration.ZERO);
  }

  /** Makes each new DELETE wait for the future before it is sent. */
  public void stallDeletesUntil(CompletableFuture<Void> end) {
    deleteStall = end;
  }

  /** Makes a process's new PUTs wait until the caller completes the returned future. */
  public CompletableFuture<Void> stallPutsOf(SimulatedProcess process) {
    return putStalls.computeIfAbsent(process, absent -> new CompletableFuture<>());
  }

  CompletableFuture<Void> putStall(SimulatedProcess process) {
    return putStalls.getOrDefault(process, CompletableFuture.completedFuture(null));
  }

  CompletableFuture<Void> deleteStall() {
    return deleteStall;
  }

  public void onPut(Observer observer) {
    putObservers.add(observer);
  }

  /** Observes every key of every DELETE, whether or not the object exists. */
  public void onDelete(Observer observer) {
    deleteObservers.add(observer);
  }

  /** Returns a live view of the keys. */
  public NavigableSet<String> keys() {
    return Collections.unmodifiableNavigableSet(objects.navigableKeySet());
  }

  /** Returns an object's content, which the caller must not modify, or null. */
  public byte @Nullable [] bytes(String key) {
    Stored stored = objects.get(key);
    return stored == null ? null : stored.bytes();
  }

  /** Whether a PUT has been sent that has yet to take effect. */
  public boolean hasPutsInFlight() {
    return putsInFlight > 0;
  }

  public Faults faults() {
    return faults;
  }

  public void setFaults(Faults faults) {
    this.faults = faults;
  }

  /** Stores an object after a delay, whatever happens to the caller meanwhile. */
  void putAfter(Duration delay, String key, byte[] bytes, SimulatedProcess caller, Runnable then) {
    putsInFlight++;
    simulation
        .driver()
        .after(delay)
        .execute(
            () -> {
              put(key, bytes, caller);
              then.run();
            });
  }

  private void put(String key, byte[] bytes, SimulatedProcess caller) {
    putsInFlight--;
    record("PUT", key, caller);
    putObservers.forEach(observer -> observer.before(key, caller));
    Stored old = objects.put(key, new Stored(bytes, simulation.instant()));
    if (old != null && key.contains("/data/") && !Arrays.equals(old.bytes(), bytes)) {
      simulation.fail(caller + " overwrote " + key + " with different content");
    }
  }

  void delete(String key, SimulatedProcess caller) {
    record("DELETE", key, caller);
    deleteObservers.forEach(observer -> observer.before(key, caller));
    objects.remove(key);
  }

  ObjectListPage list(
      String prefix,
      @Nullable String startAfter,
      int limit,
      Function<String, Duration> backdating) {
    boolean isFirstPage = startAfter == null || startAfter.compareTo(prefix) < 0;
    List<ListedObject> page = new ArrayList<>();
    for (var entry : objects.tailMap(isFirstPage ? prefix : startAfter, isFirstPage).entrySet()) {
      if (!entry.getKey().startsWith(prefix)) {
        break;
      }
      if (page.size() == limit) {
        return new ObjectListPage(page, true);
      }
      Stored stored = entry.getValue();
      Instant modified = stored.modified().minus(backdating.apply(entry.getKey()));
      page.add(new ListedObject(entry.getKey(), stored.bytes().length, modified, false));
    }
    return new ObjectListPage(page, false);
  }

  private void record(String verb, String key, SimulatedProcess caller) {
    simulation.count("store." + verb);
    simulation.hash(key.hashCode());
    simulation.trace(() -> verb + " " + key + " by " + caller);
  }
}
