package io.curvefs.cli.csi;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.CommandTimeouts;
import io.curvefs.cli.support.MetaServerRequestCommand;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.csi.CsiDriver;
import io.curvefs.csi.CsiHandoverDirectory;
import io.curvefs.csi.MounterMemory;
import io.curvefs.csi.StagerSettings;
import io.curvefs.runtime.auth.TokenSource;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.HostPort;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/** Runs the Kubernetes CSI driver, or the part of it that belongs in one pod. */
@Command(
    name = "csi",
    description = {
      "Run the Kubernetes CSI driver. It provides directories of file systems as"
          + " Kubernetes volumes.",
      "The Helm chart in deploy/ starts it; see docs/operating/kubernetes.md."
    })
public final class CsiCommand extends MetaServerRequestCommand {
  private static final String SCHEME = "unix://";
  private static final String SESSION_NAME = "curvefs csi";

  /** Maximum path length of a sockaddr_un. */
  private static final int SOCKET_BYTES_MAX = 107;

  /** The services that a process provides in addition to the identity service. */
  enum CsiRole {
    ALL,
    CONTROLLER,
    NODE,
    MOUNTER
  }

  @Option(
      names = "--endpoint",
      required = true,
      paramLabel = "SOCKET",
      description = "Socket to listen on: PATH or unix://PATH.")
  private String endpoint;

  @Option(
      names = "--role",
      paramLabel = "ROLE",
      description =
          "controller, node, all (both; the default), or mounter, which runs a node's mounts.")
  private CsiRole role = CsiRole.ALL;

  @Option(
      names = "--name",
      paramLabel = "NAME",
      defaultValue = "csi.curvefs.io",
      description = "Driver name. Default: ${DEFAULT-VALUE}")
  private String name;

  @Option(
      names = "--node-id",
      paramLabel = "NAME",
      description = "Name of this node, for the roles node and all.")
  private String nodeId = "";

  @Option(
      names = "--mounter",
      paramLabel = "SOCKET",
      description =
          "Socket of the node's mounter. Without it, mounts run in this container and stop"
              + " with it.")
  private @Nullable String mounter;

  @Option(
      names = "--registration-dir",
      paramLabel = "DIR",
      description =
          "With --mounter: the kubelet's plugins_registry directory. The driver registers itself"
              + " there, and needs no registrar sidecar.")
  private @Nullable String registrationDirectory;

  @Option(
      names = "--state-dir",
      paramLabel = "DIR",
      defaultValue = "/var/lib/curvefs-csi",
      description =
          "Directory for the mounts' logs and write-back journals. Default: ${DEFAULT-VALUE}")
  private Path state;

  @Option(
      names = "--handover-dir",
      paramLabel = "DIR",
      description =
          "For the role mounter: a directory on a tmpfs that all mounters of the node share. A new"
              + " mounter then takes over the running mounts from the old one.")
  private @Nullable Path handoverDirectory;

  @Option(
      names = "--ready-file",
      paramLabel = "FILE",
      description = "With --handover-dir: a file to create once all mounts have been taken over.")
  private @Nullable Path readyFile;

  @Option(
      names = "--handover-wait",
      paramLabel = "SECONDS",
      description =
          "With --handover-dir: how long the mounts keep running after SIGTERM while no other"
              + " mounter has taken them over. Allow 120 s more before SIGKILL, for them to flush."
              + " Default: 0")
  private int handoverWaitSeconds;

  @Option(
      names = "--metrics",
      paramLabel = "HOST:PORT",
      description =
          "With --handover-dir: serve the Prometheus metrics of all mounts at"
              + " http://HOST:PORT/metrics.")
  private @Nullable String metrics;

  @Option(
      names = "--memory",
      paramLabel = "SIZE",
      description =
          "With --handover-dir: the memory for the mounter and all its mounts, such as 8G."
              + " Default: 0, which lets each mount size itself.")
  private String memory = "0";

  @Option(
      names = "-o",
      paramLabel = "OPT[,OPT=VALUE...]",
      description =
          "Mount options for all volumes, such as cache_dir; a volume's own options take"
              + " precedence.")
  private List<String> options = new ArrayList<>();

  @Option(names = "--check", description = "Check the options and exit, without changing anything.")
  private boolean check;

  @Spec private CommandSpec command;

  @Override
  public Integer call() throws IOException, InterruptedException {
    Path socket = socket("--endpoint", endpoint);
    checkOptions();
    if (check) {
      driverOfRole(); // validates the role's own options, including the mount options
      System.out.println("the options are valid");
      return 0;
    }
    if (handoverDirectory != null) {
      StagerSettings settings =
          stagerSettings(CsiHandoverDirectory.open(handoverDirectory.toAbsolutePath()));
      newDriver()
          .runReplaceableMounter(
              socket,
              settings,
              readyFile,
              Duration.ofSeconds(handoverWaitSeconds),
              metricsAddress());
      return 0;
    }
    CsiDriver driver = driverOfRole();
    driver.start(socket);
    if (registrationDirectory != null) {
      driver.runRegistered(
          socket("--registration-dir", registrationDirectory + "/" + name + "-reg.sock"));
    }
    new CountDownLatch(1).await(); // block until the process is terminated
    return 0;
  }

  private void checkOptions() {
    metaservers(); // a wrong address fails now rather than in each call
    if (!options.isEmpty() && (mounter != null || role == CsiRole.CONTROLLER)) {
      throw new IllegalArgumentException(
          "this role does not mount anything: pass option -o to the mounter");
    }
    if (mounter != null && (role == CsiRole.CONTROLLER || role == CsiRole.MOUNTER)) {
      throw new IllegalArgumentException("option --mounter is for the roles node and all");
    }
    if (registrationDirectory != null && mounter == null) {
      // A failed registration ends the container, which must therefore hold no mounts.
      throw new IllegalArgumentException("option --registration-dir needs --mounter");
    }
    if (handoverDirectory != null && role != CsiRole.MOUNTER) {
      throw new IllegalArgumentException("option --handover-dir is for the role mounter");
    }
    for (String option : List.of("--ready-file", "--handover-wait", "--metrics", "--memory")) {
      if (handoverDirectory == null
          && command.commandLine().getParseResult().hasMatchedOption(option)) {
        throw new IllegalArgumentException("option " + option + " needs --handover-dir");
      }
    }
    if (handoverWaitSeconds < 0) {
      throw new IllegalArgumentException("option --handover-wait cannot be negative");
    }
    metricsAddress();
    mounterMemory();
  }

  private @Nullable HostPort metricsAddress() {
    return metrics == null ? null : HostPort.parse(metrics);
  }

  private @Nullable MounterMemory mounterMemory() {
    long bytes = ByteSize.parse("--memory", memory);
    return bytes == 0 ? null : new MounterMemory(bytes);
  }

  private CsiDriver newDriver() {
    return new CsiDriver(name, command.version()[0].replaceFirst("^curvefs ", ""), this::session);
  }

  private CsiDriver driverOfRole() {
    CsiDriver driver = newDriver();
    switch (role) {
      case ALL -> {
        driver.addController(this::fileSystems);
        addNode(driver);
      }
      case CONTROLLER -> driver.addController(this::fileSystems);
      case NODE -> addNode(driver);
      case MOUNTER -> driver.addMounter(stagerSettings(null));
    }
    return driver;
  }

  private void addNode(CsiDriver driver) {
    if (nodeId.isEmpty()) {
      throw new IllegalArgumentException("node name missing: pass --node-id NAME");
    }
    if (mounter == null) {
      driver.addNode(nodeId, stagerSettings(null));
    } else {
      driver.addForwardingNode(nodeId, socket("--mounter", mounter));
    }
  }

  private StagerSettings stagerSettings(@Nullable CsiHandoverDirectory handover) {
    Path commands = Path.of(System.getProperty("curvefs.home", "."), "bin").toAbsolutePath();
    Path tokenFile = tokenFile();
    return new StagerSettings(
        metaservers(),
        commands,
        state.toAbsolutePath(),
        allowsNoAuth() ? Stream.concat(options.stream(), Stream.of("noauth")).toList() : options,
        tokenFile == null ? null : tokenFile.toAbsolutePath(),
        handover,
        mounterMemory());
  }

  private MetaClient session(String fileSystem, String token) throws IOException {
    return connect(fileSystem, SESSION_NAME, tokensOfCall(token));
  }

  private List<String> fileSystems(String token) throws IOException {
    try (AdminClient client =
        new AdminClient(metaservers(), ClientCredentials.of(tokensOfCall(token), ""))) {
      return client.fileSystems("", CommandTimeouts.SHORT_TIMEOUT).stream()
          .map(status -> status.getFileSystem().getName())
          .toList();
    }
  }

  private TokenSource tokensOfCall(String token) {
    return token.isEmpty()
        ? tokens()
        : new TokenSource.TextSource(token, "the volume's secret").allowingNoAuth(allowsNoAuth());
  }

  private static Path socket(String option, String text) {
    String path = text.startsWith(SCHEME) ? text.substring(SCHEME.length()) : text;
    if (!path.startsWith("/") || FileNameCodec.bytes(path).length > SOCKET_BYTES_MAX) {
      throw new IllegalArgumentException(
          "option %s must be an absolute path of up to %d bytes, or unix:// and one: %s"
              .formatted(option, SOCKET_BYTES_MAX, text));
    }
    return Path.of(path);
  }
}
