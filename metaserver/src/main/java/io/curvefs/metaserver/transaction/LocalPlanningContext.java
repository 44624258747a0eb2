package io.curvefs.metaserver.transaction;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.group.PartitionPlacement;
import io.curvefs.metaserver.operation.CannotPlanYetException;
import io.curvefs.metaserver.operation.CrossGroupReadException;
import io.curvefs.metaserver.operation.MutationPlanningContext;
import io.curvefs.metaserver.operation.RowLockedException;
import io.curvefs.metaserver.operation.ShortOfSpaceException;
import io.curvefs.metaserver.session.RecentChanges;
import io.curvefs.metaserver.session.SessionOpenInodeTracker;
import io.curvefs.metaserver.session.SessionOpenInodeTracker.FileKey;
import io.curvefs.metaserver.space.AllocationRequest;
import io.curvefs.metaserver.space.VolumePool;
import io.curvefs.metaserver.state.FileLockRows;
import io.curvefs.metaserver.state.GivenUpSlices;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.metaserver.state.PendingWriteRows;
import io.curvefs.metaserver.state.TransactionLocks;
import io.curvefs.metaserver.state.VolumeSpaceRows;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.ChunkBlocks;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.Deleter;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FileSpan;
import io.curvefs.proto.HeldLocks;
import io.curvefs.proto.Inode;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Timestamp;
import io.curvefs.proto.Trashed;
import io.curvefs.proto.VolumeStorage;
import io.curvefs.proto.WritesSince;
import io.curvefs.slice.FormatVersion;
import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeSet;
import java.util.List;
import java.util.SplittableRandom;
import org.jspecify.annotations.Nullable;

/** The planner's read view of the local Raft group only. Never blocks. */
public class LocalPlanningContext implements MutationPlanningContext {
  private final MetadataRaftGroup group;
  private final LeaderState leadership;
  final PartitionPlacement placement;
  final int fileSystem;
  private final int session;
  private final int slot;
  private final long sequence;
  private final Timestamp time;
  private final boolean isSnapshotJob;
  private final @Nullable Deleter deleter;
  private final @Nullable Integer trashSeconds;
  private final NamespaceRows namespace;

  public LocalPlanningContext(
      MetadataRaftGroup group,
      LeaderState leadership,
      PartitionPlacement placement,
      MutateRequest request) {
    this.group = group;
    this.leadership = leadership;
    this.placement = placement;
    this.fileSystem = request.getTarget().getFileSystem();
    this.session = request.getTarget().getSession();
    this.slot = request.getSlot();
    this.sequence = request.getSequence();
    this.time = request.getTime();
    this.isSnapshotJob = request.getSnapshotJob();
    this.deleter = request.hasDeleter() ? request.getDeleter() : null;
    this.trashSeconds = request.hasTrashSeconds() ? request.getTrashSeconds() : null;
    this.namespace = new NamespaceRows(group.rows(), fileSystem);
  }

  @Override
  public final boolean recordsReuse() {
    return group.recordsReuse();
  }

  @Override
  public final boolean countsMarkedAppends() {
    return group.formatVersion() > FormatVersion.PREVIOUS;
  }

  @Override
  public final boolean recordsBirth() {
    return group.formatVersion() > FormatVersion.PREVIOUS;
  }

  @Override
  public final boolean hasOwnerQuotas() {
    return group.formatVersion() > FormatVersion.PREVIOUS;
  }

  @Override
  public final boolean isLocal(int partition) throws ErrorCodeException {
    return placement.groupOf(fileSystem, partition).equals(group.id());
  }

  @Override
  public @Nullable Inode inode(InodeId id) throws ErrorCodeException, CannotPlanYetException {
    if (!isLocal(id.partition())) {
      return remoteInode(id);
    }
    requireUnlocked(RowKeys.inode(fileSystem, id.value()));
    return namespace.inode(id);
  }

  @Override
  public @Nullable Dentry dentry(InodeId parent, ByteString name)
      throws ErrorCodeException, CannotPlanYetException {
    if (!isLocal(parent.partition())) {
      return remoteDentry(parent, name);
    }
    requireUnlocked(RowKeys.dentry(fileSystem, parent.value(), name.toByteArray()));
    return namespace.dentry(parent, name);
  }

  private void requireUnlocked(byte[] key) throws RowLockedException {
    if (TransactionLocks.isHeld(group.rows(), key)) {
      throw new RowLockedException();
    }
  }

  @Nullable Inode remoteInode(InodeId id) throws ErrorCodeException, CannotPlanYetException {
    throw new CrossGroupReadException();
  }

  @Nullable Dentry remoteDentry(InodeId parent, ByteString name)
      throws ErrorCodeException, CannotPlanYetException {
    throw new CrossGroupReadException();
  }

  @Override
  public boolean hasXattr(InodeId id, ByteString name) {
    return namespace.xattr(id, name) != null;
  }

  @Override
  public List<ByteString> xattrNames(InodeId id) {
    return namespace.xattrNames(id);
  }

  @Override
  public long newInode(int partition) throws ErrorCodeException {
    return isLocal(partition)
        ? leadership.inodes().allocate(fileSystem, partition).value()
        : (long) partition << InodeId.PARTITION_SHIFT;
  }

  @Override
  public long newInodes(int partition, int count) {
    return leadership.inodes().allocate(fileSystem, partition, count).value();
  }

  @Override
  public boolean hasEntry(InodeId parent, ByteString name) {
    return namespace.dentry(parent, name) != null;
  }

  @Override
  public List<Dentry> firstEntries(InodeId directory, int limit) {
    return namespace.list(directory, ByteString.EMPTY, limit, false).stream()
        .map(DirectoryEntry::getDentry)
        .toList();
  }

  @Override
  public boolean tryGrowSmallTree(InodeId parent, int subdirectories) throws ErrorCodeException {
    return isLocal(parent.partition())
        && leadership.inodes().tryGrowSmallTree(fileSystem, parent, subdirectories);
  }

  /**
   * Depends on the request, because a transaction plans again: a second draw would favor this
   * group.
   */
  @Override
  public int choosePartition() throws ErrorCodeException {
    long seed = (((long) session << 32) + slot) * 1_000_003 + sequence * 31 + group.id().value();
    return placement.choosePartition(fileSystem, new SplittableRandom(seed).nextDouble());
  }

  @Override
  public boolean holdsRenameLock() {
    return false;
  }

  @Override
  public @Nullable VolumeStorage volumes() throws ErrorCodeException {
    return placement.volumes(fileSystem);
  }

  @Override
  public HeldLocks locks(InodeId id) {
    return FileLockRows.row(group.rows(), fileSystem, id.value());
  }

  @Override
  public boolean isReserved(BlockRange range) {
    return new VolumeSpaceRows(group.rows(), fileSystem).isReserved(session, range);
  }

  @Override
  public boolean mayBeOpen(InodeId id) {
    return leadership.opens().mayBeOpen(new SessionOpenInodeTracker.FileKey(fileSystem, id));
  }

  @Override
  public boolean hasBlocks(InodeId id, ChunkBlocks places) {
    return namespace.hasBlocks(id, places);
  }

  @Override
  public @Nullable Chunk chunk(Inode file, int index) {
    return namespace.chunk(file, index);
  }

  @Override
  public boolean commitsGivenUpData(Effect effect) {
    return new GivenUpSlices(namespace).areCommittedBy(effect);
  }

  @Override
  public boolean undoesLaterChange(Inode file, CommitExtents commit) {
    return namespace.undoesLaterChange(file, commit);
  }

  @Override
  public boolean ordersWrites(Inode file) {
    return file.hasHistory() || mayHavePendingWrites();
  }

  @Override
  public boolean isUntouched(Inode file, long since, List<FileSpan> spans) {
    WritesSince writes =
        WritesSince.newBuilder()
            .setVersion(since)
            .addAllSpans(spans)
            .addOwnSessions(session)
            .build();
    FileKey key = new FileKey(fileSystem, new InodeId(file.getId()));
    return leadership.recentChanges().compare(key, writes, file.getDataVersion())
        == RecentChanges.Verdict.UNTOUCHED;
  }

  @Override
  public boolean isSafeToRetry(Inode file, CommitExtents commit) {
    return namespace.isSafeToRetry(file, commit);
  }

  @Override
  public List<BlockRange> takeBlocks(String poolSet, VolumeSet volumes, AllocationRequest want)
      throws ErrorCodeException, CannotPlanYetException {
    List<BlockRange> taken =
        leadership.space().allocate(new VolumePool(fileSystem, poolSet, volumes), want);
    if (taken.isEmpty()) {
      throw new ShortOfSpaceException(poolSet, want.blocksMin());
    }
    return taken;
  }

  /**
   * Uses this server's clock for the timestamp, because trash expiry depends on it and the client's
   * clock may be off by years.
   */
  @Override
  public @Nullable Trashed trash(InodeId parent, ByteString name) throws ErrorCodeException {
    if (isSnapshotJob || (placement.trashSeconds(fileSystem) == 0 && !mayHavePendingWrites())) {
      return null;
    }
    VolumeStorage volumes = placement.volumes(fileSystem);
    Trashed.Builder trashed =
        Trashed.newBuilder()
            .setParent(parent.value())
            .setName(name)
            .setTime(group.clockBounds().latestMillis())
            .setPoolSet(volumes == null ? "" : volumes.getPoolSet());
    if (hasTrashSettings()) {
      trashed.setOwner(0); // the entry takes it from the inode
      if (trashSeconds != null) {
        trashed.setRetentionSeconds(trashSeconds);
      }
    }
    return (deleter == null ? trashed : trashed.setDeleter(deleter)).build();
  }

  @Override
  public boolean hasTrashSettings() {
    return placement.formatVersion() > FormatVersion.PREVIOUS;
  }

  @Override
  public boolean mayHavePendingWrites() {
    return new PendingWriteRows(group.rows(), fileSystem).isEnabled();
  }

  @Override
  public long serverMillis() {
    return group.clockBounds().latestMillis();
  }

  @Override
  public boolean isSnapshotJob() {
    return isSnapshotJob;
  }

  @Override
  public int versionEpoch() {
    return leadership.versionEpoch(fileSystem);
  }

  @Override
  public Timestamp time() {
    return time;
  }
}
