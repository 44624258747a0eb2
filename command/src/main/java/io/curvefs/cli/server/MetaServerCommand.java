package io.curvefs.cli.server;

import io.curvefs.id.ServerId;
import io.curvefs.metaserver.node.ClusterKeyConfig;
import io.curvefs.metaserver.node.DataDirectoryCheck;
import io.curvefs.metaserver.node.MetaServerConfig;
import io.curvefs.metaserver.raft.RaftSettings;
import io.curvefs.metaserver.server.MetaServer;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.runtime.metrics.MetricsEndpoint;
import io.curvefs.runtime.metrics.UsableMemory;
import io.curvefs.runtime.rpc.HostPort;
import io.micrometer.prometheusmetrics.PrometheusConfig;
import io.micrometer.prometheusmetrics.PrometheusMeterRegistry;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/** Runs one metaserver until the process is stopped. */
@Command(
    name = "metaserver",
    description =
        "Run a metadata server. One is enough to serve a cluster; three tolerate the"
            + " loss of one.")
public final class MetaServerCommand implements Callable<Integer> {
  @Spec private CommandLine.Model.CommandSpec command;

  @Option(
      names = ConfigFile.OPTION,
      paramLabel = "FILE",
      description =
          "Read options from 'key = value' lines, without the dashes. Command-line options"
              + " take precedence.")
  private @Nullable Path config;

  @Option(
      names = "--id",
      paramLabel = "N",
      description = "Server ID; unique in the cluster and never reused.")
  private @Nullable Integer id;

  @Option(
      names = "--listen",
      paramLabel = "HOST:PORT",
      description = "Address for clients; Raft uses the next port.")
  private @Nullable String listen;

  @Option(
      names = "--data-dir",
      paramLabel = "DIR",
      description = "Data directory, used only by this server.")
  private @Nullable Path dataDirectory;

  @Option(
      names = "--established",
      arity = "0..1",
      fallbackValue = "true",
      paramLabel = "true|false",
      description =
          "Refuse to start if --data-dir holds no cluster data, which means that its disk"
              + " is not mounted. Set it for every start except the first, and the first with a"
              + " new disk. Default: false")
  private boolean established;

  @Option(
      names = "--peers",
      paramLabel = "ID=HOST:PORT,...",
      description =
          "The initial metaservers of the cluster (one or three), including this one."
              + " Default: only this one")
  private @Nullable String peers;

  @Option(
      names = "--join",
      split = ",",
      paramLabel = "HOST:PORT",
      description =
          "Join a running cluster, given the address of any of its metaservers. Applies"
              + " only to the first start.")
  private List<String> join = List.of();

  @Option(
      names = "--no-auth",
      arity = "0..1",
      fallbackValue = "true",
      paramLabel = "true|false",
      description =
          "Form or join a cluster without authentication or TLS; 'curvefs cluster enable-auth'"
              + " enables both later. Each server of such a cluster needs it whenever it starts"
              + " with an empty --data-dir. Default: false")
  private boolean open;

  @Option(
      names = "--token-file",
      paramLabel = "FILE",
      description =
          "File with this host's admin token. The first server of --peers creates the token; every"
              + " other server needs one there to fetch the cluster key. Default: a file in"
              + " ~/.config/curvefs/tokens.d")
  private @Nullable Path tokenFile;

  @Option(
      names = "--zone",
      paramLabel = "NAME",
      description =
          "Failure domain, such as a rack, room or site. The replicas of a group are"
              + " placed in different zones. Can be changed with a restart. Default: none")
  private String zone = "";

  @Option(
      names = "--groups",
      paramLabel = "N",
      description =
          "Number of Raft data groups in a new cluster. More are added as it grows. Default: "
              + MetaServerConfig.DATA_GROUPS_DEFAULT)
  private int groups = MetaServerConfig.DATA_GROUPS_DEFAULT;

  @Option(
      names = "--block-cache-mib",
      paramLabel = "MIB",
      description =
          "Memory for caching metadata, with its indexes and filters. Default: an eighth of the"
              + " memory, and at least 256")
  private @Nullable Long blockCacheMib;

  @Option(
      names = "--write-buffer-mib",
      paramLabel = "MIB",
      description = "Memory for metadata not yet flushed to disk. Default: 128")
  private long writeBufferMib = MetaServerConfig.WRITE_BUFFER_BYTES_DEFAULT >> 20;

  @Option(
      names = "--metrics",
      paramLabel = "HOST:PORT",
      description =
          "Serve Prometheus metrics at http://HOST:PORT/metrics, and a readiness check at"
              + " /ready; port 0 picks a free port.")
  private @Nullable String metrics;

  @Option(
      names = "--election-millis",
      paramLabel = "N",
      description = "Raft election timeout in milliseconds. Default: 2000")
  private int electionMillis = RaftSettings.DEFAULT.electionMillis();

  @Option(
      names = "--session-lease-millis",
      hidden = true,
      description = "For tests: shortens the session lease.")
  private long sessionLeaseMillis = LeasePeriods.DEFAULT.session().toMillis();

  @Option(
      names = "--metadata-lease-millis",
      hidden = true,
      description = "For tests: shortens the metadata lease.")
  private long metadataLeaseMillis = LeasePeriods.DEFAULT.metadata().toMillis();

  @Option(
      names = "--lease-cooldown-millis",
      hidden = true,
      description = "For tests: shortens the lease cooldown.")
  private long leaseCooldownMillis = LeasePeriods.DEFAULT.cooldown().toMillis();

  @Option(
      names = "--snapshot-entries",
      hidden = true,
      description = "For tests: truncates the Raft logs after fewer entries.")
  private int snapshotEntries = RaftSettings.DEFAULT.snapshotEntriesMin();

  @Override
  public Integer call() throws Exception {
    if (config != null) {
      CommandLine line = command.commandLine();
      String[] arguments =
          line.getParseResult().originalArgs().stream()
              .dropWhile(argument -> !argument.equals(command.name()))
              .skip(1)
              .toArray(String[]::new);
      ConfigFile file = new ConfigFile(config, line);
      line.setDefaultValueProvider(file);
      try {
        line.parseArgs(arguments);
      } catch (CommandLine.ParameterException e) {
        throw file.explain(e);
      }
    }
    if (id == null || listen == null || dataDirectory == null) {
      throw new IllegalArgumentException(
          "--id, --listen and --data-dir are required, on the command line or in --config FILE");
    }
    HostPort address = HostPort.parse(listen);
    ServerId server = new ServerId(id);
    if (established) {
      DataDirectoryCheck.require(dataDirectory);
    }
    PrometheusMeterRegistry registry = new PrometheusMeterRegistry(PrometheusConfig.DEFAULT);
    MetricsEndpoint endpoint =
        metrics == null
            ? null
            : MetricsEndpoint.start(HostPort.parse(metrics), registry, "--metrics");
    AtomicBoolean isAnnounced = new AtomicBoolean();
    Runnable announce =
        () -> {
          if (!isAnnounced.getAndSet(true)) {
            if (endpoint != null) {
              System.out.println("metrics are at " + endpoint.url());
            }
            System.out.println("metaserver " + id + " listens on " + address);
          }
        };
    MetaServer running =
        MetaServer.start(
            new MetaServerConfig(
                server,
                address,
                dataDirectory,
                peers == null ? Map.of(server, address) : MetaServerConfig.parsePeers(peers),
                join.stream()
                    .flatMap(list -> HostPort.splitList(list).stream())
                    .map(HostPort::parse)
                    .toList(),
                zone,
                groups,
                blockCacheMib == null
                    ? MetaServerConfig.defaultBlockCacheBytes(UsableMemory.bytes())
                    : blockCacheMib << 20,
                writeBufferMib << 20,
                RaftSettings.DEFAULT
                    .withElectionMillis(electionMillis)
                    .withSnapshotEntriesMin(snapshotEntries),
                new ClusterKeyConfig(open, tokenFile),
                new LeasePeriods(
                    Duration.ofMillis(sessionLeaseMillis),
                    Duration.ofMillis(metadataLeaseMillis),
                    Duration.ofMillis(leaseCooldownMillis))),
            registry,
            announce,
            message -> {
              System.err.println("curvefs: " + message);
              Runtime.getRuntime().halt(CommandLine.ExitCode.SOFTWARE);
            });
    if (endpoint != null) {
      endpoint.serveReadiness(running::readinessProblem);
    }
    Runtime.getRuntime()
        .addShutdownHook(
            new Thread(
                () -> {
                  running.transferLeadership();
                  if (endpoint != null) {
                    endpoint.close();
                  }
                  running.close();
                },
                "stop"));
    announce.run();
    new CountDownLatch(1).await(); // until the process is stopped
    return 0;
  }
}
