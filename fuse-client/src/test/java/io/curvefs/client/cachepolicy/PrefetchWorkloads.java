package io.curvefs.client.cachepolicy;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.cache.SimulatedTraffic;
import io.curvefs.cache.tier.SimulatedBlockCache;
import io.curvefs.cache.tier.SimulatedTiers;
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
  private static final int PAGE_BYTES = 4096;
  private static final long IMAGE_BYTES = 27L * PAGE_BYTES;
  private static final int IMAGES = 500;
  private static final long VIDEO_BYTES = 30 * MIB;
  private static final int VIDEOS = 100;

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

  Figure imagesFromStore() throws IOException {
    SimulatedFleet fleet = new SimulatedFleet();
    faultImages(fleet);
    return waits("LMDB images, page by page", IMAGES, 2.1, fleet.traffic);
  }

  /** The best value is that of one pread for each image, which moves whole parts too. */
  Figure imagesFromMemcached() throws IOException {
    SimulatedFleet fleet = new SimulatedFleet();
    fleet.addServers(1, 2 * scale.modelFileBytes());
    try (SimulatedReader.ColdFile file = newReader(fleet).open(scale.modelFileBytes())) {
      file.read(0, scale.modelFileBytes());
    }
    fleet.traffic.reset();
    faultImages(fleet);
    double moved = (double) fleet.traffic.memcachedBytes / fleet.traffic.readBytes;
    return new Figure(
        "LMDB images, memcached", Unit.MOVED_PER_READ, moved, 5.7, 8, 0, fleet.traffic);
  }

  /** Reads shuffled images of a database that is much larger than the host's caches. */
  private void faultImages(SimulatedFleet fleet) throws IOException {
    SimulatedTiers host = fleet.addHost("cache_size=0,memory_cache=16M");
    SimulatedReader reader =
        new SimulatedReader(new SimulatedBlockCache(host, fleet.clock), fleet.clock);
    long images = scale.modelFileBytes() / IMAGE_BYTES;
    try (SimulatedReader.ColdFile file = reader.open(scale.modelFileBytes())) {
      for (int image = 0; image < IMAGES; image++) {
        long start = EpochOrder.SHUFFLED.sampleAt(image, images, 0) * IMAGE_BYTES;
        for (long at = start; at < start + IMAGE_BYTES; at += PAGE_BYTES) {
          file.read(at, PAGE_BYTES);
        }
      }
    }
  }

  /** Compares the downloads with what the decoder reads, which is less than the kernel requests. */
  Figure videos(boolean withClip) throws IOException {
    SimulatedFleet fleet = new SimulatedFleet();
    SimulatedReader reader = newReader(fleet);
    double read = 0;
    for (int number = 0; number < VIDEOS; number++) {
      try (SimulatedReader.ColdFile file = reader.open(VIDEO_BYTES)) {
        read += readBuffered(file, 0, 100_000);
        if (withClip) {
          read += readBuffered(file, VIDEO_BYTES - 30_000, 30_000);
          read += readBuffered(file, (5 + number % 20) * MIB, 180_000);
        }
      }
    }
    return new Figure(
        withClip ? "videos: header, index and clip" : "videos: header",
        Unit.DOWNLOADED,
        fleet.traffic.storeBytes / read,
        1,
        8,
        read,
        fleet.traffic);
  }

  /** Reads whole files. The targets are the waits of release 0.7, and 2 % for the first file. */
  Figure streams(boolean isBuffered) throws IOException {
    SimulatedFleet fleet = new SimulatedFleet();
    SimulatedReader reader = newReader(fleet);
    for (int number = 0; number < VIDEOS; number++) {
      try (SimulatedReader.ColdFile file = reader.open(VIDEO_BYTES)) {
        if (isBuffered) {
          readBuffered(file, 0, VIDEO_BYTES);
        } else {
          file.read(0, VIDEO_BYTES);
        }
      }
    }
    return waits(
        "streams of 30 MiB, " + (isBuffered ? "small reads" : "large reads"),
        VIDEOS,
        1.02 * (isBuffered ? 3 : 2),
        fleet.traffic);
  }

  /** Sends the kernel's requests for reads of 32 KiB: its window doubles, and stays one ahead. */
  @CanIgnoreReturnValue
  private static long readBuffered(SimulatedReader.ColdFile file, long offset, long bytes)
      throws IOException {
    long at = offset;
    for (long window = 64 << 10; ; window = Math.min(2 * window, MIB / 2)) {
      file.read(at, window);
      if (at >= offset + bytes) {
        return bytes;
      }
      at += window;
    }
  }

  private static Figure waits(String row, int count, double target, SimulatedTraffic traffic) {
    return new Figure(
        row,
        Unit.WAITS,
        (double) traffic.storeWaits / count,
        1,
        target,
        (double) traffic.readBytes,
        traffic);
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
