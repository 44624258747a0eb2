package io.curvefs.client.cachepolicy;

import io.curvefs.cache.SimulatedTraffic;
import io.curvefs.cache.readahead.ReadPattern;
import io.curvefs.cache.tier.SimulatedTiers;
import io.curvefs.client.cachepolicy.EpochWorkloads.Tier;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/**
 * Runs the real cache policies on one thread, with a simulated clock and no data. {@code bench/run
 * cache-policy} passes "real" or "small" and a list of {@link Part}s, and reads a line of JSON for
 * each row.
 */
public final class CachePolicySimulation {
  enum Part {
    SAMPLES,
    LARGER,
    LARGER_SAMPLES,
    SMALL_FILES,
    RANKS,
    NEW_MODEL,
    TOKENS,
    WORKERS,
    MAPPED,
    PARQUET,
    LMDB,
    VIDEOS,
    STREAMS,
    NEIGHBOURS
  }

  private CachePolicySimulation() {}

  public static void main(String[] args) throws IOException {
    Scale scale = args[0].equals("small") ? Scale.SMALL : Scale.REAL;
    for (String part : args[1].split(",")) {
      run(Part.valueOf(part), scale).forEach(figure -> System.out.println(figure.toJson()));
    }
  }

  static List<Figure> run(Part part, Scale scale) throws IOException {
    EpochWorkloads epochs = new EpochWorkloads(scale);
    PrefetchWorkloads prefetch = new PrefetchWorkloads(scale);
    return switch (part) {
      case SAMPLES ->
          List.of(epochs.samplesThatFit(Tier.DISK), epochs.samplesThatFit(Tier.MEMCACHED));
      case LARGER -> largerThanCache(epochs);
      case LARGER_SAMPLES ->
          List.of(
              epochs.samplesLargerThan(Tier.DISK, 1.5),
              epochs.samplesLargerThan(Tier.MEMCACHED, 1.5));
      case SMALL_FILES -> List.of(epochs.smallFilesLargerThanMemcached(4));
      case RANKS -> List.of(prefetch.partsOfFiles(3, 512), prefetch.partsOfFiles(16, 4096));
      case NEW_MODEL ->
          List.of(
              epochs.newModel(Tier.DISK, true),
              epochs.newModel(Tier.DISK, false),
              epochs.newModel(Tier.MEMCACHED, true),
              epochs.newModel(Tier.MEMCACHED, false));
      case TOKENS -> List.of(epochs.tokensFromMemcached());
      case WORKERS ->
          Stream.of(1000, scale.files())
              .flatMap(files -> prefetch.workers(files).stream())
              .toList();
      case MAPPED ->
          List.of(
              prefetch.mappedModel(EpochOrder.FIXED), prefetch.mappedModel(EpochOrder.SHUFFLED));
      case PARQUET -> List.of(prefetch.parquetColumn(1), prefetch.parquetColumn(9));
      case LMDB -> List.of(prefetch.imagesFromStore(), prefetch.imagesFromMemcached());
      case VIDEOS -> List.of(prefetch.videos(false), prefetch.videos(true));
      case STREAMS -> List.of(prefetch.streams(false), prefetch.streams(true));
      case NEIGHBOURS ->
          List.of(
              epochs.datasetBesideScan(Tier.DISK),
              epochs.datasetBesideScan(Tier.MEMCACHED),
              epochs.datasetBesideCheckpoint());
    };
  }

  private static List<Figure> largerThanCache(EpochWorkloads epochs) throws IOException {
    List<Figure> figures = new ArrayList<>();
    for (Tier tier : Tier.values()) {
      for (double times : new double[] {1.5, 4}) {
        for (EpochOrder order : EpochOrder.values()) {
          figures.add(epochs.shardsLargerThan(tier, times, order));
        }
      }
    }
    return figures;
  }

  /** Predicts the traffic of a mount that reads samples of a file that is in memcached. */
  public static SimulatedTraffic predict(
      String mountOptions, long fileBytes, long[] offsets, int sampleBytes) throws IOException {
    SimulatedFleet fleet = new SimulatedFleet();
    fleet.addServers(1, 2 * fileBytes);
    fleet.addHost("cache_size=0");
    Dataset file = fleet.newShards(fileBytes);
    fleet.train(file, EpochOrder.FIXED, 1);
    fleet.traffic.reset();
    SimulatedTiers host = fleet.addHost(mountOptions);
    for (long offset : offsets) {
      host.read(
          ReadPattern.RANDOM,
          file.block(offset / file.blockBytes()),
          (int) (offset % file.blockBytes()),
          sampleBytes);
    }
    return fleet.traffic;
  }
}
