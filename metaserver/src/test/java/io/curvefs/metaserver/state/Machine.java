package io.curvefs.metaserver.state;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.operation.CannotPlanYetException;
import io.curvefs.metaserver.operation.MutationPlan;
import io.curvefs.metaserver.operation.MutationPlanner;
import io.curvefs.metaserver.operation.MutationPlanningContext;
import io.curvefs.metaserver.operation.ShortOfSpaceException;
import io.curvefs.metaserver.space.AllocationRequest;
import io.curvefs.metaserver.space.FreeBlockAllocator;
import io.curvefs.metaserver.space.VolumePool;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.metaserver.testing.MemoryRows;
import io.curvefs.proto.AdmitSession;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.ChunkBlocks;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.CreatePartition;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.Effect;
import io.curvefs.proto.HeldLocks;
import io.curvefs.proto.Inode;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Mutation;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.ReclaimOrphans;
import io.curvefs.proto.RequestId;
import io.curvefs.proto.Timestamp;
import io.curvefs.proto.Trashed;
import io.curvefs.proto.VolumeStorage;
import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeSet;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.Stream;

/**
 * One group's replica with everything in memory and a log that can be replayed: planning and
 * applying, no raft.
 */
final class Machine {
  static final int FILE_SYSTEM = 1;
  static final int SESSION = 7;

  /** Prefix of all names. */
  private static final byte[] DENTRIES = Arrays.copyOf(RowKeys.dentries(FILE_SYSTEM, 0), 1 + 4);

  final MemoryRows rows = new MemoryRows();
  final List<LogEntry> log = new ArrayList<>();
  private final DataGroupStateMachine replica = new DataGroupStateMachine();
  private final int partitions;
  private final long[] nextInode;
  private long sequence;
  private long now = 1_000;
  private int nextPartition;
  boolean mayBeOpen;
  boolean hasTrash;
  boolean ordersWrites;
  boolean recordsBirth = true;

  boolean countsMarkedAppends = true;

  /** The session that requests come from. */
  int session = SESSION;

  /** See {@code Mutation.version_epoch}. */
  int era;

  /** Where file data is; null: in an object store. */
  VolumeStorage volumes;

  /** What is dealt out to those who reserve. */
  FreeBlockAllocator free = new FreeBlockAllocator(rows);

  Machine(int partitions) {
    this.partitions = partitions;
    this.nextInode = new long[partitions];
    for (int i = 0; i < partitions; i++) {
      apply(
          LogEntry.newBuilder()
              .setCreatePartition(
                  CreatePartition.newBuilder().setFileSystem(FILE_SYSTEM).setPartition(i)));
      nextInode[i] = ((long) i << InodeId.PARTITION_SHIFT) + (i == 0 ? 2 : 1);
    }
    apply(LogEntry.newBuilder().setAdmitSession(AdmitSession.newBuilder().setSession(SESSION)));
  }

  Timestamp time() {
    return Timestamp.newBuilder().setSeconds(now).build();
  }

  Outcome apply(LogEntry.Builder entry) {
    LogEntry timed = entry.hasTime() ? entry.build() : entry.setTime(time()).build();
    log.add(timed);
    return apply(timed, log.size(), rows);
  }

  private Outcome apply(LogEntry entry, long index, MemoryRows target) {
    WriteSet changes = new WriteSet(target);
    Outcome outcome = replica.apply(entry, index, changes);
    // Nobody may rely on orphans, and what a transaction changes was named when it was prepared.
    // Nor on whether a chunk is shared.
    boolean shares = entry.getMutation().getEffectsList().stream().anyMatch(Effect::hasShareChunks);
    if (!entry.hasReclaimOrphans() && !entry.hasFinish() && !entry.hasDropFileSystem() && !shares) {
      requireNamed(entry, changes, target);
    }
    target.write(changes);
    return outcome;
  }

  /** Leases are taken back for those inodes alone that the entry names. */
  private static void requireNamed(LogEntry entry, WriteSet changes, MemoryRows before) {
    Collection<InodeId> named = ChangedInodes.of(entry);
    Consumer<byte[]> check =
        key -> {
          ByteBuffer parts = ByteBuffer.wrap(key);
          boolean isOfInode =
              Stream.of(RowKeys.inodes(FILE_SYSTEM), RowKeys.chunks(FILE_SYSTEM), DENTRIES)
                  .anyMatch(table -> RowKeys.startsWith(key, table));
          if (isOfInode) {
            InodeId inode = new InodeId(parts.getLong(1 + 4));
            boolean wasThere = before.get(RowKeys.inode(FILE_SYSTEM, inode.value())) != null;
            assertThat(!wasThere || named.contains(inode))
                .as("inode %s, changed by %s", inode, entry)
                .isTrue();
          }
        };
    changes.forEach((key, value) -> check.accept(key), check::accept);
  }

  /** Ends orphans, as the leader does when nobody holds them open. */
  void reclaim(Collection<Long> orphans) {
    apply(
        LogEntry.newBuilder()
            .setReclaimOrphans(
                ReclaimOrphans.newBuilder().setFileSystem(FILE_SYSTEM).addAllInodes(orphans)));
  }

  /** The log once more, on empty rows. */
  MemoryRows replay() {
    MemoryRows again = new MemoryRows();
    for (int i = 0; i < log.size(); i++) {
      apply(log.get(i), i + 1, again);
    }
    return again;
  }

  /** Plans and applies a request as a new one. */
  Outcome execute(MutateRequest.Builder request) throws ErrorCodeException {
    return apply(plan(request));
  }

  /** Plans a request as a new one. */
  LogEntry.Builder plan(MutateRequest.Builder request) throws ErrorCodeException {
    now++;
    return plan(request, ++sequence);
  }

  LogEntry.Builder plan(MutateRequest.Builder request, long number) throws ErrorCodeException {
    request.getTargetBuilder().setSession(session);
    MutationPlan plan;
    try {
      plan = MutationPlanner.plan(request.setTime(time()).build(), new All());
    } catch (CannotPlanYetException e) {
      throw new AssertionError(e);
    }
    Mutation.Builder mutation =
        Mutation.newBuilder()
            .setFileSystem(FILE_SYSTEM)
            .setVersionEpoch(era)
            .setRequest(RequestId.newBuilder().setSession(session).setSequence(number));
    for (MutationPlan.PartitionEffect step : plan.steps()) {
      Effect.Builder effect = step.effect().toBuilder();
      if (effect.hasChangeLinks()) {
        effect.getChangeLinksBuilder().setMayBeOpen(mayBeOpen);
      }
      mutation.addEffects(effect);
    }
    if (plan.replyValue() != null) {
      mutation.setReplyValue(plan.replyValue());
    } else if (plan.replyInode() != null) {
      mutation.setReplyInode(plan.replyInode().value());
    }
    if (plan.replyParent() != null) {
      mutation.setReplyParent(plan.replyParent().value());
    }
    return LogEntry.newBuilder()
        .setTime(plan.time() != null ? plan.time() : time())
        .setMutation(mutation);
  }

  NamespaceRows namespace() {
    return new NamespaceRows(rows, FILE_SYSTEM);
  }

  /** Sees everything, as if all partitions were in one group. */
  private final class All implements MutationPlanningContext {
    @Override
    public boolean mayHavePendingWrites() {
      return true;
    }

    @Override
    public boolean countsMarkedAppends() {
      return countsMarkedAppends;
    }

    @Override
    public boolean recordsBirth() {
      return recordsBirth;
    }

    @Override
    public long serverMillis() {
      return 0;
    }

    @Override
    public Inode inode(InodeId id) {
      return namespace().inode(id);
    }

    @Override
    public Dentry dentry(InodeId parent, ByteString name) {
      return namespace().dentry(parent, name);
    }

    @Override
    public boolean hasXattr(InodeId id, ByteString name) {
      return namespace().xattr(id, name) != null;
    }

    @Override
    public List<ByteString> xattrNames(InodeId id) {
      return namespace().xattrNames(id);
    }

    @Override
    public HeldLocks locks(InodeId id) {
      return FileLockRows.row(rows, FILE_SYSTEM, id.value());
    }

    @Override
    public long newInode(int partition) {
      return nextInode[partition]++;
    }

    @Override
    public long newInodes(int partition, int count) {
      nextInode[partition] += count;
      return nextInode[partition] - count;
    }

    @Override
    public boolean isLocal(int partition) {
      return true;
    }

    @Override
    public boolean hasEntry(InodeId parent, ByteString name) {
      return dentry(parent, name) != null;
    }

    @Override
    public List<Dentry> firstEntries(InodeId directory, int limit) {
      throw new AssertionError("only small trees are listed");
    }

    @Override
    public boolean tryGrowSmallTree(InodeId parent, int subdirectories) {
      return false; // so that plans span partitions
    }

    @Override
    public int choosePartition() {
      return nextPartition++ % partitions;
    }

    @Override
    public boolean holdsRenameLock() {
      return true;
    }

    @Override
    public VolumeStorage volumes() {
      return volumes;
    }

    @Override
    public boolean isReserved(BlockRange range) {
      return new VolumeSpaceRows(rows, FILE_SYSTEM).isReserved(session, range);
    }

    @Override
    public boolean mayBeOpen(InodeId id) {
      return mayBeOpen;
    }

    @Override
    public Chunk chunk(Inode file, int index) {
      return namespace().chunk(file, index);
    }

    @Override
    public boolean commitsGivenUpData(Effect effect) {
      return new GivenUpSlices(namespace()).areCommittedBy(effect);
    }

    @Override
    public boolean undoesLaterChange(Inode file, CommitExtents commit) {
      return namespace().undoesLaterChange(file, commit);
    }

    @Override
    public boolean ordersWrites(Inode file) {
      return file.hasHistory() || ordersWrites;
    }

    @Override
    public boolean isSafeToRetry(Inode file, CommitExtents commit) {
      return namespace().isSafeToRetry(file, commit);
    }

    @Override
    public boolean hasBlocks(InodeId id, ChunkBlocks places) {
      return namespace().hasBlocks(id, places);
    }

    @Override
    public List<BlockRange> takeBlocks(String poolSet, VolumeSet volumes, AllocationRequest want)
        throws CannotPlanYetException {
      List<BlockRange> taken = free.allocate(new VolumePool(FILE_SYSTEM, poolSet, volumes), want);
      if (taken.isEmpty()) {
        throw new ShortOfSpaceException(poolSet, want.blocksMin());
      }
      return taken;
    }

    @Override
    public Trashed trash(InodeId parent, ByteString name) {
      return hasTrash
          ? Trashed.newBuilder()
              .setParent(parent.value())
              .setName(name)
              .setTime(now)
              .setOwner(0)
              .build()
          : null;
    }

    @Override
    public boolean hasTrashSettings() {
      return true;
    }

    @Override
    public int versionEpoch() {
      return era;
    }

    @Override
    public Timestamp time() {
      return Machine.this.time();
    }
  }
}
