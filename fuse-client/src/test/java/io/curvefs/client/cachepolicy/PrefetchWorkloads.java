package io.curvefs.client.cachepolicy;

import io.curvefs.cache.SimulatedTraffic;
import io.curvefs.cache.tier.SimulatedBlockCache;
import io.curvefs.client.cachepolicy.Figure.Unit;
import io.curvefs.client.file.object.SimulatedReader;
import io.curvefs.client.file.prefetch.SimulatedWorkers;
import java.io.IOException;
import java.util.List;

/** The workloads that test read-ahead and the prefetch of small files. */
record PrefetchWorkloads(Scale scale) {
  private static final long MIB = 1 << 20;
  private static final long FILE_BYTES = 512 * MIB;
  private static final long TENSOR_BYTES = 8 * MIB;
  private static final int COLUMNS = 10;

  private static SimulatedReader newReader(SimulatedFleet fleet) {
    return new SimulatedReader(
        new SimulatedBlockCache(fleet.addHost("cache_size=0"), fleet.clock), fleet.clock);
  }

  /** Reads four scattered parts of each file. */
  Figure partsOfFiles(long partMib, long fileMib) throws IOException {
    SimulatedFleet fleet = new SimulatedFleet();
    SimulatedReader reader = newReader(fleet);
    for (int number = 0; number < scale.bytes() / (fileMib * MIB); number++) {
      try (SimulatedReader.ColdFile file = reader.open(fileMib * MIB)) {
        for (int part = 0; part < 4; part++) {
          file.read(
              EpochOrder.SHUFFLED.sampleAt(part, fileMib / partMib, number) * partMib * MIB,
              partMib * MIB);
        }
      }
    }
    return downloads(
        "4 parts of %s MiB in files of %s".formatted(partMib, fileMib), 8, fleet.traffic);
  }

  Figure parquetColumn(long chunkMib) throws IOException {
    SimulatedFleet fleet = new SimulatedFleet();
    SimulatedReader reader = newReader(fleet);
    long chunk = chunkMib * MIB;
    for (int number = 0; number < scale.bytes() / FILE_BYTES; number++) {
      try (SimulatedReader.ColdFile file = reader.open(FILE_BYTES)) {
        file.readParquetFooter();
        for (long at = 3 * chunk; at + chunk < FILE_BYTES; at += COLUMNS * chunk) {
          file.read(at, chunk);
        }
      }
    }
    return downloads("one Parquet column of ten, chunks of " + chunkMib + " MiB", 3, fleet.traffic);
  }

  /** The target is the time with the read-ahead planner of release 0.6. */
  Figure mappedModel(EpochOrder order) throws IOException {
    double waitSecondsMax = order == EpochOrder.FIXED ? 0.2 : scale.shuffledWaitSeconds();
    SimulatedFleet fleet = new SimulatedFleet();
    SimulatedReader reader = newReader(fleet);
    long files = scale.bytes() / 8 / scale.modelFileBytes();
    long tensors = scale.modelFileBytes() / TENSOR_BYTES;
    for (int number = 0; number < files; number++) {
      try (SimulatedReader.ColdFile file = reader.open(scale.modelFileBytes())) {
        for (long tensor = 0; tensor < tensors; tensor++) {
          file.read(order.sampleAt(tensor, tensors, number) * TENSOR_BYTES, TENSOR_BYTES);
        }
      }
    }
    double best = scale.modelFileBytes() / 1e9 / SimulatedReader.BYTES_PER_NANO;
    return new Figure(
        "mapped model, " + order,
        Unit.SECONDS,
        fleet.clock.nanoTime() / 1e9 / files,
        best,
        best + waitSecondsMax,
        (double) fleet.traffic.readBytes,
        fleet.traffic);
  }

  List<Figure> workers(int filesPerDirectory) {
    Figure eight = workers(8, filesPerDirectory, SimulatedWorkers.FILES_AHEAD_MAX / 2.0);
    return List.of(eight, workers(32, filesPerDirectory, 0.95 * eight.value()));
  }

  private Figure workers(int count, int filesPerDirectory, double target) {
    SimulatedTraffic traffic = new SimulatedTraffic();
    double ahead =
        new SimulatedWorkers(scale.files(), filesPerDirectory, Scale.SMALL_FILE_BYTES, traffic)
            .read(count);
    return new Figure(
        "%s workers, %s files a directory".formatted(count, filesPerDirectory),
        Unit.FILES_AHEAD,
        ahead,
        SimulatedWorkers.FILES_AHEAD_MAX,
        target,
        (double) traffic.readBytes,
        traffic);
  }

  private static Figure downloads(String row, double target, SimulatedTraffic traffic) {
    return new Figure(
        row,
        Unit.DOWNLOADED,
        (double) traffic.storeBytes / traffic.readBytes,
        1,
        target,
        (double) traffic.readBytes,
        traffic);
  }
}
