package io.curvefs.cli.bench;

import com.google.protobuf.ByteString;
import com.sun.management.OperatingSystemMXBean;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Create;
import io.curvefs.proto.FileType;
import io.curvefs.tools.bench.ParallelRunner;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.LongAccumulator;
import java.util.concurrent.atomic.LongAdder;
import java.util.stream.Stream;
import org.rocksdb.Options;
import org.rocksdb.RocksDB;
import org.rocksdb.WriteOptions;

/**
 * How many files clients create per second on one metaserver with a single data group, and on one
 * with many; beside that, what a bare RocksDB takes from as many threads. All is fsynced. {@code
 * bench/run raft-groups} reads its output.
 */
public final class GroupsComparison {
  private static final int DIRECTORIES = 256;
  private static final int PRACTICE_SECONDS = 3;

  /** About what the creation of a file takes in the log. */
  private static final int ENTRY_BYTES = 300;

  private static final Path IO = Path.of("/proc/self/io");
  private static final String WRITTEN = "write_bytes: ";

  private GroupsComparison() {}

  @FunctionalInterface
  private interface Work {
    void run(int client, long number) throws Exception;
  }

  /**
   * @param cpuMicrosEach processor time of this process, clients included, for each file
   */
  private record Pass(
      double perSecond, double longestMillis, double cpuMicrosEach, double bytesEach) {}

  /**
   * @param arguments clients, groups, seconds of a pass, rounds, directory
   */
  public static void main(String[] arguments) throws Exception {
    int clients = Integer.parseInt(arguments[0]);
    int groups = Integer.parseInt(arguments[1]);
    double seconds = Double.parseDouble(arguments[2]);
    int rounds = Integer.parseInt(arguments[3]);
    Path root = Path.of(arguments[4]);
    try (ParallelRunner crew = new ParallelRunner();
        LocalCluster one = LocalCluster.start(root.resolve("one"), 1, 1);
        LocalCluster many = LocalCluster.start(root.resolve("many"), 1, groups);
        Options options = new Options().setCreateIfMissing(true);
        WriteOptions synced = new WriteOptions().setSync(true);
        RocksDB db = RocksDB.open(options, root.resolve("bare").toString())) {
      byte[] value = new byte[ENTRY_BYTES];
      ThreadLocalRandom.current().nextBytes(value);
      Map<String, Work> works = new LinkedHashMap<>();
      works.put("1 group", creating(one));
      works.put(groups + " groups", creating(many));
      works.put(
          "bare RocksDB",
          (client, number) -> db.put(synced, (client + "/" + number).getBytes(), value));
      for (Work work : works.values()) {
        pass(crew, clients, Math.min(seconds, PRACTICE_SECONDS), work);
      }
      for (int round = 1; round <= rounds; round++) {
        for (Map.Entry<String, Work> work : works.entrySet()) {
          print(round, work.getKey(), pass(crew, clients, seconds, work.getValue()));
        }
      }
    }
    System.exit(0);
  }

  private static Work creating(LocalCluster cluster) throws IOException {
    cluster.createFileSystem("bench");
    NamespaceClient names = new NamespaceClient(cluster.connect("bench"), MetaOptions.DEFAULTS);
    List<InodeId> directories = new ArrayList<>();
    for (int i = 0; i < DIRECTORIES; i++) {
      directories.add(create(names, new InodeId(1), FileType.DIRECTORY, "d" + i));
    }
    String run = Long.toHexString(System.nanoTime());
    return (client, number) -> {
      InodeId parent = directories.get(ThreadLocalRandom.current().nextInt(DIRECTORIES));
      create(names, parent, FileType.REGULAR, run + "-" + client + "-" + number);
    };
  }

  private static InodeId create(NamespaceClient names, InodeId parent, FileType type, String name)
      throws IOException {
    return names
        .mutator()
        .create(
            Create.newBuilder()
                .setParent(parent.value())
                .setName(ByteString.copyFromUtf8(name))
                .setType(type)
                .setMode(0755))
        .id();
  }

  private static Pass pass(ParallelRunner crew, int clients, double seconds, Work work)
      throws IOException {
    LongAdder done = new LongAdder();
    LongAccumulator longest = new LongAccumulator(Math::max, 0);
    long before = written();
    long cpuBefore = cpuNanos();
    long end = System.nanoTime() + (long) (seconds * 1e9);
    double took =
        crew.run(
            clients,
            client -> {
              long now = System.nanoTime();
              while (now < end) {
                work.run(client, now);
                long next = System.nanoTime();
                longest.accumulate(next - now);
                done.increment();
                now = next;
              }
            });
    double bytes = written() - before;
    double cpuNanos = cpuNanos() - cpuBefore;
    return new Pass(
        done.sum() / took, longest.get() / 1e6, cpuNanos / 1e3 / done.sum(), bytes / done.sum());
  }

  private static long cpuNanos() {
    return ManagementFactory.getPlatformMXBean(OperatingSystemMXBean.class).getProcessCpuTime();
  }

  /** Bytes that this process has sent to disks. */
  private static long written() throws IOException {
    try (Stream<String> lines = Files.lines(IO)) {
      return lines
          .filter(line -> line.startsWith(WRITTEN))
          .mapToLong(line -> Long.parseLong(line.substring(WRITTEN.length())))
          .findFirst()
          .orElseThrow();
    }
  }

  private static void print(int round, String name, Pass pass) {
    System.out.printf(
        "%s\t%s\t%s\t%s\t%s\t%s%n",
        round, name, pass.perSecond, pass.longestMillis, pass.cpuMicrosEach, pass.bytesEach);
  }
}
