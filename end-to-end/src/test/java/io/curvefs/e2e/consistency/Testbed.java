package io.curvefs.e2e.consistency;

import static io.curvefs.localcluster.LocalClusterArguments.line;
import static java.util.stream.Collectors.joining;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Concurrently;
import io.curvefs.e2e.fixture.ProcessLogs;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import io.curvefs.localcluster.LocalClusterArguments;
import io.curvefs.runtime.io.DirectoryTrees;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** Metaservers and an object store, each on its own host of a network. */
final class Testbed implements AutoCloseable {
  static final List<String> METASERVERS = List.of("meta1", "meta2", "meta3");
  static final String STORE = "store";

  /** As in a guest with an older kernel, which the full testbed would overload. */
  static final boolean HAS_ONE_CPU = Runtime.getRuntime().availableProcessors() == 1;

  private static final List<String> KEYS =
      LocalClusterArguments.keys(Cluster.ACCESS_KEY, Cluster.SECRET_KEY);

  private final Network network;
  private final List<String> metaservers;
  private final List<String> environment;
  private final Path directory;
  private final Map<String, Node> servers = new LinkedHashMap<>();
  private int fileSystems;
  private boolean keepFiles;

  /** Starts the servers. The testbed owns the network. */
  Testbed(Network network) throws IOException {
    this(network, METASERVERS);
  }

  /**
   * @param metaservers the first of {@link #METASERVERS}; one is enough if only mounts fail
   */
  Testbed(Network network, List<String> metaservers) throws IOException {
    this(network, metaservers, List.of());
  }

  /** Starts the servers with NAME=VALUE variables, which the mounts also get. */
  Testbed(Network network, List<String> metaservers, List<String> environment) throws IOException {
    this.environment = environment;
    this.network = network;
    this.metaservers = metaservers;
    directory = Files.createTempDirectory("curvefs-consistency");
    try {
      metaservers.forEach(host -> servers.put(host, metaserver(host)));
      servers.put(STORE, store(STORE));
      Concurrently.forEach(servers.values(), Node::start);
    } catch (RuntimeException | AssertionError e) {
      close();
      throw e;
    }
  }

  private static int id(String metaserver) {
    return METASERVERS.indexOf(metaserver) + 1;
  }

  private Node metaserver(String host) {
    String peers =
        metaservers.stream().map(one -> id(one) + "=" + network.address(one)).collect(joining(","));
    List<String> arguments =
        line(
            List.of("metaserver", "--id", id(host), "--listen", network.address(host)),
            List.of("--peers", peers, "--data-dir", directory.resolve(host)));
    return new Program(
        launcher(host), directory.resolve(host), "metaserver " + id(host), arguments);
  }

  private Node store(String host) {
    List<String> arguments =
        line(
            List.of("s3", "--data", directory.resolve(host), "--bucket", Cluster.BUCKET),
            List.of("--listen", network.address(host)),
            KEYS);
    return new Program(launcher(host), directory.resolve(host), "serving S3", arguments);
  }

  /** Starts another object store, with the same bucket name and keys as the first. */
  void addStore(String host) {
    Node store = store(host);
    servers.put(host, store);
    store.start();
  }

  String endpoint(String store) {
    return "http://" + network.address(store);
  }

  /** The command prefix for a host, with the cluster's tokens in the testbed's directory. */
  List<String> launcher(String host) {
    return line(
        network.launcher(host),
        List.of("env", "XDG_CONFIG_HOME=" + directory.resolve("config")),
        "AWS_EC2_METADATA_DISABLED=true",
        environment);
  }

  String metaserverAddresses() {
    return metaservers.stream().map(network::address).collect(joining(","));
  }

  /** Creates a file system and returns its name. */
  String newFileSystem(Storage kind) {
    fileSystems++;
    String name = "fs" + fileSystems;
    List<String> storage =
        switch (kind) {
          case BUCKET ->
              line(
                  List.of("--bucket", Cluster.BUCKET),
                  List.of("--endpoint", endpoint(STORE)),
                  KEYS);
          case VOLUME -> line("--volume", Cluster.uri(newVolume(name)));
        };
    curvefs(line("fs", "create", name, storage)).ok();
    return name;
  }

  /** Runs a command that connects to the metaservers. */
  Shell.Result curvefs(List<String> command) {
    return Shell.run(
        line(launcher(STORE), Checkout.CURVEFS, command, "--meta", metaserverAddresses())
            .toArray());
  }

  private Path newVolume(String fileSystem) {
    Path volume = directory.resolve(fileSystem + ".volume");
    Shell.run("truncate", "-s", "16G", volume).ok();
    return volume;
  }

  Network network() {
    return network;
  }

  Map<String, Node> servers() {
    return servers;
  }

  Path directory() {
    return directory;
  }

  /** Leaves the logs and histories for diagnosis. */
  void keepFiles() {
    keepFiles = true;
  }

  @Override
  public void close() {
    servers.values().forEach(Node::kill);
    network.close();
    ProcessLogs.collect(directory);
    if (keepFiles) {
      System.out.println("logs and histories are in " + directory);
      return;
    }
    try {
      DirectoryTrees.remove(directory);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
