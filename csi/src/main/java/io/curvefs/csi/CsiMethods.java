package io.curvefs.csi;

import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.MessageLite;
import io.curvefs.csi.proto.Csi.ControllerExpandVolumeRequest;
import io.curvefs.csi.proto.Csi.ControllerExpandVolumeResponse;
import io.curvefs.csi.proto.Csi.ControllerGetCapabilitiesResponse;
import io.curvefs.csi.proto.Csi.CreateSnapshotRequest;
import io.curvefs.csi.proto.Csi.CreateSnapshotResponse;
import io.curvefs.csi.proto.Csi.CreateVolumeRequest;
import io.curvefs.csi.proto.Csi.CreateVolumeResponse;
import io.curvefs.csi.proto.Csi.DeleteSnapshotRequest;
import io.curvefs.csi.proto.Csi.DeleteVolumeRequest;
import io.curvefs.csi.proto.Csi.GetPluginCapabilitiesResponse;
import io.curvefs.csi.proto.Csi.GetPluginInfoResponse;
import io.curvefs.csi.proto.Csi.ListSnapshotsRequest;
import io.curvefs.csi.proto.Csi.ListSnapshotsResponse;
import io.curvefs.csi.proto.Csi.NodeGetCapabilitiesResponse;
import io.curvefs.csi.proto.Csi.NodeGetInfoResponse;
import io.curvefs.csi.proto.Csi.NodeGetVolumeStatsRequest;
import io.curvefs.csi.proto.Csi.NodeGetVolumeStatsResponse;
import io.curvefs.csi.proto.Csi.NodePublishVolumeRequest;
import io.curvefs.csi.proto.Csi.NodeStageVolumeRequest;
import io.curvefs.csi.proto.Csi.NodeUnpublishVolumeRequest;
import io.curvefs.csi.proto.Csi.NodeUnstageVolumeRequest;
import io.curvefs.csi.proto.Csi.Nothing;
import io.curvefs.csi.proto.Csi.ValidateVolumeCapabilitiesRequest;
import io.curvefs.csi.proto.Csi.ValidateVolumeCapabilitiesResponse;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.io.InputStream;

/** The CSI methods that the driver implements. gRPC responds to all others with UNIMPLEMENTED. */
public final class CsiMethods {
  static final Nothing NOTHING = Nothing.getDefaultInstance();

  public static final MethodDescriptor<Nothing, GetPluginInfoResponse> PLUGIN_INFO =
      unary("Identity/GetPluginInfo", NOTHING, GetPluginInfoResponse.getDefaultInstance());
  public static final MethodDescriptor<Nothing, GetPluginCapabilitiesResponse> PLUGIN_CAPABILITIES =
      unary(
          "Identity/GetPluginCapabilities",
          NOTHING,
          GetPluginCapabilitiesResponse.getDefaultInstance());
  public static final MethodDescriptor<Nothing, Nothing> PROBE =
      unary("Identity/Probe", NOTHING, NOTHING);

  public static final MethodDescriptor<Nothing, ControllerGetCapabilitiesResponse>
      CONTROLLER_CAPABILITIES =
          unary(
              "Controller/ControllerGetCapabilities",
              NOTHING,
              ControllerGetCapabilitiesResponse.getDefaultInstance());
  public static final MethodDescriptor<CreateVolumeRequest, CreateVolumeResponse> CREATE =
      unary(
          "Controller/CreateVolume",
          CreateVolumeRequest.getDefaultInstance(),
          CreateVolumeResponse.getDefaultInstance());
  public static final MethodDescriptor<DeleteVolumeRequest, Nothing> DELETE =
      unary("Controller/DeleteVolume", DeleteVolumeRequest.getDefaultInstance(), NOTHING);
  public static final MethodDescriptor<
          ValidateVolumeCapabilitiesRequest, ValidateVolumeCapabilitiesResponse>
      VALIDATE =
          unary(
              "Controller/ValidateVolumeCapabilities",
              ValidateVolumeCapabilitiesRequest.getDefaultInstance(),
              ValidateVolumeCapabilitiesResponse.getDefaultInstance());
  public static final MethodDescriptor<
          ControllerExpandVolumeRequest, ControllerExpandVolumeResponse>
      EXPAND =
          unary(
              "Controller/ControllerExpandVolume",
              ControllerExpandVolumeRequest.getDefaultInstance(),
              ControllerExpandVolumeResponse.getDefaultInstance());
  public static final MethodDescriptor<CreateSnapshotRequest, CreateSnapshotResponse>
      CREATE_SNAPSHOT =
          unary(
              "Controller/CreateSnapshot",
              CreateSnapshotRequest.getDefaultInstance(),
              CreateSnapshotResponse.getDefaultInstance());
  public static final MethodDescriptor<DeleteSnapshotRequest, Nothing> DELETE_SNAPSHOT =
      unary("Controller/DeleteSnapshot", DeleteSnapshotRequest.getDefaultInstance(), NOTHING);
  public static final MethodDescriptor<ListSnapshotsRequest, ListSnapshotsResponse> LIST_SNAPSHOTS =
      unary(
          "Controller/ListSnapshots",
          ListSnapshotsRequest.getDefaultInstance(),
          ListSnapshotsResponse.getDefaultInstance());

  public static final MethodDescriptor<Nothing, NodeGetCapabilitiesResponse> NODE_CAPABILITIES =
      unary("Node/NodeGetCapabilities", NOTHING, NodeGetCapabilitiesResponse.getDefaultInstance());
  public static final MethodDescriptor<Nothing, NodeGetInfoResponse> NODE_INFO =
      unary("Node/NodeGetInfo", NOTHING, NodeGetInfoResponse.getDefaultInstance());
  public static final MethodDescriptor<NodeStageVolumeRequest, Nothing> STAGE =
      unary("Node/NodeStageVolume", NodeStageVolumeRequest.getDefaultInstance(), NOTHING);
  public static final MethodDescriptor<NodeUnstageVolumeRequest, Nothing> UNSTAGE =
      unary("Node/NodeUnstageVolume", NodeUnstageVolumeRequest.getDefaultInstance(), NOTHING);
  public static final MethodDescriptor<NodePublishVolumeRequest, Nothing> PUBLISH =
      unary("Node/NodePublishVolume", NodePublishVolumeRequest.getDefaultInstance(), NOTHING);
  public static final MethodDescriptor<NodeUnpublishVolumeRequest, Nothing> UNPUBLISH =
      unary("Node/NodeUnpublishVolume", NodeUnpublishVolumeRequest.getDefaultInstance(), NOTHING);
  public static final MethodDescriptor<NodeGetVolumeStatsRequest, NodeGetVolumeStatsResponse>
      STATS =
          unary(
              "Node/NodeGetVolumeStats",
              NodeGetVolumeStatsRequest.getDefaultInstance(),
              NodeGetVolumeStatsResponse.getDefaultInstance());

  private CsiMethods() {}

  private static <Q extends MessageLite, A extends MessageLite> MethodDescriptor<Q, A> unary(
      String name, Q request, A response) {
    return method("csi.v1." + name, request, response);
  }

  static <Q extends MessageLite, A extends MessageLite> MethodDescriptor<Q, A> method(
      String fullName, Q request, A response) {
    return MethodDescriptor.newBuilder(
            new ProtobufMarshaller<>(request), new ProtobufMarshaller<>(response))
        .setType(MethodDescriptor.MethodType.UNARY)
        .setFullMethodName(fullName)
        .build();
  }

  /** Serializes and parses messages of the prototype's class. */
  private record ProtobufMarshaller<T extends MessageLite>(T prototype)
      implements MethodDescriptor.Marshaller<T> {
    @Override
    public InputStream stream(T message) {
      return message.toByteString().newInput();
    }

    @Override
    @SuppressWarnings("unchecked") // a message's parser returns messages of the same class
    public T parse(InputStream stream) {
      try {
        return (T) prototype.getParserForType().parseFrom(stream);
      } catch (InvalidProtocolBufferException e) {
        throw Status.INTERNAL
            .withDescription("malformed message")
            .withCause(e)
            .asRuntimeException();
      }
    }
  }
}
