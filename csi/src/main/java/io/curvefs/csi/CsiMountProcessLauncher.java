package io.curvefs.csi;

import io.curvefs.csi.proto.Csi.NodeStageVolumeRequest;
import io.curvefs.csi.proto.Csi.NodeUnstageVolumeRequest;
import java.io.IOException;

/**
 * Starts and stops the mount processes of a node. They end with the stager's container, unless
 * another mounter has taken them over.
 */
interface CsiMountProcessLauncher {
  /**
   * Mounts a volume at its staging path, replacing a dead mount. Thread-safe. Idempotent. A failure
   * may leave the path unmounted.
   */
  void stage(NodeStageVolumeRequest request) throws IOException;

  /** Unmounts a volume, and returns once all written data is durable. Thread-safe. Idempotent. */
  void unstage(NodeUnstageVolumeRequest request) throws IOException;
}
