package io.curvefs.client.cli;

import io.curvefs.access.TokenSource;
import io.curvefs.client.csi.ControllerService;
import io.curvefs.client.csi.CsiServer;
import io.curvefs.client.csi.IdentityService;
import io.curvefs.client.csi.LocalStager;
import io.curvefs.client.csi.NodeService;
import io.curvefs.client.csi.RemoteStager;
import io.curvefs.client.csi.Stager;
import io.curvefs.client.meta.MetaClient;
import io.curvefs.client.text.RawText;
import io.grpc.ServerServiceDefinition;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/** The driver for Kubernetes, or the part of it that one pod runs. */
@Command(
    name = "csi",
    description = {
      "Serve directories of file systems as volumes of Kubernetes (a CSI driver).",
      "The Helm chart in deploy/ runs it; docs/operating/kubernetes.md says how."
    })
final class CsiCommand extends AdminCommand {
  private static final String SCHEME = "unix://";
  private static final String SHOWN = "curvefs csi";

  /** The most that sockaddr_un holds. */
  private static final int SOCKET_BYTES_MAX = 107;

  /** The services of a process, beside that of its identity. */
  enum Role {
    ALL,
    CONTROLLER,
    NODE,
    MOUNTER
  }

  @Option(
      names = "--endpoint",
      required = true,
      paramLabel = "SOCKET",
      description = "Where to listen: PATH or unix://PATH.")
  private String endpoint;

  @Option(
      names = "--role",
      paramLabel = "ROLE",
      description =
          "controller, node, all (both; the default), or mounter: runs the mounts of a node.")
  private Role role = Role.ALL;

  @Option(
      names = "--name",
      paramLabel = "NAME",
      defaultValue = "csi.curvefs.io",
      description = "Of the driver. Default: ${DEFAULT-VALUE}")
  private String name;

  @Option(
      names = "--node-id",
      paramLabel = "NAME",
      description = "Of this node, for the roles node and all.")
  private String nodeId = "";

  @Option(
      names = "--mounter",
      paramLabel = "SOCKET",
      description =
          "The node's mounter. Without one, mounts run beside this process and end with its container.")
  private @Nullable String mounter;

  @Option(
      names = "--state-dir",
      paramLabel = "DIR",
      defaultValue = "/var/lib/curvefs-csi",
      description = "For logs and write-back journals of mounts. Default: ${DEFAULT-VALUE}")
  private Path state;

  @Option(
      names = "-o",
      paramLabel = "OPT[,OPT=VALUE...]",
      description = "Options of all mounts, such as cache_dir; those of a volume prevail.")
  private List<String> options = new ArrayList<>();

  @Spec private CommandSpec command;

  @Override
  public Integer call() throws IOException, InterruptedException {
    Path socket = socket("--endpoint", endpoint);
    List<ServerServiceDefinition> services = services();
    CsiServer.warmUp();
    CsiServer server = new CsiServer(socket, services);
    Runtime.getRuntime().addShutdownHook(new Thread(server::close, "stop"));
    System.out.println("serving CSI at " + socket);
    new CountDownLatch(1).await(); // until the process is ended
    return 0;
  }

  private List<ServerServiceDefinition> services() {
    metaservers(); // a wrong address fails now rather than in each call
    if (!options.isEmpty() && (mounter != null || role == Role.CONTROLLER)) {
      throw new IllegalArgumentException(
          "this process mounts nothing: give option -o to the mounter");
    }
    if (mounter != null && (role == Role.CONTROLLER || role == Role.MOUNTER)) {
      throw new IllegalArgumentException("option --mounter is for the roles node and all");
    }
    ServerServiceDefinition identity =
        IdentityService.of(name, command.version()[0].replaceFirst("^curvefs ", ""));
    return switch (role) {
      case ALL -> List.of(identity, ControllerService.of(this::session), node());
      case CONTROLLER -> List.of(identity, ControllerService.of(this::session));
      case NODE -> List.of(identity, node());
      case MOUNTER -> List.of(identity, NodeService.ofMounter(localStager()));
    };
  }

  private ServerServiceDefinition node() {
    if (nodeId.isEmpty()) {
      throw new IllegalArgumentException("say which node this is: --node-id NAME");
    }
    return NodeService.of(
        nodeId, mounter == null ? localStager() : new RemoteStager(socket("--mounter", mounter)));
  }

  private Stager localStager() {
    Path commands = Path.of(System.getProperty("curvefs.home", "."), "bin").toAbsolutePath();
    Path tokenFile =
        tokens() instanceof TokenSource.InFile named ? named.file().toAbsolutePath() : null;
    return new LocalStager(
        new LocalStager.Settings(
            metaservers(), commands, state.toAbsolutePath(), options, tokenFile),
        this::session);
  }

  private MetaClient session(String fileSystem, String token) throws IOException {
    return connect(
        fileSystem,
        SHOWN,
        token.isEmpty() ? tokens() : new TokenSource.InText(token, "the volume's secret"));
  }

  private static Path socket(String option, String text) {
    String path = text.startsWith(SCHEME) ? text.substring(SCHEME.length()) : text;
    if (!path.startsWith("/") || RawText.bytes(path).length > SOCKET_BYTES_MAX) {
      throw new IllegalArgumentException(
          "option %s must be an absolute path of up to %d bytes, or unix:// and one: %s"
              .formatted(option, SOCKET_BYTES_MAX, text));
    }
    return Path.of(path);
  }
}
