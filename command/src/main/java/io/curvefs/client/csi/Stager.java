package io.curvefs.client.csi;

import io.curvefs.proto.Csi.NodeStageVolumeRequest;
import io.curvefs.proto.Csi.NodeUnstageVolumeRequest;
import java.io.IOException;

/** Whoever starts and ends the mount processes of a node. They live as long as its container. */
public interface Stager {
  /**
   * Concurrent: yes. Repeatable: yes, and a dead mount is replaced. After a failure nothing may be
   * mounted there.
   */
  void stage(NodeStageVolumeRequest request) throws IOException;

  /** Concurrent: yes. Repeatable: yes. Returns when what was written is in the store. */
  void unstage(NodeUnstageVolumeRequest request) throws IOException;
}
