package io.curvefs.csi;

import io.curvefs.runtime.rpc.HostPort;
import io.grpc.ServerServiceDefinition;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Assembles the services of one driver process and serves them. Its methods have no gRPC types, so
 * that the command line loads none. Not thread-safe.
 */
public final class CsiDriver {
  private final String name;
  private final CsiSessionFactory sessions;
  private final List<ServerServiceDefinition> services = new ArrayList<>();

  /** Creates a driver that has only the identity service. */
  public CsiDriver(String name, String version, CsiSessionFactory sessions) {
    this.name = name;
    this.sessions = sessions;
    services.add(CsiIdentityService.of(name, version));
  }

  public void addController(CsiControllerService.FileSystemLister fileSystems) {
    services.add(CsiControllerService.of(sessions, fileSystems));
  }

  /** Adds a node service that runs the mounts in this container. */
  public void addNode(String nodeId, StagerSettings settings) {
    services.add(CsiNodeService.of(nodeId, new LocalCsiVolumeStager(settings, sessions)));
  }

  /** Adds a node service that leaves the mounts to the mounter at a socket. */
  public void addForwardingNode(String nodeId, Path mounter) {
    services.add(CsiNodeService.of(nodeId, new ForwardingCsiVolumeStager(mounter)));
  }

  public void addMounter(StagerSettings settings) {
    services.add(CsiNodeService.ofMounter(new LocalCsiVolumeStager(settings, sessions)));
  }

  /** Serves in the background until the process is terminated. */
  public void start(Path socket) throws IOException {
    CsiServer.warmUp();
    serve(socket);
  }

  /** Serves the kubelet until a registration fails. The container's restart then retries it. */
  public void runRegistered(Path socket) throws IOException {
    CompletableFuture<String> failure = new CompletableFuture<>();
    services.add(KubeletRegistrationService.of(name, failure::complete));
    serve(socket);
    throw new IOException("the kubelet could not register the driver: " + failure.join());
  }

  /**
   * Runs a mounter that takes over the mounts of its predecessor, and hands them over to its
   * successor.
   *
   * @param settings must have a handover directory
   */
  public void runReplaceableMounter(
      Path socket,
      StagerSettings settings,
      @Nullable Path readyFile,
      Duration handoverWait,
      @Nullable HostPort metrics)
      throws IOException, InterruptedException {
    CsiHandoverDirectory handover = Objects.requireNonNull(settings.handover());
    LocalCsiVolumeStager stager = new LocalCsiVolumeStager(settings, sessions);
    services.add(CsiNodeService.ofMounter(stager));
    CsiServer.warmUp();
    ReplaceableMounter replaceable =
        new ReplaceableMounter(
            handover, stager, readyFile, handoverWait, new MounterMetrics(handover, metrics));
    Runtime.getRuntime().addShutdownHook(new Thread(replaceable::stop, "stop"));
    replaceable.run(socket, services);
  }

  private void serve(Path socket) throws IOException {
    CsiServer server = new CsiServer(socket, services);
    Runtime.getRuntime().addShutdownHook(new Thread(server::close, "stop"));
    System.out.println("serving CSI at " + socket);
  }
}
