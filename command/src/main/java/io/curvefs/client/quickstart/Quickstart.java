package io.curvefs.client.quickstart;

import io.curvefs.client.installation.Children;
import io.curvefs.client.installation.Commands;
import io.curvefs.client.installation.Home;
import io.curvefs.client.installation.Ports;
import io.curvefs.client.installation.ProcessEnd;
import io.curvefs.client.installation.Trees;
import io.curvefs.client.mount.MountHandle;
import io.curvefs.client.mount.MountPoint;
import io.curvefs.client.mount.MountTable;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.CreateFsRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileSystemStatus;
import io.curvefs.proto.ListFsRequest;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.rpc.Deadline;
import io.curvefs.rpc.HostPort;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/**
 * Starts an S3 store, a metaserver and a mount on this machine and benchmarks them. They keep
 * running until {@link Teardown}. Idempotent: running processes are left as they are, and missing
 * ones are started.
 */
public final class Quickstart {
  private static final int S3_PORT_PREFERRED = 9000;
  private static final int META_PORT_PREFERRED = 6700;

  private static final Duration START_MAX = Duration.ofSeconds(60);
  private static final Duration COORDINATOR_MAX = Duration.ofSeconds(90);
  private static final Duration MOUNT_MAX = Duration.ofSeconds(90);
  private static final long POLL_MILLIS = 100;

  /** The store accepts any key, but an S3 client must send one. */
  private static final String KEY = "quickstart";

  private final QuickstartPaths paths;
  private final Home home;
  private final Asking coordinator;
  private final PrintStream out;

  /** The ports reserved by this run. */
  private final List<Ports.Reserved> reserved = new ArrayList<>();

  /** Sends requests to a cluster's coordinator. */
  @FunctionalInterface
  public interface Asking {
    /**
     * Sends a request and blocks until the response or the timeout. Fails with a one-line message
     * that states the error.
     */
    CoordinateReply ask(HostPort server, CoordinateRequest.Builder request, Duration bound)
        throws IOException;
  }

  public Quickstart(QuickstartPaths paths, Home home, Asking coordinator, PrintStream out) {
    this.paths = paths;
    this.home = home;
    this.coordinator = coordinator;
    this.out = out;
  }

  /**
   * Starts the missing processes, then runs the benchmark. Running processes are left running, even
   * on failure.
   *
   * @throws IOException with a one-line message that names the problem and the fix
   */
  public void run() throws IOException {
    FileChannel turn = paths.takeTurn();
    try {
      start(settings());
      new Measurement(paths.mount(), out).run();
    } finally {
      turn.close();
    }
    out.printf(
        "%nThe file system stays mounted at %s; logs are in %s.%nTo stop it:%n  %s stop%s%n",
        paths.mount(), paths.logs(), home.curvefs(), paths.dataOption());
  }

  /** Returns the settings of an earlier run, or chooses new ones. */
  private Settings settings() throws IOException {
    for (Path directory : List.of(paths.logs(), paths.cache())) {
      Files.createDirectories(directory);
    }
    Optional<Settings> remembered = Settings.remembered(paths.data());
    if (remembered.isEmpty()) {
      Ports.Reserved s3 = Ports.reserve(S3_PORT_PREFERRED, 1);
      Ports.Reserved meta = Ports.reserve(META_PORT_PREFERRED, Commands.METASERVER_PORTS);
      Settings chosen = new Settings(s3.first(), meta.first(), paths.mount());
      chosen.remember(paths);
      reserved.addAll(List.of(s3, meta));
      return chosen;
    }
    Settings known = remembered.get();
    if (!known.mount().equals(paths.mount())) {
      if (known.isMounted(known.mount())) {
        throw new IOException(
            ("this quickstart is mounted at %s: omit --mount, or run 'curvefs stop --data %s'"
                    + " first")
                .formatted(known.mount(), paths.data()));
      }
      known = known.mountedAt(paths.mount());
      known.remember(paths);
    }
    return known;
  }

  private void start(Settings settings) throws IOException {
    requireMountable(settings);
    start(Background.s3(paths, settings), settings.s3Port(), 1);
    start(Background.metaserver(paths, settings), settings.metaPort(), Commands.METASERVER_PORTS);
    for (Ports.Reserved ports : reserved) {
      ports.close();
    }
    createFileSystem(settings);
    mount(settings);
  }

  private void start(Background server, int port, int ports) throws IOException {
    Optional<ProcessHandle> running = server.running();
    if (running.isEmpty()) {
      if (!Ports.areFree(port, ports)) {
        throw new IOException(
            ("port %s of the %s is in use by another process: stop that process, or delete %s"
                    + " to start over on other ports")
                .formatted(
                    ports > 1 ? port + " or " + (port + 1) : port, server.title(), paths.data()));
      }
      server.start(home);
    }
    await(server, port);
    out.printf(
        "%-12s %s at 127.0.0.1:%d (process %d)%n",
        server.title(),
        running.isEmpty() ? "started" : "already running",
        port,
        server.running().map(ProcessHandle::pid).orElse(0L));
  }

  private static void await(Background server, int port) throws IOException {
    Deadline deadline = Deadline.in(START_MAX);
    while (!Ports.answers(port)) {
      if (server.hasEnded()) {
        throw new IOException(
            "the %s did not start: %s (see %s)"
                .formatted(server.title(), server.lastWords(), server.log()));
      }
      if (deadline.hasPassed()) {
        throw new IOException(
            "the %s does not respond on port %s after %s s: see %s"
                .formatted(server.title(), port, START_MAX.toSeconds(), server.log()));
      }
      Children.pause(POLL_MILLIS);
    }
  }

  private void createFileSystem(Settings settings) throws IOException {
    HostPort server = new HostPort("127.0.0.1", settings.metaPort());
    CoordinateRequest.Builder list =
        CoordinateRequest.newBuilder().setListFs(ListFsRequest.getDefaultInstance());
    for (FileSystemStatus status :
        coordinator.ask(server, list, COORDINATOR_MAX).getFileSystemsList()) {
      if (status.getFileSystem().getName().equals(Settings.FILE_SYSTEM)) {
        requireUsable(status.getFileSystem(), settings);
        out.printf("%-12s '%s' exists%n", "file system", Settings.FILE_SYSTEM);
        return;
      }
    }
    coordinator.ask(
        server,
        CoordinateRequest.newBuilder()
            .setCreateFs(
                CreateFsRequest.newBuilder()
                    .setName(Settings.FILE_SYSTEM)
                    .setUuid(UUID.randomUUID().toString())
                    .setObjectStore(
                        ObjectStoreConfig.newBuilder()
                            .setBucket(Settings.BUCKET)
                            .setEndpoint(settings.endpoint())
                            .setRegion("us-east-1")
                            .setAccessKey(KEY)
                            .setSecretKey(KEY))),
        COORDINATOR_MAX);
    out.printf("%-12s '%s' created%n", "file system", Settings.FILE_SYSTEM);
  }

  private void requireUsable(FileSystem fileSystem, Settings settings) throws IOException {
    if (fileSystem.getState() == FileSystem.State.DELETING) {
      throw new IOException(
          "file system '" + Settings.FILE_SYSTEM + "' is being deleted: try again later");
    }
    String endpoint = fileSystem.getObjectStore().getEndpoint();
    if (!endpoint.equals(settings.endpoint())) {
      throw new IOException(
          "file system '%s' stores its data at %s, not at %s: delete %s to start over"
              .formatted(Settings.FILE_SYSTEM, endpoint, settings.endpoint(), paths.data()));
    }
  }

  /** Checks the mount point before anything is started. */
  private void requireMountable(Settings settings) throws IOException {
    Path point = paths.mount();
    if (MountTable.at(point).isPresent()) {
      if (!settings.isMounted(point)) {
        throw new IOException(
            point
                + " is already a mount point of another file system: choose another directory with"
                + " --mount");
      }
      return;
    }
    if (!Files.exists(point)) {
      makeMountPoint();
    } else if (!Trees.entries(point).isEmpty()) {
      throw new IOException(point + " is not empty: choose another directory with --mount");
    }
  }

  /**
   * Creates a protected mount point, so that writes cannot land on the local disk while nothing is
   * mounted.
   */
  private void makeMountPoint() throws IOException {
    removeMountPoint(paths); // left by an earlier run at another path
    Files.createDirectories(paths.mount());
    Files.writeString(paths.madeMountPoint(), paths.mount() + "\n");
    MountPoint.protect(paths.mount());
  }

  /** Removes the mount point if quickstart created it. Nothing may be mounted there. */
  static void removeMountPoint(QuickstartPaths paths) throws IOException {
    if (Files.exists(paths.madeMountPoint())) {
      MountPoint.remove(Path.of(Files.readString(paths.madeMountPoint()).strip()));
      Files.delete(paths.madeMountPoint());
    }
  }

  private void mount(Settings settings) throws IOException {
    boolean runs = settings.isMounted(paths.mount()) && isServed(paths.mount());
    if (!runs) {
      // Any existing mount belongs to a dead process, and the new mount replaces it.
      runMount(settings);
    }
    long pid = MountHandle.containing(paths.mount()).pid();
    Background.mount(paths, settings).remember(pid);
    out.printf(
        "%-12s %s at %s (process %d)%n",
        "mount", runs ? "already running" : "started", paths.mount(), pid);
  }

  private static boolean isServed(Path point) {
    try {
      MountHandle.containing(point).pid();
      return true;
    } catch (IOException e) {
      return false;
    }
  }

  private void runMount(Settings settings) throws IOException {
    Path said = paths.run().resolve("mount.out");
    Process process =
        new ProcessBuilder(
                "setsid",
                "--wait",
                home.mountCurvefs(),
                settings.source(),
                paths.mount().toString(),
                "-o",
                "cache_dir=" + paths.cache() + ",log_file=" + paths.log("mount"))
            .redirectInput(Path.of("/dev/null").toFile())
            .redirectErrorStream(true)
            .redirectOutput(said.toFile())
            .start();
    if (!ProcessEnd.awaitStatus(process, MOUNT_MAX)) {
      process.destroy();
      throw new IOException(
          "mounting timed out after " + MOUNT_MAX.toSeconds() + " s: see " + paths.log("mount"));
    }
    if (process.exitValue() != 0) {
      String why = Files.readString(said).strip().replace('\n', ' ');
      throw new IOException("the mount did not start: " + why);
    }
  }
}
