package io.curvefs.csi;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.csi.proto.Csi.CapacityRange;
import io.curvefs.csi.proto.Csi.ControllerExpandVolumeRequest;
import io.curvefs.csi.proto.Csi.ControllerExpandVolumeResponse;
import io.curvefs.csi.proto.Csi.ControllerGetCapabilitiesResponse;
import io.curvefs.csi.proto.Csi.ControllerServiceCapability;
import io.curvefs.csi.proto.Csi.CreateVolumeRequest;
import io.curvefs.csi.proto.Csi.CreateVolumeResponse;
import io.curvefs.csi.proto.Csi.DeleteVolumeRequest;
import io.curvefs.csi.proto.Csi.ValidateVolumeCapabilitiesRequest;
import io.curvefs.csi.proto.Csi.ValidateVolumeCapabilitiesResponse;
import io.curvefs.csi.proto.Csi.Volume;
import io.curvefs.csi.proto.Csi.VolumeCapability;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.Quota;
import io.grpc.ServerServiceDefinition;
import io.grpc.Status;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The CSI controller service, which creates, expands and deletes dynamic volumes and their
 * snapshots. It keeps its durable state in the file systems, and mounts nothing.
 */
public final class CsiControllerService {
  private static final Logger log = LoggerFactory.getLogger(CsiControllerService.class);

  private final CsiSessionFactory sessions;
  private final CsiCopyRunner copies = new CsiCopyRunner();
  private final PerVolumeLock locks = new PerVolumeLock(copies::progress);

  /** Lists the file systems that a call's token covers. Thread-safe. */
  @FunctionalInterface
  public interface FileSystemLister {
    List<String> names(String token) throws IOException;
  }

  private CsiControllerService(CsiSessionFactory sessions) {
    this.sessions = sessions;
  }

  static ServerServiceDefinition of(CsiSessionFactory sessions, FileSystemLister fileSystems) {
    CsiControllerService controller = new CsiControllerService(sessions);
    CsiSnapshotService snapshots =
        new CsiSnapshotService(sessions, fileSystems, controller.locks, controller.copies);
    return new CsiServiceBuilder("Controller")
        .addHandler(CsiMethods.CONTROLLER_CAPABILITIES, request -> capabilities())
        .addHandler(CsiMethods.CREATE, controller::create)
        .addVoidHandler(CsiMethods.DELETE, controller::delete)
        .addHandler(CsiMethods.VALIDATE, controller::validate)
        .addHandler(CsiMethods.EXPAND, controller::expand)
        .addHandler(CsiMethods.CREATE_SNAPSHOT, snapshots::create)
        .addVoidHandler(CsiMethods.DELETE_SNAPSHOT, snapshots::delete)
        .addHandler(CsiMethods.LIST_SNAPSHOTS, snapshots::list)
        .build();
  }

  private static ControllerGetCapabilitiesResponse capabilities() {
    ControllerGetCapabilitiesResponse.Builder capabilities =
        ControllerGetCapabilitiesResponse.newBuilder();
    for (ControllerServiceCapability.RPC.Type type :
        List.of(
            ControllerServiceCapability.RPC.Type.CREATE_DELETE_VOLUME,
            ControllerServiceCapability.RPC.Type.EXPAND_VOLUME,
            ControllerServiceCapability.RPC.Type.CREATE_DELETE_SNAPSHOT,
            ControllerServiceCapability.RPC.Type.LIST_SNAPSHOTS,
            ControllerServiceCapability.RPC.Type.CLONE_VOLUME)) {
      capabilities.addCapabilitiesBuilder().getRpcBuilder().setType(type);
    }
    return capabilities.build();
  }

  private CreateVolumeResponse create(CreateVolumeRequest request) throws IOException {
    CsiException.require(!request.getName().isEmpty(), "name");
    CsiException.require(request.getVolumeCapabilitiesCount() > 0, "volume_capabilities");
    for (VolumeCapability capability : request.getVolumeCapabilitiesList()) {
      CsiVolumeAccess.of(capability);
    }
    if (request.getAttributesCount() > 0) {
      throw CsiException.invalid(
          "attribute classes are not supported: omit volumeAttributesClassName");
    }
    StorageClassParameters parameters = StorageClassParameters.of(request.getParametersMap());
    CsiVolumeHandle handle =
        CsiVolumeHandle.dynamic(parameters.fileSystem(), parameters.directory(), request.getName());
    CapacityRange range = request.getCapacityRange();
    Quota quota =
        Quota.newBuilder().setBytesMax(bytes(range)).setInodesMax(parameters.inodesMax()).build();
    long capacity =
        withLockedDirectory(
            handle,
            request.getSecretsMap(),
            directory -> {
              if (!request.hasVolumeContentSource()) {
                return directory.create(parameters, quota);
              }
              locks.protectSource(handle, CsiVolumeCopy.sourceOf(request.getVolumeContentSource()));
              return directory.createFrom(request.getVolumeContentSource(), quota, copies);
            });
    if (!fits(capacity == 0 ? Long.MAX_VALUE : capacity, range)) {
      throw new CsiException(
          Status.Code.ALREADY_EXISTS,
          handle + " already exists with a different capacity: " + capacity + " bytes");
    }
    log.info("{} exists with a capacity of {} bytes", handle, capacity);
    Volume.Builder volume =
        Volume.newBuilder().setVolumeId(handle.toString()).setCapacityBytes(capacity);
    if (request.hasVolumeContentSource()) {
      volume.setContentSource(request.getVolumeContentSource()); // or the provisioner deletes it
    }
    return CreateVolumeResponse.newBuilder().setVolume(volume).build();
  }

  /** Deletes a dynamic volume. Any other ID succeeds without deleting anything. */
  private void delete(DeleteVolumeRequest request) throws IOException {
    CsiException.require(!request.getVolumeId().isEmpty(), "volume_id");
    CsiVolumeHandle handle = CsiVolumeHandle.tryParse(request.getVolumeId());
    if (handle == null) {
      return;
    }
    if (!handle.isDynamic()) {
      log.info("{} is a static volume: its directory is kept", handle);
      return;
    }
    try {
      locks.delete(
          handle,
          () -> {
            try (CsiVolumeDirectory directory =
                new CsiVolumeDirectory(sessions, handle, request.getSecretsMap())) {
              directory.delete();
            }
          });
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.NO_SUCH_FILE_SYSTEM) {
        throw e;
      }
    }
    log.info("{} is deleted", handle);
  }

  private ValidateVolumeCapabilitiesResponse validate(ValidateVolumeCapabilitiesRequest request)
      throws IOException {
    CsiException.require(request.getVolumeCapabilitiesCount() > 0, "volume_capabilities");
    withLockedDirectory(
        CsiVolumeHandle.parse(request.getVolumeId()),
        request.getSecretsMap(),
        CsiVolumeDirectory::require);
    ValidateVolumeCapabilitiesResponse.Builder response =
        ValidateVolumeCapabilitiesResponse.newBuilder();
    try {
      for (VolumeCapability capability : request.getVolumeCapabilitiesList()) {
        CsiVolumeAccess.of(capability);
      }
      response.getConfirmedBuilder().addAllVolumeCapabilities(request.getVolumeCapabilitiesList());
    } catch (CsiException e) {
      response.setMessage(String.valueOf(e.getMessage()));
    }
    return response.build();
  }

  /** Raises the quota. Mounts pick it up automatically, so no node expansion is needed. */
  private ControllerExpandVolumeResponse expand(ControllerExpandVolumeRequest request)
      throws IOException {
    CsiVolumeHandle handle = CsiVolumeHandle.parse(request.getVolumeId());
    long wanted = bytes(request.getCapacityRange());
    CsiException.require(wanted > 0, "capacity_range");
    if (!handle.isDynamic()) {
      throw CsiException.invalid(
          handle + " is a static volume: 'curvefs quota set' changes its limit");
    }
    long capacity =
        withLockedDirectory(handle, request.getSecretsMap(), directory -> directory.expand(wanted));
    if (!fits(capacity, request.getCapacityRange())) {
      throw new CsiException(
          Status.Code.OUT_OF_RANGE,
          handle + " already has " + capacity + " bytes and cannot shrink");
    }
    log.info("{} now has a capacity of {} bytes", handle, capacity);
    return ControllerExpandVolumeResponse.newBuilder().setCapacityBytes(capacity).build();
  }

  @CanIgnoreReturnValue
  private <T> T withLockedDirectory(
      CsiVolumeHandle handle,
      Map<String, String> secrets,
      CsiServiceBuilder.CallHandler<CsiVolumeDirectory, T> work)
      throws IOException {
    return locks.call(
        handle,
        () -> {
          try (CsiVolumeDirectory directory = new CsiVolumeDirectory(sessions, handle, secrets)) {
            return work.handle(directory);
          }
        });
  }

  /** Returns the quota for a capacity range; 0 if none is requested. */
  private static long bytes(CapacityRange range) throws CsiException {
    long required = range.getRequiredBytes();
    if (required < 0 || range.getLimitBytes() < 0 || !fits(required, range)) {
      throw CsiException.invalid(
          "capacity_range is negative, or its limit is below what is required");
    }
    return required > 0 ? required : range.getLimitBytes();
  }

  private static boolean fits(long bytes, CapacityRange range) {
    return bytes >= range.getRequiredBytes()
        && (range.getLimitBytes() == 0 || bytes <= range.getLimitBytes());
  }
}
