package io.curvefs.tools.quickstart;

import io.curvefs.admin.fs.BucketBackupClient;
import io.curvefs.admin.fs.RootDirectoryOwner;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.SettingsWait;
import io.curvefs.client.control.MountControlClient;
import io.curvefs.client.control.MountTable;
import io.curvefs.client.mount.MountPointOperations;
import io.curvefs.client.mount.MountSupervisor;
import io.curvefs.client.process.CurvefsHome;
import io.curvefs.client.process.ProcessExitWaiter;
import io.curvefs.localcluster.LocalClusterArguments;
import io.curvefs.localcluster.LoopbackPorts;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.CreateFsRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileSystemStatus;
import io.curvefs.proto.ListFsRequest;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.SetBucketKeysRequest;
import io.curvefs.runtime.io.DirectoryTrees;
import io.curvefs.runtime.io.LocalFiles;
import io.curvefs.runtime.rpc.Deadline;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;

/**
 * Starts an S3 store, a metaserver and a mount on this machine and benchmarks them. They keep
 * running until {@link QuickstartTeardown}. Idempotent: running processes are left as they are, and
 * missing ones are started.
 */
public final class Quickstart {
  private static final int S3_PORT_PREFERRED = 9000;
  private static final int META_PORT_PREFERRED = 6700;

  private static final Duration START_TIMEOUT = Duration.ofSeconds(60);
  private static final Duration COORDINATOR_TIMEOUT = Duration.ofSeconds(90);
  private static final Duration MOUNT_TIMEOUT = Duration.ofSeconds(90);
  private static final long POLL_MILLIS = 100;

  private final QuickstartPaths paths;
  private final CurvefsHome home;
  private final QuickstartTeardown teardown;

  /** The ports reserved by this run. */
  private final List<LoopbackPorts.PortReservation> reserved = new ArrayList<>();

  public Quickstart(
      QuickstartPaths paths, CurvefsHome home, QuickstartTeardown.Unmounter unmounter) {
    this.paths = paths;
    this.home = home;
    this.teardown = new QuickstartTeardown(paths, unmounter);
  }

  /**
   * Starts the missing processes, then runs the benchmark. A failure is followed by a {@link
   * QuickstartRollback}.
   *
   * @throws IOException with a one-line message that names the problem and the fix
   */
  public void run() throws IOException {
    List<Path> absent = QuickstartRollback.absentPaths(paths);
    QuickstartSettings settings;
    FileChannel lock = paths.lock();
    try {
      QuickstartRollback rollback = new QuickstartRollback(paths, absent);
      try {
        settings = settings();
        start(settings);
        new QuickstartBenchmark(paths.mount()).run();
      } catch (IOException | RuntimeException e) {
        rollback.run(teardown);
        throw e;
      }
    } finally {
      lock.close();
    }
    System.out.printf(
        "%nThe file system stays mounted at %s; logs are in %s.%n"
            + "Its S3 server does not fsync, so a power failure can lose files.%n"
            + "To watch it in a browser:%n  %s status --serve --meta %s%nTo stop it:%n  %s stop%s%n",
        paths.mount(),
        paths.logs(),
        home.curvefs(),
        LocalClusterArguments.address(settings.metaPort()),
        home.curvefs(),
        paths.dataOption());
  }

  /** Returns the settings of an earlier run, or chooses new ones. */
  private QuickstartSettings settings() throws IOException {
    for (Path directory : List.of(paths.logs(), paths.cache(), paths.s3(), paths.metaserver())) {
      LocalFiles.createPrivateDirectory(directory);
    }
    Optional<QuickstartSettings> saved = QuickstartSettings.load(paths.data());
    if (saved.isEmpty()) {
      LoopbackPorts.PortReservation s3 = LoopbackPorts.reserve(S3_PORT_PREFERRED, 1);
      LoopbackPorts.PortReservation meta =
          LoopbackPorts.reserve(META_PORT_PREFERRED, LocalClusterArguments.METASERVER_PORTS);
      QuickstartSettings chosen = new QuickstartSettings(s3.first(), meta.first(), paths.mount());
      chosen.save(paths);
      reserved.addAll(List.of(s3, meta));
      return chosen;
    }
    QuickstartSettings known = saved.get();
    if (!known.mount().equals(paths.mount())) {
      if (known.isMounted(known.mount())) {
        throw new IOException(
            ("this quickstart is mounted at %s: omit --mount, or run 'curvefs stop --data %s'"
                    + " first")
                .formatted(known.mount(), paths.data()));
      }
      known = known.mountedAt(paths.mount());
      known.save(paths);
    }
    return known;
  }

  private void start(QuickstartSettings settings) throws IOException {
    requireMountable(settings);
    StoreKeys keys = StoreKeys.of(paths);
    BackgroundProcess store = BackgroundProcess.s3(paths, settings);
    // A store that 0.9 started accepts any keys. It is closed only when the mount has the new ones,
    // so that a running job is never denied access.
    boolean isOpen =
        store.running().isPresent() && store.variable(StoreKeys.ACCESS_VARIABLE).isEmpty();
    if (!isOpen && !store.variable(StoreKeys.ACCESS_VARIABLE).equals(Optional.of(keys.access()))) {
      store.stop();
    }
    start(store, settings.s3Port(), 1, keys.environment());
    start(
        BackgroundProcess.metaserver(paths, settings),
        settings.metaPort(),
        LocalClusterArguments.METASERVER_PORTS,
        Map.of());
    for (LoopbackPorts.PortReservation ports : reserved) {
      ports.close();
    }
    boolean isNew = createFileSystem(settings, keys);
    if (isOpen) {
      store.stop();
      start(store, settings.s3Port(), 1, keys.environment());
    }
    // A mount may keep running on a cluster in which this release cannot open a session.
    if (isNew || !settings.isMounted(settings.mount())) {
      takeOwnership(settings);
    }
    mount(settings);
  }

  /** A new file system belongs to root, so no other user could write to it. */
  private static void takeOwnership(QuickstartSettings settings) throws IOException {
    Path self = Path.of("/proc/self");
    int uid = (int) Files.getAttribute(self, "unix:uid");
    if (uid != 0) {
      RootDirectoryOwner.set(
          settings.metaservers(),
          QuickstartSettings.FILE_SYSTEM,
          uid,
          (int) Files.getAttribute(self, "unix:gid"));
    }
  }

  private void start(BackgroundProcess server, int port, int ports, Map<String, String> environment)
      throws IOException {
    Optional<ProcessHandle> running = server.running();
    if (running.isEmpty()) {
      if (!LoopbackPorts.areFree(port, ports)) {
        throw new IOException(
            ("port %s of the %s is in use by another process: stop that process, or delete %s"
                    + " to start over on other ports")
                .formatted(
                    ports > 1 ? port + " or " + (port + 1) : port, server.title(), paths.data()));
      }
      server.start(home, environment);
    }
    await(server, port);
    System.out.printf(
        "%-12s %s at 127.0.0.1:%d (process %d)%n",
        server.title(),
        running.isEmpty() ? "started" : "already running",
        port,
        server.running().map(ProcessHandle::pid).orElse(0L));
  }

  private static void await(BackgroundProcess server, int port) throws IOException {
    Deadline deadline = Deadline.in(START_TIMEOUT);
    while (!LoopbackPorts.isListening(port)) {
      if (server.hasEnded()) {
        throw new IOException(
            "the %s did not start: %s (see %s)"
                .formatted(server.title(), server.lastLogLine(), server.log()));
      }
      if (deadline.hasPassed()) {
        throw new IOException(
            "the %s does not respond on port %s after %s s: see %s"
                .formatted(server.title(), port, START_TIMEOUT.toSeconds(), server.log()));
      }
      ProcessExitWaiter.pause(POLL_MILLIS);
    }
  }

  /** Returns false if the file system already exists. */
  private boolean createFileSystem(QuickstartSettings settings, StoreKeys keys) throws IOException {
    CoordinateRequest.Builder list =
        CoordinateRequest.newBuilder().setListFs(ListFsRequest.getDefaultInstance());
    for (FileSystemStatus status : callCoordinator(settings, list).getFileSystemsList()) {
      if (status.getFileSystem().getName().equals(QuickstartSettings.FILE_SYSTEM)) {
        requireUsable(status.getFileSystem(), settings);
        System.out.printf("%-12s '%s' exists%n", "file system", QuickstartSettings.FILE_SYSTEM);
        updateKeys(settings, keys);
        return false;
      }
    }
    ObjectStoreConfig.Builder store =
        ObjectStoreConfig.newBuilder()
            .setBucket(QuickstartSettings.BUCKET)
            .setEndpoint(settings.endpoint())
            .setRegion("us-east-1")
            .setAccessKey(keys.access())
            .setSecretKey(keys.secret());
    CreateFsRequest.Builder create =
        CreateFsRequest.newBuilder()
            .setName(QuickstartSettings.FILE_SYSTEM)
            .setUuid(UUID.randomUUID().toString())
            .setSmallWrites(true)
            .setBackupIntervalSeconds(BucketBackupClient.DEFAULT_INTERVAL_SECONDS)
            .setObjectStore(store);
    callCoordinator(settings, CoordinateRequest.newBuilder().setCreateFs(create));
    System.out.printf("%-12s '%s' created%n", "file system", QuickstartSettings.FILE_SYSTEM);
    return true;
  }

  /** Gives the file system and its mounts the store's keys, unless they have them. */
  private static void updateKeys(QuickstartSettings settings, StoreKeys keys) throws IOException {
    String name = QuickstartSettings.FILE_SYSTEM;
    try (AdminClient client = new AdminClient(settings.metaservers())) {
      ObjectStoreConfig stored =
          client.route(name, COORDINATOR_TIMEOUT).getFileSystem().getObjectStore();
      if (keys.equals(new StoreKeys(stored.getAccessKey(), stored.getSecretKey()))) {
        return;
      }
      SetBucketKeysRequest.Builder set =
          SetBucketKeysRequest.newBuilder()
              .setFileSystem(name)
              .setAccessKey(keys.access())
              .setSecretKey(keys.secret());
      client.callCoordinator(
          CoordinateRequest.newBuilder().setSetBucketKeys(set), COORDINATOR_TIMEOUT);
      new SettingsWait(client).forServersAndMounts(name);
    }
    System.out.printf("%-12s '%s' has new keys for its store%n", "file system", name);
  }

  private static CoordinateReply callCoordinator(
      QuickstartSettings settings, CoordinateRequest.Builder request) throws IOException {
    try (AdminClient client = new AdminClient(settings.metaservers())) {
      return client.callCoordinator(request, COORDINATOR_TIMEOUT);
    }
  }

  private void requireUsable(FileSystem fileSystem, QuickstartSettings settings)
      throws IOException {
    if (fileSystem.getState() == FileSystem.State.DELETING) {
      throw new IOException(
          "file system '" + QuickstartSettings.FILE_SYSTEM + "' is being deleted: try again later");
    }
    String endpoint = fileSystem.getObjectStore().getEndpoint();
    if (!endpoint.equals(settings.endpoint())) {
      throw new IOException(
          "file system '%s' stores its data at %s, not at %s: delete %s to start over"
              .formatted(
                  QuickstartSettings.FILE_SYSTEM, endpoint, settings.endpoint(), paths.data()));
    }
  }

  /** Checks the mount point before anything is started. */
  private void requireMountable(QuickstartSettings settings) throws IOException {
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
      try {
        makeMountPoint();
      } catch (AccessDeniedException e) {
        throw new IOException(
            "this user cannot create " + point + ": choose another directory with --mount", e);
      }
    } else if (!DirectoryTrees.entries(point).isEmpty()) {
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
    Files.writeString(paths.mountPointRecord(), paths.mount() + "\n");
    MountPointOperations.protect(paths.mount());
  }

  /** Removes the mount point if quickstart created it. Nothing may be mounted there. */
  static void removeMountPoint(QuickstartPaths paths) throws IOException {
    if (Files.exists(paths.mountPointRecord())) {
      MountPointOperations.remove(Path.of(Files.readString(paths.mountPointRecord()).strip()));
      Files.delete(paths.mountPointRecord());
    }
  }

  private void mount(QuickstartSettings settings) throws IOException {
    boolean runs = settings.isMounted(paths.mount()) && isServed(paths.mount());
    if (!runs) {
      // Any existing mount belongs to a dead process, and the new mount replaces it.
      runMount(settings);
    }
    long worker = MountControlClient.containing(paths.mount()).pid();
    long pid =
        ProcessHandle.of(worker)
            .flatMap(MountSupervisor::of)
            .map(ProcessHandle::pid)
            .orElse(worker);
    BackgroundProcess.mount(paths, settings).writePidFile(pid);
    System.out.printf(
        "%-12s %s at %s (process %d)%n",
        "mount", runs ? "already running" : "started", paths.mount(), pid);
  }

  private static boolean isServed(Path point) {
    try {
      MountControlClient.containing(point).pid();
      return true;
    } catch (IOException e) {
      return false;
    }
  }

  private void runMount(QuickstartSettings settings) throws IOException {
    Path output = paths.run().resolve("mount.out");
    Process process =
        new ProcessBuilder(
                "setsid",
                "--wait",
                home.mountCurvefs(),
                settings.source(),
                paths.mount().toString(),
                "-o",
                "allow_writeback,cache_dir=" + paths.cache() + ",log_file=" + paths.log("mount"))
            .redirectInput(Path.of("/dev/null").toFile())
            .redirectErrorStream(true)
            .redirectOutput(output.toFile())
            .start();
    if (!ProcessExitWaiter.awaitStatus(process, MOUNT_TIMEOUT)) {
      process.descendants().forEach(ProcessHandle::destroy);
      process.destroy();
      throw new IOException(
          "mounting timed out after "
              + MOUNT_TIMEOUT.toSeconds()
              + " s: see "
              + paths.log("mount"));
    }
    if (process.exitValue() != 0) {
      String why = Files.readString(output).strip().replace('\n', ' ');
      throw new IOException("the mount did not start: " + why);
    }
  }
}
