package io.curvefs.metaserver.service;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.group.PartitionPlacement;
import io.curvefs.metaserver.group.ReuseRecordDispatcher;
import io.curvefs.metaserver.space.VolumePool;
import io.curvefs.metaserver.state.ReuseRows;
import io.curvefs.metaserver.state.SpaceAudit;
import io.curvefs.metaserver.state.SpaceTotals;
import io.curvefs.metaserver.state.TrashRowReader;
import io.curvefs.metaserver.state.VolumeSpaceRows;
import io.curvefs.metaserver.state.VolumeSpaceRows.HeldBlockGroupRow;
import io.curvefs.metaserver.state.WriteIntentRows;
import io.curvefs.metaserver.store.RowSnapshot;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.proto.BlockGroupUsage;
import io.curvefs.proto.Discards;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.GetDiscards;
import io.curvefs.proto.GetHeldSpace;
import io.curvefs.proto.GetSpace;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.SpaceUsage;
import io.curvefs.proto.SyncReuse;
import io.curvefs.proto.SyncReuseReply;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.space.ReuseSlot;
import io.curvefs.space.VolumeLayout;
import io.curvefs.space.allocator.Bitmap;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;

/** Serves queries about a group's volume space on its leader. Thread-safe. */
final class SpaceQueryService {
  /** Number of check results kept for retried requests. */
  private static final int CHECKS_KEPT = 16;

  /** Maximum number of block groups per response. Each has a 4 KiB bitmap. */
  static final int BLOCK_GROUPS_MAX = 1024;

  private final PartitionPlacement placement;
  private final Executor readers;
  private final Executor checkers;

  private record SpaceCheckId(RaftGroupId group, int fileSystem, long number) {}

  /** The latest checks, running or finished. Some take longer than the caller's timeout. */
  @GuardedBy("this")
  private final Map<SpaceCheckId, CompletableFuture<ReadReply>> checks = new LinkedHashMap<>();

  /**
   * Creates the service.
   *
   * @param readers the executor for large reads
   * @param checkers the executor for scans of all rows of a file system
   */
  SpaceQueryService(PartitionPlacement placement, Executor readers, Executor checkers) {
    this.placement = placement;
    this.readers = readers;
    this.checkers = checkers;
  }

  CompletableFuture<ReadReply> handle(
      MetadataRaftGroup group, LeaderState leadership, ReadRequest request) {
    int fileSystem = request.getTarget().getFileSystem();
    if (request.hasCheckSpace()) {
      try {
        var unused = lostBlocks(group, leadership, fileSystem);
      } catch (ErrorCodeException e) {
        return RpcErrors.failed(e);
      }
      return check(
          group, new SpaceCheckId(group.id(), fileSystem, request.getCheckSpace().getNumber()));
    }
    if (request.hasGetDiscards()) {
      return discards(group, leadership, request);
    }
    if (request.hasCompareReuse() || request.hasRecordReuse()) {
      return group
          .barrier(leadership)
          .thenComposeAsync(passed -> syncReuse(group, leadership, request), readers);
    }
    if (request.hasGetHeldSpace()) {
      return group
          .barrier(leadership)
          .thenApplyAsync(
              passed -> heldSpace(group.rows(), fileSystem, request.getGetHeldSpace()), readers);
    }
    GetSpace get = request.getGetSpace();
    return group
        .barrier(leadership)
        .thenApplyAsync(
            passed -> {
              if (!get.getByBlockGroup()) {
                return totals(group.rows(), leadership, fileSystem);
              }
              try (RowSnapshot rows = group.raft().freezeRows()) {
                return blockGroups(rows, leadership, fileSystem, get.getAfter());
              }
            },
            readers);
  }

  /**
   * Returns the filter for the chunks that are read next.
   *
   * @throws ErrorCodeException BUSY until a restored server has had its first heartbeat. Its new
   *     directory has the previous format version until then, which would turn the filter off
   */
  LostBlockFilter lostBlocks(MetadataRaftGroup group, LeaderState leadership, int fileSystem)
      throws ErrorCodeException {
    ReuseRecordDispatcher records = leadership.reuse(fileSystem);
    List<Integer> uncompared = records.uncompared(group.rows(), fileSystem);
    if (!uncompared.isEmpty()) {
      var unused = placement.fileSystem(fileSystem);
    }
    return new LostBlockFilter(records, group.recordsReuse() ? uncompared : List.of());
  }

  private static ReadReply heldSpace(RowView rows, int fileSystem, GetHeldSpace query) {
    ReadReply.Builder reply = ReadReply.newBuilder();
    return query.getFencedHost().isEmpty()
        ? reply.addAllWriterHolds(WriteIntentRows.holds(rows, fileSystem, query)).build()
        : reply
            .setFenceProgress(
                WriteIntentRows.fenceProgress(rows, fileSystem, query.getFencedHost()))
            .build();
  }

  private CompletableFuture<ReadReply> syncReuse(
      MetadataRaftGroup group, LeaderState leadership, ReadRequest request) {
    FileSystem fileSystem;
    try {
      fileSystem = placement.fileSystem(request.getTarget().getFileSystem());
    } catch (ErrorCodeException e) {
      return RpcErrors.failed(e);
    }
    if (!group.recordsReuse()) {
      return RpcErrors.failedWith(ErrorCode.BUSY, "the format version is still being raised");
    }
    Optional<ReuseSlot> slot =
        ReuseSlot.of(fileSystem.getPartitionGroupsList(), group.id().value());
    SyncReuse step =
        request.hasRecordReuse()
            ? request.getRecordReuse()
            : request.getCompareReuse().toBuilder().clearAcceptLost().clearBeginBackup().build();
    ReuseRecordDispatcher.Turn turn =
        new ReuseRecordDispatcher.Turn(
            // A group without a slot takes no volumes, and so assigns no reads or writes.
            slot.isPresent()
                ? step
                : SyncReuse.newBuilder().setAcceptLost(step.getAcceptLost()).build(),
            request.hasRecordReuse() ? request.getTarget().getSession() : 0,
            slot.orElse(ReuseSlot.FIRST),
            Duration.ofSeconds(fileSystem.getVolumeStorage().getQuarantineSeconds()));
    SyncReuseReply reply =
        leadership.reuse(fileSystem.getId()).sync(turn, group.rows(), fileSystem.getId());
    return CompletableFuture.completedFuture(ReadReply.newBuilder().setReuse(reply).build());
  }

  /**
   * Hands out blocks to discard, after a read barrier: a deposed leader that does not know it yet
   * must not hand out any.
   */
  private CompletableFuture<ReadReply> discards(
      MetadataRaftGroup group, LeaderState leadership, ReadRequest request) {
    int fileSystem = request.getTarget().getFileSystem();
    SessionId session = new SessionId(request.getTarget().getSession());
    GetDiscards get = request.getGetDiscards();
    return group
        .barrier(leadership)
        .thenApplyAsync(
            passed -> {
              leadership.discards().done(session, get.getDoneList());
              Discards.Builder discards =
                  Discards.newBuilder()
                      .addAllAssigned(
                          leadership.discards().handOut(fileSystem, session, get.getRangesMax()));
              SpaceTotals totals = SpaceTotals.of(group.rows(), fileSystem);
              discards
                  .setHasQuarantined(
                      totals.quarantined()
                          > totals.withheld() + leadership.backupSpace().blocks(fileSystem))
                  .setNeedsRecord(leadership.reuse(fileSystem).onPoll(get.getRecordsReuse()));
              return ReadReply.newBuilder().setDiscards(discards).build();
            },
            readers);
  }

  private synchronized CompletableFuture<ReadReply> check(
      MetadataRaftGroup group, SpaceCheckId id) {
    CompletableFuture<ReadReply> known = id.number == 0 ? null : checks.get(id);
    if (known != null && !known.isCompletedExceptionally()) {
      return known.copy();
    }
    CompletableFuture<ReadReply> check =
        group
            .raft()
            .readBarrier()
            .thenApplyAsync(
                passed -> {
                  try (RowSnapshot rows = group.raft().freezeRows()) {
                    return ReadReply.newBuilder()
                        .setSpaceCheck(
                            SpaceAudit.check(rows, id.fileSystem).toBuilder()
                                .addAllUncomparedVolumes(
                                    group.recordsReuse()
                                        ? ReuseRows.uncompared(rows, id.fileSystem)
                                        : List.of()))
                        .build();
                  }
                },
                checkers);
    checks.remove(id);
    checks.put(id, check);
    if (checks.size() > CHECKS_KEPT) {
      checks.remove(checks.keySet().iterator().next());
    }
    return check.copy();
  }

  private static ReadReply totals(RowView rows, LeaderState leadership, int fileSystem) {
    Map<String, SpaceUsage.Builder> pools = new TreeMap<>();
    SpaceTotals.byVolume(rows)
        .forEach(
            (volume, totals) -> {
              if (volume.fileSystem() == fileSystem) {
                add(pool(pools, volume.poolSet()), totals);
              }
            });
    pools.forEach(
        (name, pool) -> {
          long held = leadership.backupSpace().available(new VolumePool(fileSystem, name));
          pool.setQuarantined(Math.max(0, pool.getQuarantined() - held)); // free when it is needed
        });
    return reply(rows, leadership, fileSystem, pools).build();
  }

  /** Returns one page of block groups, with the totals of that page. */
  private static ReadReply blockGroups(
      RowView rows, LeaderState leadership, int fileSystem, long after) {
    VolumeSpaceRows space = new VolumeSpaceRows(rows, fileSystem);
    Map<String, SpaceUsage.Builder> pools = new TreeMap<>();
    List<HeldBlockGroupRow> some = space.heldBlockGroups(after, BLOCK_GROUPS_MAX);
    for (HeldBlockGroupRow held : some) {
      SpaceUsage.Builder pool = pool(pools, held.group().getPoolSet());
      add(pool, SpaceTotals.of(held));
      pool.addBlockGroups(usage(held, space.bitmap(held)));
    }
    ReadReply.Builder reply = reply(rows, leadership, fileSystem, pools);
    if (some.size() == BLOCK_GROUPS_MAX) {
      reply.setSpaceAfter(some.get(some.size() - 1).address());
    }
    return reply.build();
  }

  private static SpaceUsage.Builder pool(Map<String, SpaceUsage.Builder> pools, String poolSet) {
    return pools.computeIfAbsent(poolSet, name -> SpaceUsage.newBuilder().setPoolSet(name));
  }

  private static void add(SpaceUsage.Builder pool, SpaceTotals more) {
    pool.setTotal(pool.getTotal() + more.usable());
    pool.setLent(pool.getLent() + more.lent());
    pool.setBorrowed(pool.getBorrowed() + more.borrowed());
    pool.setUsed(pool.getUsed() + more.files());
    pool.setReserved(pool.getReserved() + more.reserved());
    pool.setQuarantined(pool.getQuarantined() + more.quarantined());
  }

  private static ReadReply.Builder reply(
      RowView rows, LeaderState leadership, int fileSystem, Map<String, SpaceUsage.Builder> pools) {
    TrashRowReader trash = new TrashRowReader(rows, fileSystem);
    ReadReply.Builder reply = ReadReply.newBuilder();
    pools.forEach(
        (name, pool) ->
            reply.addSpace(
                pool.setLargestFree(
                        leadership.space().longestFree(new VolumePool(fileSystem, name)))
                    .setTrashed(trash.bytes(name) / VolumeLayout.BLOCK_BYTES)));
    return reply;
  }

  private static BlockGroupUsage usage(HeldBlockGroupRow held, Bitmap bitmap) {
    ByteString bits = ByteString.EMPTY;
    for (int i = 0; i < bitmap.segments(); i++) {
      bits = bits.concat(UnsafeByteOperations.unsafeWrap(bitmap.segment(i)));
    }
    return BlockGroupUsage.newBuilder()
        .setAddress(held.address())
        .setBlocks(held.group().getBlocks())
        .setUsed((int) held.fileBlocks())
        .setReserved((int) held.sessionBlocks())
        .setQuarantined(held.group().getQuarantined())
        .setLargestFree(bitmap.longestClearRun())
        .setBitmap(bits)
        .setLender(held.group().getLender())
        .build();
  }
}
