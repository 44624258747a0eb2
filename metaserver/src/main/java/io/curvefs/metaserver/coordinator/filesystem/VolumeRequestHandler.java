package io.curvefs.metaserver.coordinator.filesystem;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.metaserver.coordinator.leader.Coordinator.LeaderTerm;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.metaserver.coordinator.table.VolumeEntryApplier;
import io.curvefs.metaserver.coordinator.table.VolumeRules;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.AssignBlockGroups;
import io.curvefs.proto.AssignedBlockGroup;
import io.curvefs.proto.AssignedBlockGroups;
import io.curvefs.proto.BlockGroup;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ListBlockGroupsRequest;
import io.curvefs.proto.PutVolumes;
import io.curvefs.proto.PutVolumesRequest;
import io.curvefs.proto.ReleaseBlockGroups;
import io.curvefs.proto.Volume;
import io.curvefs.runtime.rpc.RpcErrors;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Handles requests about volumes and their block groups. The coordinator never opens a volume.
 * Non-blocking. Thread-safe.
 */
public record VolumeRequestHandler(Coordinator coordinator) {
  /** Maximum number of rows scanned for one response. */
  static final int LISTED_MAX = 1 << 16;

  /** Throws if {@link VolumeRules} reported a problem. */
  static void require(@Nullable String problem) throws ErrorCodeException {
    if (problem != null) {
      throw new ErrorCodeException(ErrorCode.BAD_VOLUME, problem);
    }
  }

  public CompletableFuture<CoordinateReply> put(LeaderTerm leaderTerm, PutVolumesRequest request) {
    return coordinator.read(
        tables -> {
          int id = tables.requireFileSystem(request.getFileSystem()).getId();
          PutVolumes.Builder put =
              PutVolumes.newBuilder()
                  .setFileSystem(id)
                  .addAllVolumes(request.getVolumesList())
                  .setQuarantineSeconds(request.getQuarantineSeconds());
          return coordinator.change(
              leaderTerm,
              CoordinatorChange.newBuilder().setPutVolumes(put),
              outcome -> toError(id, outcome));
        });
  }

  /**
   * Assigns block groups to a Raft group. Nothing is proposed if none are available, because a full
   * file system sends this request often.
   */
  public CompletableFuture<CoordinateReply> assign(
      LeaderTerm leaderTerm, AssignBlockGroups request) {
    return coordinator.read(
        tables -> {
          if (tables.groups().stream().noneMatch(group -> group.getId() == request.getGroup())) {
            return RpcErrors.failedWith(
                ErrorCode.BAD_REQUEST, "there is no Raft group " + request.getGroup());
          }
          WriteSet trial = new WriteSet(coordinator.raft().rows());
          CoordinatorOutcome expected =
              VolumeEntryApplier.assign(request, 0, new CoordinatorTables(trial), trial);
          if (expected.getKind() == CoordinatorOutcome.Kind.DONE
              && expected.getBlockGroupsCount() == 0) {
            return CompletableFuture.completedFuture(assignmentReply(request, expected));
          }
          return proposeAssignment(leaderTerm, request);
        });
  }

  private CompletableFuture<CoordinateReply> proposeAssignment(
      LeaderTerm leaderTerm, AssignBlockGroups request) {
    return coordinator
        .propose(leaderTerm, CoordinatorChange.newBuilder().setAssignBlockGroups(request))
        .thenCompose(
            outcome ->
                switch (outcome.getKind()) {
                  case DONE -> CompletableFuture.completedFuture(assignmentReply(request, outcome));
                  case MORE -> proposeAssignment(leaderTerm, request);
                  default ->
                      CompletableFuture.failedFuture(toError(request.getFileSystem(), outcome));
                });
  }

  private static CoordinateReply assignmentReply(
      AssignBlockGroups request, CoordinatorOutcome outcome) {
    return CoordinateReply.newBuilder()
        .addBlockGroups(
            AssignedBlockGroups.newBuilder()
                .setGroup(request.getGroup())
                .addAllBlockGroups(outcome.getBlockGroupsList()))
        .build();
  }

  public CompletableFuture<CoordinateReply> release(
      LeaderTerm leaderTerm, ReleaseBlockGroups release) {
    if (release.getAddressesCount() > VolumeEntryApplier.BLOCK_GROUPS_MAX) {
      return RpcErrors.failedWith(
          ErrorCode.BAD_REQUEST,
          "at most "
              + VolumeEntryApplier.BLOCK_GROUPS_MAX
              + " block groups are released at once, not "
              + release.getAddressesCount());
    }
    CoordinatorChange.Builder change =
        CoordinatorChange.newBuilder().setReleaseBlockGroups(release);
    return coordinator.change(
        leaderTerm, change, outcome -> toError(release.getFileSystem(), outcome));
  }

  public CompletableFuture<CoordinateReply> list(ListBlockGroupsRequest list) {
    return coordinator.query(tables -> list(tables, list));
  }

  private CoordinateReply list(CoordinatorTables tables, ListBlockGroupsRequest list)
      throws ErrorCodeException {
    FileSystem fileSystem = tables.fileSystem(list.getFileSystem());
    if (fileSystem == null) {
      throw noSuch(list.getFileSystem());
    }
    Map<Integer, Volume> volumes =
        fileSystem.getVolumeStorage().getVolumesList().stream()
            .collect(Collectors.toMap(Volume::getNumber, Function.identity()));
    Map<Integer, AssignedBlockGroups.Builder> byGroup = new TreeMap<>();
    List<RowView.Row> rows =
        AssignedBlockGroupRows.page(coordinator.raft().rows(), list, LISTED_MAX);
    for (RowView.Row row : rows) {
      AssignedBlockGroup assigned = row.parse(AssignedBlockGroup.parser());
      if (list.getGroup() == 0 || list.getGroup() == assigned.getGroup()) {
        long address = RowKeys.addressOf(row.key());
        Volume volume = volumes.get(VolumeRules.numberOf(address));
        byGroup
            .computeIfAbsent(
                assigned.getGroup(), group -> AssignedBlockGroups.newBuilder().setGroup(group))
            .addBlockGroups(
                BlockGroup.newBuilder()
                    .setAddress(address)
                    .setBlocks(
                        volume == null // a volume's last block group grows with the volume
                            ? assigned.getBlocks()
                            : VolumeRules.groupBlocks(volume, VolumeRules.groupOf(address)))
                    .setPoolSet(volume == null ? "" : volume.getPoolSet())
                    .setAssignmentIndex(assigned.getAssignmentIndex()));
      }
    }
    CoordinateReply.Builder reply = CoordinateReply.newBuilder();
    byGroup.values().forEach(reply::addBlockGroups);
    if (rows.size() == LISTED_MAX) {
      reply.setBlockGroupsAfter(RowKeys.addressOf(rows.get(LISTED_MAX - 1).key()));
    }
    return reply.build();
  }

  private static ErrorCodeException noSuch(int fileSystem) {
    return new ErrorCodeException(
        ErrorCode.NO_SUCH_FILE_SYSTEM, "no file system " + fileSystem + ": it has been deleted");
  }

  private ErrorCodeException toError(int id, CoordinatorOutcome outcome) {
    if (outcome.getKind() == CoordinatorOutcome.Kind.BAD_VOLUMES) {
      return new ErrorCodeException(ErrorCode.BAD_VOLUME, outcome.getDetail());
    }
    FileSystem fileSystem = coordinator.tables().fileSystem(id);
    if (fileSystem == null || outcome.getKind() == CoordinatorOutcome.Kind.NOT_FOUND) {
      return noSuch(id);
    }
    return new ErrorCodeException(
        ErrorCode.WRONG_STATE,
        "file system '"
            + fileSystem.getName()
            + (fileSystem.hasVolumeStorage()
                ? "' is being deleted: volumes and space can no longer be added"
                : "' stores its data in a bucket and cannot have volumes: create another file"
                    + " system with 'curvefs fs create --volume'"));
  }
}
