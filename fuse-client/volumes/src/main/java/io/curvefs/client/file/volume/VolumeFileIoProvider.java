package io.curvefs.client.file.volume;

import io.curvefs.cache.BlockCache;
import io.curvefs.cache.CacheMissBlockLoader;
import io.curvefs.client.file.DirtyMemoryLimiter;
import io.curvefs.client.file.FileDataListener;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.file.FileIoProvider;
import io.curvefs.client.file.FileIoRegistry;
import io.curvefs.client.file.cached.MountReadAhead;
import io.curvefs.client.file.prefetch.SiblingReadAhead;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileChunks;
import io.curvefs.runtime.time.PoolShutdown;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The data path of a mount whose file data is stored on volumes. Thread-safe. */
public final class VolumeFileIoProvider implements FileIoProvider {
  private static final Logger log = LoggerFactory.getLogger(VolumeFileIoProvider.class);

  private static final int BACKGROUND_THREADS = 4;
  private static final int TRANSFER_THREADS = 8;
  private static final int CACHE_LOAD_THREADS =
      Math.max(16, Runtime.getRuntime().availableProcessors());

  /** Unused read-ahead data is evicted after this time. */
  private static final Duration READ_AHEAD_KEPT = Duration.ofSeconds(10);

  /**
   * Extra wait for freed blocks: they are quarantined, then discarded by mounts, and the steps run
   * in sequence.
   */
  private static final Duration RECLAIM_WAIT_MARGIN = Duration.ofSeconds(30);

  private final Scheduler scheduler;
  private final RpcVolumeMetadataClient meta;
  private final VolumeIoContext store;
  private final VolumeDevices devices;
  private final WriteIntentKeeper intentKeeper;
  private final Duration quarantine;
  private final Duration reclaimWaitMax;
  private final SpaceWaitReporter spaceWaits;
  private final ExecutorService background;
  private final ExecutorService transfers;

  /** Read-ahead threads. They also query metaservers, so writes must not queue behind them. */
  private final ExecutorService reads;

  private final ExecutorService cacheLoads;
  private volatile @Nullable VolumeCache cache;
  private final VolumeReadAheadCache readAhead;
  private final ScheduledExecutorService timer;

  private final BlockDiscarder discarder;

  /** A thread of its own, because it waits for every Raft group. */
  private final ScheduledExecutorService restores;

  private final SiblingReadAhead siblings;
  private final Map<PoolKey, ReservedBlockPool> pools = new ConcurrentHashMap<>();

  private record PoolKey(int group, String poolSet) {}

  /** Whether a space release is queued; coalesces the repeated requests of many waiting writers. */
  private final AtomicBoolean releaseQueued = new AtomicBoolean();

  private final FileIoRegistry<VolumeFile> files =
      new FileIoRegistry<>(this::file, VolumeFile::close, file -> false);

  /**
   * @param volumes opens the file system's volumes
   * @param commitAge the age at which dirty data of a file that stays open is committed
   */
  public VolumeFileIoProvider(
      NamespaceClient namespace,
      MetaClient client,
      VolumeOpener volumes,
      HostIdentity host,
      DirtyMemoryLimiter buffer,
      Duration commitAge,
      FileDataListener listener,
      VolumeMeters meters) {
    this.scheduler = client.scheduler();
    this.background = scheduler.newElasticPool("volume-write", BACKGROUND_THREADS);
    this.transfers = scheduler.newElasticPool("volume-transfer", TRANSFER_THREADS);
    this.reads = scheduler.newElasticPool("volume-read", TRANSFER_THREADS);
    this.cacheLoads = scheduler.newElasticPool("volume-load", CACHE_LOAD_THREADS);
    this.readAhead =
        new VolumeReadAheadCache(buffer.pool(), reads, scheduler, scheduler::bootNanos);
    this.timer = scheduler.newScheduledPool("volume-timer", 1);
    this.restores = scheduler.newScheduledPool("volume-restore", 1);
    this.quarantine = RegisteredVolumeOpener.quarantineOf(client.fileSystem());
    this.reclaimWaitMax = quarantine.multipliedBy(2).plus(RECLAIM_WAIT_MARGIN);
    this.spaceWaits =
        new SpaceWaitReporter(
            () -> RegisteredVolumeOpener.quarantineOf(client.fileSystem()), scheduler::bootNanos);
    BlockMapTtl freshness = new BlockMapTtl(quarantine, scheduler::bootNanos);
    this.devices =
        new VolumeDevices(
            number -> volumes.open(number, freshness.transferTimeout()), meters, scheduler);
    this.intentKeeper = new WriteIntentKeeper(client, devices, host);
    this.meta = new RpcVolumeMetadataClient(namespace, client, devices, intentKeeper);
    this.store =
        new VolumeIoContext(
            meta,
            devices,
            intentKeeper.intents(),
            new OverwriteAnnouncer(meta, scheduler::bootNanos),
            new SharedFiles(scheduler::bootNanos),
            new ServedFiles(meta, Runtime.getRuntime().maxMemory() / 12),
            this::pool,
            freshness,
            buffer,
            listener,
            client.state(),
            scheduler,
            client.clock(),
            background,
            transfers,
            readAhead,
            scheduler::bootNanos);
    this.siblings = new SiblingReadAhead(namespace, this::prefetch);
    timer.scheduleWithFixedDelay(() -> runMaintenance(commitAge), 1, 1, TimeUnit.SECONDS);
    this.discarder =
        new BlockDiscarder(
            meta, devices, store.intents(), freshness, scheduler, scheduler::bootNanos);
    client.state().register(intentKeeper);
    client.state().register(discarder);
  }

  /** Returns the source of the cache for {@link #readThrough}. */
  public CacheMissBlockLoader blockLoader() {
    return new VolumeBlockLoader(store, cacheLoads);
  }

  /**
   * Makes the files that are opened from now on use a cache, which remains owned by the caller.
   *
   * @param isEnabled asked for each read
   */
  public void readThrough(BlockCache blocks, BooleanSupplier isEnabled) {
    cache =
        new VolumeCache(
            blocks,
            isEnabled,
            new MountReadAhead(blocks, scheduler::nanoTime),
            new VersionAdmission(() -> store.clock().now().getSeconds()),
            scheduler::nanoTime);
    timer.scheduleWithFixedDelay(
        () -> {
          files.all().forEach(VolumeFile::renewReadAhead);
          blocks.expire();
        },
        1,
        1,
        TimeUnit.SECONDS);
  }

  private void prefetch(FileChunks file) {
    VolumeCache used = cache;
    if (used != null) {
      used.prefetch(file, store.meta().history());
    }
  }

  /**
   * Opens a volume. New blocks are allocated only on open volumes.
   *
   * @throws IOException if the volume is unusable; the message names the volume and the fix
   */
  public void openVolume(int number) throws IOException {
    devices.open(number);
  }

  /**
   * Starts the background tasks that open added or missing volumes and, unless the mount is
   * read-only, discard freed blocks and end write intents. Must precede the first write.
   */
  public void startMaintenance(boolean readOnly) throws ErrorCodeException {
    timer.scheduleWithFixedDelay(() -> devices.openMissing(meta.volumes()), 1, 1, TimeUnit.SECONDS);
    restores.scheduleWithFixedDelay(() -> followRestore(readOnly), 0, 1, TimeUnit.SECONDS);
    if (!readOnly) {
      intentKeeper.start();
      discarder.start();
    }
  }

  private void followRestore(boolean readOnly) {
    try {
      meta.reuse.followRestore(!readOnly);
    } catch (RuntimeException e) {
      log.error("comparing restored files with the volumes failed", e);
    }
  }

  /** Discards freed blocks as early as allowed, because a writer is waiting for them. */
  public void discardSoon() {
    discarder.requestImmediatePoll();
  }

  /** Invalidates the cached block maps of all open files. */
  public void forgetCached() {
    files.all().forEach(VolumeFile::changed);
  }

  /** Returns the number of blocks that this mount has reserved and not used. */
  public long blocksReserved() {
    return pools.values().stream().mapToLong(ReservedBlockPool::blocks).sum();
  }

  double spaceWaitSeconds() {
    return spaceWaits.waitedSeconds();
  }

  private ReservedBlockPool pool(InodeId inode) throws ErrorCodeException {
    return pools.computeIfAbsent(
        new PoolKey(meta.groupOf(inode), meta.poolSetOf(inode)),
        k ->
            new ReservedBlockPool(
                meta,
                k.group,
                k.poolSet,
                reclaimWaitMax,
                background,
                this::scheduleSpaceRelease,
                spaceWaits,
                scheduler,
                scheduler::bootNanos));
  }

  /**
   * Schedules this mount's reserved blocks to be used or returned, because the volumes have no
   * other free space.
   */
  private void scheduleSpaceRelease() {
    if (!releaseQueued.getAndSet(true)) {
      background.execute(this::releaseSpace);
    }
  }

  private void releaseSpace() {
    releaseQueued.set(false);
    discarder.requestImmediatePoll();
    files.all().forEach(file -> file.writes.flushOlderThan(Duration.ZERO));
    pools.values().forEach(pool -> pool.releaseSpare(true));
  }

  private VolumeFile file(InodeId inode) {
    return new VolumeFile(store, cache, inode);
  }

  /** Returns why I/O may be waiting, with the fix. Does not block. */
  public Optional<String> waitCause() {
    return devices.failure().or(spaceWaits::cause);
  }

  @Override
  public FileIo open(InodeId inode) {
    return files.open(inode);
  }

  @Override
  public @Nullable FileIo find(InodeId inode) {
    return files.find(inode);
  }

  @Override
  public void close(FileIo file) {
    files.close(file);
  }

  @Override
  public SiblingReadAhead siblings() {
    return siblings;
  }

  private void runMaintenance(Duration commitAge) {
    try {
      files.all().forEach(file -> file.writes.flushOlderThan(commitAge));
      readAhead.dropUnusedFor(READ_AHEAD_KEPT.toNanos());
      pools
          .values()
          .forEach(
              pool -> {
                pool.releaseAbandoned();
                pool.releaseSpare(false);
              });
      meta.resolveInDoubtRequests();
      meta.releaseInheritedBlocks();
    } catch (RuntimeException e) {
      log.error("volume maintenance failed", e);
    }
  }

  @Override
  public Map<InodeId, String> flushAll() {
    return files.flushAll(scheduler, FileIo::makeDurable);
  }

  /**
   * Waits for in-flight transfers, which are bounded by their timeout, so that none still uses a
   * page.
   */
  private void awaitTransfers() {
    if (!PoolShutdown.drain(scheduler, quarantine, transfers, reads, cacheLoads)) {
      log.warn("volume I/O is still in flight and does not finish");
    }
  }

  /**
   * Closes the data path and returns reserved blocks, so that other mounts need not wait for the
   * session to end.
   */
  @Override
  public void close() {
    siblings.close();
    timer.shutdownNow();
    restores.shutdownNow();
    discarder.close();
    background.shutdownNow();
    awaitTransfers();
    readAhead.close();
    pools.values().forEach(pool -> pool.releaseSpare(true));
    intentKeeper.close();
    devices.close();
  }
}
