package io.curvefs.e2e.ageing;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.admin.backup.ManualViews;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.cli.support.MetaServerRequestCommand;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Memcached;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Scrape;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.SpaceUsage;
import io.curvefs.e2e.fixture.Storage;
import io.curvefs.metaserver.backup.MetadataSnapshot;
import io.curvefs.proto.BackupRow;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import picocli.CommandLine;

/** A metaserver, memcached and three mounts, with short retention periods and small caches. */
final class AgeingCluster implements AutoCloseable {
  private static final Pattern FIRST_INDEX =
      Pattern.compile("curvefs_raft_first_index.*group=\"(\\d+)\".*");

  private final Cluster cluster =
      new Cluster(
          1, List.of("--snapshot-entries=500", "--block-cache-mib=8", "--write-buffer-mib=16"));
  private final Memcached memcached = Memcached.start("-m", "64");
  private final Map<String, Mount> mounts = new TreeMap<>();
  private final Map<String, ProcessProbe> probes = new TreeMap<>();

  /** Creates and mounts the file systems. */
  MixedWorkload start() {
    probes.put(
        "metaserver", new ProcessProbe(cluster.metaserver(1).pid(), cluster.dataDirectory(1)));
    cluster.cacheCluster("add", "shared", memcached.address()).ok();
    // A backup would keep the objects of removed files.
    cluster.createFileSystem(
        Storage.BUCKET, "bucket", "--trash=5s", "--backup-interval=off", "--cache-cluster=shared");
    cluster.createOnVolume("volume", cluster.newVolume("volume", 2L << 30));
    return new MixedWorkload(
        mount("writer", "bucket", "writeback,writeback_size=64M,memcached_populate=all"),
        mount("reader", "bucket", "cache_duplicates"),
        mount("volume", "volume", "rw"));
  }

  private Mount mount(String name, String fileSystem, String options) {
    Path cache = cluster.directory().resolve("cache-" + name);
    Shell.run("mkdir", cache).ok();
    Mount mount =
        cluster.mount(
            fileSystem,
            "cache_dir=" + cache,
            "cache_size=32M,cache_free=100M,memory_budget=128M,memory_cache=16M,known_files=200",
            options);
    mounts.put(name, mount);
    probes.put(name, new ProcessProbe(mount.pid(), cache));
    return mount;
  }

  Set<String> processNames() {
    return probes.keySet();
  }

  /** Returns each process's CPU time and FUSE requests. The metaserver has those of all mounts. */
  Map<String, Long> counters() {
    Map<String, Long> values = new TreeMap<>();
    probes.forEach((name, probe) -> values.put(name + " CPU us", probe.cpuMicros()));
    mounts.forEach(
        (name, mount) -> {
          long operations = (long) mount.counted(key -> key.startsWith("curvefs.fuse.operations{"));
          values.put(name + " operations", operations);
          values.merge("metaserver operations", operations, Long::sum);
        });
    values.put("memcached hits", memcached.counted("get_hits"));
    return values;
  }

  /** Returns the size of everything that could grow. */
  Map<String, Long> sizes() throws IOException {
    Map<String, Long> values = new TreeMap<>();
    for (Map.Entry<String, ProcessProbe> probe : probes.entrySet()) {
      probe
          .getValue()
          .measure()
          .forEach((key, value) -> values.put(probe.getKey() + " " + key, value));
    }
    mounts.forEach((name, mount) -> values.put(name + " series", (long) mount.statistics().size()));
    Map<String, Double> metrics = Scrape.of(cluster.metrics(1)).samples();
    values.put("metaserver series", (long) metrics.size());
    metrics.forEach(
        (series, value) -> {
          Matcher index = FIRST_INDEX.matcher(series);
          if (index.matches()) {
            values.put("first index of group " + index.group(1), value.longValue());
          }
        });
    values.put("stored objects", (long) cluster.objects().size());
    SpaceUsage space = cluster.usage("volume");
    values.put("stored volume bytes in files", space.used());
    values.put("stored volume bytes not free", space.total() - space.free());
    countRows(values);
    return values;
  }

  /** Reads the rows as a backup does, but holds no objects. */
  private void countRows(Map<String, Long> values) {
    MetaServerRequestCommand count =
        new MetaServerRequestCommand() {
          @Override
          public Integer call() throws IOException {
            try (AdminClient client = connect();
                MetadataSnapshot view = ManualViews.take(client)) {
              view.read((group, rows) -> rows.forEach(row -> countRow(row, values)));
            }
            return 0;
          }
        };
    assertThat(new CommandLine(count).execute("--meta", cluster.addresses())).isZero();
  }

  private static void countRow(BackupRow row, Map<String, Long> values) {
    String table = "stored table %02X".formatted(row.getKey().byteAt(0));
    values.merge(table + " rows", 1L, Long::sum);
    values.merge(table + " bytes", (long) row.getValue().size(), Long::sum);
  }

  @Override
  public void close() {
    memcached.close();
    cluster.close();
  }
}
