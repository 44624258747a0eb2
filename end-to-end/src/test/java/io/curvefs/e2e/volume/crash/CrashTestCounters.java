package io.curvefs.e2e.volume.crash;

import io.curvefs.runtime.fault.CrashPoint;
import io.curvefs.runtime.fault.CrashPoint.ProcessRole;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/** Counts the errors found and the operations performed by all crash test threads. Thread-safe. */
final class CrashTestCounters {
  final AtomicLong wrongBytes = new AtomicLong();
  final AtomicLong leakedBlocks = new AtomicLong();
  final AtomicLong doublyAllocatedBlocks = new AtomicLong();
  final AtomicLong failedChecks = new AtomicLong();
  final AtomicLong checks = new AtomicLong();
  final AtomicLong serverKills = new AtomicLong();
  final AtomicLong clientKills = new AtomicLong();
  final AtomicLong changes = new AtomicLong();
  final AtomicLong verified = new AtomicLong();
  final AtomicLong failedCalls = new AtomicLong();
  final AtomicLong punches = new AtomicLong();
  final AtomicLong defrags = new AtomicLong();
  final AtomicLong defragKills = new AtomicLong();
  final AtomicLong filesMoved = new AtomicLong();
  final AtomicLong fillRounds = new AtomicLong();
  final AtomicLong freeBlocksWhenFull = new AtomicLong();
  final AtomicLong backingBytesFreed = new AtomicLong();
  final AtomicLong filesBytesFreed = new AtomicLong();
  final List<Long> extentsByTurnover = new CopyOnWriteArrayList<>();

  private final Map<CrashPoint, AtomicLong> deathsAt = new EnumMap<>(CrashPoint.class);
  private final Consumer<String> log;

  CrashTestCounters(Consumer<String> log) {
    this.log = log;
    for (CrashPoint point : CrashPoint.values()) {
      deathsAt.put(point, new AtomicLong());
    }
  }

  void log(String what) {
    log.accept(what);
  }

  void wrongBytes(long count, String where) {
    if (count > 0) {
      wrongBytes.addAndGet(count);
      log("WRONG BYTES: " + count + " in " + where);
    }
  }

  /**
   * Records leaked blocks. Keeps the maximum, not the sum, because every later check finds the same
   * leak again.
   */
  void leaked(long blocks, String when) {
    if (blocks > 0) {
      leakedBlocks.accumulateAndGet(blocks, Math::max);
      log("LEAKED BLOCKS: " + blocks + " " + when);
    }
  }

  void doublyOwned(long blocks, String when) {
    if (blocks > 0) {
      doublyAllocatedBlocks.accumulateAndGet(blocks, Math::max);
      log("BLOCKS OF TWO OWNERS, OR USED AND FREE: " + blocks + " " + when);
    }
  }

  /**
   * Records a process death.
   *
   * @param at the crash point that triggered; empty if the process was killed with SIGKILL
   */
  void recordDeath(ProcessRole role, Optional<CrashPoint> at) {
    (role == ProcessRole.METASERVER ? serverKills : clientKills).incrementAndGet();
    at.map(deathsAt::get).ifPresent(AtomicLong::incrementAndGet);
  }

  /** Returns the role's crash points that have triggered least often. */
  List<CrashPoint> leastHitPoints(ProcessRole role) {
    Map<Long, List<CrashPoint>> byDeaths =
        CrashPoint.of(role).stream()
            .collect(Collectors.groupingBy(deathsAt()::get, TreeMap::new, Collectors.toList()));
    return byDeaths.values().iterator().next();
  }

  /** Returns how often each crash point has triggered. */
  Map<CrashPoint, Long> deathsAt() {
    Map<CrashPoint, Long> deaths = new EnumMap<>(CrashPoint.class);
    deathsAt.forEach((point, count) -> deaths.put(point, count.get()));
    return deaths;
  }

  long kills() {
    return serverKills.get() + clientKills.get();
  }

  boolean hasErrors() {
    boolean shrinks = 2 * backingBytesFreed.get() >= filesBytesFreed.get();
    return wrongBytes.get()
                + leakedBlocks.get()
                + doublyAllocatedBlocks.get()
                + failedChecks.get()
                + freeBlocksWhenFull.get()
            > 0
        || !shrinks;
  }
}
