package io.curvefs.e2e.testing;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import io.curvefs.client.csi.CsiClient;
import io.curvefs.client.csi.CsiMethods;
import io.curvefs.proto.Csi.CapacityRange;
import io.curvefs.proto.Csi.ControllerExpandVolumeRequest;
import io.curvefs.proto.Csi.CreateVolumeRequest;
import io.curvefs.proto.Csi.DeleteVolumeRequest;
import io.curvefs.proto.Csi.NodeGetVolumeStatsRequest;
import io.curvefs.proto.Csi.NodePublishVolumeRequest;
import io.curvefs.proto.Csi.NodeStageVolumeRequest;
import io.curvefs.proto.Csi.NodeUnpublishVolumeRequest;
import io.curvefs.proto.Csi.NodeUnstageVolumeRequest;
import io.curvefs.proto.Csi.VolumeCapability;
import io.curvefs.proto.Csi.VolumeUsage;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;

/** The calls that Kubernetes makes to the driver of a {@link KubeNode}. */
public final class Kubelet implements AutoCloseable {
  private static final Duration BOUND = Duration.ofMinutes(3);

  private final KubeNode node;
  private final CsiClient driver;
  private final Map<String, String> secrets;

  /** A volume, and how it is mounted on the node. */
  public record Claim(String id, Path staging, VolumeCapability capability) {}

  /**
   * @param token empty: there is no secret
   */
  public Kubelet(KubeNode node, String token) {
    this.node = node;
    this.driver = new CsiClient(node.socket("csi"));
    this.secrets = token.isEmpty() ? Map.of() : Map.of("token", token + "\n");
  }

  private static VolumeCapability capability(String... options) {
    VolumeCapability.Builder capability = VolumeCapability.newBuilder();
    capability
        .getAccessModeBuilder()
        .setMode(VolumeCapability.AccessMode.Mode.MULTI_NODE_MULTI_WRITER);
    capability.getMountBuilder().addAllMountFlags(List.of(options));
    return capability.build();
  }

  /** The new volume's id. */
  public String create(String name, long bytes, Map<String, String> parameters) {
    CreateVolumeRequest request =
        CreateVolumeRequest.newBuilder()
            .setName(name)
            .setCapacityRange(CapacityRange.newBuilder().setRequiredBytes(bytes))
            .addVolumeCapabilities(capability())
            .putAllParameters(parameters)
            .putAllSecrets(secrets)
            .build();
    return driver.call(CsiMethods.CREATE, request, BOUND).getVolume().getVolumeId();
  }

  public long expand(String id, long bytes) {
    ControllerExpandVolumeRequest request =
        ControllerExpandVolumeRequest.newBuilder()
            .setVolumeId(id)
            .setCapacityRange(CapacityRange.newBuilder().setRequiredBytes(bytes))
            .putAllSecrets(secrets)
            .build();
    return driver.call(CsiMethods.EXPAND, request, BOUND).getCapacityBytes();
  }

  public void delete(String id) {
    driver.call(
        CsiMethods.DELETE,
        DeleteVolumeRequest.newBuilder().setVolumeId(id).putAllSecrets(secrets).build(),
        BOUND);
  }

  /** Stages at a new path. */
  public Claim stage(String id, String... options) throws IOException {
    Claim claim =
        new Claim(
            id, Files.createTempDirectory(node.kubelet(), "globalmount"), capability(options));
    stage(claim);
    return claim;
  }

  public void stage(Claim claim) {
    NodeStageVolumeRequest request =
        NodeStageVolumeRequest.newBuilder()
            .setVolumeId(claim.id())
            .setStagingTargetPath(claim.staging().toString())
            .setVolumeCapability(claim.capability())
            .putAllSecrets(secrets)
            .build();
    driver.call(CsiMethods.STAGE, request, BOUND);
  }

  /** Publishes at a new path. */
  public Path publish(Claim claim, boolean readOnly) throws IOException {
    Path target = Files.createTempDirectory(node.kubelet(), "pod").resolve("mount");
    publish(claim, target, readOnly);
    return target;
  }

  public void publish(Claim claim, Path target, boolean readOnly) {
    NodePublishVolumeRequest request =
        NodePublishVolumeRequest.newBuilder()
            .setVolumeId(claim.id())
            .setStagingTargetPath(claim.staging().toString())
            .setTargetPath(target.toString())
            .setVolumeCapability(claim.capability())
            .setReadonly(readOnly)
            .putAllSecrets(secrets)
            .build();
    driver.call(CsiMethods.PUBLISH, request, BOUND);
  }

  /** Bytes, then inodes. */
  public List<VolumeUsage> stats(Claim claim, Path target) {
    NodeGetVolumeStatsRequest request =
        NodeGetVolumeStatsRequest.newBuilder()
            .setVolumeId(claim.id())
            .setVolumePath(target.toString())
            .build();
    return driver.call(CsiMethods.STATS, request, BOUND).getUsageList();
  }

  /** Unpublishes from each target, then unstages. */
  public void release(Claim claim, Path... targets) {
    for (Path target : targets) {
      driver.call(
          CsiMethods.UNPUBLISH,
          NodeUnpublishVolumeRequest.newBuilder()
              .setVolumeId(claim.id())
              .setTargetPath(target.toString())
              .build(),
          BOUND);
    }
    driver.call(
        CsiMethods.UNSTAGE,
        NodeUnstageVolumeRequest.newBuilder()
            .setVolumeId(claim.id())
            .setStagingTargetPath(claim.staging().toString())
            .build(),
        BOUND);
  }

  /** The status that a call fails with. */
  public static Status.Code refusal(ThrowingCallable call) {
    StatusRuntimeException refusal = catchThrowableOfType(StatusRuntimeException.class, call);
    assertThat(refusal).as("the call's failure").isNotNull();
    return refusal.getStatus().getCode();
  }

  @Override
  public void close() {
    driver.close();
  }
}
