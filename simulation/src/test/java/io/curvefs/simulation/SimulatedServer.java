package io.curvefs.simulation;

import io.curvefs.metaserver.node.DiskSpace;
import io.curvefs.metaserver.node.MetaServerConfig;
import io.curvefs.metaserver.server.MetaServer;
import io.curvefs.metaserver.server.ServerEnvironment;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.micrometer.core.instrument.MeterRegistry;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** A machine that runs a real metaserver, and restarts it as a service manager does. */
public final class SimulatedServer extends Machine {
  private static final DiskSpace DISK = new DiskSpace(1L << 40, 1L << 39);
  private static final Duration RESTART_DELAY = Duration.ofSeconds(2);

  private final SimulatedCluster cluster;
  private final MetaServerConfig config;
  private @Nullable MetaServer server;
  private MeterRegistry metrics;
  private @Nullable Consumer<String> exits;

  SimulatedServer(SimulatedCluster cluster, String name, MetaServerConfig config) {
    super(cluster.simulation(), name);
    this.cluster = cluster;
    this.config = config;
  }

  public MetaServerConfig config() {
    return config;
  }

  @Override
  protected void boot(SimulatedProcess started) throws IOException {
    started.onKill(() -> server = null);
    // A killed process's file lock lasts in this JVM, so the new one locks a new file.
    Files.deleteIfExists(config.dataDirectory().resolve("lock"));
    ServerEnvironment environment =
        new ServerEnvironment(
            started,
            cluster.network().of(started),
            cluster.raft().hosts(started),
            (bucket, limits) -> cluster.bucket().open(started),
            peer -> null,
            directory -> DISK);
    metrics = SimulatedMeters.newRegistry(started);
    try {
      server = MetaServer.start(config, metrics, () -> {}, this::exit, environment);
    } catch (IOException e) {
      if (config.join().isEmpty()) {
        throw e;
      }
      simulation.trace(() -> "cannot join: " + e.getMessage());
      crash(RESTART_DELAY);
    }
  }

  /** Makes the server stop for good when it must, which is otherwise a violation. */
  public void onExit(Consumer<String> listener) {
    exits = listener;
  }

  private void exit(String message) {
    if (exits == null) {
      simulation.fail(name() + " must stop: " + message);
    } else {
      exits.accept(message);
      simulation.driver().spawn(this::stop);
    }
  }

  /** Whether the server has started and is ready for requests. */
  boolean isReady() {
    return server != null && server.readinessProblem().isEmpty();
  }

  /** Returns the metrics of the last process that was started. */
  MeterRegistry metrics() {
    return metrics;
  }

  CompletableFuture<Void> transferLeadership() {
    return process().spawn(server::transferLeadership);
  }

  /** Shuts the server down as SIGTERM does, and starts it again later. */
  void restartGracefully(Duration downtime) {
    MetaServer stopping = server;
    server = null;
    if (stopping != null) {
      process()
          .spawn(
              () -> {
                stopping.transferLeadership();
                stopping.close();
                crash(downtime);
              });
    }
  }
}
