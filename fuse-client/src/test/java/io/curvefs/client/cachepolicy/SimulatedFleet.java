package io.curvefs.client.cachepolicy;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.cache.SimulatedClock;
import io.curvefs.cache.SimulatedTraffic;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.disk.SimulatedDisk;
import io.curvefs.cache.memcached.SimulatedMemcachedServer;
import io.curvefs.cache.memcached.SimulatedMemcachedTier;
import io.curvefs.cache.readahead.ReadPattern;
import io.curvefs.cache.tier.SimulatedTiers;
import io.curvefs.client.mount.options.DiskCacheOptions;
import io.curvefs.client.mount.options.MemoryBudget;
import io.curvefs.client.mount.options.MountOptions;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/**
 * Hosts that share a clock, a store and any memcached servers, and read datasets at a given pace.
 */
final class SimulatedFleet {
  static final Duration EPOCH = Duration.ofHours(10);

  private static final long HOST_BYTES = 2L << 40;
  private static final int BLOCKS_PER_SHARD = 64;

  final SimulatedClock clock = new SimulatedClock();
  final SimulatedTraffic traffic = new SimulatedTraffic();
  final List<SimulatedTiers> hosts = new ArrayList<>();
  private final List<SimulatedMemcachedServer> servers = new ArrayList<>();
  private final Set<Long> removedInodes = new HashSet<>();
  private long nextInode = 1;
  private int epochs;

  void addServers(int count, long totalBytes) {
    for (int i = 0; i < count; i++) {
      servers.add(new SimulatedMemcachedServer(totalBytes / count, clock));
    }
  }

  /** Adds a host that uses the servers added so far, and the sizes in the mount options. */
  @CanIgnoreReturnValue
  SimulatedTiers addHost(String mountOptions) {
    MountOptions options = MountOptions.parse(mountOptions, true, Path.of("/"));
    DiskCacheOptions disk = options.diskCache();
    SimulatedTiers host =
        new SimulatedTiers(
            MemoryBudget.of(options, 0, HOST_BYTES, false),
            disk.bytesMax() == 0
                ? null
                : new SimulatedDisk(disk.bytesMax(), disk.filesMax(), clock, removedInodes),
            servers.isEmpty() ? null : new SimulatedMemcachedTier(servers, clock, removedInodes),
            traffic);
    hosts.add(host);
    return host;
  }

  Dataset newShards(long bytes) {
    return newDataset(bytes / SliceBlockId.BYTES_MAX, SliceBlockId.BYTES_MAX, BLOCKS_PER_SHARD);
  }

  Dataset newSmallFiles(int files) {
    return newDataset(files, Scale.SMALL_FILE_BYTES, 1);
  }

  private Dataset newDataset(long blocks, int blockBytes, int blocksPerFile) {
    Dataset dataset = new Dataset(nextInode, blocks, blockBytes, blocksPerFile);
    nextInode += blocks;
    return dataset;
  }

  void remove(Dataset dataset) {
    for (long block = 0; block < dataset.blocks(); block++) {
      removedInodes.add(dataset.block(block).inode());
    }
  }

  /** Returns the bytes in memcached if there are servers, or else on the first host's disk. */
  long cachedShardBytes() {
    return servers.isEmpty()
        ? (long) hosts.get(0).disk().blocks() * SliceBlockId.BYTES_MAX
        : servers.stream().mapToLong(SimulatedMemcachedServer::usedBytes).sum();
  }

  /** Reads epochs of whole blocks. */
  void train(Dataset dataset, EpochOrder order, int count) throws IOException {
    for (int i = 0; i < count; i++) {
      newEpoch(dataset, dataset.blockBytes(), order, EPOCH).finish();
    }
  }

  Epoch newEpoch(Dataset dataset, int sampleBytes, EpochOrder order, Duration duration) {
    return new Epoch(dataset, sampleBytes, order, duration);
  }

  /**
   * One pass over a dataset, in which the hosts take turns. A whole block counts as part of a
   * stream, and a smaller sample as a random read.
   */
  final class Epoch {
    private final int number = epochs++;
    private final Dataset dataset;
    private final int sampleBytes;
    private final EpochOrder order;
    private final long samples;
    private final long stepNanos;
    private long position;

    private Epoch(Dataset dataset, int sampleBytes, EpochOrder order, Duration duration) {
      this.dataset = dataset;
      this.sampleBytes = sampleBytes;
      this.order = order;
      this.samples = dataset.bytes() / sampleBytes;
      this.stepNanos = duration.toNanos() / samples;
    }

    boolean isFinished() {
      return position == samples;
    }

    void readNext() throws IOException {
      long offset = order.sampleAt(position++, samples, number) * sampleBytes;
      int blockBytes = dataset.blockBytes();
      clock.advance(stepNanos);
      hosts
          .get((int) ((position + number) % hosts.size()))
          .read(
              sampleBytes == blockBytes ? ReadPattern.LONG_RUN : ReadPattern.RANDOM,
              dataset.block(offset / blockBytes),
              (int) (offset % blockBytes),
              sampleBytes);
    }

    void finish() throws IOException {
      while (!isFinished()) {
        readNext();
      }
    }
  }
}
