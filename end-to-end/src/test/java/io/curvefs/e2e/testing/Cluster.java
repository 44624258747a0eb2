package io.curvefs.e2e.testing;

import io.curvefs.client.installation.DirectoryTrees;
import io.curvefs.client.installation.LocalClusterCommands;
import io.curvefs.rpc.testing.FreePorts;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.io.UncheckedIOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** Metaservers and an S3 endpoint as processes of their own, on loopback. */
public final class Cluster implements AutoCloseable {
  public static final String BUCKET = "e2e-bucket";
  public static final String ACCESS_KEY = "e2e-access";
  public static final String SECRET_KEY = "e2e-secret-5d41402abc4b";

  /** Of a volume for a suite; nothing of it is on the disk but what is written. */
  private static final long VOLUME_BYTES = 16L << 30;

  private static final String QUARANTINE = "--quarantine";

  /** A transfer may take a quarter of it: enough for a busy machine. */
  private static final int QUARANTINE_SECONDS = 20;

  private final Path directory;
  private final int first;
  private final List<String> options;
  private final List<Integer> ports;
  private final int s3Port;
  private final Map<Integer, Daemon> metaservers = new TreeMap<>();
  private final List<Mount> mounts = new ArrayList<>();
  private int mountsMade;
  private Daemon s3;

  /**
   * @param count metaservers, 1 or 3
   */
  public Cluster(int count) {
    this(count, List.of());
  }

  /**
   * @param options of each metaserver
   */
  public Cluster(int count, List<String> options) {
    this(count, null, options);
  }

  /**
   * One metaserver.
   *
   * @param stored its data directory, which is taken away
   */
  public Cluster(Path stored) {
    this(1, stored, List.of());
  }

  private Cluster(int count, Path stored, List<String> options) {
    this.options = options;
    requireFuse();
    try {
      directory = Files.createTempDirectory("curvefs-e2e");
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    first = count;
    ports = new ArrayList<>(IntStream.range(0, count).mapToObj(i -> FreePorts.pair()).toList());
    s3Port = FreePorts.pair();
    if (stored != null) {
      Shell.run("mv", stored, dataDirectory(1)).ok();
    }
    startS3();
    IntStream.rangeClosed(1, count).forEach(this::startMetaserver);
    Runtime.getRuntime().addShutdownHook(new Thread(this::close));
  }

  /** A machine on which nothing could be mounted must not pass for one on which all is well. */
  private static void requireFuse() {
    if (!Files.exists(Path.of("/dev/fuse"))) {
      throw new AssertionError(
          "/dev/fuse is missing: the end-to-end tests need FUSE (load the fuse module, or give the"
              + " container the device)");
    }
    if (Shell.run("bash", "-c", "ldconfig -p | grep -q libfuse.so.2").exit() != 0) {
      throw new AssertionError("libfuse 2 is missing: run bin/install-packages test");
    }
  }

  public Path directory() {
    return directory;
  }

  /**
   * @param more options of the command
   */
  public void startS3(String... more) {
    s3 =
        Daemon.start(
            directory.resolve("s3.log"),
            "serving S3",
            LocalClusterCommands.line(
                LocalClusterCommands.s3(directory.resolve("s3"), BUCKET, s3Port),
                LocalClusterCommands.keys(ACCESS_KEY, SECRET_KEY),
                List.of(more)));
  }

  public Daemon s3() {
    return s3;
  }

  public String endpoint() {
    return LocalClusterCommands.endpoint(s3Port);
  }

  /**
   * Adds a metaserver to the cluster, while the others run.
   *
   * @return its id
   */
  public int join() {
    ports.add(FreePorts.pair());
    startMetaserver(ports.size());
    return ports.size();
  }

  /** Starts a metaserver that is stopped at another address. */
  public void startElsewhere(int id) {
    ports.set(id - 1, FreePorts.pair());
    startMetaserver(id);
  }

  public void startMetaserver(int id) {
    List<String> command =
        LocalClusterCommands.line(
            LocalClusterCommands.metaserver(id, ports.get(id - 1), dataDirectory(id)),
            id <= first
                ? LocalClusterCommands.peers(ports.subList(0, first))
                : List.of("--join", running()),
            List.of("--election-millis", 1500, "--metrics", "127.0.0.1:0"),
            options);
    Path log = directory.resolve("metaserver-" + id + ".log");
    metaservers.put(id, Daemon.start(log, "metaserver " + id, command));
  }

  private String running() {
    return metaservers.keySet().stream()
        .filter(id -> metaserver(id).isAlive())
        .map(this::address)
        .collect(Collectors.joining(","));
  }

  /** Where a metaserver's metrics are to be read, as it says itself. */
  public URI metrics(int id) {
    String said = "metrics are at ";
    return metaserver(id)
        .log()
        .lines()
        .filter(line -> line.startsWith(said))
        .map(line -> URI.create(line.substring(said.length())))
        .findFirst()
        .orElseThrow();
  }

  public Path dataDirectory(int id) {
    return directory.resolve("metaserver-" + id);
  }

  public Daemon metaserver(int id) {
    return metaservers.get(id);
  }

  /** Addresses of all metaservers, separated by commas. */
  public String addresses() {
    return LocalClusterCommands.addresses(ports);
  }

  public String address(int id) {
    return LocalClusterCommands.address(ports.get(id - 1));
  }

  public Shell.Result fs(Object... arguments) {
    return command("fs", arguments);
  }

  public Shell.Result cacheCluster(Object... arguments) {
    return command("cachecluster", arguments);
  }

  public Shell.Result balance(Object... arguments) {
    return command("balance", arguments);
  }

  public Shell.Result members(Object... arguments) {
    return run(LocalClusterCommands.line("cluster", List.of(arguments)));
  }

  /** Any command that asks the metaservers. */
  public Shell.Result run(List<String> command) {
    return OwnCommand.run(LocalClusterCommands.line(command, "--meta", addresses()));
  }

  public Shell.Result volume(Object... arguments) {
    return command("volume", arguments);
  }

  public Shell.Result trash(Object... arguments) {
    return command("trash", arguments);
  }

  public Shell.Result fsck(Object... arguments) {
    return command("fsck", arguments);
  }

  /** How the volumes of a file system are used, as the command says. */
  public SpaceUsage usage(String fileSystem) {
    return SpaceUsage.parse(volume("usage", fileSystem, "--json").ok().out());
  }

  private Shell.Result command(String name, Object... arguments) {
    List<Object> command = new ArrayList<>(List.of(name, arguments[0]));
    command.addAll(List.of("--meta", addresses()));
    command.addAll(List.of(arguments).subList(1, arguments.length));
    return OwnCommand.run(command);
  }

  /**
   * Where they were chosen to be.
   *
   * @param more options of the command
   */
  public void createFileSystem(String name, String... more) {
    createFileSystem(Storage.CHOSEN, name, more);
  }

  /**
   * @param more options of the command
   */
  public void createFileSystem(Storage storage, String name, String... more) {
    switch (storage) {
      case BUCKET -> createOnBucket(name, more);
      case VOLUME -> createOnVolume(name, newVolume("volume-" + name, VOLUME_BYTES), more);
    }
  }

  private void createOnBucket(String name, String... more) {
    List<String> bucket = LocalClusterCommands.bucket(BUCKET, s3Port);
    List<String> keys = LocalClusterCommands.keys(ACCESS_KEY, SECRET_KEY);
    fs(LocalClusterCommands.line("create", name, bucket, keys, List.of(more)).toArray()).ok();
  }

  /** A sparse file that can be a volume; an existing one gets that length. */
  public Path newVolume(String name, long bytes) {
    Path file = directory.resolve(name);
    try (RandomAccessFile sparse = new RandomAccessFile(file.toFile(), "rw")) {
      sparse.setLength(bytes);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    return file;
  }

  /**
   * @param volume a plain file
   * @param more options of the command
   */
  public void createOnVolume(String name, Path volume, String... more) {
    createOnVolumes(name, uri(volume), more);
  }

  /**
   * @param volumes URIs, separated by commas
   * @param more options of the command
   */
  public void createOnVolumes(String name, String volumes, String... more) {
    List<Object> arguments = new ArrayList<>(List.of("create", name, "--volume", volumes));
    if (!List.of(more).contains(QUARANTINE)) {
      arguments.addAll(List.of(QUARANTINE, QUARANTINE_SECONDS));
    }
    arguments.addAll(List.of(more));
    fs(arguments.toArray()).ok();
  }

  public static String uri(Path volume) {
    return "file://" + volume;
  }

  /** Mounts a file system in a new directory. */
  public Mount mount(String fileSystem, String... options) {
    Mount mount = unmounted(fileSystem, options);
    mount.mount();
    return mount;
  }

  /** A mount of a file system in a new directory, not mounted yet. */
  public Mount unmounted(String fileSystem, String... options) {
    Mount mount = new Mount(this, fileSystem, mountsMade++, List.of(options));
    mounts.add(mount);
    return mount;
  }

  /** Objects of the bucket, by path in the endpoint's directory. Some may go meanwhile. */
  public List<Path> objects() {
    try {
      return new ArrayList<>(
          DirectoryTrees.files(directory.resolve("s3").resolve(BUCKET)).keySet());
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** Living or dead. */
  void endMounts() {
    mounts.forEach(Mount::forget);
    mounts.clear();
  }

  @Override
  public void close() {
    if (Files.notExists(directory)) {
      return; // closed before, and the JVM ends
    }
    endMounts();
    metaservers.values().forEach(Daemon::kill);
    s3.kill();
    try {
      DirectoryTrees.remove(directory);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
