package io.curvefs.client.volume;

import io.curvefs.fault.FaultPoint;
import io.curvefs.space.BlockRange;
import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.DeviceTimeoutException;
import io.curvefs.space.device.LostWritesException;
import io.netty.util.concurrent.DefaultThreadFactory;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The volumes of the file system, as far as this mount reaches them. One that fails is opened anew
 * when that helps: it may have another address by now, or its disk have been taken away and put
 * back. Thread-safe.
 */
final class VolumeDevices implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(VolumeDevices.class);

  /** Opens a volume, and checks that it is the right one. */
  @FunctionalInterface
  interface Opener {
    BlockDevice open(int volume) throws IOException;
  }

  /**
   * When more was written to a volume since its last flush, one begins by itself: whoever waits for
   * the next finds little left to do, and what is below has worked meanwhile.
   */
  static final long UNFLUSHED_BYTES_MAX = 64 << 20;

  /** Between two attempts to open a volume that fails: nobody waits for each in turn. */
  private static final long RENEWAL_NANOS = TimeUnit.SECONDS.toNanos(5);

  private static final int RENEWAL_THREADS = 4;

  private final Opener opener;
  private final Map<Integer, Volume> open = new ConcurrentHashMap<>();
  private final Map<Integer, Attempts> attempts = new ConcurrentHashMap<>();

  /** Devices that were replaced: what was given up there may still arrive. */
  private final List<BlockDevice> former = new CopyOnWriteArrayList<>();

  private final VolumeMeters meters;

  /** Several: a volume that does not answer takes its time, and others may be there again. */
  private final ScheduledExecutorService renewals =
      Executors.newScheduledThreadPool(
          RENEWAL_THREADS, new DefaultThreadFactory("volume-renew", true));

  private final ExecutorService earlyFlushes =
      Executors.newSingleThreadExecutor(new DefaultThreadFactory("volume-flush", true));

  /** What has been done to open a volume. One at a time tries. */
  private static final class Attempts {
    final ReentrantLock turn = new ReentrantLock();

    /** Why the last one failed; null: there was none, or it is not to count. */
    volatile @Nullable String failure;

    volatile long failedAt;

    /** One is to come that nobody waits for. */
    final AtomicBoolean planned = new AtomicBoolean();

    /** Open until the first of these has ended, or somebody has waited for it in vain. */
    final CountDownLatch first = new CountDownLatch(1);

    /** The log says that the volume is not reached. */
    volatile boolean told;

    boolean failedLately() {
      return failure != null && System.nanoTime() - failedAt < RENEWAL_NANOS;
    }

    void awaitFirst(long nanosMax) {
      try {
        if (!first.await(nanosMax, TimeUnit.NANOSECONDS)) {
          first.countDown();
        }
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
      }
    }

    /** Nobody waits for what has just failed, or is being tried again. */
    void requireHope() throws IOException {
      String last = failure;
      if (last != null && (failedLately() || (turn.isLocked() && !turn.isHeldByCurrentThread()))) {
        throw new IOException(last);
      }
    }
  }

  /** An open one. */
  private static final class Volume {
    final int number;
    final BlockDevice device;

    /** Added to the device's own epochs: higher than all before it was opened anew. */
    final long firstEpoch;

    /** Bytes written since a flush last began, about. */
    final AtomicLong unflushed = new AtomicLong();

    /** A flush that nobody waits for is under way, or about to be. */
    final AtomicBoolean flushedEarly = new AtomicBoolean();

    /** Somebody looks whether to open it anew, or has done so lately. */
    final AtomicBoolean renewing = new AtomicBoolean();

    Volume(int number, BlockDevice device, long firstEpoch) {
      this.number = number;
      this.device = device;
      this.firstEpoch = firstEpoch;
    }

    long epoch() {
      return firstEpoch + device.epoch();
    }
  }

  /** Something to be done with a device. */
  @FunctionalInterface
  private interface Operation<T> {
    T run(BlockDevice device) throws IOException;
  }

  VolumeDevices(Opener opener, VolumeMeters meters) {
    this.opener = opener;
    this.meters = meters;
  }

  private <T> T use(Volume volume, Operation<T> operation) throws IOException {
    try {
      return operation.run(volume.device);
    } catch (IOException e) {
      if (e instanceof DeviceTimeoutException) {
        Staging.abandon();
      }
      if (!volume.renewing.getAndSet(true)) {
        begin(() -> renew(volume));
      }
      throw e;
    }
  }

  private void begin(Runnable renewal) {
    try {
      renewals.execute(renewal);
    } catch (RejectedExecutionException e) {
      // closed
    }
  }

  /** Has another device used, if there is one at another address, or this one does not answer. */
  private void renew(Volume volume) {
    try {
      BlockDevice anew = opener.open(volume.number);
      if (!anew.name().equals(volume.device.name()) || !answers(volume.device)) {
        log.warn("volume {} was reopened at {}", volume.number, anew.name());
        former.add(volume.device);
        open.put(volume.number, new Volume(volume.number, anew, volume.epoch() + 1));
        volume.device.close();
        return;
      }
      anew.close();
    } catch (IOException e) {
      log.debug("cannot reopen volume {}: {}", volume.number, e.getMessage());
    }
    renewals.schedule(() -> volume.renewing.set(false), RENEWAL_NANOS, TimeUnit.NANOSECONDS);
  }

  private static boolean answers(BlockDevice device) {
    try {
      device.read(ByteBuffer.allocateDirect(BlockDevice.BLOCK_BYTES), 0);
      return true;
    } catch (IOException e) {
      return false;
    }
  }

  private Volume volumeOf(BlockRange range) throws IOException {
    Volume volume = volume(range.volume().value());
    if (range.deviceOffset() + range.bytes() > volume.device.size()) {
      use(volume, BlockDevice::refreshSize); // it was expanded after it was opened
    }
    return volume;
  }

  /** Waits for no other volume that is being opened. */
  private Volume volume(int number) throws IOException {
    Volume known = open.get(number);
    return known != null ? known : opened(number, attemptsOf(number));
  }

  private Attempts attemptsOf(int number) {
    return attempts.computeIfAbsent(number, n -> new Attempts());
  }

  private Volume opened(int number, Attempts before) throws IOException {
    before.requireHope();
    before.turn.lock();
    try {
      Volume volume = open.get(number);
      if (volume != null) {
        return volume;
      }
      before.requireHope();
      volume = new Volume(number, openDevice(number, before), 0);
      open.put(number, volume);
      if (renewals.isShutdown()) { // closed meanwhile
        volume.device.close();
      }
      return volume;
    } finally {
      before.turn.unlock();
    }
  }

  private BlockDevice openDevice(int number, Attempts before) throws IOException {
    try {
      return opener.open(number);
    } catch (IOException e) {
      before.failedAt = System.nanoTime();
      before.failure = String.valueOf(e.getMessage());
      throw e;
    }
  }

  /** Opens a volume now rather than when it is first needed, also if that has just failed. */
  void open(int number) throws IOException {
    attemptsOf(number).failure = null;
    volume(number);
  }

  /** Numbers of the volumes that were reached: new blocks are to be on these. */
  Set<Integer> reached() {
    return Set.copyOf(open.keySet());
  }

  /** Begins to open those of the volumes that are not, unless that has just failed. */
  void openMissing(List<Integer> numbers) {
    for (int number : numbers) {
      Attempts before = attemptsOf(number);
      if (!open.containsKey(number) && !before.failedLately() && !before.planned.getAndSet(true)) {
        begin(
            () -> {
              try {
                attempt(number, before);
              } finally {
                before.planned.set(false);
                before.first.countDown();
              }
            });
      }
    }
  }

  /**
   * Opens those of the volumes that nobody has tried to open yet, or sees that it is impossible.
   *
   * @param waitMax for all of them. What takes longer goes on, and is not waited for again
   */
  void openUntried(List<Integer> numbers, Duration waitMax) {
    long end = System.nanoTime() + waitMax.toNanos();
    List<Integer> untried =
        numbers.stream()
            .filter(number -> !open.containsKey(number) && attemptsOf(number).failure == null)
            .toList();
    openMissing(untried);
    untried.forEach(number -> attemptsOf(number).awaitFirst(end - System.nanoTime()));
  }

  private void attempt(int number, Attempts before) {
    try {
      opened(number, before);
      if (before.told) {
        log.info("volume {} is now reachable and in use", number);
      }
    } catch (IOException e) {
      if (!before.told) {
        before.told = true;
        log.warn(
            "volume {} is unreachable: {} Until it is reachable, files stored on it cannot be"
                + " read, and new data goes to other volumes.",
            number,
            e.getMessage());
      }
    }
  }

  /** The bytes of the range, in this thread's {@link Staging} memory. */
  ByteBuffer read(BlockRange range) throws IOException {
    ByteBuffer into = Staging.of((int) range.bytes());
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
   * Writes {@link Staging} memory, of as many bytes as the range has. What has to be flushed is
   * noted before, see {@link Unflushed#add}.
   */
  void write(BlockRange range, ByteBuffer from) throws IOException {
    Volume volume = volumeOf(range);
    use(
        volume,
        device -> {
          device.write(from, range.deviceOffset());
          return range;
        });
    if (volume.unflushed.addAndGet(range.bytes()) > UNFLUSHED_BYTES_MAX
        && !volume.flushedEarly.getAndSet(true)) {
      earlyFlushes.execute(() -> flushEarly(volume));
    }
    FaultPoint.BLOCKS_WRITTEN.reached();
    meters.writes.increment();
    meters.bytesWritten.add(range.bytes());
  }

  private void flushEarly(Volume volume) {
    volume.unflushed.set(0);
    try {
      volume.device.flush();
      meters.flushes.increment();
    } catch (IOException e) {
      // Whoever has written, and flushes now, hears of it by the device's epoch.
    } finally {
      volume.flushedEarly.set(false);
    }
  }

  /** Says that nobody needs the content of these blocks any more. */
  void discard(BlockRange range) throws IOException {
    if (use(volumeOf(range), device -> device.discard(range.deviceOffset(), range.bytes()))) {
      FaultPoint.BLOCKS_DISCARDED.reached();
      meters.bytesDiscarded.add(range.bytes());
    }
  }

  /**
   * Makes durable what was written.
   *
   * @throws LostWritesException when some of it may be lost
   */
  void flush(Unflushed written) throws IOException {
    for (Map.Entry<Integer, Long> volume : written.epochs.entrySet()) {
      Volume flushed = volume(volume.getKey());
      flushed.unflushed.set(0);
      long epoch = volume.getValue() - flushed.firstEpoch; // below 0: of a device before this one
      use(
          flushed,
          device -> {
            device.flushSince(epoch);
            return epoch;
          });
      meters.flushes.increment();
    }
    FaultPoint.DEVICES_FLUSHED.reached();
  }

  /** Whether no write that was given up can still arrive. */
  boolean areSettled() {
    return former.stream().allMatch(BlockDevice::isSettled)
        && open.values().stream().allMatch(volume -> volume.device.isSettled());
  }

  /** Volumes that were written to, each with its epoch before the first write. Not thread-safe. */
  static final class Unflushed {
    private final Map<Integer, Long> epochs = new HashMap<>();

    /** Before a range is written to. */
    void add(VolumeDevices devices, BlockRange range) throws IOException {
      int volume = range.volume().value();
      if (!epochs.containsKey(volume)) {
        epochs.put(volume, devices.volumeOf(range).epoch());
      }
    }
  }

  @Override
  public void close() {
    renewals.shutdownNow();
    open.values().forEach(volume -> volume.device.close());
    earlyFlushes.shutdown(); // nothing is written any more
  }
}
