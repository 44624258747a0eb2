package io.curvefs.client.fleet;

import io.curvefs.client.control.MountSourceAddress;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.mount.options.MountOptions;
import io.curvefs.client.vfs.OpenFlags;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3ObjectStore;
import io.curvefs.proto.FileLock;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.Session;
import io.curvefs.runtime.libc.LinuxAbi;
import io.curvefs.runtime.libc.SystemCall;
import io.curvefs.runtime.metrics.MeterValues;
import io.curvefs.runtime.rpc.Network;
import io.curvefs.runtime.rpc.testing.InterceptedNetwork;
import io.curvefs.runtime.time.Scheduler;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.IOException;
import java.lang.management.GarbageCollectorMXBean;
import java.lang.management.ManagementFactory;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Scanner;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Phaser;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.slf4j.LoggerFactory;

/**
 * Runs some of the hosts of {@code bench/run fleet}. It reads one step a line from a Unix socket,
 * runs it on its hosts, and responds with a line of cumulative counters. The hosts share only the
 * client of the object store and the metrics.
 */
public final class FleetDriver {
  private static final int RANKS = 8;
  private static final int MODULES_PER_PACKAGE = 10;
  private static final int PREPARING_THREADS = 32;
  private static final int SAMPLE_SECONDS = 10;
  private static final long OLD_ATIME = 1_000_000_000;
  private static final int FAILURES_LOGGED_MAX = 100;
  private static final int PR_FUTEX_HASH = 78;
  private static final int PR_FUTEX_HASH_SET_SLOTS = 1;
  private static final Path LOCK = Path.of("lock");
  private static final Path SHARED_LOG = Path.of("shared.log");

  private final MountSourceAddress source;
  private final MetaOptions options;
  private final int firstHost;
  private final int hostCount;
  private final ObjectStore objects;
  private final SimpleMeterRegistry registry = new SimpleMeterRegistry();
  private final ExecutorService threads =
      new ThreadPoolExecutor(0, Integer.MAX_VALUE, 2, TimeUnit.SECONDS, new SynchronousQueue<>());
  private final Map<Integer, FleetHost> hosts = new ConcurrentHashMap<>();

  private final Map<Integer, HeartbeatRecorder> heartbeats = new ConcurrentHashMap<>();

  /** The longest gap in any host's heartbeats between the last two "sessions" steps. */
  private final AtomicLong heartbeatGapMillis = new AtomicLong();

  /** The open log or lock file of each rank. */
  private final Map<Integer, Long> handles = new ConcurrentHashMap<>();

  /** Counts extents. It has no leases, so it causes no recalls. */
  private final NamespaceClient observer;

  private final MetaClient observerMeta;

  private final AtomicInteger extentsMax = new AtomicInteger();

  /** How many hosts run the current step at once. */
  private int activeHosts;

  private interface Task {
    void run(int index) throws Exception;
  }

  private interface HostTask {
    void run(FleetHost host, int number) throws Exception;
  }

  private FleetDriver(String source, String mountOptions, int firstHost, int hostCount)
      throws IOException {
    this.source = MountSourceAddress.parse(source);
    this.options = MountOptions.parse(mountOptions, true, Path.of("/")).meta();
    this.firstHost = firstHost;
    this.hostCount = hostCount;
    MetaClient meta =
        connect("observer", MetaOptions.DEFAULTS.with(options.tokensOrDefault()), Network.TCP);
    this.observerMeta = meta;
    this.observer = new NamespaceClient(observerMeta, MetaOptions.DEFAULTS);
    this.objects =
        S3ObjectStore.open(
            S3Location.of(meta.fileSystem().getObjectStore()), S3ConnectionLimits.forMount());
    Gauge.builder("extents_max", extentsMax::get).register(registry);
    Gauge.builder("heartbeat_gap_millis", heartbeatGapMillis::get).register(registry);
    Gauge.builder("gc_millis", FleetDriver::gcMillis).register(registry);
    Gauge.builder("threads", ManagementFactory.getThreadMXBean()::getThreadCount)
        .register(registry);
  }

  /** Arguments: SOCKET SERVERS/NAME MOUNT_OPTIONS FIRST_HOST HOSTS. */
  public static void main(String[] args) throws Exception {
    enlargeFutexHash();
    FleetDriver driver =
        new FleetDriver(args[1], args[2], Integer.parseInt(args[3]), Integer.parseInt(args[4]));
    try (SocketChannel channel = SocketChannel.open(UnixDomainSocketAddress.of(args[0]));
        Scanner steps = new Scanner(channel, StandardCharsets.UTF_8)) {
      while (steps.hasNext()) {
        driver.activeHosts = steps.nextInt();
        driver.run(steps.next(), steps);
        StringBuilder counters = new StringBuilder();
        MeterValues.of(driver.registry)
            .forEach((name, value) -> counters.append(name + " " + value + " "));
        channel.write(StandardCharsets.UTF_8.encode(counters + "\n"));
      }
    }
    System.exit(0);
  }

  /**
   * Recent kernels size a process's futex hash by its cores, so with thousands of threads each
   * wakeup walks a long chain. Older ones reject the call.
   */
  private static void enlargeFutexHash() {
    SystemCall.invoke(LinuxAbi.SYS_PRCTL, PR_FUTEX_HASH, PR_FUTEX_HASH_SET_SLOTS, 1 << 15, 0, 0);
  }

  private static long gcMillis() {
    return ManagementFactory.getGarbageCollectorMXBeans().stream()
        .mapToLong(GarbageCollectorMXBean::getCollectionTime)
        .sum();
  }

  private void run(String step, Scanner arguments) throws IOException {
    switch (step) {
      case "prepare" -> prepare(arguments.nextInt(), arguments.nextInt());
      case "mount" -> inParallel(hostCount, activeHosts, i -> mount(firstHost + i));
      case "import" -> importModules(arguments.nextInt());
      case "list" -> list(Path.of(arguments.next()), arguments.nextInt(), arguments.nextInt());
      case "mkdir" -> {
        Path directory = Path.of(arguments.next());
        eachRank((host, rank) -> host.ensureDirectory(directory));
      }
      case "save" -> save(Path.of(arguments.next()), arguments.nextInt());
      case "remove" -> {
        Path directory = Path.of(arguments.next());
        eachRank((host, rank) -> host.unlink(fileOf(directory, rank)));
      }
      case "open-logs" ->
          eachRank((host, rank) -> handles.put(rank, host.create(fileOf(Path.of("logs"), rank))));
      case "log" -> log(arguments.nextInt());
      case "share-log" -> appendToSharedLog(arguments.nextInt());
      case "check-log" -> checkSharedLog(arguments.nextInt(), arguments.nextInt());
      case "close" -> eachRank((host, rank) -> host.close(handles.remove(rank)));
      case "lock" ->
          eachHost((host, number) -> host.close(host.lock(LOCK, FileLock.Type.EXCLUSIVE)));
      case "share" ->
          eachRank((host, rank) -> handles.put(rank, host.lock(LOCK, FileLock.Type.SHARED)));
      case "age" -> ageSamples(arguments.nextInt());
      case "cache-samples" -> readSamples(arguments.nextInt(), OpenFlags.NO_ATIME);
      case "epoch" -> readSamples(arguments.nextInt(), OpenFlags.READ_ONLY);
      case "await-atimes" -> awaitAccessTimes(arguments.nextInt());
      case "crash" -> hosts.remove(firstHost).crash();
      case "sessions" -> checkSessions();
      default -> throw new IllegalArgumentException("unknown step " + step);
    }
  }

  private void checkSessions() {
    heartbeatGapMillis.set(0);
    eachHost(
        (host, number) -> {
          registry.counter("expired").increment(host.hasNewSession() ? 1 : 0);
          heartbeatGapMillis.accumulateAndGet(
              heartbeats.get(number).takeLongestGap().toMillis(), Math::max);
        });
  }

  private MetaClient connect(String name, MetaOptions with, Network network) throws IOException {
    Session description = Session.newBuilder().setHost(name).setMountPoint("/fleet").build();
    return MetaClient.connect(
        source.servers(),
        source.fileSystem(),
        description,
        with,
        with.operationMax(),
        Scheduler.SYSTEM,
        network,
        registry);
  }

  private void mount(int number) throws IOException {
    HeartbeatRecorder recorder = new HeartbeatRecorder();
    heartbeats.put(number, recorder);
    Network network =
        new InterceptedNetwork(
            Network.TCP,
            (request, timeout, send) -> {
              recorder.onRequest(request);
              return send.get();
            });
    MetaClient meta = connect("host-" + number, options, network);
    hosts.put(number, new FleetHost(meta, options, objects));
  }

  private void prepare(int modules, int samples) throws IOException {
    FleetHost host = new FleetHost(observerMeta, MetaOptions.DEFAULTS, objects);
    for (String directory : List.of("environment", "dataset", "logs", "output", "status")) {
      host.ensureDirectory(Path.of(directory));
    }
    host.close(host.create(LOCK));
    host.close(host.create(SHARED_LOG));
    for (int i = 0; i < modules; i += MODULES_PER_PACKAGE) {
      host.ensureDirectory(module(i).getParent());
    }
    inParallel(modules, PREPARING_THREADS, i -> host.writeFile(module(i), content(i)));
    inParallel(samples, PREPARING_THREADS, i -> host.close(host.create(sample(i))));
  }

  private void ageSamples(int samples) throws IOException {
    FleetHost host = new FleetHost(observerMeta, MetaOptions.DEFAULTS, objects);
    inParallel(samples, PREPARING_THREADS, i -> host.setAtime(sample(i), OLD_ATIME));
  }

  /** Each host reads all samples, and starts with another one. */
  private void readSamples(int samples, int flags) {
    eachHost(
        (host, number) -> {
          int first = new Random(number).nextInt(samples);
          for (int i = 0; i < samples; i++) {
            host.readCached(sample((first + i) % samples), flags);
          }
        });
  }

  /** Waits until every host sees every new access time, and so has nothing left to report. */
  private void awaitAccessTimes(int samples) {
    long deadline = System.nanoTime() + TimeUnit.MINUTES.toNanos(5);
    eachHost(
        (host, number) -> {
          for (int i = 0; i < samples; i++) {
            while (host.atimeSeconds(sample(i)) == OLD_ATIME) {
              if (System.nanoTime() - deadline > 0) {
                throw new IOException("the access time of " + sample(i) + " was not updated");
              }
              TimeUnit.MILLISECONDS.sleep(100);
            }
          }
        });
  }

  private static Path sample(int number) {
    return Path.of("dataset", number + ".tar");
  }

  /** One rank imports, because the kernel's caches would serve the others. */
  private void importModules(int modules) {
    eachHost(
        (host, number) -> {
          for (int i = 0; i < modules; i++) {
            host.verifyFile(module(i), content(i));
          }
        });
  }

  private void list(Path directory, int entries, int ranks) {
    eachHost(
        (host, number) -> {
          InodeId inode = host.resolve(directory); // the kernel merges concurrent lookups
          inParallel(ranks, ranks, rank -> host.verifyListing(inode, entries));
        });
  }

  private void save(Path directory, int ranks) {
    eachRank(
        (host, rank) -> {
          if (rank % RANKS < ranks) {
            host.writeFile(fileOf(directory, rank), content(rank));
          }
        });
  }

  /** Appends a line a second to each log, without fsync. */
  private void log(int seconds) {
    byte[] line = ("x".repeat(99) + "\n").getBytes(StandardCharsets.UTF_8);
    eachHost(
        (host, number) -> {
          long begun = System.nanoTime() + TimeUnit.SECONDS.toNanos(number - firstHost) / hostCount;
          for (int second = 0; second < seconds; second++) {
            TimeUnit.NANOSECONDS.sleep(
                begun + TimeUnit.SECONDS.toNanos(second) - System.nanoTime());
            for (int rank = number * RANKS; rank < (number + 1) * RANKS; rank++) {
              host.write(handles.get(rank), (long) second * line.length, line);
              if ((second + 1) % SAMPLE_SECONDS == 0 || second + 1 == seconds) {
                sampleExtents(host.inodeOf(handles.get(rank)));
              }
            }
          }
        });
  }

  /** Appends a line a second to one log. Every other host reopens it for each line. */
  private void appendToSharedLog(int seconds) {
    eachHost(
        (host, number) -> {
          long begun = System.nanoTime() + TimeUnit.SECONDS.toNanos(number - firstHost) / hostCount;
          long handle = -1;
          for (int second = 0; second < seconds; second++) {
            TimeUnit.NANOSECONDS.sleep(
                begun + TimeUnit.SECONDS.toNanos(second) - System.nanoTime());
            handle = handle < 0 ? host.openToAppend(SHARED_LOG) : handle;
            host.append(handle, (line(number, second) + "\n").getBytes(StandardCharsets.UTF_8));
            if (number % 2 == 0 || second + 1 == seconds) {
              host.close(handle);
              handle = -1;
            }
          }
        });
  }

  private static String line(int host, int second) {
    return "host " + host + " line " + second + " " + "x".repeat(host % 100);
  }

  /** Counts the lines that are missing, repeated, torn or out of their host's order. */
  private void checkSharedLog(int allHosts, int seconds) throws IOException {
    FleetHost reader = new FleetHost(observerMeta, MetaOptions.DEFAULTS, objects);
    List<String> lines = reader.read(SHARED_LOG).lines().toList();
    int[] next = new int[allHosts];
    int correct = 0;
    for (String line : lines) {
      for (int host = 0; host < allHosts; host++) {
        if (line.startsWith("host " + host + " ") && line.equals(line(host, next[host]))) {
          next[host]++;
          correct++;
        }
      }
    }
    registry.counter("wrong_lines").increment(Math.max(lines.size(), allHosts * seconds) - correct);
  }

  private void sampleExtents(InodeId log) throws IOException {
    registry.counter("samples").increment();
    for (IndexedChunk chunk : observer.chunks(log, 0, 1).getChunksList()) {
      extentsMax.accumulateAndGet(chunk.getChunk().getExtentsCount(), Math::max);
    }
  }

  private static Path module(int number) {
    return Path.of("environment", "package" + number / MODULES_PER_PACKAGE, number + ".py");
  }

  private static Path fileOf(Path directory, int rank) {
    return directory.resolve("rank-" + rank);
  }

  private static byte[] content(int seed) {
    byte[] content = new byte[2000];
    new Random(seed).nextBytes(content);
    return content;
  }

  /** The ranks of a host take turns, as the kernel makes them do when they change one directory. */
  private void eachRank(HostTask task) {
    eachHost(
        (host, number) -> {
          for (int rank = number * RANKS; rank < (number + 1) * RANKS; rank++) {
            attempt(i -> task.run(host, i), rank);
          }
        });
  }

  private void eachHost(HostTask task) {
    List<Integer> numbers = List.copyOf(hosts.keySet());
    inParallel(
        numbers.size(), activeHosts, i -> task.run(hosts.get(numbers.get(i)), numbers.get(i)));
  }

  /** Runs the tasks on threads that start together, and waits for them. */
  private void inParallel(int tasks, int threadsMax, Task task) {
    CompletableFuture<?>[] workers = new CompletableFuture<?>[Math.min(tasks, threadsMax)];
    Phaser start = new Phaser(workers.length);
    AtomicInteger next = new AtomicInteger();
    Runnable worker =
        () -> {
          start.arriveAndAwaitAdvance();
          for (int i = next.getAndIncrement(); i < tasks; i = next.getAndIncrement()) {
            attempt(task, i);
          }
        };
    Arrays.setAll(workers, i -> CompletableFuture.runAsync(worker, threads));
    CompletableFuture.allOf(workers).join();
  }

  private void attempt(Task task, int index) {
    try {
      task.run(index);
    } catch (Exception e) {
      registry.counter("failed").increment();
      if (registry.counter("failed").count() <= FAILURES_LOGGED_MAX) {
        LoggerFactory.getLogger(FleetDriver.class).error("a call failed: {}", e.toString(), e);
      }
    }
  }
}
