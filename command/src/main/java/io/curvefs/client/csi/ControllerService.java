package io.curvefs.client.csi;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.proto.Csi.CapacityRange;
import io.curvefs.proto.Csi.ControllerExpandVolumeRequest;
import io.curvefs.proto.Csi.ControllerExpandVolumeResponse;
import io.curvefs.proto.Csi.ControllerGetCapabilitiesResponse;
import io.curvefs.proto.Csi.ControllerServiceCapability;
import io.curvefs.proto.Csi.CreateVolumeRequest;
import io.curvefs.proto.Csi.CreateVolumeResponse;
import io.curvefs.proto.Csi.DeleteVolumeRequest;
import io.curvefs.proto.Csi.ValidateVolumeCapabilitiesRequest;
import io.curvefs.proto.Csi.ValidateVolumeCapabilitiesResponse;
import io.curvefs.proto.Csi.Volume;
import io.curvefs.proto.Csi.VolumeCapability;
import io.grpc.ServerServiceDefinition;
import io.grpc.Status;
import java.io.IOException;
import java.util.Map;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The CSI controller service, which creates, expands and deletes dynamic volumes. It is stateless
 * and mounts nothing.
 */
public final class ControllerService {
  private static final Logger log = LoggerFactory.getLogger(ControllerService.class);

  private final CsiSessions sessions;
  private final CallTurns turns = new CallTurns();

  private ControllerService(CsiSessions sessions) {
    this.sessions = sessions;
  }

  public static ServerServiceDefinition of(CsiSessions sessions) {
    ControllerService controller = new ControllerService(sessions);
    return new CsiService("Controller")
        .answers(CsiMethods.CONTROLLER_CAPABILITIES, request -> capabilities())
        .answers(CsiMethods.CREATE, controller::create)
        .does(CsiMethods.DELETE, controller::delete)
        .answers(CsiMethods.VALIDATE, controller::validate)
        .answers(CsiMethods.EXPAND, controller::expand)
        .build();
  }

  private static ControllerGetCapabilitiesResponse capabilities() {
    ControllerGetCapabilitiesResponse.Builder can = ControllerGetCapabilitiesResponse.newBuilder();
    can.addCapabilitiesBuilder()
        .getRpcBuilder()
        .setType(ControllerServiceCapability.RPC.Type.CREATE_DELETE_VOLUME);
    can.addCapabilitiesBuilder()
        .getRpcBuilder()
        .setType(ControllerServiceCapability.RPC.Type.EXPAND_VOLUME);
    return can.build();
  }

  private CreateVolumeResponse create(CreateVolumeRequest request) throws IOException {
    CsiRefusal.require(!request.getName().isEmpty(), "name");
    CsiRefusal.require(request.getVolumeCapabilitiesCount() > 0, "volume_capabilities");
    for (VolumeCapability capability : request.getVolumeCapabilitiesList()) {
      VolumeAccess.of(capability);
    }
    if (request.hasVolumeContentSource() || request.getAttributesCount() > 0) {
      throw CsiRefusal.invalid(
          "data sources and attribute classes are not supported: omit dataSource and"
              + " volumeAttributesClassName");
    }
    VolumeParameters parameters = VolumeParameters.of(request.getParametersMap());
    VolumeHandle handle =
        VolumeHandle.dynamic(parameters.fileSystem(), parameters.directory(), request.getName());
    CapacityRange range = request.getCapacityRange();
    long wanted = bytes(range);
    long capacity =
        inTurn(handle, request.getSecretsMap(), directory -> directory.create(parameters, wanted));
    if (!fits(capacity == 0 ? Long.MAX_VALUE : capacity, range)) {
      throw new CsiRefusal(
          Status.Code.ALREADY_EXISTS,
          handle + " already exists with a different capacity: " + capacity + " bytes");
    }
    log.info("{} exists with a capacity of {} bytes", handle, capacity);
    return CreateVolumeResponse.newBuilder()
        .setVolume(Volume.newBuilder().setVolumeId(handle.toString()).setCapacityBytes(capacity))
        .build();
  }

  /** Deletes a dynamic volume. Any other ID succeeds without deleting anything. */
  private void delete(DeleteVolumeRequest request) throws IOException {
    CsiRefusal.require(!request.getVolumeId().isEmpty(), "volume_id");
    VolumeHandle handle;
    try {
      handle = VolumeHandle.parse(request.getVolumeId());
    } catch (CsiRefusal e) {
      return;
    }
    if (!handle.isDynamic()) {
      log.info("{} is a static volume: its directory is kept", handle);
      return;
    }
    try {
      turns.run(
          handle,
          () -> {
            try (VolumeDirectory directory =
                new VolumeDirectory(sessions, handle, request.getSecretsMap())) {
              directory.delete();
            }
          });
    } catch (RefusedException e) {
      if (e.refusal() != Refusal.NO_SUCH_FILE_SYSTEM) {
        throw e;
      }
    }
    log.info("{} is deleted", handle);
  }

  private ValidateVolumeCapabilitiesResponse validate(ValidateVolumeCapabilitiesRequest request)
      throws IOException {
    CsiRefusal.require(request.getVolumeCapabilitiesCount() > 0, "volume_capabilities");
    inTurn(
        VolumeHandle.parse(request.getVolumeId()),
        request.getSecretsMap(),
        VolumeDirectory::require);
    ValidateVolumeCapabilitiesResponse.Builder response =
        ValidateVolumeCapabilitiesResponse.newBuilder();
    try {
      for (VolumeCapability capability : request.getVolumeCapabilitiesList()) {
        VolumeAccess.of(capability);
      }
      response.getConfirmedBuilder().addAllVolumeCapabilities(request.getVolumeCapabilitiesList());
    } catch (CsiRefusal e) {
      response.setMessage(String.valueOf(e.getMessage()));
    }
    return response.build();
  }

  /** Raises the quota. Mounts pick it up automatically, so no node expansion is needed. */
  private ControllerExpandVolumeResponse expand(ControllerExpandVolumeRequest request)
      throws IOException {
    VolumeHandle handle = VolumeHandle.parse(request.getVolumeId());
    long wanted = bytes(request.getCapacityRange());
    CsiRefusal.require(wanted > 0, "capacity_range");
    if (!handle.isDynamic()) {
      throw CsiRefusal.invalid(
          handle + " is a static volume: 'curvefs quota set' changes its limit");
    }
    long capacity = inTurn(handle, request.getSecretsMap(), directory -> directory.expand(wanted));
    if (!fits(capacity, request.getCapacityRange())) {
      throw new CsiRefusal(
          Status.Code.OUT_OF_RANGE,
          handle + " already has " + capacity + " bytes and cannot shrink");
    }
    log.info("{} now has a capacity of {} bytes", handle, capacity);
    return ControllerExpandVolumeResponse.newBuilder().setCapacityBytes(capacity).build();
  }

  @CanIgnoreReturnValue
  private <T> T inTurn(
      VolumeHandle handle, Map<String, String> secrets, CsiService.Handler<VolumeDirectory, T> work)
      throws IOException {
    return turns.get(
        handle,
        () -> {
          try (VolumeDirectory directory = new VolumeDirectory(sessions, handle, secrets)) {
            return work.answer(directory);
          }
        });
  }

  /** Returns the quota for a capacity range; 0 if none is requested. */
  private static long bytes(CapacityRange range) throws CsiRefusal {
    long required = range.getRequiredBytes();
    if (required < 0 || range.getLimitBytes() < 0 || !fits(required, range)) {
      throw CsiRefusal.invalid(
          "capacity_range is negative, or its limit is below what is required");
    }
    return required > 0 ? required : range.getLimitBytes();
  }

  private static boolean fits(long bytes, CapacityRange range) {
    return bytes >= range.getRequiredBytes()
        && (range.getLimitBytes() == 0 || bytes <= range.getLimitBytes());
  }
}
