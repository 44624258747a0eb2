package io.curvefs.client.file.volume;

import io.curvefs.proto.StoredReuseRecord;
import io.curvefs.runtime.fault.CrashPoint;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.SchedulerLock;
import io.curvefs.space.BlockRange;
import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.DeviceTimeoutException;
import io.curvefs.space.device.LostWritesException;
import io.curvefs.space.device.UnansweredWriteListener;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The file system's volumes that this mount can reach. A failing volume is reopened if that helps:
 * its address may have changed, or its disk may have been detached and reattached. Thread-safe.
 *
 * <p>The mount gets blocks only on volumes that it has opened, and starts to use an added volume a
 * few seconds late unless it needs the space. Accessing data on any other volume fails with EIO. An
 * open volume counts as failed from an I/O error until it has answered a probe and then had no
 * error for a few seconds.
 */
final class VolumeDevices implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(VolumeDevices.class);

  /** Opens a volume and verifies its identity. */
  @FunctionalInterface
  interface DeviceOpener {
    BlockDevice open(int volume) throws IOException;
  }

  /**
   * A background flush starts once this much was written to a volume since its last flush, so that
   * the device works ahead and the next synchronous flush is short.
   */
  static final long UNFLUSHED_BYTES_MAX = 64 << 20;

  /**
   * Minimum interval between attempts to open a failing volume, so that callers do not each wait
   * for their own attempt.
   */
  private static final long REOPEN_INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(5);

  /** How soon a new mapping of a disconnected device is noticed. */
  private static final long REMAP_INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(1);

  /** How soon an idle mount notices that a mapped device is disconnected. */
  private static final long PROBE_INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(10);

  /** A volume that has completed nothing for this long explains a stalled call. */
  private static final long SILENCE_NANOS = TimeUnit.SECONDS.toNanos(10);

  private static final int REOPEN_THREADS = 4;

  private final DeviceOpener opener;
  private final Map<Integer, OpenVolume> open = new ConcurrentHashMap<>();
  private final Map<Integer, OpenAttempts> attempts = new ConcurrentHashMap<>();

  /** Replaced devices. Writes that timed out on them may still be executed. */
  private final List<BlockDevice> replaced = new CopyOnWriteArrayList<>();

  private final VolumeMeters meters;
  private final Scheduler scheduler;

  /** Several threads, so that an unresponsive volume does not delay reopening the others. */
  private final ScheduledExecutorService reopenExecutor;

  private final ExecutorService earlyFlushes;

  /** The state of the attempts to open one volume. Only one attempt runs at a time. */
  private final class OpenAttempts {
    final SchedulerLock lock = new SchedulerLock(scheduler);

    /** The last attempt's error, or null if there was none or it was reset. */
    volatile @Nullable String failure;

    volatile long failedAt;

    /** Whether a background attempt is queued or running. */
    final AtomicBoolean planned = new AtomicBoolean();

    /** Completed when the first background attempt has finished or a wait for it has timed out. */
    final CompletableFuture<Boolean> first = new CompletableFuture<>();

    volatile boolean loggedUnreachable;

    volatile boolean hasEverFailed;

    boolean failedRecently() {
      return failure != null && scheduler.nanoTime() - failedAt < REOPEN_INTERVAL_NANOS;
    }

    void awaitFirst(long nanosMax) {
      try {
        scheduler.await(first, Duration.ofNanos(nanosMax));
      } catch (ExecutionException | TimeoutException e) {
        first.complete(false);
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
      }
    }

    /** Fails fast if the last attempt failed recently or another thread is retrying it. */
    void failFastIfFailing() throws IOException {
      String last = failure;
      if (last != null && (failedRecently() || lock.isHeldByAnotherThread())) {
        throw new IOException(last);
      }
    }
  }

  private static final class OpenVolume {
    final int number;
    final BlockDevice device;

    /** Added to the device's own epoch; higher than all epochs before the volume was reopened. */
    final long firstEpoch;

    /** Approximate number of bytes written since the last flush started. */
    final AtomicLong unflushed = new AtomicLong();

    /** Whether a background flush is queued or in flight. */
    final AtomicBoolean flushedEarly = new AtomicBoolean();

    /** The errors since the volume last passed a probe. It is probed as long as there are any. */
    final AtomicLong errors = new AtomicLong();

    volatile boolean isFailed;

    volatile String lastFailure = "";

    final AtomicInteger inFlight = new AtomicInteger();

    /** When an operation last ended, or began on the idle volume. */
    volatile long progressNanos;

    /** Why a disconnected device that was closed cannot be reopened; null while it is open. */
    volatile @Nullable String closedReason;

    OpenVolume(int number, BlockDevice device, long firstEpoch) {
      this.number = number;
      this.device = device;
      this.firstEpoch = firstEpoch;
    }

    long epoch() {
      return firstEpoch + device.epoch();
    }
  }

  @FunctionalInterface
  private interface DeviceOperation<T> {
    T run(BlockDevice device) throws IOException;
  }

  VolumeDevices(DeviceOpener opener, VolumeMeters meters, Scheduler scheduler) {
    this.opener = opener;
    this.meters = meters;
    this.scheduler = scheduler;
    this.reopenExecutor = scheduler.newScheduledPool("volume-renew", REOPEN_THREADS);
    this.earlyFlushes = scheduler.newElasticPool("volume-flush", 1);
  }

  private <T> T use(OpenVolume volume, DeviceOperation<T> operation) throws IOException {
    if (volume.inFlight.getAndIncrement() == 0) {
      volume.progressNanos = scheduler.nanoTime();
    }
    try {
      String closedReason = volume.closedReason;
      if (closedReason != null) {
        throw new IOException(closedReason);
      }
      return operation.run(volume.device);
    } catch (IOException e) {
      if (e instanceof DeviceTimeoutException) {
        BounceBuffer.abandon();
      }
      onFailure(volume, e);
      throw e;
    } finally {
      volume.progressNanos = scheduler.nanoTime();
      volume.inFlight.decrementAndGet();
    }
  }

  private void onFailure(OpenVolume volume, IOException failure) {
    volume.lastFailure = String.valueOf(failure.getMessage());
    volume.isFailed = true;
    if (volume.errors.getAndIncrement() == 0) {
      log.warn(
          "volume {} has failed; new data goes to the other volumes of its poolset, if any: {}",
          volume.number,
          failure.getMessage());
      after(0, () -> reopen(volume));
    }
  }

  /**
   * Switches to a newly opened device if the volume's address has changed or the current device is
   * unresponsive. Repeats until the volume works again.
   */
  private void reopen(OpenVolume volume) {
    long errors = volume.errors.get();
    try {
      BlockDevice reopened = opener.open(volume.number);
      if (!reopened.name().equals(volume.device.name()) || probeFailure(volume.device) != null) {
        log.warn("volume {} was reopened at {}", volume.number, reopened.name());
        replaced.add(volume.device);
        install(new OpenVolume(volume.number, reopened, volume.epoch() + 1));
        volume.device.close();
        return;
      }
      reopened.close();
      after(REOPEN_INTERVAL_NANOS, () -> readmit(volume, errors));
    } catch (IOException e) {
      log.debug("cannot reopen volume {}: {}", volume.number, e.getMessage());
      closeIfDisconnected(volume, String.valueOf(e.getMessage()));
      after(
          volume.closedReason == null ? REOPEN_INTERVAL_NANOS : REMAP_INTERVAL_NANOS,
          () -> reopen(volume));
    }
  }

  /** Lets the kernel free a dead mapping. A device that is only slow may still answer. */
  private static void closeIfDisconnected(OpenVolume volume, String reason) {
    if (volume.closedReason != null) {
      volume.closedReason = reason;
    } else if (volume.device.holdsMapping()) {
      IOException failure = probeFailure(volume.device);
      if (failure != null && !(failure instanceof DeviceTimeoutException)) {
        volume.closedReason = reason;
        volume.device.close();
        log.warn("volume {} is disconnected: map {} again", volume.number, volume.device.name());
      }
    }
  }

  private void install(OpenVolume volume) {
    open.put(volume.number, volume);
    if (reopenExecutor.isShutdown()) { // closed meanwhile
      volume.device.close();
    } else if (volume.device.holdsMapping()) {
      after(PROBE_INTERVAL_NANOS, () -> watch(volume));
    }
  }

  /** Probes a device until it is replaced, so that an idle mount does not hold a dead mapping. */
  private void watch(OpenVolume volume) {
    IOException failure = volume.errors.get() == 0 ? probeFailure(volume.device) : null;
    if (failure != null) {
      onFailure(volume, failure);
    }
    if (volume.equals(open.get(volume.number))) {
      after(PROBE_INTERVAL_NANOS, () -> watch(volume));
    }
  }

  private void after(long nanos, Runnable task) {
    try {
      reopenExecutor.schedule(task, nanos, TimeUnit.NANOSECONDS);
    } catch (RejectedExecutionException e) {
      // closed
    }
  }

  /** Ends the failure of a volume that has answered, unless it has had another error since. */
  private void readmit(OpenVolume volume, long errorsBeforeProbe) {
    if (volume.errors.compareAndSet(errorsBeforeProbe, 0)) {
      volume.isFailed = false;
      log.info("volume {} answers again", volume.number);
    } else {
      reopen(volume);
    }
  }

  private static @Nullable IOException probeFailure(BlockDevice device) {
    try {
      device.read(ByteBuffer.allocateDirect(BlockDevice.BLOCK_BYTES), 0);
      return null;
    } catch (IOException e) {
      return e;
    }
  }

  private OpenVolume volumeOf(BlockRange range) throws IOException {
    OpenVolume volume = volume(range.volume().value());
    if (range.deviceOffset() + range.bytes() > volume.device.size()) {
      use(volume, BlockDevice::refreshSize); // the volume was expanded after it was opened
    }
    return volume;
  }

  /** Returns a volume, opening it if necessary. Does not block on other volumes being opened. */
  private OpenVolume volume(int number) throws IOException {
    OpenVolume known = open.get(number);
    return known != null ? known : opened(number, attemptsOf(number));
  }

  private OpenAttempts attemptsOf(int number) {
    return attempts.computeIfAbsent(number, n -> new OpenAttempts());
  }

  private OpenVolume opened(int number, OpenAttempts state) throws IOException {
    state.failFastIfFailing();
    state.lock.lock();
    try {
      OpenVolume volume = open.get(number);
      if (volume != null) {
        return volume;
      }
      state.failFastIfFailing();
      volume = new OpenVolume(number, openDevice(number, state), 0);
      install(volume);
      return volume;
    } finally {
      state.lock.unlock();
    }
  }

  private BlockDevice openDevice(int number, OpenAttempts state) throws IOException {
    try {
      return opener.open(number);
    } catch (IOException e) {
      state.failedAt = scheduler.nanoTime();
      state.failure = String.valueOf(e.getMessage());
      state.hasEverFailed = true;
      throw e;
    }
  }

  /** Opens a volume eagerly, even if the last attempt has just failed. */
  void open(int number) throws IOException {
    attemptsOf(number).failure = null;
    volume(number);
  }

  /** Returns the numbers of the open volumes, to which new allocations are restricted. */
  Set<Integer> reachableVolumes() {
    return Set.copyOf(open.keySet());
  }

  /** Returns the numbers of the open volumes that count as failed. */
  Set<Integer> failedVolumes() {
    Set<Integer> failed = Set.of(); // the usual result, which every write asks for
    for (OpenVolume volume : open.values()) {
      if (volume.isFailed) {
        failed = new HashSet<>(failed);
        failed.add(volume.number);
      }
    }
    return failed;
  }

  /** Describes a volume that has failed or does not respond, if there is one. */
  Optional<String> failure() {
    for (OpenVolume volume : open.values()) {
      if (volume.isFailed) {
        return Optional.of("volume " + volume.number + " has failed: " + volume.lastFailure);
      } else if (volume.inFlight.get() > 0
          && scheduler.nanoTime() - volume.progressNanos > SILENCE_NANOS) {
        return Optional.of(
            "volume %d at %s does not respond: check its server or disk, and the network to it"
                .formatted(volume.number, volume.device.name()));
      }
    }
    return Optional.empty();
  }

  /** Makes the failed volumes count as working until their next error. */
  void forgetFailures() {
    open.values().forEach(volume -> volume.isFailed = false);
  }

  /**
   * Opens the volumes that are not open yet in the background, skipping those that failed recently.
   */
  void openMissing(List<Integer> numbers) {
    for (int number : numbers) {
      OpenAttempts state = attemptsOf(number);
      if (!open.containsKey(number) && !state.failedRecently() && !state.planned.getAndSet(true)) {
        after(
            0,
            () -> {
              try {
                attempt(number, state);
              } finally {
                state.planned.set(false);
                state.first.complete(true);
              }
            });
      }
    }
  }

  /**
   * Opens the volumes that have not been tried yet, and waits for each to succeed or fail.
   *
   * @param waitMax the total timeout. Slower attempts continue in the background and are not waited
   *     for again
   */
  void openUntried(List<Integer> numbers, Duration waitMax) {
    long end = scheduler.nanoTime() + waitMax.toNanos();
    List<Integer> untried =
        numbers.stream()
            .filter(number -> !open.containsKey(number) && attemptsOf(number).failure == null)
            .toList();
    openMissing(untried);
    untried.forEach(number -> attemptsOf(number).awaitFirst(end - scheduler.nanoTime()));
  }

  private void attempt(int number, OpenAttempts state) {
    try {
      opened(number, state);
      if (state.loggedUnreachable) {
        log.info("volume {} is now reachable and in use", number);
      }
    } catch (IOException e) {
      if (!state.loggedUnreachable) {
        state.loggedUnreachable = true;
        log.warn(
            "volume {} is unreachable: {} Until it is reachable, files stored on it cannot be"
                + " read, and new data goes to other volumes.",
            number,
            e.getMessage());
      }
    }
  }

  /** Reads a range into this thread's {@link BounceBuffer} buffer. */
  ByteBuffer read(BlockRange range) throws IOException {
    ByteBuffer into = BounceBuffer.of((int) range.bytes());
    use(
        volumeOf(range),
        device -> {
          device.read(into, range.deviceOffset());
          return range;
        });
    meters.reads.increment();
    meters.bytesRead.add(range.bytes());
    return into;
  }

  /**
   * Writes a {@link BounceBuffer} buffer of the range's size. The caller must first record the
   * range with {@link UnflushedVolumes#add}.
   */
  void write(BlockRange range, ByteBuffer from, UnansweredWriteListener listener)
      throws IOException {
    OpenVolume volume = volumeOf(range);
    use(
        volume,
        device -> {
          device.write(from, range.deviceOffset(), listener);
          return range;
        });
    if (volume.unflushed.addAndGet(range.bytes()) > UNFLUSHED_BYTES_MAX
        && !volume.flushedEarly.getAndSet(true)) {
      earlyFlushes.execute(() -> flushEarly(volume));
    }
    CrashPoint.BLOCKS_WRITTEN.reached();
    meters.writes.increment();
    meters.bytesWritten.add(range.bytes());
  }

  private void flushEarly(OpenVolume volume) {
    volume.unflushed.set(0);
    try {
      volume.device.flush();
      meters.flushes.increment();
    } catch (IOException e) {
      // The next flush by a writer detects the failure from the device's epoch.
    } finally {
      volume.flushedEarly.set(false);
    }
  }

  StoredReuseRecord useHeaderArea(int volume, ReuseExchange.RecordOperation operation)
      throws IOException {
    return use(volume(volume), operation::run);
  }

  /** Discards (trims) blocks whose content is no longer needed. */
  void discard(BlockRange range, UnansweredWriteListener listener) throws IOException {
    if (use(
        volumeOf(range), device -> device.discard(range.deviceOffset(), range.bytes(), listener))) {
      CrashPoint.BLOCKS_DISCARDED.reached();
      meters.bytesDiscarded.add(range.bytes());
    }
  }

  /**
   * Makes written data durable.
   *
   * @throws LostWritesException if some of it may be lost
   */
  void flush(UnflushedVolumes written) throws IOException {
    for (Map.Entry<Integer, Long> volume : written.epochs.entrySet()) {
      OpenVolume flushed = volume(volume.getKey());
      flushed.unflushed.set(0);
      // negative if written to a replaced device
      long epoch = volume.getValue() - flushed.firstEpoch;
      use(
          flushed,
          device -> {
            device.flushSince(epoch);
            return epoch;
          });
      meters.flushes.increment();
    }
    CrashPoint.DEVICES_FLUSHED.reached();
  }

  /**
   * Whether the writes that an earlier worker had in flight are complete. The kernel ends them
   * before that process exits, and a device on which it has given up fails the next open.
   */
  boolean hasCompletedEarlierWrites(int number) {
    OpenVolume volume = open.get(number);
    return volume != null
        && volume.device.completesWritesOnExit()
        && !attemptsOf(number).hasEverFailed;
  }

  /**
   * The volumes that were written to, each with its epoch before the first write. Not thread-safe.
   */
  static final class UnflushedVolumes {
    private final Map<Integer, Long> epochs = new HashMap<>();

    /** Records a range. Must be called before it is written. */
    void add(VolumeDevices devices, BlockRange range) throws IOException {
      int volume = range.volume().value();
      if (!epochs.containsKey(volume)) {
        epochs.put(volume, devices.volumeOf(range).epoch());
      }
    }
  }

  @Override
  public void close() {
    reopenExecutor.shutdownNow();
    open.values().forEach(volume -> volume.device.close());
    earlyFlushes.shutdown(); // no more writes follow
  }
}
