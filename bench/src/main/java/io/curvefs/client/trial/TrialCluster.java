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

/** Three metaservers and volumes in sparse files. Servers are killed by one thread at a time. */
final class TrialCluster {
  static final int SERVERS = 3;

  /** They share the space: what a file has is on both, and so are flushes. */
  private static final int VOLUMES = 2;

  /** How long freed blocks rest. A transfer may take a quarter of it. */
  static final int QUARANTINE_SECONDS = 4;

  private static final String FILE_SYSTEM = "trial";

  /** How long metaservers may have no leader after one death or several. */
  private static final Duration OUTAGE_MAX = Duration.ofMinutes(2);

  private static final long RETRY_MILLIS = 200;
  private static final int PORT_PREFERRED = 17_700;
  private static final int ELECTION_MILLIS = 1_500;

  /** They live for seconds: what the second compiler makes of their code comes too late. */
  private static final String SHORT_LIFE = "CURVEFS_JAVA_FLAGS=-XX:TieredStopAtLevel=1";

  /** What one mount has done, the other sees at once. */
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
   * @param volumeMib of all volumes together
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

  /** The same command, run by a process that listens to a wish. */
  private static List<String> mortal(DeathWish wish, List<String> command) {
    return Commands.line("env", SHORT_LIFE, FaultPoint.VARIABLE + "=" + wish.file(), command);
  }

  /** Entries of data groups that the server has applied which has applied most. */
  double entriesApplied() {
    return servers.stream().mapToDouble(TrialServer::entriesApplied).max().orElse(0);
  }

  TrialMount mount(String name) throws IOException {
    return new TrialMount(installation.mountPoint(name), wish("mount-" + name), this);
  }

  /** Mounts, in a process that listens to a wish. */
  void mountAt(Path root, DeathWish wish) throws IOException {
    String source = Commands.addresses(ports) + "/" + FILE_SYSTEM;
    List<String> command = mortal(wish, installation.mounting(source, root, NOTHING_REMEMBERED));
    insist(() -> installation.run(command));
  }

  @FunctionalInterface
  private interface Request<T> {
    T make() throws IOException;
  }

  /** Makes a request again while metaservers, which die beside it, cannot answer. */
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

  /** A process for each question would cost more than the answer. */
  private AdminClient client() {
    return new AdminClient(ports.stream().map(Commands::address).map(HostPort::parse).toList());
  }

  /** How the only pool set is used, as {@code volume usage} says. */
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

  /** Whether each block has one owner or none, as {@code fsck} says. */
  FsckReport check() throws IOException {
    return insist(
        () -> {
          try (AdminClient client = client()) {
            return FsckReport.of(client, FILE_SYSTEM);
          }
        });
  }

  /**
   * Moves what lies in pieces, as far as it can be moved.
   *
   * @param dieAt where it is to die, as {@link FaultPoint#VARIABLE} has it; empty: nowhere
   */
  Children.Ended defrag(String dieAt) throws IOException {
    List<String> defrag = administering("volume", "defrag", FILE_SYSTEM, "--json");
    List<String> command = Commands.line("env", FaultPoint.VARIABLE + "=" + dieAt, defrag);
    return installation.children().run(VolumeTrial.COMMAND_MAX, FaultPoint.EXIT_STATUS, command);
  }

  /** Blocks of all files below a directory, as stat(2) says. */
  long fileBlocks(Path directory) throws IOException {
    return sum(installation.run("find", directory, "-type", "f", "-printf", "%b\\n")) / 8;
  }

  /** What the volumes' own files take of the disk. */
  long backingBytes() throws IOException {
    return sum(installation.run("stat", "-c", "%b", volumes)) * 512;
  }

  private static long sum(String lines) {
    return lines.lines().mapToLong(Long::parseLong).sum();
  }
}
