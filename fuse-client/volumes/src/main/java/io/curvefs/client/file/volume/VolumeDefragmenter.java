package io.curvefs.client.file.volume;

import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.flow.ByteRateLimiter;
import io.curvefs.runtime.time.PoolShutdown;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.function.LongSupplier;

/**
 * Defragments closed files by moving their blocks into fewer extents. Holds the resources shared by
 * all files, and processes one file at a time.
 *
 * <p>Defragmentation does not empty block groups, because loans reach scattered free space. The
 * table of open files errs on the side of open, after a close and after a leader change, so a run
 * may skip an unused file.
 */
public final class VolumeDefragmenter implements AutoCloseable {
  private static final int TRANSFER_THREADS = 4;

  final VolumeMetadataClient meta;
  final VolumeDevices devices;
  final WriteIntents intents;
  final BlockMapTtl freshness;
  final ByteRateLimiter bandwidth;
  final LongSupplier nanoTime;
  final Scheduler scheduler;
  final ExecutorService transfers;
  private final BlockDiscarder discarder;
  private final Runnable endIntents;
  private final Map<Integer, ReservedBlockQuarantine> abandoned = new ConcurrentHashMap<>();

  VolumeDefragmenter(
      VolumeMetadataClient meta,
      VolumeDevices devices,
      WriteIntents intents,
      Runnable endIntents,
      BlockMapTtl freshness,
      ByteRateLimiter bandwidth,
      Scheduler scheduler,
      LongSupplier nanoTime) {
    this.meta = meta;
    this.devices = devices;
    this.intents = intents;
    this.endIntents = endIntents;
    this.freshness = freshness;
    this.bandwidth = bandwidth;
    this.nanoTime = nanoTime;
    this.scheduler = scheduler;
    this.transfers = scheduler.newElasticPool("volume-transfer", TRANSFER_THREADS);
    this.discarder = new BlockDiscarder(meta, devices, intents, freshness, scheduler, nanoTime);
  }

  /**
   * Opens the volumes and starts discarding freed blocks, as a mount does.
   *
   * @param bandwidth the rate limit for moved data
   * @throws IOException if a volume is unusable; the message names the volume and the fix
   */
  public static VolumeDefragmenter open(
      NamespaceClient namespace,
      MetaClient meta,
      VolumeOpener volumes,
      List<Integer> numbers,
      ByteRateLimiter bandwidth)
      throws IOException {
    Scheduler scheduler = meta.scheduler();
    BlockMapTtl freshness =
        new BlockMapTtl(
            RegisteredVolumeOpener.quarantineOf(meta.fileSystem()), scheduler::bootNanos);
    VolumeDevices devices =
        new VolumeDevices(
            number -> volumes.open(number, freshness.transferTimeout()),
            new VolumeMeters(),
            scheduler);
    WriteIntentKeeper keeper = new WriteIntentKeeper(meta, devices, HostIdentity.local());
    VolumeDefragmenter mover =
        new VolumeDefragmenter(
            new RpcVolumeMetadataClient(namespace, meta, devices, keeper),
            devices,
            keeper.intents(),
            keeper::close,
            freshness,
            bandwidth,
            scheduler,
            scheduler::bootNanos);
    boolean opened = false;
    try {
      for (int number : numbers) {
        devices.open(number);
      }
      keeper.start();
      mover.discarder.start();
      opened = true;
      return mover;
    } finally {
      if (!opened) {
        mover.close();
      }
    }
  }

  public FileDefragmenter file(InodeId inode) {
    return new FileDefragmenter(this, inode);
  }

  /**
   * Abandons reserved blocks that will not be committed. A write to them may still be in flight.
   */
  void abandon(InodeId inode, VolumeMetadataClient.BlockGrant granted) throws ErrorCodeException {
    abandoned
        .computeIfAbsent(
            meta.groupOf(inode), group -> new ReservedBlockQuarantine(meta, group, nanoTime))
        .add(
            new ReservedRanges(granted.session(), granted.number(), granted.ranges()),
            freshness.writeInFlightMax());
  }

  void releaseExpired() {
    abandoned.values().forEach(ReservedBlockQuarantine::releaseExpired);
    meta.resolveInDoubtRequests();
  }

  /** Closes the volumes. Recently abandoned blocks are released when the session ends. */
  @Override
  public void close() {
    discarder.close();
    endIntents.run(); // waits for the writes in flight, and fails later ones

    PoolShutdown.drain(scheduler, freshness.transferTimeout(), transfers);
    devices.close();
  }
}
