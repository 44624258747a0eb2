package io.curvefs.csi;

import io.curvefs.cli.support.AdminClient;
import io.curvefs.cli.support.CommandTimeouts;
import io.curvefs.cli.support.MetaServerRequestCommand;
import io.curvefs.client.meta.MetaClient;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.runtime.auth.TokenSource;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.HostPort;
import io.grpc.ServerServiceDefinition;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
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
      services(); // validates the role's own options, including the mount options
      System.out.println("the options are valid");
      return 0;
    }
    if (handoverDirectory != null) {
      runReplaceable(socket, CsiHandoverDirectory.open(handoverDirectory.toAbsolutePath()));
      return 0;
    }
    List<ServerServiceDefinition> services = services();
    CsiServer.warmUp();
    serve(socket, services);
    if (registrationDirectory != null) {
      runRegistered(
          socket("--registration-dir", registrationDirectory + "/" + name + "-reg.sock"), services);
    }
    new CountDownLatch(1).await(); // block until the process is terminated
    return 0;
  }

  private static void serve(Path socket, List<ServerServiceDefinition> services)
      throws IOException {
    CsiServer server = new CsiServer(socket, services);
    Runtime.getRuntime().addShutdownHook(new Thread(server::close, "stop"));
    System.out.println("serving CSI at " + socket);
  }

  /** Serves the kubelet until a registration fails. The container's restart then retries it. */
  private void runRegistered(Path socket, List<ServerServiceDefinition> services)
      throws IOException {
    CompletableFuture<String> failure = new CompletableFuture<>();
    List<ServerServiceDefinition> all = new ArrayList<>(services);
    all.add(KubeletRegistrationService.of(name, failure::complete));
    serve(socket, all);
    throw new IOException("the kubelet could not register the driver: " + failure.join());
  }

  private void runReplaceable(Path socket, CsiHandoverDirectory handover)
      throws IOException, InterruptedException {
    LocalCsiVolumeStager stager = localStager(handover);
    List<ServerServiceDefinition> services = List.of(identity(), CsiNodeService.ofMounter(stager));
    CsiServer.warmUp();
    ReplaceableMounter replaceable =
        new ReplaceableMounter(
            handover,
            stager,
            readyFile,
            Duration.ofSeconds(handoverWaitSeconds),
            new MounterMetrics(handover, metricsAddress()));
    Runtime.getRuntime().addShutdownHook(new Thread(replaceable::stop, "stop"));
    replaceable.run(socket, services);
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

  private ServerServiceDefinition identity() {
    return CsiIdentityService.of(name, command.version()[0].replaceFirst("^curvefs ", ""));
  }

  private List<ServerServiceDefinition> services() {
    ServerServiceDefinition identity = identity();
    return switch (role) {
      case ALL -> List.of(identity, controller(), node());
      case CONTROLLER -> List.of(identity, controller());
      case NODE -> List.of(identity, node());
      case MOUNTER -> List.of(identity, CsiNodeService.ofMounter(localStager(null)));
    };
  }

  private ServerServiceDefinition controller() {
    return CsiControllerService.of(this::session, this::fileSystems);
  }

  private ServerServiceDefinition node() {
    if (nodeId.isEmpty()) {
      throw new IllegalArgumentException("node name missing: pass --node-id NAME");
    }
    return CsiNodeService.of(
        nodeId,
        mounter == null
            ? localStager(null)
            : new ForwardingCsiVolumeStager(socket("--mounter", mounter)));
  }

  private LocalCsiVolumeStager localStager(@Nullable CsiHandoverDirectory handover) {
    Path commands = Path.of(System.getProperty("curvefs.home", "."), "bin").toAbsolutePath();
    Path tokenFile =
        tokens() instanceof TokenSource.FileSource named ? named.file().toAbsolutePath() : null;
    return new LocalCsiVolumeStager(
        new LocalCsiVolumeStager.StagerSettings(
            metaservers(),
            commands,
            state.toAbsolutePath(),
            options,
            tokenFile,
            handover,
            mounterMemory()),
        this::session);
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
    return token.isEmpty() ? tokens() : new TokenSource.TextSource(token, "the volume's secret");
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
