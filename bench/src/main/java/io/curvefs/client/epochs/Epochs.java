package io.curvefs.client.epochs;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.client.bench.PageCache;
import io.curvefs.client.installation.Installation;
import io.curvefs.client.quickstart.TrainingCopy;
import io.curvefs.client.quickstart.TrainingSet;
import io.curvefs.client.quickstart.TrainingSet.Part;
import io.curvefs.client.text.ByteSize;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;

/**
 * Benchmarks training epochs on two mounts that simulate two hosts, with a local directory of the
 * same files as the baseline. Single use.
 */
public final class Epochs {
  /** Timeout for each command run in the installation. */
  public static final Duration COMMAND_MAX = Duration.ofMinutes(60);

  private static final String DIRECTORY = "train";
  private static final String PRACTICE = "practice";

  /** Seed multiplier that keeps adjacent seeds from producing the same read orders. */
  private static final long EPOCHS_MAX = 1_000;

  private final EpochsOptions options;
  private final Installation installation;
  private final EpochsCluster cluster;
  private final TrainingSet set;
  private final EpochsReport report;

  /** A simulated host and the dataset as accessed through its mount. */
  private record Reader(Host host, TrainingCopy copy) {}

  /** Epoch counter; gives each epoch a different read order. */
  private long epoch;

  /**
   * Creates the benchmark.
   *
   * @param installation an installation with no processes started yet; the caller retains ownership
   */
  public Epochs(EpochsOptions options, Installation installation) throws IOException {
    this.options = options;
    this.installation = installation;
    cluster = new EpochsCluster(installation);
    set = new TrainingSet(options.seed(), options.shape());
    report = new EpochsReport(options, set);
  }

  /** Runs all measurements once. */
  public EpochsReport run() throws IOException {
    installation.say("starting S3, metaserver, memcached");
    cluster.start(options, set.bytes());
    Map<String, Long> practice = writeAll();
    TrainingCopy local =
        write("local directory", Files.createDirectories(installation.path("local")));
    StoredObjects store =
        installation.own(new StoredObjects(cluster.bucket(), options.warmupThreads()));
    store.read(practice, nextOrder());
    Map<String, Long> objects = StoredObjects.in(cluster.objects());
    objects.keySet().removeAll(practice.keySet());

    Reader first = reader("1");
    Reader second = reader("2");
    for (Workload workload : Workload.values()) {
      List<Part> parts = workload.parts(set);
      if (parts.isEmpty()) {
        continue; // the dataset has no large files
      }
      cold(workload, parts, first);
      secondHost(workload, parts, first, second);
      warm(workload, parts, first, local);
      storeAlone(workload, store, objects);
      warmupAhead(workload, parts, first);
    }
    installation.say("unmounting");
    second.host.close();
    first.host.close();
    report.end(installation.seconds());
    return report;
  }

  /**
   * Writes the datasets through a separate mount, because the reader mounts may be read-only.
   *
   * @return the objects of the JIT warmup dataset
   */
  private Map<String, Long> writeAll() throws IOException {
    Host writer = cluster.mount("writer", "");
    TrainingSet few = practice();
    try (TrainingCopy copy =
        new TrainingCopy(few, writer.root().resolve(PRACTICE), options.readers())) {
      copy.write();
    }
    Map<String, Long> objects = StoredObjects.in(cluster.objects());
    write("mount", writer.root().resolve(DIRECTORY));
    writer.close();
    return objects;
  }

  private Reader reader(String name) throws IOException {
    Host host = cluster.mount(name, options.mountOptions());
    practise(host);
    return new Reader(host, copy(host.root().resolve(DIRECTORY)));
  }

  private TrainingSet practice() {
    return new TrainingSet(options.seed() + 1, options.practice());
  }

  private TrainingCopy copy(Path directory) {
    return installation.own(new TrainingCopy(set, directory, options.readers()));
  }

  private TrainingCopy write(String place, Path directory) throws IOException {
    TrainingCopy copy = copy(directory);
    installation.say("writing to the " + place);
    double seconds = copy.write();
    installation.say("written to the " + place + " in %.1f s".formatted(seconds));
    return copy;
  }

  /** Reads a small dataset until all processes are JIT-compiled and connected. Not measured. */
  private void practise(Host host) throws IOException {
    TrainingSet few = practice();
    try (TrainingCopy copy =
        new TrainingCopy(few, host.root().resolve(PRACTICE), options.readers())) {
      for (int i = 0; i < options.practiceRounds(); i++) {
        host.makeCold(); // except for memcached, which holds all data after the first round
        copy.read(nextOrder());
        host.makeDiskWarm(copy.files());
        copy.read(nextOrder());
      }
    }
    installation.say("warmed up the code on " + host.root());
  }

  private void cold(Workload workload, List<Part> parts, Reader first) throws IOException {
    cluster.flushMemcached();
    first.host.makeCold();
    add(workload, Source.COLD, read(first, shuffled(parts)));
  }

  private void secondHost(Workload workload, List<Part> parts, Reader first, Reader second)
      throws IOException {
    // The first host populated memcached while reading; add the blocks that were dropped under
    // load.
    warmUp(first.host, parts, "memcached");
    second.host.makeCold();
    add(workload, Source.SECOND_HOST, read(second, shuffled(parts)));
  }

  private void warm(Workload workload, List<Part> parts, Reader first, TrainingCopy local)
      throws IOException {
    warmUp(first.host, parts, "disk");
    for (int round = 0; round < options.rounds(); round++) {
      // Alternate the order, so that drift in machine performance affects both equally.
      if (round % 2 == 0) {
        warmLocal(workload, parts, local);
        warmMounted(workload, parts, first);
      } else {
        warmMounted(workload, parts, first);
        warmLocal(workload, parts, local);
      }
    }
  }

  private void warmLocal(Workload workload, List<Part> parts, TrainingCopy copy)
      throws IOException {
    PageCache.dropMany(copy.files());
    add(workload, Source.LOCAL_DISK, read(copy, shuffled(parts)));
    add(workload, Source.LOCAL_PAGE_CACHE, read(copy, shuffled(parts)));
  }

  private void warmMounted(Workload workload, List<Part> parts, Reader reader) throws IOException {
    reader.host.makeDiskWarm(reader.copy.files());
    add(workload, Source.WARM_DISK, read(reader, shuffled(parts)));
    add(workload, Source.WARM_PAGE_CACHE, read(reader, shuffled(parts)));
  }

  private void storeAlone(Workload workload, StoredObjects store, Map<String, Long> objects)
      throws IOException {
    Map<String, Long> some = new TreeMap<>(objects);
    some.values().removeIf(bytes -> !workload.hasObjectOf(bytes));
    add(workload, Source.S3_ALONE, store.read(some, nextOrder()));
  }

  /**
   * Measures an epoch that starts as soon as a detached warmup is submitted and reads in the same
   * order. Only the epoch is timed.
   */
  private void warmupAhead(Workload workload, List<Part> parts, Reader first) throws IOException {
    cluster.flushMemcached();
    first.host.makeCold();
    List<Part> order = shuffled(parts);
    String job = warmUp(first.host, order, "disk", "--detached").strip();
    Pass pass = read(first, order);
    installation.run(
        installation.curvefs("warmup", "status", job, "--watch", "--mount", first.host.root()));
    add(workload, Source.WARMUP_AHEAD, pass);
  }

  /**
   * Prefetches the files that contain these parts into a cache tier.
   *
   * @param more additional command options
   * @return the command's output
   */
  @CanIgnoreReturnValue
  private String warmUp(Host host, List<Part> order, String tier, String... more)
      throws IOException {
    Set<String> names = new LinkedHashSet<>();
    for (Part part : order) {
      names.add(host.root().resolve(DIRECTORY).resolve(part.sample().name()).toString());
    }
    Path list = Files.write(installation.path("list"), names);
    List<String> add = installation.curvefs("warmup", "add", "--filelist", list, "--storage", tier);
    return installation.run(add, "--threads", options.warmupThreads(), List.of(more));
  }

  private long nextOrder() {
    return options.seed() * EPOCHS_MAX + epoch++;
  }

  private List<Part> shuffled(List<Part> parts) {
    return TrainingCopy.shuffled(parts, nextOrder());
  }

  private Pass read(Reader reader, List<Part> order) throws IOException {
    long before = reader.host.requests().s3("GET");
    Pass pass = read(reader.copy, order);
    return pass.withS3Gets(reader.host.requests().s3("GET") - before);
  }

  private Pass read(TrainingCopy copy, List<Part> order) throws IOException {
    TrainingCopy.Epoch read = copy.read(order);
    long bytes = order.stream().mapToLong(Part::bytes).sum();
    if (read.firstWrong() != null) {
      installation.say("WRONG BYTES: " + read.firstWrong());
    }
    return new Pass(read.seconds(), order.size(), bytes, 0, read.wrongBytes());
  }

  private void add(Workload workload, Source source, Pass pass) {
    report.add(workload, source, pass);
    installation.say(
        "%s: %s: %.0f /s, %s/s, %d S3 GETs"
            .formatted(
                workload.title(),
                source.title(),
                pass.readsPerSecond(),
                ByteSize.text(pass.bytesPerSecond()),
                pass.s3Gets()));
  }
}
