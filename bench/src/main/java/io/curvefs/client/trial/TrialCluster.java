package io.curvefs.client.trial;

import io.curvefs.client.cli.AdminClient;
import io.curvefs.client.cli.FsckReport;
import io.curvefs.client.cli.SpaceSums;
import io.curvefs.client.cli.VolumeSpace;
import io.curvefs.client.installation.Children;
import io.curvefs.client.installation.Commands;
import io.curvefs.client.installation.Installation;
import io.curvefs.client.installation.Ports;
import io.curvefs.fault.DeathWish;
import io.curvefs.fault.FaultPoint;
import io.curvefs.rpc.Deadline;
import io.curvefs.rpc.HostPort;
import io.curvefs.rpc.RpcClient;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/**
 * A cluster of three metaservers with volumes in sparse files. Only one thread at a time may kill
 * servers.
 */
final class TrialCluster {
  static final int SERVERS = 3;

  /** Two volumes, so that a file's blocks and flushes span both. */
  private static final int VOLUMES = 2;

  /** Quarantine period of freed blocks. The I/O timeout is a quarter of it. */
  static final int QUARANTINE_SECONDS = 4;

  private static final String FILE_SYSTEM = "trial";

  /** Maximum time without a leader after one or more kills. */
  private static final Duration OUTAGE_MAX = Duration.ofMinutes(2);

  private static final long RETRY_MILLIS = 200;
  private static final int PORT_PREFERRED = 17_700;
  private static final int ELECTION_MILLIS = 1_500;

  /** Disables C2: the processes live only seconds, too short to benefit from it. */
  private static final String SHORT_LIFE = "CURVEFS_JAVA_FLAGS=-XX:TieredStopAtLevel=1";

  /** Disables metadata caching, so that each mount sees the other's changes immediately. */
  private static final String NOTHING_REMEMBERED =
      "attr_timeout=0,entry_timeout=0,negative_timeout=0";

  private final Installation installation;
  private final List<Integer> ports;
  private final List<Path> volumes;
  private final List<TrialServer> servers = new ArrayList<>();

  TrialCluster(Installation installation) throws IOException {
    this.installation = installation;
    int first = Ports.free(PORT_PREFERRED, SERVERS * Commands.METASERVER_PORTS);
    ports =
        IntStream.range(0, SERVERS).mapToObj(i -> first + i * Commands.METASERVER_PORTS).toList();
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
    RpcClient rpc = installation.own(new RpcClient(1));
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
        administering(
            "fs", "create", FILE_SYSTEM, "--volume", uris, "--quarantine", QUARANTINE_SECONDS));
  }

  private void startServer(int id, RpcClient rpc) throws IOException {
    String name = "metaserver-" + id;
    int port = ports.get(id - 1);
    DeathWish wish = wish(name);
    List<String> command =
        installation.curvefs(
            Commands.metaserver(id, port, installation.path(name)),
            Commands.peers(ports),
            "--election-millis",
            ELECTION_MILLIS);
    Children.Restartable process =
        installation.children().new Restartable(name, port, mortal(wish, command));
    process.begin();
    servers.add(new TrialServer("metaserver " + id, wish, process, port, rpc));
  }

  List<TrialServer> servers() {
    return List.copyOf(servers);
  }

  private List<String> administering(Object... words) {
    return Commands.line(installation.curvefs(words), "--meta", Commands.addresses(ports));
  }

  private DeathWish wish(String name) {
    return new DeathWish(installation.path("wishes").resolve(name));
  }

  /** Wraps a command so that its process watches a crash point file. */
  private static List<String> mortal(DeathWish wish, List<String> command) {
    return Commands.line("env", SHORT_LIFE, FaultPoint.VARIABLE + "=" + wish.file(), command);
  }

  /** Returns the highest number of data group log entries that any server has applied. */
  double entriesApplied() {
    return servers.stream().mapToDouble(TrialServer::entriesApplied).max().orElse(0);
  }

  TrialMount mount(String name) throws IOException {
    return new TrialMount(installation.mountPoint(name), wish("mount-" + name), this);
  }

  /** Mounts the file system in a process that watches a crash point file. */
  void mountAt(Path root, DeathWish wish) throws IOException {
    String source = Commands.addresses(ports) + "/" + FILE_SYSTEM;
    List<String> command = mortal(wish, installation.mounting(source, root, NOTHING_REMEMBERED));
    insist(() -> installation.run(command));
  }

  @FunctionalInterface
  private interface Request<T> {
    T make() throws IOException;
  }

  /** Retries a request while metaservers are unavailable because of concurrent kills. */
  private static <T> T insist(Request<T> request) throws IOException {
    Deadline deadline = Deadline.in(OUTAGE_MAX);
    while (true) {
      try {
        return request.make();
      } catch (IOException e) {
        if (deadline.hasPassed()) {
          throw e;
        }
      }
      Children.pause(RETRY_MILLIS);
    }
  }

  /**
   * Returns an in-process client, because starting a process per query would cost more than the
   * query.
   */
  private AdminClient client() {
    return new AdminClient(ports.stream().map(Commands::address).map(HostPort::parse).toList());
  }

  /** Returns the usage of the only poolset, as reported by {@code volume usage}. */
  Space space() throws IOException {
    return insist(
        () -> {
          try (AdminClient client = client()) {
            SpaceSums sums = VolumeSpace.of(client, FILE_SYSTEM).sums().get(0);
            return new Space(
                sums.used(), sums.reserved(), sums.quarantined(), sums.free(), sums.onTheWay());
          }
        });
  }

  /** Runs {@code fsck}, which checks that each block has at most one owner. */
  FsckReport check() throws IOException {
    return insist(
        () -> {
          try (AdminClient client = client()) {
            return FsckReport.of(client, FILE_SYSTEM);
          }
        });
  }

  /**
   * Defragments as many files as possible.
   *
   * @param dieAt the crash point, in the format of {@link FaultPoint#VARIABLE}; empty for none
   */
  Children.Ended defrag(String dieAt) throws IOException {
    List<String> defrag = administering("volume", "defrag", FILE_SYSTEM, "--json");
    List<String> command = Commands.line("env", FaultPoint.VARIABLE + "=" + dieAt, defrag);
    return installation.children().run(VolumeTrial.COMMAND_MAX, FaultPoint.EXIT_STATUS, command);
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
