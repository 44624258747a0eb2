package io.curvefs.csi;

import io.curvefs.csi.proto.Csi.CreateSnapshotRequest;
import io.curvefs.csi.proto.Csi.CreateSnapshotResponse;
import io.curvefs.csi.proto.Csi.DeleteSnapshotRequest;
import io.curvefs.csi.proto.Csi.ListSnapshotsRequest;
import io.curvefs.csi.proto.Csi.ListSnapshotsResponse;
import io.curvefs.csi.proto.Csi.Snapshot;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.grpc.Status;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeSet;
import java.util.function.Predicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The snapshot calls of the CSI controller service. */
record CsiSnapshotService(
    CsiSessionFactory sessions,
    CsiControllerService.FileSystemLister fileSystems,
    PerVolumeLock locks,
    CsiCopyRunner copies) {
  private static final Logger log = LoggerFactory.getLogger(CsiSnapshotService.class);

  /**
   * Responds only when the snapshot is complete. An earlier response would fix its point in time,
   * which a restarted job cannot keep.
   */
  CreateSnapshotResponse create(CreateSnapshotRequest request) throws IOException {
    CsiException.require(!request.getName().isEmpty(), "name");
    CsiException.require(!request.getSourceVolumeId().isEmpty(), "source_volume_id");
    for (String key : request.getParametersMap().keySet()) {
      if (!key.startsWith(StorageClassParameters.RESERVED)) {
        throw CsiException.invalid(
            "unknown parameter '" + key + "': a snapshot class takes only references to secrets");
      }
    }
    CsiVolumeHandle volume = CsiVolumeHandle.parse(request.getSourceVolumeId());
    CsiVolumeHandle id = CsiSnapshotStore.idOf(volume.fileSystem(), request.getName());
    Snapshot snapshot =
        locks.call(
            id,
            () -> {
              locks.protectSource(id, volume);
              try (CsiSession session =
                  new CsiSession(sessions, id.fileSystem(), request.getSecretsMap())) {
                return new CsiSnapshotStore(session).create(id, volume, copies);
              }
            });
    log.info("{} is a snapshot of {} with {} bytes", id, volume, snapshot.getSizeBytes());
    return CreateSnapshotResponse.newBuilder().setSnapshot(snapshot).build();
  }

  /** Deletes a dynamic snapshot. Any other ID succeeds without deleting anything. */
  void delete(DeleteSnapshotRequest request) throws IOException {
    CsiException.require(!request.getSnapshotId().isEmpty(), "snapshot_id");
    CsiVolumeHandle id = CsiVolumeHandle.tryParse(request.getSnapshotId());
    if (id != null && CsiSnapshotStore.isDynamic(id)) {
      locks.delete(
          id, () -> ifExists(id.fileSystem(), request.getSecretsMap(), store -> store.delete(id)));
      log.info("{} is deleted", id);
    }
  }

  /**
   * A page's token is its last ID, so concurrent changes neither repeat nor hide other snapshots.
   */
  ListSnapshotsResponse list(ListSnapshotsRequest request) throws IOException {
    if (request.getMaxEntries() < 0) {
      throw CsiException.invalid("max_entries is negative");
    }
    int max = request.getMaxEntries() == 0 ? Integer.MAX_VALUE : request.getMaxEntries();
    CsiVolumeHandle volume = CsiVolumeHandle.tryParse(request.getSourceVolumeId());
    Predicate<Snapshot> filter =
        snapshot ->
            request.getSourceVolumeId().isEmpty()
                || (volume != null && snapshot.getSourceVolumeId().equals(volume.toString()));
    List<Snapshot> found =
        request.getSnapshotId().isEmpty()
            ? scan(request, filter, max + 1L)
            : lookUp(request, filter);
    ListSnapshotsResponse.Builder response = ListSnapshotsResponse.newBuilder();
    found.stream()
        .limit(max)
        .forEach(snapshot -> response.addEntriesBuilder().setSnapshot(snapshot));
    return response
        .setNextToken(found.size() > max ? found.get(max - 1).getSnapshotId() : "")
        .build();
  }

  private List<Snapshot> lookUp(ListSnapshotsRequest request, Predicate<Snapshot> filter)
      throws IOException {
    List<Snapshot> found = new ArrayList<>();
    CsiVolumeHandle id = CsiVolumeHandle.tryParse(request.getSnapshotId());
    if (id != null) {
      ifExists(
          id.fileSystem(),
          request.getSecretsMap(),
          store -> Optional.ofNullable(store.find(id)).filter(filter).ifPresent(found::add));
    }
    return found;
  }

  private List<Snapshot> scan(ListSnapshotsRequest request, Predicate<Snapshot> filter, long max)
      throws IOException {
    CsiVolumeHandle last = CsiVolumeHandle.tryParse(request.getStartingToken());
    if (!request.getStartingToken().isEmpty()
        && (last == null || !CsiSnapshotStore.isDynamic(last))) {
      throw new CsiException(
          Status.Code.ABORTED, "starting_token is not valid: start again without it");
    }
    String first = last == null ? "" : last.fileSystem();
    List<Snapshot> found = new ArrayList<>();
    for (String name :
        new TreeSet<>(fileSystems.names(CsiSessionFactory.token(request.getSecretsMap())))
            .tailSet(first)) {
      if (found.size() < max) {
        ifExists(
            name,
            request.getSecretsMap(),
            store ->
                found.addAll(
                    store.list(name.equals(first) ? last : null, filter, max - found.size())));
      }
    }
    return found;
  }

  /** Runs the work unless the file system is gone, and its snapshots with it. */
  private void ifExists(
      String fileSystem,
      Map<String, String> secrets,
      CsiServiceBuilder.VoidCallHandler<CsiSnapshotStore> work)
      throws IOException {
    try (CsiSession session = new CsiSession(sessions, fileSystem, secrets)) {
      work.run(new CsiSnapshotStore(session));
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.NO_SUCH_FILE_SYSTEM) {
        throw e;
      }
    }
  }
}
