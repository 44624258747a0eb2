package io.curvefs.client.csi;

import io.curvefs.client.mount.MountTable;
import io.curvefs.proto.Csi.NodeGetCapabilitiesResponse;
import io.curvefs.proto.Csi.NodeGetInfoResponse;
import io.curvefs.proto.Csi.NodeGetVolumeStatsRequest;
import io.curvefs.proto.Csi.NodeGetVolumeStatsResponse;
import io.curvefs.proto.Csi.NodePublishVolumeRequest;
import io.curvefs.proto.Csi.NodeServiceCapability;
import io.curvefs.proto.Csi.NodeStageVolumeRequest;
import io.curvefs.proto.Csi.NodeUnpublishVolumeRequest;
import io.curvefs.proto.Csi.VolumeUsage;
import io.grpc.ServerServiceDefinition;
import io.grpc.Status;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The CSI node service. Each volume is mounted once at its staging path, and bind-mounted from
 * there for each pod. Stateless.
 */
public final class NodeService {
  private static final Logger log = LoggerFactory.getLogger(NodeService.class);

  private final Stager stager;
  private final CallTurns turns = new CallTurns();

  private NodeService(Stager stager) {
    this.stager = stager;
  }

  public static ServerServiceDefinition of(String nodeId, Stager stager) {
    NodeService node = new NodeService(stager);
    NodeGetInfoResponse info = NodeGetInfoResponse.newBuilder().setNodeId(nodeId).build();
    return staging(stager)
        .answers(CsiMethods.NODE_INFO, request -> info)
        .answers(CsiMethods.NODE_CAPABILITIES, request -> capabilities())
        .does(CsiMethods.PUBLISH, node::publish)
        .does(CsiMethods.UNPUBLISH, node::unpublish)
        .answers(CsiMethods.STATS, node::stats)
        .build();
  }

  /** Builds the part of the service that a {@link RemoteStager} calls. */
  public static ServerServiceDefinition ofMounter(Stager stager) {
    return staging(stager).build();
  }

  private static CsiService staging(Stager stager) {
    return new CsiService("Node")
        .does(CsiMethods.STAGE, stager::stage)
        .does(CsiMethods.UNSTAGE, stager::unstage);
  }

  private static NodeGetCapabilitiesResponse capabilities() {
    NodeGetCapabilitiesResponse.Builder can = NodeGetCapabilitiesResponse.newBuilder();
    can.addCapabilitiesBuilder()
        .getRpcBuilder()
        .setType(NodeServiceCapability.RPC.Type.STAGE_UNSTAGE_VOLUME);
    can.addCapabilitiesBuilder()
        .getRpcBuilder()
        .setType(NodeServiceCapability.RPC.Type.GET_VOLUME_STATS);
    return can.build();
  }

  /**
   * Stages the volume again first, because the kubelet does not restage it while any pod uses it,
   * even if the mount is dead.
   */
  private void publish(NodePublishVolumeRequest request) throws IOException {
    Path target = NodeMounts.path(request.getTargetPath(), "target_path");
    VolumeAccess access = VolumeAccess.of(request.getVolumeCapability());
    VolumeHandle handle = VolumeHandle.parse(request.getVolumeId());
    if (request.getStagingTargetPath().isEmpty()) {
      throw new CsiRefusal(
          Status.Code.FAILED_PRECONDITION,
          "staging_target_path is missing: stage the volume first");
    }
    Path staging = NodeMounts.path(request.getStagingTargetPath(), "staging_target_path");
    turns.run(
        target,
        () -> {
          stager.stage(
              NodeStageVolumeRequest.newBuilder()
                  .setVolumeId(request.getVolumeId())
                  .setStagingTargetPath(request.getStagingTargetPath())
                  .setVolumeCapability(request.getVolumeCapability())
                  .putAllSecrets(request.getSecretsMap())
                  .build());
          bind(handle, staging, target, request.getReadonly() || access.readOnly());
        });
  }

  private static void bind(VolumeHandle handle, Path staging, Path target, boolean readOnly)
      throws IOException {
    MountTable.Entry staged = NodeMounts.at(staging, handle, Status.Code.FAILED_PRECONDITION);
    if (staged == null) { // a pod would write to the node's disk
      throw new CsiRefusal(
          Status.Code.FAILED_PRECONDITION,
          "the mount at "
              + staging
              + " is not visible to the driver: both containers need mountPropagation Bidirectional");
    }
    MountTable.Entry published = NodeMounts.at(target, handle, Status.Code.ALREADY_EXISTS);
    if (published != null) {
      if (published.device().equals(staged.device())
          && NodeMounts.isReadOnly(published) == readOnly) {
        return;
      }
      if (!NodeMounts.isDead(published)) {
        throw new CsiRefusal(
            Status.Code.ALREADY_EXISTS,
            target + " is already published with different settings: unpublish it first");
      }
      log.warn("the mount at {} was dead: restart the containers that use it", target);
      NodeMounts.detach(published);
    }
    Files.createDirectories(target);
    NodeMounts.bind(staged.point(), target, readOnly);
    log.info("{} is published at {}{}", handle, target, readOnly ? ", read-only" : "");
  }

  private void unpublish(NodeUnpublishVolumeRequest request) throws IOException {
    Path target = NodeMounts.path(request.getTargetPath(), "target_path");
    VolumeHandle handle = VolumeHandle.parse(request.getVolumeId());
    turns.run(
        target,
        () -> {
          MountTable.Entry published =
              NodeMounts.at(target, handle, Status.Code.FAILED_PRECONDITION);
          if (published != null) {
            if (NodeMounts.isDead(published)) {
              NodeMounts.detach(published);
            } else {
              NodePrograms.run("umount", "-i", "-c", published.point());
            }
            log.info("{} is unpublished from {}", handle, target);
          }
          if (Files.isDirectory(target, LinkOption.NOFOLLOW_LINKS)) {
            Files.delete(target); // succeeds only if it is empty
          }
        });
  }

  /**
   * Returns the statfs(2) values: those of the tightest quota at or above the volume, otherwise
   * those of the file system.
   */
  private NodeGetVolumeStatsResponse stats(NodeGetVolumeStatsRequest request) throws IOException {
    CsiRefusal.require(!request.getVolumePath().isEmpty(), "volume_path");
    VolumeHandle handle = VolumeHandle.parse(request.getVolumeId());
    String path = request.getVolumePath();
    MountTable.Entry mounted =
        path.startsWith("/")
            ? NodeMounts.at(NodeMounts.path(path, "volume_path"), handle, Status.Code.NOT_FOUND)
            : null;
    if (mounted == null) {
      throw new CsiRefusal(Status.Code.NOT_FOUND, handle + " is not mounted on " + path);
    }
    String[] figures =
        turns
            .get(
                "statistics of " + path,
                () -> NodePrograms.run("stat", "-f", "-c", "%S %b %f %a %c %d", mounted.point()))
            .split(" ");
    long block = Long.parseLong(figures[0]);
    long bytes = block * Long.parseLong(figures[1]);
    long inodes = Long.parseLong(figures[4]);
    long inodesFree = Long.parseLong(figures[5]);
    return NodeGetVolumeStatsResponse.newBuilder()
        .addUsage(
            VolumeUsage.newBuilder()
                .setUnit(VolumeUsage.Unit.BYTES)
                .setTotal(bytes)
                .setUsed(bytes - block * Long.parseLong(figures[2]))
                .setAvailable(block * Long.parseLong(figures[3])))
        .addUsage(
            VolumeUsage.newBuilder()
                .setUnit(VolumeUsage.Unit.INODES)
                .setTotal(inodes)
                .setUsed(inodes - inodesFree)
                .setAvailable(inodesFree))
        .build();
  }
}
