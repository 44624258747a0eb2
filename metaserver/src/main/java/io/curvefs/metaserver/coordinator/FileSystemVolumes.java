package io.curvefs.metaserver.coordinator;

import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.metaserver.store.Keys;
import io.curvefs.metaserver.store.View;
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
import io.curvefs.rpc.RefusalReply;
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
record FileSystemVolumes(Coordinator coordinator) {
  /** Maximum number of rows scanned for one response. */
  static final int LISTED_MAX = 1 << 16;

  /** Throws if {@link VolumeRules} reported a problem. */
  static void require(@Nullable String problem) throws RefusedException {
    if (problem != null) {
      throw new RefusedException(Refusal.BAD_VOLUME, problem);
    }
  }

  CompletableFuture<CoordinateReply> put(Coordinator.Reign reign, PutVolumesRequest request) {
    return coordinator.read(
        tables -> {
          int id = tables.requireFileSystem(request.getFileSystem()).getId();
          PutVolumes.Builder put =
              PutVolumes.newBuilder()
                  .setFileSystem(id)
                  .addAllVolumes(request.getVolumesList())
                  .setQuarantineSeconds(request.getQuarantineSeconds());
          return coordinator.change(
              reign, CoordinatorChange.newBuilder().setPutVolumes(put), no -> refusal(id, no));
        });
  }

  /**
   * Assigns block groups to a Raft group. Nothing is proposed if none are available, because a full
   * file system sends this request often.
   */
  CompletableFuture<CoordinateReply> assign(Coordinator.Reign reign, AssignBlockGroups ask) {
    return coordinator.read(
        tables -> {
          if (tables.groups().stream().noneMatch(group -> group.getId() == ask.getGroup())) {
            return RefusalReply.refused(
                Refusal.BAD_REQUEST, "there is no Raft group " + ask.getGroup());
          }
          WriteSet trial = new WriteSet(coordinator.raft().rows());
          CoordinatorOutcome expected =
              VolumeChanges.assign(ask, 0, new CoordinatorTables(trial), trial);
          if (expected.getKind() == CoordinatorOutcome.Kind.DONE
              && expected.getBlockGroupsCount() == 0) {
            return CompletableFuture.completedFuture(given(ask, expected));
          }
          return proposeAssignment(reign, ask);
        });
  }

  private CompletableFuture<CoordinateReply> proposeAssignment(
      Coordinator.Reign reign, AssignBlockGroups ask) {
    return coordinator
        .propose(reign, CoordinatorChange.newBuilder().setAssignBlockGroups(ask))
        .thenCompose(
            outcome ->
                switch (outcome.getKind()) {
                  case DONE -> CompletableFuture.completedFuture(given(ask, outcome));
                  case MORE -> proposeAssignment(reign, ask);
                  default -> CompletableFuture.failedFuture(refusal(ask.getFileSystem(), outcome));
                });
  }

  private static CoordinateReply given(AssignBlockGroups ask, CoordinatorOutcome outcome) {
    return CoordinateReply.newBuilder()
        .addBlockGroups(
            AssignedBlockGroups.newBuilder()
                .setGroup(ask.getGroup())
                .addAllBlockGroups(outcome.getBlockGroupsList()))
        .build();
  }

  CompletableFuture<CoordinateReply> release(Coordinator.Reign reign, ReleaseBlockGroups release) {
    if (release.getAddressesCount() > VolumeChanges.BLOCK_GROUPS_MAX) {
      return RefusalReply.refused(
          Refusal.BAD_REQUEST,
          "at most "
              + VolumeChanges.BLOCK_GROUPS_MAX
              + " block groups are released at once, not "
              + release.getAddressesCount());
    }
    CoordinatorChange.Builder change =
        CoordinatorChange.newBuilder().setReleaseBlockGroups(release);
    return coordinator.change(reign, change, no -> refusal(release.getFileSystem(), no));
  }

  CompletableFuture<CoordinateReply> list(ListBlockGroupsRequest list) {
    return coordinator.answer(tables -> list(tables, list));
  }

  private CoordinateReply list(CoordinatorTables tables, ListBlockGroupsRequest list)
      throws RefusedException {
    FileSystem fileSystem = tables.fileSystem(list.getFileSystem());
    if (fileSystem == null) {
      throw noSuch(list.getFileSystem());
    }
    Map<Integer, Volume> volumes =
        fileSystem.getVolumeStorage().getVolumesList().stream()
            .collect(Collectors.toMap(Volume::getNumber, Function.identity()));
    Map<Integer, AssignedBlockGroups.Builder> byGroup = new TreeMap<>();
    byte[] after =
        list.getAfter() == 0 ? null : Keys.assignedBlockGroup(fileSystem.getId(), list.getAfter());
    List<View.Row> rows =
        coordinator
            .raft()
            .rows()
            .scan(Keys.assignedBlockGroups(fileSystem.getId()), after, LISTED_MAX);
    for (View.Row row : rows) {
      AssignedBlockGroup assigned = View.parse(row.value(), AssignedBlockGroup.parser());
      if (list.getGroup() == 0 || list.getGroup() == assigned.getGroup()) {
        long address = Keys.addressOf(row.key());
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
                    .setGiven(assigned.getGiven()));
      }
    }
    CoordinateReply.Builder reply = CoordinateReply.newBuilder();
    byGroup.values().forEach(reply::addBlockGroups);
    if (rows.size() == LISTED_MAX) {
      reply.setBlockGroupsAfter(Keys.addressOf(rows.get(LISTED_MAX - 1).key()));
    }
    return reply.build();
  }

  private static RefusedException noSuch(int fileSystem) {
    return new RefusedException(
        Refusal.NO_SUCH_FILE_SYSTEM, "no file system " + fileSystem + ": it has been deleted");
  }

  private RefusedException refusal(int id, CoordinatorOutcome outcome) {
    if (outcome.getKind() == CoordinatorOutcome.Kind.BAD_VOLUMES) {
      return new RefusedException(Refusal.BAD_VOLUME, outcome.getDetail());
    }
    FileSystem fileSystem = coordinator.tables().fileSystem(id);
    if (fileSystem == null || outcome.getKind() == CoordinatorOutcome.Kind.NOT_FOUND) {
      return noSuch(id);
    }
    return new RefusedException(
        Refusal.WRONG_STATE,
        "file system '"
            + fileSystem.getName()
            + (fileSystem.hasVolumeStorage()
                ? "' is being deleted: volumes and space can no longer be added"
                : "' stores its data in a bucket and cannot have volumes: create another file"
                    + " system with 'curvefs fs create --volume'"));
  }
}
