package io.curvefs.client.volume;

import io.curvefs.client.lease.LeaseClock;
import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.client.pace.Bandwidth;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.netty.util.concurrent.DefaultThreadFactory;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * Defragments closed files by moving their blocks into fewer extents. Holds the resources shared by
 * all files, and processes one file at a time.
 */
public final class Mover implements AutoCloseable {
  private static final int TRANSFER_THREADS = 4;

  final VolumeMeta meta;
  final VolumeDevices devices;
  final Freshness freshness;
  final Bandwidth bandwidth;
  final LongSupplier nanoTime;
  final ExecutorService transfers =
      Executors.newFixedThreadPool(
          TRANSFER_THREADS, new DefaultThreadFactory("volume-transfer", true));
  private final Discarder discarder;
  private final Map<Integer, AbandonedBlocks> abandoned = new ConcurrentHashMap<>();

  Mover(
      VolumeMeta meta,
      VolumeDevices devices,
      Freshness freshness,
      Bandwidth bandwidth,
      LongSupplier nanoTime) {
    this.meta = meta;
    this.devices = devices;
    this.freshness = freshness;
    this.bandwidth = bandwidth;
    this.nanoTime = nanoTime;
    this.discarder = new Discarder(meta, devices, freshness, nanoTime);
  }

  /**
   * Opens the volumes and starts discarding freed blocks, as a mount does.
   *
   * @param bandwidth the rate limit for moved data
   * @throws IOException if a volume is unusable; the message names the volume and the fix
   */
  public static Mover open(
      NamespaceClient namespace, VolumeOpener volumes, List<Integer> numbers, Bandwidth bandwidth)
      throws IOException {
    Freshness freshness =
        new Freshness(
            Duration.ofSeconds(
                namespace.meta().fileSystem().getVolumeStorage().getQuarantineSeconds()),
            LeaseClock::nanos);
    VolumeDevices devices =
        new VolumeDevices(
            number -> volumes.open(number, freshness.transferMax()), new VolumeMeters());
    Mover mover =
        new Mover(
            new RemoteVolumeMeta(namespace, devices),
            devices,
            freshness,
            bandwidth,
            LeaseClock::nanos);
    boolean opened = false;
    try {
      for (int number : numbers) {
        devices.open(number);
      }
      mover.discarder.begin();
      opened = true;
      return mover;
    } finally {
      if (!opened) {
        mover.close();
      }
    }
  }

  public FileMover file(InodeId inode) {
    return new FileMover(this, inode);
  }

  /**
   * Abandons reserved blocks that will not be committed. A write to them may still be in flight.
   */
  void abandon(InodeId inode, VolumeMeta.Granted granted) throws RefusedException {
    abandoned
        .computeIfAbsent(meta.groupOf(inode), group -> new AbandonedBlocks(meta, group, nanoTime))
        .add(
            new SpacePool.Taken(granted.session(), granted.number(), granted.ranges()),
            freshness.transferMax().multipliedBy(2));
  }

  void giveBackRested() {
    if (devices.areSettled()) {
      abandoned.values().forEach(AbandonedBlocks::giveBackRested);
    }
    meta.settle();
  }

  /** Closes the volumes. Recently abandoned blocks are released when the session ends. */
  @Override
  public void close() {
    discarder.close();
    transfers.shutdown();
    try {
      transfers.awaitTermination(freshness.transferMax().toMillis(), TimeUnit.MILLISECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    devices.close();
  }
}
