package io.curvefs.metaserver.supply;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.space.FreeBlockAllocator;
import io.curvefs.metaserver.space.VolumePool;
import io.curvefs.metaserver.state.SpaceTotals;
import io.curvefs.metaserver.state.VolumeSpaceRows;
import io.curvefs.proto.AssignBlockGroups;
import io.curvefs.proto.BlockGroup;
import io.curvefs.proto.DropBlockGroups;
import io.curvefs.proto.HeldBlockGroup;
import io.curvefs.proto.ListBlockGroupsRequest;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.ReleaseBlockGroups;
import io.curvefs.space.VolumeLayout;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reconciles the block groups that a Raft group holds with those that the coordinator has assigned
 * to it, and releases unneeded ones. The group first drops a block group and then notifies the
 * coordinator. A crash in between leaves a block group that is assigned but not held. The next
 * leader has it reassigned under a new assignment number, so that a delayed release from the old
 * leader no longer matches. Never blocks. Called by one thread.
 */
public final class BlockGroupReconciler {
  private static final Logger log = LoggerFactory.getLogger(BlockGroupReconciler.class);

  /** Maximum number of block groups per request. */
  private static final int GROUPS_MAX = 1000;

  /**
   * Number of free blocks kept when empty block groups are released. Exceeds the amount that is
   * requested in advance.
   */
  static final int FREE_BLOCKS_KEPT = VolumeLayout.GROUP_BLOCKS;

  private final BlockGroupSource source;

  private record GroupPoolKey(RaftGroupId group, VolumePool pool) {}

  /** Block groups that were already empty in the previous round. */
  private final Map<GroupPoolKey, Set<Long>> emptyBefore = new HashMap<>();

  public BlockGroupReconciler(BlockGroupSource source) {
    this.source = source;
  }

  /**
   * Adopts the block groups that the coordinator has assigned to the group but that the group does
   * not hold, or holds with a smaller size.
   */
  public CompletableFuture<@Nullable Void> reconcile(
      MetadataRaftGroup group, LeaderState leadership, int fileSystem) {
    return source
        .list(
            ListBlockGroupsRequest.newBuilder()
                .setFileSystem(fileSystem)
                .setGroup(group.id().value())
                .setHeldBlocks(SpaceTotals.of(group.rows(), fileSystem).assigned())
                .build())
        .thenCompose(given -> hold(group, leadership, fileSystem, given));
  }

  private CompletableFuture<@Nullable Void> hold(
      MetadataRaftGroup group, LeaderState leadership, int fileSystem, List<BlockGroup> given) {
    VolumeSpaceRows space = new VolumeSpaceRows(group.rows(), fileSystem);
    Map<String, List<Long>> unknown = new HashMap<>();
    for (BlockGroup one : given) {
      HeldBlockGroup held = space.heldBlockGroup(one.getAddress());
      // A release of a grown block group may be in flight, so it also needs a new assignment
      // number.
      if (held == null || held.getBlocks() < one.getBlocks()) {
        List<Long> some = unknown.computeIfAbsent(one.getPoolSet(), poolSet -> new ArrayList<>());
        if (some.size() < GROUPS_MAX) {
          some.add(one.getAddress());
        }
      }
    }
    List<CompletableFuture<?>> all = new ArrayList<>();
    unknown.forEach(
        (poolSet, addresses) -> {
          log.info("group {}: reclaiming {} block groups", group.id(), addresses.size());
          all.add(
              source
                  .assign(
                      AssignBlockGroups.newBuilder()
                          .setFileSystem(fileSystem)
                          .setGroup(group.id().value())
                          .setPoolSet(poolSet)
                          .addAllReassign(addresses)
                          .build())
                  .thenCompose(
                      again -> BlockGroupAcquirer.hold(group, leadership, fileSystem, again)));
        });
    return SpaceBorrower.allOf(all);
  }

  /**
   * Releases the block groups that are empty now and were empty at the previous call, keeping a
   * reserve of free blocks.
   */
  public CompletableFuture<@Nullable Void> releaseEmpty(
      MetadataRaftGroup group, LeaderState leadership, int fileSystem) {
    FreeBlockAllocator space = leadership.space();
    VolumeSpaceRows rows = new VolumeSpaceRows(group.rows(), fileSystem);
    Map<Long, HeldBlockGroup> releasing = new HashMap<>();
    for (VolumePool pool : space.pools(fileSystem)) {
      List<Long> now = space.emptyBlockGroups(pool);
      Set<Long> last = emptyBefore.put(new GroupPoolKey(group.id(), pool), new HashSet<>(now));
      Set<Long> before = last == null ? Set.of() : last;
      for (int i = now.size() - 1; i >= 0 && releasing.size() < GROUPS_MAX; i--) {
        long address = now.get(i);
        HeldBlockGroup held = before.contains(address) ? rows.heldBlockGroup(address) : null;
        if (held != null
            && held.getUsed() == 0
            && space.free(pool) - held.getBlocks() >= FREE_BLOCKS_KEPT
            && space.close(pool, address)) {
          releasing.put(address, held);
        }
      }
    }
    if (releasing.isEmpty()) {
      return CompletableFuture.completedFuture(null);
    }
    DropBlockGroups.Builder drop =
        DropBlockGroups.newBuilder().setFileSystem(fileSystem).addAllAddresses(releasing.keySet());
    return group
        .proposeNow(leadership, LogEntry.newBuilder().setDropBlockGroups(drop))
        .thenCompose(dropped -> release(group, fileSystem, releasing));
  }

  private CompletableFuture<@Nullable Void> release(
      MetadataRaftGroup group, int fileSystem, Map<Long, HeldBlockGroup> releasing) {
    VolumeSpaceRows rows = new VolumeSpaceRows(group.rows(), fileSystem);
    ReleaseBlockGroups.Builder release =
        ReleaseBlockGroups.newBuilder().setFileSystem(fileSystem).setGroup(group.id().value());
    releasing.forEach(
        (address, held) -> {
          if (rows.heldBlockGroup(address) == null) {
            release.addAddresses(address);
            release.setAssignmentIndexMax(
                Math.max(release.getAssignmentIndexMax(), held.getAssignmentIndex()));
          }
        });
    if (release.getAddressesCount() == 0) {
      return CompletableFuture.completedFuture(null);
    }
    log.info("group {}: releasing {} block groups", group.id(), release.getAddressesCount());
    return source.release(release.build());
  }
}
