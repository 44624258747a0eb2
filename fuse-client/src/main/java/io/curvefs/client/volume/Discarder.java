package io.curvefs.client.volume;

import com.google.protobuf.ByteString;
import io.curvefs.error.RefusedException;
import io.curvefs.proto.Discard;
import io.curvefs.proto.Discards;
import io.curvefs.space.BlockRange;
import io.netty.util.concurrent.DefaultThreadFactory;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.LongSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Discards freed blocks on their volumes for the metaservers, which cannot reach them, before they
 * are given out again. Whoever is handed some begins to discard them within a quarter of the
 * quarantine since it asked, or not at all: later, somebody else's bytes may be there. One thread.
 * Whoever may need space runs one: metaservers wait for it for a moment, then give out blocks as
 * they are.
 */
final class Discarder implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(Discarder.class);

  /** Ranges of one answer. */
  private static final int RANGES_MIN = 16;

  private static final int RANGES_MAX = 4000;

  /** So long the ranges of an answer should take; what there is no time for is never discarded. */
  private static final long ANSWER_NANOS = TimeUnit.SECONDS.toNanos(1);

  /** Longest range of one operation: 64 MiB. Before each it is seen whether there is time left. */
  private static final int BLOCKS_MAX = 1 << 14;

  /** Between two questions to a group in which nothing rests. */
  private static final long IDLE_NANOS = TimeUnit.SECONDS.toNanos(10);

  private final VolumeMeta meta;
  private final VolumeDevices devices;
  private final Freshness freshness;
  private final LongSupplier nanoTime;

  private final Map<Integer, Group> groups = new HashMap<>();

  /** Ranges to ask for at once: as fast as the volumes are. */
  private int rangesAtOnce = RANGES_MIN;

  /** Of its own: a discard may take long. */
  private final ScheduledExecutorService thread =
      Executors.newSingleThreadScheduledExecutor(new DefaultThreadFactory("volume-discard", true));

  /** Somebody waits for blocks: the next round asks all groups. */
  private final AtomicBoolean soon = new AtomicBoolean();

  private static final class Group {
    List<ByteString> done = new ArrayList<>();
    boolean resting = true; // as far as we know
    long askedAt;
  }

  Discarder(VolumeMeta meta, VolumeDevices devices, Freshness freshness, LongSupplier nanoTime) {
    this.meta = meta;
    this.devices = devices;
    this.freshness = freshness;
    this.nanoTime = nanoTime;
  }

  /**
   * From now on discards what is freed. While a volume is not reached it is left to others: blocks
   * would be kept from being used.
   */
  void begin() {
    thread.scheduleWithFixedDelay(
        () -> {
          try {
            if (devices.reached().containsAll(meta.volumes())) {
              round();
            }
          } catch (RuntimeException e) {
            log.error("discarding freed blocks failed", e);
          }
        },
        1,
        1,
        TimeUnit.SECONDS);
  }

  /** What is under way may go on until its device is closed. */
  @Override
  public void close() {
    thread.shutdownNow();
  }

  /**
   * Blocks are waited for: asks for what has rested in the next round, rather than some seconds
   * later. Thread-safe.
   */
  void soon() {
    soon.set(true);
  }

  /**
   * Asks where something may have come up, and does what there is: in all groups by turns, for none
   * keeps it for long. To be called every second.
   */
  void round() {
    boolean all = soon.getAndSet(false);
    boolean more;
    do {
      more = false;
      for (int number : meta.groups()) {
        more |= (isDue(number) || all) && ask(number);
      }
      all = false;
    } while (more && !Thread.currentThread().isInterrupted());
  }

  private boolean isDue(int number) {
    Group group = groups.computeIfAbsent(number, absent -> new Group());
    return group.resting || nanoTime.getAsLong() - group.askedAt >= IDLE_NANOS;
  }

  /** Whether there was something to discard. */
  private boolean ask(int number) {
    Group group = Objects.requireNonNull(groups.get(number));
    long asked = nanoTime.getAsLong();
    group.askedAt = asked;
    int ranges = rangesAtOnce;
    Discards answer;
    try {
      answer = meta.discards(number, group.done, ranges);
    } catch (RefusedException e) {
      log.debug("group {}: nothing to discard now: {}", number, e.getMessage());
      group.done.clear(); // whoever leads it now may not know of them
      return false;
    }
    group.resting = answer.getResting();
    group.done = new ArrayList<>();
    if (discard(answer.getHandedList(), asked)) {
      answer.getHandedList().forEach(one -> group.done.add(one.getKey()));
    }
    if (nanoTime.getAsLong() - asked > ANSWER_NANOS) {
      rangesAtOnce = Math.max(RANGES_MIN, ranges / 2);
    } else if (answer.getHandedCount() == ranges) {
      rangesAtOnce = Math.min(RANGES_MAX, ranges * 2);
    }
    return answer.getHandedCount() > 0;
  }

  /**
   * Discards what there is time for; the rest is given out as it is.
   *
   * @return whether nothing is under way: what a device was asked in vain it may still do
   */
  private boolean discard(List<Discard> handed, long asked) {
    for (BlockRange range : merged(handed)) {
      if (!freshness.mayChange(asked)) {
        log.debug(
            "skipping the rest of {} ranges: the deadline for discarding them has passed",
            handed.size());
        return true;
      }
      try {
        devices.discard(range);
      } catch (IOException e) {
        log.warn("blocks {} could not be discarded: {}", range, e.getMessage());
        return false;
      }
    }
    return true;
  }

  private static List<BlockRange> merged(List<Discard> handed) {
    List<BlockRange> sorted =
        handed.stream()
            .map(one -> new BlockRange(one.getRange().getAddress(), one.getRange().getCount()))
            .flatMap(range -> range.cutAtEvery(BLOCKS_MAX).stream())
            .sorted(Comparator.comparingLong(BlockRange::address))
            .toList();
    List<BlockRange> merged = new ArrayList<>();
    BlockRange last = null;
    for (BlockRange range : sorted) {
      if (last != null && last.isFollowedBy(range) && last.count() + range.count() <= BLOCKS_MAX) {
        last = new BlockRange(last.address(), last.count() + range.count());
        merged.set(merged.size() - 1, last);
      } else {
        last = range;
        merged.add(range);
      }
    }
    return merged;
  }
}
