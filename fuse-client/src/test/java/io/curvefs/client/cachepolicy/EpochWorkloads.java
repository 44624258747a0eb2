package io.curvefs.client.cachepolicy;

import io.curvefs.cache.SimulatedTraffic;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.disk.SimulatedDisk;
import io.curvefs.client.cachepolicy.Figure.Unit;
import java.io.IOException;
import java.time.Duration;
import java.util.Locale;

/** The workloads that test admission and eviction. */
record EpochWorkloads(Scale scale) {
  private static final int SAMPLE_BYTES = 256 << 10;
  private static final int TOKEN_SAMPLE_BYTES = 8 << 10;
  private static final double SHARE_OF_BEST = 0.85;
  private static final int MODEL_LOADS = 4;

  /** The cache under test: the disk of one host, or memcached for many hosts without disks. */
  enum Tier {
    DISK,
    MEMCACHED;

    @Override
    public String toString() {
      return name().toLowerCase(Locale.ROOT);
    }
  }

  private SimulatedFleet fleet(Tier tier, double shareOfDataset) {
    long bytes = (long) (shareOfDataset * scale.bytes());
    SimulatedFleet fleet = new SimulatedFleet();
    switch (tier) {
      case DISK -> fleet.addHost(mountOptions(bytes));
      case MEMCACHED -> {
        fleet.addServers(scale.servers(), bytes);
        for (int i = 0; i < scale.hosts(); i++) {
          fleet.addHost(mountOptions(0));
        }
      }
    }
    return fleet;
  }

  /** Memory is too small to add to the hits of the tier under test. */
  private static String mountOptions(long diskBytes) {
    return "memory_cache=16M,cache_size=" + (diskBytes >> 20) + "M";
  }

  private static SimulatedFleet.Epoch samples(SimulatedFleet fleet, Dataset dataset, int bytes) {
    return fleet.newEpoch(dataset, bytes, EpochOrder.SHUFFLED, SimulatedFleet.EPOCH);
  }

  /** Reads a dataset in order at 1 GB/s. */
  private static void scan(SimulatedFleet fleet, Dataset dataset) throws IOException {
    fleet
        .newEpoch(
            dataset, dataset.blockBytes(), EpochOrder.FIXED, Duration.ofNanos(dataset.bytes()))
        .finish();
  }

  Figure samplesThatFit(Tier tier) throws IOException {
    SimulatedFleet fleet = fleet(tier, 1.1);
    samples(fleet, fleet.newShards(scale.bytes()), SAMPLE_BYTES).finish();
    return new Figure(
        "one epoch of samples, " + tier,
        Unit.CACHED,
        100.0 * fleet.cachedShardBytes() / scale.bytes(),
        100,
        95,
        (double) scale.bytes(),
        fleet.traffic);
  }

  /** Measures the second to fourth epoch. */
  Figure shardsLargerThan(Tier tier, double times, EpochOrder order) throws IOException {
    SimulatedFleet fleet = fleet(tier, 1 / times);
    Dataset dataset = fleet.newShards(scale.bytes());
    fleet.train(dataset, order, 1);
    fleet.traffic.reset();
    fleet.train(dataset, order, 3);
    return hits(
        "shards of %s times %s, %s".formatted(times, tier, order),
        1 / times,
        SHARE_OF_BEST,
        fleet.traffic);
  }

  /** Measures the second epoch. */
  Figure smallFilesLargerThanMemcached(double times) throws IOException {
    SimulatedFleet fleet =
        fleet(Tier.MEMCACHED, scale.files() / times * Scale.SMALL_FILE_BYTES / scale.bytes());
    Dataset dataset = fleet.newSmallFiles(scale.files());
    fleet.train(dataset, EpochOrder.SHUFFLED, 1);
    fleet.traffic.reset();
    fleet.train(dataset, EpochOrder.SHUFFLED, 1);
    return hits(
        "small files of " + times + " times memcached, shuffled",
        1 / times,
        SHARE_OF_BEST,
        fleet.traffic);
  }

  /** Measures the downloads of the second epoch, since each replaced block costs many samples. */
  Figure samplesLargerThan(Tier tier, double times) throws IOException {
    SimulatedFleet fleet = fleet(tier, 1 / times);
    Dataset dataset = fleet.newShards(scale.bytes());
    samples(fleet, dataset, SAMPLE_BYTES).finish();
    fleet.traffic.reset();
    samples(fleet, dataset, SAMPLE_BYTES).finish();
    double best = 1 - 1 / times;
    return new Figure(
        "samples of %s times %s".formatted(times, tier),
        Unit.DOWNLOADED,
        (double) fleet.traffic.storeBytes / scale.bytes(),
        best,
        1 - SHARE_OF_BEST / times,
        best * scale.bytes(),
        fleet.traffic);
  }

  /**
   * A model of half the cache is loaded several times, ten seconds after a removal or a day later.
   */
  Figure newModel(Tier tier, boolean isDatasetRemoved) throws IOException {
    SimulatedFleet fleet = fleet(tier, 1);
    Dataset dataset = fleet.newShards(scale.bytes());
    fleet.train(dataset, EpochOrder.SHUFFLED, 4);
    if (isDatasetRemoved) {
      fleet.remove(dataset);
    }
    fleet.clock.advance((isDatasetRemoved ? Duration.ofSeconds(10) : Duration.ofDays(1)).toNanos());
    fleet.traffic.reset();
    Dataset model = fleet.newShards(scale.bytes() / 2);
    for (int i = 0; i < MODEL_LOADS; i++) {
      scan(fleet, model);
    }
    return new Figure(
        "new model, dataset %s, %s".formatted(isDatasetRemoved ? "removed" : "idle", tier),
        Unit.DOWNLOADS,
        (double) fleet.traffic.storeBytes / model.bytes(),
        1,
        1.001, // other hosts learn of a removal up to a second later
        (double) model.bytes(),
        fleet.traffic);
  }

  /** Ends once all blocks are on disk, because the rest of the epoch can move nothing. */
  Figure tokensFromMemcached() throws IOException {
    SimulatedFleet fleet = fleet(Tier.MEMCACHED, 2);
    Dataset dataset = fleet.newShards(scale.bytes());
    scan(fleet, dataset);
    fleet.hosts.clear();
    fleet.traffic.reset();
    SimulatedDisk disk = fleet.addHost(mountOptions(2 * scale.bytes())).disk();
    SimulatedFleet.Epoch epoch = samples(fleet, dataset, TOKEN_SAMPLE_BYTES);
    while (!epoch.isFinished() && disk.blocks() < dataset.blocks()) {
      epoch.readNext();
    }
    return new Figure(
        "8 KiB samples from memcached",
        Unit.MOVED,
        (double) (fleet.traffic.memcachedBytes + fleet.traffic.storeBytes) / scale.bytes(),
        1,
        2,
        0,
        fleet.traffic);
  }

  /**
   * Another program reads twice the dataset's size early in the third epoch, whose rest is
   * measured.
   */
  Figure datasetBesideScan(Tier tier) throws IOException {
    SimulatedFleet fleet = fleet(tier, 1.1);
    Dataset other = fleet.newShards(2 * scale.bytes());
    SimulatedFleet.Epoch scan =
        fleet.newEpoch(other, other.blockBytes(), EpochOrder.FIXED, Duration.ZERO);
    return datasetBeside("a scan, " + tier, fleet, other, block -> scan.readNext());
  }

  /** Likewise for writes, which by default only the disk caches. */
  Figure datasetBesideCheckpoint() throws IOException {
    SimulatedFleet fleet = fleet(Tier.DISK, 1.1);
    SimulatedDisk disk = fleet.hosts.get(0).disk();
    return datasetBeside(
        "a checkpoint, disk",
        fleet,
        fleet.newShards(2 * scale.bytes()),
        block -> disk.offer(block.writtenTo(block.inode())));
  }

  private interface Neighbour {
    void use(SliceBlockId block) throws IOException;
  }

  private Figure datasetBeside(
      String name, SimulatedFleet fleet, Dataset other, Neighbour neighbour) throws IOException {
    int timesAsFast = 16;
    Dataset dataset = fleet.newShards(scale.bytes());
    fleet.train(dataset, EpochOrder.SHUFFLED, 2);
    SimulatedFleet.Epoch third = samples(fleet, dataset, dataset.blockBytes());
    for (long block = 0; block < other.blocks(); block++) {
      neighbour.use(other.block(block));
      if (block % timesAsFast == 0) {
        third.readNext();
      }
    }
    fleet.traffic.reset();
    third.finish();
    return hits("dataset beside " + name, 1, 0.95, fleet.traffic);
  }

  private static Figure hits(
      String row, double fits, double shareOfBest, SimulatedTraffic traffic) {
    return new Figure(
        row,
        Unit.HITS,
        traffic.hitPercent(),
        100 * fits,
        100 * fits * shareOfBest,
        (1 - fits) * traffic.readBytes,
        traffic);
  }
}
