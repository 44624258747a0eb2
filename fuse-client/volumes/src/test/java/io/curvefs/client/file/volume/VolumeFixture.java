package io.curvefs.client.file.volume;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.cache.page.PagePool;
import io.curvefs.client.file.DirtyMemoryLimiter;
import io.curvefs.client.file.FileDataListener;
import io.curvefs.client.file.ReadPatternTracker;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.OpenedInode;
import io.curvefs.client.state.MountState;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.WriteIntent;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.fault.FaultyDevice;
import io.curvefs.space.device.fault.RecordingDevice;
import io.curvefs.space.device.testing.MemoryDevice;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Arrays;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import java.util.function.UnaryOperator;

/**
 * Files on one volume in memory, on which somebody else's bytes are, with metaservers in memory.
 * The time stands still.
 */
final class VolumeFixture implements AutoCloseable {
  static final InodeId INODE = new InodeId(7);
  static final Duration QUARANTINE = Duration.ofSeconds(40);
  static final int COPIED_BYTES_MAX = 1 << 20;
  private static final long DEVICE_BYTES = 512L << 20;

  final FakeVolumeMeta meta = new FakeVolumeMeta(100_000);
  final RecordingDevice device = new RecordingDevice(new MemoryDevice(DEVICE_BYTES, (byte) 0xEE));
  final FaultyDevice faults;
  final AtomicLong nanos = new AtomicLong(1_000_000_000_000L);
  final PagePool pages = new PagePool(64 << 20);
  final ExecutorService background = Executors.newFixedThreadPool(4);
  final ExecutorService transfers = Executors.newFixedThreadPool(8);
  final BlockMapTtl freshness = new BlockMapTtl(QUARANTINE, nanos::get);
  private final Set<Integer> opened = ConcurrentHashMap.newKeySet();
  final VolumeDevices devices;
  final FakeWriteIntentStore intentStore = new FakeWriteIntentStore();
  final MountState state = MountState.inMemory();
  final WriteIntents intents;
  final ReservedBlockPool pool;
  final SpaceWaitReporter spaceWaits;
  final VolumeReadAheadCache readAhead;
  final VolumeIoContext store;
  final VolumeFile file;

  /** For the files that are opened from now on. */
  VolumeCache cache;

  private final AtomicLong writers = new AtomicLong(100);
  private final ReadPatternTracker stream = new ReadPatternTracker(32 << 20);

  VolumeFixture() {
    this(UnaryOperator.identity());
  }

  VolumeFixture(UnaryOperator<BlockDevice> wrapper) {
    faults = new FaultyDevice(wrapper.apply(device));
    devices = new VolumeDevices(this::open, new VolumeMeters(), Scheduler.SYSTEM);
    intents = intents(state, 1);
    spaceWaits = new SpaceWaitReporter(() -> QUARANTINE, nanos::get);
    pool =
        new ReservedBlockPool(
            meta,
            1,
            "default",
            QUARANTINE,
            background,
            () -> {},
            spaceWaits,
            Scheduler.SYSTEM,
            nanos::get);
    readAhead = new VolumeReadAheadCache(pages, transfers, Scheduler.SYSTEM, nanos::get);
    store = store(inode -> pool, intents);
    intentStore.isOutdated =
        basis ->
            meta.attributes(new InodeId(basis.getInode())).dataVersion() != basis.getDataVersion();
    meta.create(INODE);
    file = open();
  }

  /** Once: what fails is not to be had in another way. */
  private BlockDevice open(int number) throws IOException {
    if (!opened.add(number)) {
      throw new IOException("volume " + number + " is not to be had");
    }
    return faults;
  }

  WriteIntents intents(MountState of, long writer) {
    return new WriteIntents(
        intentStore,
        devices,
        of,
        WriteIntent.newBuilder().setWriter(writer).build(),
        QUARANTINE,
        nanos::get);
  }

  private VolumeIoContext store(VolumeIoContext.PoolLookup pools, WriteIntents intents) {
    return new VolumeIoContext(
        meta,
        devices,
        intents,
        new OverwriteAnnouncer(meta, nanos::get),
        new SharedFiles(nanos::get),
        new ServedFiles(meta, COPIED_BYTES_MAX),
        pools,
        freshness,
        new DirtyMemoryLimiter(pages, 48 << 20, Duration.ofSeconds(200)),
        new Deaf(),
        state,
        Scheduler.SYSTEM,
        Scheduler.SYSTEM,
        background,
        transfers,
        readAhead,
        nanos::get);
  }

  private static final class Deaf implements FileDataListener {
    @Override
    public void changedLocally(InodeId inode, long previous, long dataVersion) {}

    @Override
    public void localWritesLost(InodeId inode) {}
  }

  /** The file as another mount with the same volume would open it. */
  VolumeFile open() {
    return open(store);
  }

  /** The same, with pools of its own. */
  VolumeFile open(VolumeIoContext.PoolLookup pools) {
    return open(store(pools, intents));
  }

  /** The file as a mount with write intents of its own would open it. */
  VolumeFile openElsewhere() {
    return open(store(inode -> pool, intents(MountState.inMemory(), writers.incrementAndGet())));
  }

  private VolumeFile open(VolumeIoContext in) {
    VolumeFile opened = new VolumeFile(in, cache, INODE);
    FileChunks chunks =
        FileChunks.newBuilder()
            .addAllChunks(meta.chunks(INODE, 0, 4).getChunksList())
            .setChunksKnown(4)
            .build();
    opened.opened(new OpenedInode(meta.attributes(INODE), chunks, nanos.get()));
    meta.takeRequests();
    return opened;
  }

  void advance(Duration time) {
    nanos.addAndGet(time.toNanos());
  }

  /** Waits for what another thread does; the test's time limit ends it. */
  void await(BooleanSupplier done) {
    while (!done.getAsBoolean()) {
      LockSupport.parkNanos(100_000);
      if (Thread.interrupted()) {
        throw new AssertionError("it does not happen");
      }
    }
  }

  static byte[] filled(int bytes, int value) {
    byte[] content = new byte[bytes];
    Arrays.fill(content, (byte) value);
    return content;
  }

  void write(long offset, byte[] bytes) throws IOException {
    file.write(offset, ByteBuffer.wrap(bytes));
  }

  byte[] read(VolumeFile from, long offset, int bytes) throws IOException {
    return read(from, stream, offset, bytes);
  }

  byte[] read(VolumeFile from, ReadPatternTracker through, long offset, int bytes)
      throws IOException {
    ByteBuffer dst = ByteBuffer.allocate(bytes);
    Attributes attributes = from.withUncommitted(() -> meta.attributes(INODE));
    int count = from.read(through, offset, dst, attributes);
    return Arrays.copyOf(dst.array(), count);
  }

  void flushFails() {
    assertThatThrownBy(file::flush).isInstanceOf(IOException.class);
  }

  void assertHolds(byte[] expected) throws IOException {
    VolumeFile later = open();
    for (int at = 0; at < expected.length; at += 4 << 20) {
      int count = Math.min(4 << 20, expected.length - at);
      byte[] read = read(later, at, count);
      assertThat(Arrays.mismatch(read, Arrays.copyOfRange(expected, at, at + count)))
          .as("from " + at)
          .isEqualTo(-1);
    }
  }

  /** Empty when nothing is under way and no page is leaked. */
  @Override
  public void close() {
    faults.heal();
    file.close();
    end(background);
    end(transfers);
    readAhead.close();
    if (pages.inUse() != 0) {
      throw new IllegalStateException(pages.inUse() + " pages are leaked");
    }
  }

  private static void end(ExecutorService threads) {
    threads.shutdown();
    try {
      if (!threads.awaitTermination(20, TimeUnit.SECONDS)) {
        throw new IllegalStateException("something does not end");
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}
