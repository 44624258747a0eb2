package io.curvefs.simulation;

import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.state.MountState;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.proto.Session;
import io.curvefs.runtime.auth.TokenSource;
import io.curvefs.runtime.rpc.Network;
import io.curvefs.runtime.rpc.ProtocolVersion;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.micrometer.core.instrument.MeterRegistry;
import java.time.Duration;
import java.util.stream.Stream;

/**
 * The metadata layer of a mount, in one simulated process.
 *
 * @param admin sends raw requests from the same process
 */
public record SimulatedMount(
    SimulatedProcess process,
    MetaClient meta,
    NamespaceClient namespace,
    ObjectStore store,
    AdminClient admin,
    MeterRegistry registry,
    MetaOptions options,
    MountTraffic traffic) {
  private static final Duration CONNECT_TIMEOUT = Duration.ofSeconds(30);

  /** Returns the default options of a mount, which guarantee close-to-open consistency. */
  public static MetaOptions options(boolean hasLeases, Duration operationMax) {
    MetaOptions defaults = MetaOptions.DEFAULTS;
    return new MetaOptions(
        defaults.attributeTimeout(),
        defaults.entryTimeout(),
        defaults.negativeTimeout(),
        defaults.openCache(),
        operationMax,
        MetaOptions.KNOWN_FILES,
        hasLeases,
        TokenSource.none());
  }

  /** Opens a session. Must be called by a task of the process. */
  public static SimulatedMount connect(
      SimulatedCluster cluster, String fileSystem, SimulatedProcess process, MetaOptions options)
      throws ErrorCodeException {
    return connect(cluster, fileSystem, process, options, cluster.network().of(process));
  }

  /**
   * Like {@link #connect}, but half of the processes send no protocol number, as mounts of the
   * previous release do. Not for a mount whose connection also serves commands, such as gc.
   */
  public static SimulatedMount connectAsEitherRelease(
      SimulatedCluster cluster, String fileSystem, SimulatedProcess process, MetaOptions options)
      throws ErrorCodeException {
    int protocol = process.name().hashCode() % 2 == 0 ? ProtocolVersion.CURRENT : 0;
    return connect(cluster, fileSystem, process, options, cluster.network().of(process, protocol));
  }

  static SimulatedMount connect(
      SimulatedCluster cluster,
      String fileSystem,
      SimulatedProcess process,
      MetaOptions options,
      Network network)
      throws ErrorCodeException {
    return connect(cluster, fileSystem, process, options, network, MountState.inMemory());
  }

  public static SimulatedMount connect(
      SimulatedCluster cluster,
      String fileSystem,
      SimulatedProcess process,
      MetaOptions options,
      Network network,
      MountState state)
      throws ErrorCodeException {
    MeterRegistry registry = SimulatedMeters.newRegistry(process);
    MountTraffic traffic = new MountTraffic(network, process.simulation());
    MetaClient meta =
        MetaClient.connect(
            cluster.addresses(),
            fileSystem,
            Session.newBuilder().setHost(process.name()).setMountPoint("/mnt").build(),
            options,
            CONNECT_TIMEOUT,
            process,
            traffic,
            registry,
            state);
    return new SimulatedMount(
        process,
        meta,
        new NamespaceClient(meta, options),
        cluster.bucket().open(process),
        new AdminClient(cluster, process),
        registry,
        options,
        traffic);
  }

  /** Returns how many requests of these operations were sent to the metaservers. */
  public int requests(String... operations) {
    return Stream.of(operations)
        .flatMap(
            name ->
                registry.find("curvefs.meta.requests").tag("operation", name).counters().stream())
        .mapToInt(counter -> (int) counter.count())
        .sum();
  }
}
