package io.curvefs.client.file.volume;

import com.google.protobuf.ByteString;
import io.curvefs.client.state.HandoverParticipant;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.Discard;
import io.curvefs.proto.Discards;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.space.BlockRange;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.LongSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Discards freed blocks before they are reallocated, on behalf of the metaservers, which have no
 * access to the volumes. A discard must start within a quarter of the quarantine period after the
 * ranges were requested, or be skipped: later the blocks may hold other data. Single-threaded.
 * Every client that may need space runs one; the metaservers wait briefly for it, then reallocate
 * the blocks without a discard.
 */
final class BlockDiscarder implements AutoCloseable, HandoverParticipant {
  private static final Logger log = LoggerFactory.getLogger(BlockDiscarder.class);

  /** Lower bound on the number of ranges requested at once. */
  private static final int RANGES_MIN = 16;

  private static final int RANGES_MAX = 4000;

  /**
   * Target time for discarding the ranges of one response. Ranges that miss their deadline are
   * never discarded.
   */
  private static final long BATCH_TARGET_NANOS = TimeUnit.SECONDS.toNanos(1);

  /**
   * Maximum size of one discard operation: 64 MiB. The deadline is checked before each operation.
   */
  private static final int BLOCKS_MAX = 1 << 14;

  /** Polling interval for a Raft group that has no quarantined blocks. */
  private static final long IDLE_NANOS = TimeUnit.SECONDS.toNanos(10);

  private static final Duration HANDOVER_WAIT_MAX = Duration.ofSeconds(45);

  private final VolumeMetadataClient meta;
  private final VolumeDevices devices;
  private final WriteIntents intents;
  private final BlockMapTtl freshness;
  private final Scheduler scheduler;
  private final LongSupplier nanoTime;

  private final Map<Integer, GroupPollState> groups = new HashMap<>();

  /** Number of ranges to request at once; adapts to the speed of the volumes. */
  private int rangesAtOnce = RANGES_MIN;

  /** A dedicated thread, because a discard can be slow. */
  private final ScheduledExecutorService thread;

  /** Set when a writer is waiting for blocks: the next round polls all groups. */
  private final AtomicBoolean pollAllRequested = new AtomicBoolean();

  /** Set before the process exits, because a discard without a reply would hold its blocks. */
  private volatile boolean isPaused;

  /** Set before a batch checks {@link #isPaused}. */
  private volatile boolean isDiscarding;

  private static final class GroupPollState {
    List<ByteString> done = new ArrayList<>();
    boolean hasQuarantinedBlocks = true; // as last reported
    long polledAt;
  }

  BlockDiscarder(
      VolumeMetadataClient meta,
      VolumeDevices devices,
      WriteIntents intents,
      BlockMapTtl freshness,
      Scheduler scheduler,
      LongSupplier nanoTime) {
    this.meta = meta;
    this.devices = devices;
    this.intents = intents;
    this.freshness = freshness;
    this.scheduler = scheduler;
    this.nanoTime = nanoTime;
    this.thread = scheduler.newScheduledPool("volume-discard", 1);
  }

  /**
   * Starts discarding freed blocks. While any volume is unreachable, the work is left to other
   * clients, because this one would delay the reuse of blocks.
   */
  void start() {
    thread.scheduleWithFixedDelay(
        () -> {
          try {
            if (devices.reachableVolumes().containsAll(meta.volumes())) {
              runRound();
            } else {
              meta.groups().forEach(meta::recordReuse);
            }
          } catch (RuntimeException e) {
            log.error("discarding freed blocks failed", e);
          }
        },
        1,
        1,
        TimeUnit.SECONDS);
  }

  /** Starts no further discard, and waits for the one in flight. Thread-safe. */
  @Override
  public void flushAhead() {
    isPaused = true;
    Deadline deadline = Deadline.in(scheduler, HANDOVER_WAIT_MAX);
    while (isDiscarding && !deadline.hasPassed()) {
      scheduler.pause(Duration.ofMillis(5));
    }
  }

  @Override
  public void prepare() {}

  @Override
  public void resume() {
    isPaused = false;
  }

  /** Stops the thread. A discard in flight may continue until its device is closed. */
  @Override
  public void close() {
    isPaused = true;
    thread.shutdownNow();
  }

  /**
   * Makes the next round poll all groups for blocks whose quarantine has expired, because a writer
   * is waiting for space. Thread-safe.
   */
  void requestImmediatePoll() {
    pollAllRequested.set(true);
  }

  /**
   * Polls the groups that are due and discards the ranges that they return. Proceeds round-robin,
   * because a group holds ranges back only briefly. Called every second.
   */
  void runRound() {
    boolean all = pollAllRequested.getAndSet(false);
    boolean more;
    do {
      more = false;
      for (int number : meta.groups()) {
        more |= !isPaused && (isDue(number) || all) && pollAndDiscard(number);
      }
      all = false;
    } while (more && !Thread.currentThread().isInterrupted());
  }

  private boolean isDue(int number) {
    GroupPollState group = groups.computeIfAbsent(number, absent -> new GroupPollState());
    return group.hasQuarantinedBlocks || nanoTime.getAsLong() - group.polledAt >= IDLE_NANOS;
  }

  /** Polls one group, discards its ranges, and returns whether there were any. */
  private boolean pollAndDiscard(int number) {
    GroupPollState group = Objects.requireNonNull(groups.get(number));
    long requestedAt = nanoTime.getAsLong();
    group.polledAt = requestedAt;
    int ranges = rangesAtOnce;
    Discards response;
    try {
      response = meta.discards(number, group.done, ranges);
    } catch (ErrorCodeException e) {
      log.debug("group {}: nothing to discard now: {}", number, e.getMessage());
      group.done.clear(); // a new leader may not know these keys
      return false;
    }
    group.hasQuarantinedBlocks = response.getHasQuarantined();
    group.done = new ArrayList<>();
    if (response.getAssignedCount() > 0
        && discard(number, merged(response.getAssignedList()), requestedAt)) {
      response.getAssignedList().forEach(one -> group.done.add(one.getKey()));
    }
    if (nanoTime.getAsLong() - requestedAt > BATCH_TARGET_NANOS) {
      rangesAtOnce = Math.max(RANGES_MIN, ranges / 2);
    } else if (response.getAssignedCount() == ranges) {
      rangesAtOnce = Math.min(RANGES_MAX, ranges * 2);
    }
    if (response.getNeedsRecord()) {
      meta.recordReuse(number);
    }
    return response.getAssignedCount() > 0;
  }

  /**
   * Discards ranges until the deadline; the remainder is reallocated without a discard.
   *
   * @return false if a discard failed and may still be in flight at the device
   */
  private boolean discard(int group, List<BlockRange> ranges, long requestedAt) {
    isDiscarding = true;
    try (WriteIntents.Permit permit = intents.permitOnce(group, ranges)) {
      for (BlockRange range : ranges) {
        if (isPaused) {
          break;
        }
        if (!freshness.mayChange(requestedAt)) {
          log.debug(
              "skipping the rest of {} ranges: the deadline for discarding them has passed",
              ranges.size());
          break;
        }
        permit.discard(range);
      }
    } catch (ErrorCodeException e) {
      log.debug("group {}: skipping {} ranges: {}", group, ranges.size(), e.getMessage());
      return true;
    } catch (IOException e) {
      log.warn("freed blocks could not be discarded: {}", e.getMessage());
      return false;
    } finally {
      isDiscarding = false;
    }
    try {
      intents.endUnused(group);
    } catch (ErrorCodeException e) {
      log.debug("group {}: the discards' intent ends later: {}", group, e.getMessage());
    }
    return true;
  }

  private static List<BlockRange> merged(List<Discard> handed) {
    List<BlockRange> sorted =
        handed.stream()
            .map(one -> new BlockRange(one.getRange().getAddress(), one.getRange().getCount()))
            .flatMap(range -> range.splitAtMultiplesOf(BLOCKS_MAX).stream())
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
