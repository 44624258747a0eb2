package io.curvefs.e2e.testing;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.installation.LocalClusterCommands;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/**
 * What a driver meets on a node of Kubernetes: a directory of the kubelet whose mounts are shared,
 * and containers with mount and pid namespaces of their own. The node has namespaces too, so that
 * nothing of it shows on this host, and all of it ends with it or with this JVM.
 */
public final class KubeNode implements AutoCloseable {
  private static final Duration SOON = Duration.ofMinutes(2);

  /**
   * Lets go of the mounts of other tests, which would not end; then waits for the end of its input.
   */
  private static final String NODE =
      """
      findmnt -rn -o FSTYPE,TARGET | while read -r type point; do
        point=$(printf %b "$point")
        [[ $1/ == "$point"/* || $3/ == "$point"/* ]] && continue
        [[ $type == fuse || $type == fuse.* || $point == "$2"/* ]] && umount -i -c -l "$point"
      done
      mount --bind "$1" "$1" && mount --make-shared "$1" && echo ready && exec cat
      """;

  private final Cluster cluster;
  private final Path directory;
  private final Container node;

  /** A process tree that ends with its first process. */
  public record Container(Process launcher, ProcessHandle init, Path logFile) {
    public String log() {
      return read(logFile);
    }

    /** The kernel kills all else in its pid namespace. */
    public void kill() {
      init.destroyForcibly();
      awaitEnd();
    }

    /** SIGTERM, as when its pod is deleted. */
    public void stop() {
      init.destroy();
      awaitEnd();
    }

    private void awaitEnd() {
      Await.until("the end of a container", SOON, () -> !launcher.isAlive());
    }

    /** Its Java processes with a word among their arguments. */
    public List<ProcessHandle> processes(Object word) {
      return init.descendants()
          .filter(
              process ->
                  arguments(process).contains("io.curvefs.client.cli.Curvefs")
                      && arguments(process).contains(word.toString()))
          .toList();
    }
  }

  public KubeNode(Cluster cluster) throws IOException {
    this.cluster = cluster;
    this.directory = Files.createTempDirectory(cluster.directory(), "node").toRealPath();
    Files.createDirectory(kubelet());
    this.node =
        start(
            1,
            "ready",
            LocalClusterCommands.line(
                "unshare",
                "--mount",
                "--pid",
                "--fork",
                "--mount-proc",
                "bash",
                "-c",
                NODE,
                "node",
                kubelet(),
                System.getProperty("java.io.tmpdir"),
                Checkout.HOME));
  }

  public Path kubelet() {
    return directory.resolve("kubelet");
  }

  public Path state() {
    return directory.resolve("state");
  }

  public Path socket(String name) {
    return directory.resolve(name + ".sock");
  }

  /** As the chart runs it. */
  public Container startMounter() throws IOException {
    return container(
        "serving CSI",
        Checkout.HOME.resolve("deploy/curvefs-mounter"),
        "--endpoint",
        socket("mounter"),
        "--meta",
        cluster.addresses(),
        "--state-dir",
        state(),
        "-o",
        "cache_dir=" + directory.resolve("cache") + ",cache_free=1M");
  }

  /** All in one process, at the socket "csi", with a token for calls that bring none. */
  public Container startAlone(Path tokenFile) throws IOException {
    return container(
        "serving CSI",
        Checkout.CURVEFS,
        "csi",
        "--endpoint",
        socket("csi"),
        "--meta",
        cluster.addresses(),
        "--node-id",
        "node-1",
        "--state-dir",
        state(),
        "--token-file",
        tokenFile,
        "-o",
        "cache_size=0");
  }

  /** Controller and node service, at the socket "csi". */
  public Container startDriver() throws IOException {
    return container(
        "serving CSI",
        Checkout.CURVEFS,
        "csi",
        "--endpoint",
        "unix://" + socket("csi"),
        "--meta",
        cluster.addresses(),
        "--node-id",
        "node-1",
        "--mounter",
        socket("mounter"));
  }

  /**
   * Starts a script of a user who is not root, in a volume as a container gets it: bound to a place
   * of its own, and without the kubelet's directory.
   */
  public Container startPod(Path target, String ready, String script) throws IOException {
    return container(ready, pod(target, script));
  }

  /** Runs a script as {@link #startPod} does, to its end. */
  public Shell.Result runPod(Path target, String script) {
    return run(inContainer(pod(target, script)));
  }

  private List<String> pod(Path target, String script) {
    String runtime =
        """
        mount --make-rprivate / && mount -i --bind "$1" /mnt && umount -l "$2" && cd /mnt &&
          exec setpriv --reuid 1000 --regid 1000 --clear-groups bash -euo pipefail -c "$3"
        """;
    return LocalClusterCommands.line("bash", "-c", runtime, "pod", target, kubelet(), script);
  }

  /** Runs a program as the kubelet would. */
  public Shell.Result run(Object... command) {
    return Shell.run(onNode(LocalClusterCommands.line(command)).toArray());
  }

  /** The options of each mount below the kubelet's directory, as the node sees them. */
  public Map<Path, List<String>> mounts() {
    return read(Path.of("/proc/" + node.init().pid() + "/mountinfo"))
        .lines()
        .filter(line -> line.contains(" - fuse.curvefs "))
        .map(line -> line.split(" "))
        .filter(fields -> Path.of(fields[4]).startsWith(kubelet()))
        .collect(
            Collectors.toMap(
                fields -> Path.of(fields[4]), fields -> List.of(fields[5].split(","))));
  }

  private List<String> onNode(List<String> command) {
    return LocalClusterCommands.line(
        "nsenter",
        "--target",
        node.init().pid(),
        "--mount",
        "--pid",
        "env",
        "PATH=" + Checkout.CURVEFS.getParent() + ":" + System.getenv("PATH"),
        "XDG_CONFIG_HOME=" + directory.resolve("no-tokens"),
        command);
  }

  private static List<String> inContainer(Object... command) {
    return LocalClusterCommands.line(
        "unshare",
        "--mount",
        "--propagation",
        "unchanged",
        "--pid",
        "--fork",
        "--mount-proc",
        LocalClusterCommands.line(command));
  }

  private Container container(String ready, Object... command) throws IOException {
    return start(2, ready, onNode(inContainer(command)));
  }

  /**
   * @param forks between the process that is started and the first of the new pid namespace
   */
  private Container start(int forks, String ready, List<String> command) throws IOException {
    Path log = Files.createTempFile(directory, "container", ".log");
    ProcessBuilder builder =
        Checkout.process(command).redirectErrorStream(true).redirectOutput(log.toFile());
    // No token of this user is to be found.
    builder.environment().remove("CURVEFS_TOKEN");
    builder
        .environment()
        .merge(
            "CURVEFS_JAVA_FLAGS",
            " -Duser.home=" + directory + " -Dcurvefs.log.level=INFO",
            String::concat);
    Process launcher = builder.start();
    Await.until(
        "the line '" + ready + "' in " + log,
        SOON,
        () -> {
          assertThat(launcher.isAlive()).as("it runs: %s", read(log)).isTrue();
          return read(log).lines().anyMatch(line -> line.startsWith(ready));
        });
    ProcessHandle init = launcher.toHandle();
    for (int i = 0; i < forks; i++) {
      init = init.children().findFirst().orElseThrow();
    }
    return new Container(launcher, init, log);
  }

  /** None of a process that has ended. */
  public static List<String> arguments(ProcessHandle process) {
    try {
      return List.of(Files.readString(Path.of("/proc/" + process.pid() + "/cmdline")).split("\0"));
    } catch (IOException e) {
      return List.of();
    }
  }

  private static String read(Path file) {
    try {
      return Files.readString(file, StandardCharsets.ISO_8859_1);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  @Override
  public void close() {
    node.kill();
  }
}
