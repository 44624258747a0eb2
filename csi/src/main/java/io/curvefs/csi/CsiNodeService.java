package io.curvefs.csi;

import io.curvefs.client.control.MountTable.MountEntry;
import io.curvefs.csi.proto.Csi.NodeGetCapabilitiesResponse;
import io.curvefs.csi.proto.Csi.NodeGetInfoResponse;
import io.curvefs.csi.proto.Csi.NodeGetVolumeStatsRequest;
import io.curvefs.csi.proto.Csi.NodeGetVolumeStatsResponse;
import io.curvefs.csi.proto.Csi.NodePublishVolumeRequest;
import io.curvefs.csi.proto.Csi.NodeServiceCapability;
import io.curvefs.csi.proto.Csi.NodeStageVolumeRequest;
import io.curvefs.csi.proto.Csi.NodeUnpublishVolumeRequest;
import io.curvefs.csi.proto.Csi.VolumeUsage;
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
 * there for each pod. It stores nothing, so it can restart at any time.
 */
final class CsiNodeService {
  private static final Logger log = LoggerFactory.getLogger(CsiNodeService.class);

  private final CsiMountProcessLauncher stager;
  private final PerVolumeLock locks = new PerVolumeLock();
  private final JournalUploadBarrier uploads = new JournalUploadBarrier();

  private CsiNodeService(CsiMountProcessLauncher stager) {
    this.stager = stager;
  }

  static ServerServiceDefinition of(String nodeId, CsiMountProcessLauncher stager) {
    CsiNodeService node = new CsiNodeService(stager);
    NodeGetInfoResponse info = NodeGetInfoResponse.newBuilder().setNodeId(nodeId).build();
    return staging(stager)
        .addHandler(CsiMethods.NODE_INFO, request -> info)
        .addHandler(CsiMethods.NODE_CAPABILITIES, request -> capabilities())
        .addVoidHandler(CsiMethods.PUBLISH, node::publish)
        .addVoidHandler(CsiMethods.UNPUBLISH, node::unpublish)
        .addHandler(CsiMethods.STATS, node::stats)
        .build();
  }

  /** Builds the part of the service that a {@link ForwardingCsiVolumeStager} calls. */
  static ServerServiceDefinition ofMounter(CsiMountProcessLauncher stager) {
    return staging(stager).build();
  }

  private static CsiServiceBuilder staging(CsiMountProcessLauncher stager) {
    return new CsiServiceBuilder("Node")
        .addVoidHandler(CsiMethods.STAGE, stager::stage)
        .addVoidHandler(CsiMethods.UNSTAGE, stager::unstage);
  }

  private static NodeGetCapabilitiesResponse capabilities() {
    NodeGetCapabilitiesResponse.Builder capabilities = NodeGetCapabilitiesResponse.newBuilder();
    capabilities
        .addCapabilitiesBuilder()
        .getRpcBuilder()
        .setType(NodeServiceCapability.RPC.Type.STAGE_UNSTAGE_VOLUME);
    capabilities
        .addCapabilitiesBuilder()
        .getRpcBuilder()
        .setType(NodeServiceCapability.RPC.Type.GET_VOLUME_STATS);
    return capabilities.build();
  }

  /**
   * Stages the volume again first, because the kubelet does not restage it while any pod uses it,
   * even if the mount is dead.
   */
  private void publish(NodePublishVolumeRequest request) throws IOException {
    Path target = NodeMounts.path(request.getTargetPath(), "target_path");
    CsiVolumeAccess access = CsiVolumeAccess.of(request.getVolumeCapability());
    CsiVolumeHandle handle = CsiVolumeHandle.parse(request.getVolumeId());
    if (request.getStagingTargetPath().isEmpty()) {
      throw new CsiException(
          Status.Code.FAILED_PRECONDITION,
          "staging_target_path is missing: stage the volume first");
    }
    Path staging = NodeMounts.path(request.getStagingTargetPath(), "staging_target_path");
    locks.run(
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

  private static void bind(CsiVolumeHandle handle, Path staging, Path target, boolean readOnly)
      throws IOException {
    MountEntry staged = NodeMounts.at(staging, handle, Status.Code.FAILED_PRECONDITION);
    if (staged == null) { // a pod would write to the node's disk
      throw new CsiException(
          Status.Code.FAILED_PRECONDITION,
          "the mount at "
              + staging
              + " is not visible to the driver: both containers need mountPropagation Bidirectional");
    }
    MountEntry published = NodeMounts.at(target, handle, Status.Code.ALREADY_EXISTS);
    if (published != null) {
      if (published.device().equals(staged.device())
          && NodeMounts.isReadOnly(published) == readOnly) {
        return;
      }
      if (!NodeMounts.isDead(published)) {
        throw new CsiException(
            Status.Code.ALREADY_EXISTS,
            target + " is already published with different settings: unpublish it first");
      }
      log.warn("the mount at {} was dead: restart the containers that use it", target);
      NodeMounts.detachSubPaths(published); // first, so that a retry still finds the dead mount
      NodeMounts.detach(published);
    }
    Files.createDirectories(target);
    NodeMounts.bind(staged.point(), target, readOnly);
    log.info("{} is published at {}{}", handle, target, readOnly ? ", read-only" : "");
  }

  private void unpublish(NodeUnpublishVolumeRequest request) throws IOException {
    Path target = NodeMounts.path(request.getTargetPath(), "target_path");
    CsiVolumeHandle handle = CsiVolumeHandle.parse(request.getVolumeId());
    locks.run(
        target,
        () -> {
          MountEntry published = NodeMounts.at(target, handle, Status.Code.FAILED_PRECONDITION);
          if (published != null) {
            if (NodeMounts.isDead(published)) {
              NodeMounts.detach(published);
            } else {
              uploads.await(handle, published);
              NodeCommandRunner.run("umount", "-i", "-c", published.point());
            }
            uploads.forget(published);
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
    CsiException.require(!request.getVolumePath().isEmpty(), "volume_path");
    CsiVolumeHandle handle = CsiVolumeHandle.parse(request.getVolumeId());
    String path = request.getVolumePath();
    MountEntry mounted =
        path.startsWith("/")
            ? NodeMounts.at(NodeMounts.path(path, "volume_path"), handle, Status.Code.NOT_FOUND)
            : null;
    if (mounted == null) {
      throw new CsiException(Status.Code.NOT_FOUND, handle + " is not mounted on " + path);
    }
    String[] figures =
        locks
            .call(
                "statistics of " + path,
                () ->
                    NodeCommandRunner.run("stat", "-f", "-c", "%S %b %f %a %c %d", mounted.point()))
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
