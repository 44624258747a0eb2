package io.curvefs.csi;

import io.curvefs.csi.proto.Csi.NodeStageVolumeRequest;
import io.curvefs.csi.proto.Csi.NodeUnstageVolumeRequest;
import io.curvefs.csi.proto.Csi.Nothing;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;

/**
 * Forwards staging to the mounter, which runs in its own pod. Uses CSI messages, so the mounter's
 * version may differ from the driver's.
 */
final class ForwardingCsiVolumeStager implements CsiMountProcessLauncher {
  private static final Duration TIMEOUT = LocalCsiVolumeStager.TIMEOUT.plusMinutes(2);

  private final Path socket;
  private final CsiClient mounter;

  ForwardingCsiVolumeStager(Path socket) {
    this.socket = socket;
    this.mounter = new CsiClient(socket);
  }

  @Override
  public void stage(NodeStageVolumeRequest request) throws IOException {
    call(CsiMethods.STAGE, request);
  }

  @Override
  public void unstage(NodeUnstageVolumeRequest request) throws IOException {
    call(CsiMethods.UNSTAGE, request);
  }

  private <Q> void call(MethodDescriptor<Q, Nothing> method, Q request) throws CsiException {
    try {
      mounter.call(method, request, TIMEOUT);
    } catch (StatusRuntimeException e) {
      Status status = e.getStatus();
      boolean isUnanswered =
          status.getCode() == Status.Code.UNAVAILABLE && status.getCause() != null;
      throw new CsiException(
          status.getCode(),
          isUnanswered
              ? "no mounter responds at " + socket + ": check that its pod is running on this node"
              : String.valueOf(status.getDescription()));
    }
  }
}
