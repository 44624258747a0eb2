package io.curvefs.e2e.volume.crash;

import io.curvefs.admin.check.FsckReport;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.volume.PoolSetUsage;
import io.curvefs.admin.volume.VolumeUsageClient;
import io.curvefs.cli.volume.defrag.Defragmenter;
import io.curvefs.cli.volume.defrag.FragmentationTotals;
import io.curvefs.client.file.volume.HeldSpaceClient;
import io.curvefs.client.file.volume.HostHold;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.process.ProcessExitWaiter;
import io.curvefs.localcluster.ChildProcesses;
import io.curvefs.localcluster.LocalClusterArguments;
import io.curvefs.localcluster.LoopbackPorts;
import io.curvefs.proto.Session;
import io.curvefs.runtime.fault.CrashPoint;
import io.curvefs.runtime.fault.CrashPointFile;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.Network;
import io.curvefs.runtime.rpc.RpcClient;
import io.curvefs.runtime.time.Scheduler;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/**
 * A cluster of three metaservers with volumes in sparse files. Only one thread at a time may kill
 * servers.
 */
final class CrashTestCluster {
  static final int SERVERS = 3;

  /** Two volumes, so that a file's blocks and flushes span both. */
  private static final int VOLUMES = 2;

  /** Quarantine period of freed blocks. The I/O timeout is a quarter of it. */
  static final int QUARANTINE_SECONDS = 4;

  private static final String FILE_SYSTEM = "trial";

  /** Maximum time without a leader after one or more kills. */
  private static final Duration OUTAGE_TIMEOUT = Duration.ofMinutes(2);

  private static final int FENCE_SECONDS = 2;
  private static final long RETRY_MILLIS = 200;
  private static final int PORT_PREFERRED = 17_700;
  private static final int ELECTION_MILLIS = 1_500;

  /**
   * Disables C2: the processes live only seconds, too short to benefit from it. Also shortens the
   * retention of a killed mount's deleted open files, whose blocks would otherwise count as leaked.
   */
  private static final String JAVA_FLAGS =
      "CURVEFS_JAVA_FLAGS=-XX:TieredStopAtLevel=1 -Dcurvefs.orphan_retention_seconds=10";

  /** Disables metadata caching, so that each mount sees the other's changes immediately. */
  private static final String NO_METADATA_CACHING =
      "attr_timeout=0,entry_timeout=0,negative_timeout=0";

  private final LocalInstallation installation;
  private final List<Integer> ports;
  private final List<Path> volumes;
  private final List<CrashTestServer> servers = new ArrayList<>();

  CrashTestCluster(LocalInstallation installation) throws IOException {
    this.installation = installation;
    int first =
        LoopbackPorts.findFree(PORT_PREFERRED, SERVERS * LocalClusterArguments.METASERVER_PORTS);
    ports =
        IntStream.range(0, SERVERS)
            .mapToObj(i -> first + i * LocalClusterArguments.METASERVER_PORTS)
            .toList();
    volumes =
        IntStream.rangeClosed(1, VOLUMES).mapToObj(i -> installation.path("volume-" + i)).toList();
    Files.createDirectory(installation.path("wishes"));
  }

  /**
   * Starts the servers and creates the file system.
   *
   * @param volumeMib total size of all volumes
   */
  void start(int volumeMib) throws IOException {
    RpcClient rpc = installation.own(new RpcClient(1, ClientCredentials.ofThisUser()));
    for (int id = 1; id <= SERVERS; id++) {
      startServer(id, rpc);
    }
    for (Path volume : volumes) {
      try (RandomAccessFile sparse = new RandomAccessFile(volume.toFile(), "rw")) {
        sparse.setLength(((long) volumeMib << 20) / VOLUMES);
      }
    }
    String uris =
        volumes.stream().map(volume -> "file://" + volume).collect(Collectors.joining(","));
    installation.run(
        adminCommand(
            "fs", "create", FILE_SYSTEM, "--volume", uris, "--quarantine", QUARANTINE_SECONDS));
    HeldSpaceClient held = new HeldSpaceClient(installation.own(session()));
    ScheduledExecutorService admin = Executors.newSingleThreadScheduledExecutor();
    installation.<AutoCloseable>own(admin::shutdownNow);
    var unused =
        admin.scheduleWithFixedDelay(
            () -> fenceKilled(held), FENCE_SECONDS, FENCE_SECONDS, TimeUnit.SECONDS);
  }

  /**
   * Releases the space of killed mounts and defragmentations once their sessions have ended. Writes
   * to a local file end with their process.
   */
  private void fenceKilled(HeldSpaceClient held) {
    try {
      for (HostHold hold : held.list()) {
        installation.logStep(
            installation.run(adminCommand("volume", "fence", FILE_SYSTEM, hold.host())).strip());
      }
    } catch (IOException e) {
      installation.logStep("fencing will be retried: " + e.getMessage());
    }
  }

  private void startServer(int id, RpcClient rpc) throws IOException {
    String name = "metaserver-" + id;
    int port = ports.get(id - 1);
    CrashPointFile crashPointFile = crashPointFile(name);
    List<String> command =
        installation.curvefs(
            LocalClusterArguments.metaserver(id, port, installation.path(name)),
            LocalClusterArguments.peers(ports),
            "--election-millis",
            ELECTION_MILLIS);
    ChildProcesses.RestartableServer process =
        installation.children()
        .new RestartableServer(name, port, withCrashPoints(crashPointFile, command));
    process.launch();
    servers.add(new CrashTestServer("metaserver " + id, crashPointFile, process, port, rpc));
  }

  List<CrashTestServer> servers() {
    return List.copyOf(servers);
  }

  private List<String> adminCommand(Object... words) {
    return LocalClusterArguments.line(
        installation.curvefs(words), "--meta", LocalClusterArguments.addresses(ports));
  }

  private CrashPointFile crashPointFile(String name) {
    return new CrashPointFile(installation.path("wishes").resolve(name));
  }

  /** Wraps a command so that its process watches a crash point file. */
  private static List<String> withCrashPoints(CrashPointFile crashPointFile, List<String> command) {
    return LocalClusterArguments.line(
        "env", JAVA_FLAGS, CrashPoint.VARIABLE + "=" + crashPointFile.file(), command);
  }

  /** Returns the highest number of data group log entries that any server has applied. */
  double entriesApplied() {
    return servers.stream().mapToDouble(CrashTestServer::entriesApplied).max().orElse(0);
  }

  CrashTestMount mount(String name) throws IOException {
    return new CrashTestMount(installation.mountPoint(name), crashPointFile("mount-" + name), this);
  }

  /** Mounts the file system in a process that watches a crash point file and is not restarted. */
  void mountAt(Path root, CrashPointFile crashPointFile) throws IOException {
    String source = LocalClusterArguments.addresses(ports) + "/" + FILE_SYSTEM;
    List<String> command =
        withCrashPoints(
            crashPointFile,
            installation.mountCommand(source, root, "norestart," + NO_METADATA_CACHING));
    retryDuringOutage(() -> installation.run(command));
  }

  @FunctionalInterface
  private interface RetryableRequest<T> {
    T send() throws IOException;
  }

  /** Retries a request while metaservers are unavailable because of concurrent kills. */
  private static <T> T retryDuringOutage(RetryableRequest<T> request) throws IOException {
    Deadline deadline = Deadline.in(OUTAGE_TIMEOUT);
    while (true) {
      try {
        return request.send();
      } catch (IOException e) {
        if (deadline.hasPassed()) {
          throw e;
        }
      }
      ProcessExitWaiter.pause(RETRY_MILLIS);
    }
  }

  /**
   * Returns an in-process client, because starting a process per query would cost more than the
   * query.
   */
  private AdminClient client() {
    return new AdminClient(
        ports.stream().map(LocalClusterArguments::address).map(HostPort::parse).toList());
  }

  /** Returns the usage of the only poolset, as reported by {@code volume usage}. */
  BlockUsageTotals space() throws IOException {
    return retryDuringOutage(
        () -> {
          try (AdminClient client = client()) {
            PoolSetUsage sums = VolumeUsageClient.of(client, FILE_SYSTEM).sums().get(0);
            return new BlockUsageTotals(
                sums.used(), sums.reserved(), sums.quarantined(), sums.free(), sums.inTransit());
          }
        });
  }

  private MetaClient session() throws IOException {
    return MetaClient.connect(
        ports.stream().map(LocalClusterArguments::address).map(HostPort::parse).toList(),
        FILE_SYSTEM,
        Session.newBuilder().setMountPoint("bench/volume").setReadOnly(true).build(),
        MetaOptions.DEFAULTS,
        OUTAGE_TIMEOUT,
        Scheduler.SYSTEM,
        Network.TCP,
        new SimpleMeterRegistry());
  }

  /** Counts the extents of all files, as {@code volume defrag --plan} does. */
  FragmentationTotals fragmentation() throws IOException {
    try (MetaClient meta = session()) {
      return new Defragmenter(new NamespaceClient(meta, MetaOptions.DEFAULTS), meta).survey();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IOException("interrupted", e);
    }
  }

  /** Runs {@code fsck}, which checks that each block has at most one owner. */
  FsckReport check() throws IOException {
    return retryDuringOutage(
        () -> {
          try (AdminClient client = client()) {
            return FsckReport.of(client, FILE_SYSTEM);
          }
        });
  }

  /**
   * Defragments as many files as possible.
   *
   * @param crashPoint the crash point, in the format of {@link CrashPoint#VARIABLE}; empty for none
   */
  ChildProcesses.CommandResult defrag(String crashPoint) throws IOException {
    List<String> defrag = adminCommand("volume", "defrag", FILE_SYSTEM, "--json");
    List<String> command =
        LocalClusterArguments.line("env", CrashPoint.VARIABLE + "=" + crashPoint, defrag);
    return installation
        .children()
        .run(CrashTestRun.COMMAND_TIMEOUT, CrashPoint.EXIT_STATUS, command);
  }

  /** Returns the total blocks of all files under a directory, according to stat(2). */
  long fileBlocks(Path directory) throws IOException {
    return sum(installation.run("find", directory, "-type", "f", "-printf", "%b\\n")) / 8;
  }

  /** Returns the disk space used by the volumes' backing files. */
  long backingBytes() throws IOException {
    return sum(installation.run("stat", "-c", "%b", volumes)) * 512;
  }

  private static long sum(String lines) {
    return lines.lines().mapToLong(Long::parseLong).sum();
  }
}
