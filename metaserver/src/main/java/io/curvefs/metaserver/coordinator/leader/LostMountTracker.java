package io.curvefs.metaserver.coordinator.leader;

import java.time.Duration;
import java.util.Collection;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.LongSupplier;

/**
 * Records when each file system last lost a mount that did not close its session. Such a mount may
 * still write to the volumes with the block mappings it had when its lease expired. Valid for one
 * leadership term. Thread-safe.
 */
public final class LostMountTracker {
  /** Added to the quarantine period to allow for clock drift, as for freed blocks. */
  private static final Duration MARGIN = Duration.ofSeconds(5);

  private final LongSupplier nanoTime;
  private final Map<Integer, Long> lost = new ConcurrentHashMap<>();

  /**
   * Creates the record for a new term.
   *
   * @param nanoTime the monotonic clock, {@link System#nanoTime} outside of tests
   * @param fileSystems the file systems that existed before this term, each of which may have just
   *     lost a mount
   */
  LostMountTracker(LongSupplier nanoTime, Collection<Integer> fileSystems) {
    this.nanoTime = nanoTime;
    fileSystems.forEach(this::add);
  }

  public void add(int fileSystem) {
    lost.put(fileSystem, nanoTime.getAsLong());
  }

  /** Returns how much longer writes from a lost mount may reach the volumes. */
  public Duration mayWriteFor(int fileSystem, Duration quarantine) {
    Long at = lost.get(fileSystem);
    if (at == null) {
      return Duration.ZERO;
    }
    Duration left = quarantine.plus(MARGIN).minusNanos(nanoTime.getAsLong() - at);
    return left.isNegative() ? Duration.ZERO : left;
  }
}
