package io.curvefs.client.cli;

import io.curvefs.id.ServerId;
import io.curvefs.metaserver.raft.RaftSettings;
import io.curvefs.metaserver.server.AccessConfig;
import io.curvefs.metaserver.server.EstablishedData;
import io.curvefs.metaserver.server.MetaServer;
import io.curvefs.metaserver.server.MetaServerConfig;
import io.curvefs.metrics.MetricsEndpoint;
import io.curvefs.rpc.HostPort;
import io.micrometer.prometheusmetrics.PrometheusConfig;
import io.micrometer.prometheusmetrics.PrometheusMeterRegistry;
import java.nio.file.Path;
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

/** Runs one metaserver until it is ended. */
@Command(
    name = "metaserver",
    description = "Run a metaserver. One alone serves everything; three survive the loss of one.")
final class MetaServerCommand implements Callable<Integer> {
  @Spec private CommandLine.Model.CommandSpec command;

  @Option(
      names = ConfigFile.OPTION,
      paramLabel = "FILE",
      description = "Options as 'key = value' lines, without dashes; the command line wins.")
  private @Nullable Path config;

  @Option(names = "--id", paramLabel = "N", description = "Of this server, unique for ever.")
  private @Nullable Integer id;

  @Option(
      names = "--listen",
      paramLabel = "HOST:PORT",
      description = "For clients; raft uses the next port.")
  private @Nullable String listen;

  @Option(names = "--data-dir", paramLabel = "DIR", description = "Of this server alone.")
  private @Nullable Path dataDirectory;

  @Option(
      names = "--established",
      arity = "0..1",
      fallbackValue = "true",
      paramLabel = "true|false",
      description =
          "Refuse a --data-dir that holds no cluster: its disk is not mounted. For every start but"
              + " the first, and the first with a new disk. Default: false")
  private boolean established;

  @Option(
      names = "--peers",
      paramLabel = "ID=HOST:PORT,...",
      description =
          "The first metaservers of a cluster, one or three, this one too. Default: this one alone.")
  private @Nullable String peers;

  @Option(
      names = "--join",
      split = ",",
      paramLabel = "HOST:PORT",
      description =
          "Add this metaserver to a cluster that runs: the address of any metaserver there. Counts at the"
              + " first start.")
  private List<String> join = List.of();

  @Option(
      names = "--open",
      arity = "0..1",
      fallbackValue = "true",
      paramLabel = "true|false",
      description =
          "A new cluster answers everybody, without tokens or TLS, until 'curvefs cluster close'. Counts at the first start. Default: false")
  private boolean open;

  @Option(
      names = "--token-file",
      paramLabel = "FILE",
      description =
          "Gets a token for this host's admins. One that is there lets this server into a closed cluster. Default: one in ~/.config/curvefs/tokens.d")
  private @Nullable Path tokenFile;

  @Option(
      names = "--zone",
      paramLabel = "NAME",
      description =
          "Rack, room or site that can fail as a whole: the cluster keeps the replicas of a group in"
              + " different ones. May change with a restart. Default: none")
  private String zone = "";

  @Option(
      names = "--groups",
      paramLabel = "N",
      description =
          "Data groups of a new cluster. Default: " + MetaServerConfig.DATA_GROUPS_DEFAULT)
  private int groups = MetaServerConfig.DATA_GROUPS_DEFAULT;

  @Option(
      names = "--block-cache-mib",
      paramLabel = "MIB",
      description = "Memory for rows read from disk. Default: 256")
  private long blockCacheMib = MetaServerConfig.BLOCK_CACHE_BYTES_DEFAULT >> 20;

  @Option(
      names = "--write-buffer-mib",
      paramLabel = "MIB",
      description = "Memory for rows not yet flushed. Default: 128")
  private long writeBufferMib = MetaServerConfig.WRITE_BUFFER_BYTES_DEFAULT >> 20;

  @Option(
      names = "--metrics",
      paramLabel = "HOST:PORT",
      description = "Serve http://HOST:PORT/metrics to Prometheus; port 0: any free one.")
  private @Nullable String metrics;

  @Option(
      names = "--election-millis",
      paramLabel = "N",
      description = "Silence of a leader before an election. Default: 2000")
  private int electionMillis = RaftSettings.DEFAULT.electionMillis();

  @Override
  public Integer call() throws Exception {
    if (config != null) {
      CommandLine line = command.commandLine();
      String[] arguments =
          line.getParseResult().originalArgs().stream()
              .dropWhile(argument -> !argument.equals(command.name()))
              .skip(1)
              .toArray(String[]::new);
      line.setDefaultValueProvider(new ConfigFile(config, line));
      line.parseArgs(arguments);
    }
    if (id == null || listen == null || dataDirectory == null) {
      throw new IllegalArgumentException(
          "--id, --listen and --data-dir are needed, on the command line or in --config FILE");
    }
    HostPort address = HostPort.parse(listen);
    ServerId server = new ServerId(id);
    if (established) {
      EstablishedData.require(dataDirectory);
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
                join.stream().map(HostPort::parse).toList(),
                zone,
                groups,
                blockCacheMib << 20,
                writeBufferMib << 20,
                RaftSettings.DEFAULT.withElectionMillis(electionMillis),
                new AccessConfig(open, tokenFile)),
            registry,
            announce,
            message -> {
              System.err.println("curvefs: " + message);
              Runtime.getRuntime().halt(CommandLine.ExitCode.SOFTWARE);
            });
    Runtime.getRuntime()
        .addShutdownHook(
            new Thread(
                () -> {
                  running.handOver();
                  if (endpoint != null) {
                    endpoint.close();
                  }
                  running.close();
                },
                "stop"));
    announce.run();
    new CountDownLatch(1).await(); // until the process is ended
    return 0;
  }
}
