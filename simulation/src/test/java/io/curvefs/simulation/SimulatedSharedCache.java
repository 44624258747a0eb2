package io.curvefs.simulation;

import io.curvefs.cache.SharedCacheAccess;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/** A cache that mounts share. It evicts values at any time, and fails or restarts during faults. */
final class SimulatedSharedCache {
  private final Simulation simulation;
  private final long clusterId;
  private final BooleanSupplier hasFaults;
  private final long capacityBytes;
  private double evictionChance;
  private final Duration latencyMax;
  private final Map<SliceBlockId, ByteBuffer> values = new HashMap<>();
  private long outageEndNanos;

  SimulatedSharedCache(Simulation simulation, long clusterId, BooleanSupplier hasFaults) {
    this.simulation = simulation;
    this.clusterId = clusterId;
    this.hasFaults = hasFaults;
    capacityBytes = simulation.chance(0.1) ? 400_000 : 64 << 20;
    evictionChance = simulation.chance(0.5) ? 0.01 : 0.1;
    latencyMax = Duration.ofMillis(simulation.chance(0.7) ? 5 : 500);
  }

  /** Ends the random evictions, for a test that needs a value to stay. */
  void keepValues() {
    evictionChance = 0;
  }

  SharedCacheAccess open(SimulatedProcess process) {
    return new Client(process);
  }

  private @Nullable ByteBuffer find(SliceBlockId id) {
    if (values.containsKey(id) && simulation.chance(evictionChance)) {
      simulation.count("shared-cache.evicted");
      values.remove(id);
    }
    return values.get(id);
  }

  private void injectFaults() throws IOException {
    if (!hasFaults.getAsBoolean()) {
      return;
    }
    if (simulation.chance(0.003)) {
      simulation.count("shared-cache.flushed");
      values.clear();
    }
    if (simulation.chance(0.003)) {
      simulation.count("shared-cache.outage");
      outageEndNanos =
          simulation.nanos()
              + simulation.between(Duration.ofMillis(1), Duration.ofSeconds(10)).toNanos();
    }
    if (simulation.nanos() < outageEndNanos) {
      throw new IOException("the shared cache does not respond");
    }
  }

  private final class Client implements SharedCacheAccess {
    private final SimulatedProcess process;

    Client(SimulatedProcess process) {
      this.process = process;
    }

    /** Delays a request or its response, either of which may be lost. */
    private void transfer() throws IOException {
      process.pause(simulation.between(Duration.ofNanos(50_000), latencyMax));
      injectFaults();
    }

    @Override
    public long clusterId() {
      return clusterId;
    }

    @Override
    public long capacityBytes() {
      return capacityBytes;
    }

    @Override
    public Set<SliceBlockId> present(Collection<SliceBlockId> ids) throws IOException {
      transfer();
      Set<SliceBlockId> found = new HashSet<>();
      ids.stream().filter(id -> find(id) != null).forEach(found::add);
      transfer();
      return found;
    }

    @Override
    public void put(SliceBlockId id, List<ByteBuffer> content) throws IOException {
      transfer();
      ByteBuffer value = ByteBuffer.allocate(id.length());
      content.forEach(part -> value.put(part.duplicate()));
      if (value.hasRemaining()) {
        simulation.fail("the content of " + id + " is too short");
      }
      values.put(id, value.flip());
      transfer();
    }

    @Override
    public boolean evict(SliceBlockId id) throws IOException {
      transfer();
      boolean wasCached = values.remove(id) != null;
      transfer();
      return wasCached;
    }

    @Override
    public @Nullable ByteBuffer get(SliceBlockId id) throws IOException {
      transfer();
      ByteBuffer value = find(id);
      transfer();
      if (id.origin() instanceof SliceBlockId.InRemoteJournal) {
        simulation.count(value == null ? "shared-cache.block-missed" : "shared-cache.block-read");
      }
      return value == null ? null : value.asReadOnlyBuffer();
    }
  }
}
