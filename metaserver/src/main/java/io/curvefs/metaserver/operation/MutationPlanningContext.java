package io.curvefs.metaserver.operation;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.space.AllocationRequest;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.ChunkBlocks;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FileSpan;
import io.curvefs.proto.HeldLocks;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Timestamp;
import io.curvefs.proto.Trashed;
import io.curvefs.proto.VolumeStorage;
import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeSet;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The planner's view of the file system, and its source of new IDs and blocks. The state may change
 * before the effects are applied, so every assumption of a plan must be a precondition of one of
 * its effects. "This group" is the group that received the request.
 */
public interface MutationPlanningContext {
  /**
   * Returns the inode, or null if it does not exist.
   *
   * @throws CrossGroupReadException if the row is in another group and this context cannot query it
   */
  @Nullable Inode inode(InodeId id) throws ErrorCodeException, CannotPlanYetException;

  boolean isLocal(int partition) throws ErrorCodeException;

  /** See {@link #inode}. */
  @Nullable Dentry dentry(InodeId parent, ByteString name)
      throws ErrorCodeException, CannotPlanYetException;

  /** Whether the inode, which must be in this group, has the extended attribute. */
  boolean hasXattr(InodeId id, ByteString name);

  /**
   * Returns the first {@link NamespaceRows#XATTRS_MAX} extended attribute names of an inode, which
   * must be in this group.
   */
  List<ByteString> xattrNames(InodeId id);

  /**
   * Allocates an inode ID. If another group's leader will allocate it, returns a placeholder: the
   * first ID of the partition's range.
   */
  long newInode(int partition) throws ErrorCodeException;

  /** Allocates consecutive inode IDs in a partition of this group, and returns the first. */
  long newInodes(int partition, int count);

  /**
   * Whether the directory, which must be in this group, has an entry with this name. Ignores locks.
   */
  boolean hasEntry(InodeId parent, ByteString name);

  /** Returns the first entries of a directory, which must be in this group. Ignores locks. */
  List<Dentry> firstEntries(InodeId directory, int limit);

  /**
   * Whether the parent is in this group, its tree is still small, and no other plan has asked with
   * as many subdirectories. Concurrent plans do not see each other's directories, so only one wins.
   */
  boolean tryGrowSmallTree(InodeId parent, int subdirectories) throws ErrorCodeException;

  /** Chooses a pseudorandom partition for a new directory. */
  int choosePartition() throws ErrorCodeException;

  /**
   * Whether the rename lock is held, so that no other directory of the file system can move before
   * this plan is applied.
   */
  boolean holdsRenameLock();

  /**
   * Returns the file system's volumes, or null if its file data is in an object store.
   *
   * @throws ErrorCodeException BUSY if this server does not know the file system (yet)
   */
  @Nullable VolumeStorage volumes() throws ErrorCodeException;

  /** Returns the locks of a file, which must be in this group. */
  HeldLocks locks(InodeId id);

  /** Whether the requesting session has reserved all of the blocks. */
  boolean isReserved(BlockRange range);

  /** Whether the cluster's format version has reuse records. */
  default boolean recordsReuse() {
    return false;
  }

  /** Whether the cluster's format version has birth times. */
  default boolean recordsBirth() {
    return false;
  }

  /** Whether the cluster's format version has the size of a pending mark's appends. */
  default boolean countsMarkedAppends() {
    return false;
  }

  /** Whether the format version allows quotas of users and groups. */
  default boolean hasOwnerQuotas() {
    return false;
  }

  /** Whether any session may have the inode open. The inode must be in this group. */
  boolean mayBeOpen(InodeId id);

  /** Whether the file, which must be in this group, has blocks at all of the given positions. */
  boolean hasBlocks(InodeId id, ChunkBlocks places);

  /**
   * Whether a commit that may already have been applied is safe to apply again. The file must be in
   * this group.
   */
  boolean isSafeToRetry(Inode file, CommitExtents commit);

  /**
   * Whether a commit of journaled blocks would undo a later change. The file must be in this group.
   */
  boolean undoesLaterChange(Inode file, CommitExtents commit);

  /**
   * Whether it is certain that only the requesting session has changed some ranges of a local file
   * since a data version.
   */
  default boolean isUntouched(Inode file, long since, List<FileSpan> spans) {
    return since == file.getDataVersion();
  }

  /** Whether an effect would give a file data that {@code curvefs gc} has given up. */
  boolean commitsGivenUpData(Effect effect);

  /** Returns a chunk of a local file, or null if all of it is a hole. */
  @Nullable Chunk chunk(Inode file, int index);

  /** Whether the file's changes must be recorded, because a journal may have older data. */
  boolean ordersWrites(Inode file);

  /**
   * Allocates free blocks of this group. They belong to the plan until it is applied, and are
   * returned if it is not.
   *
   * @param volumes the volumes to allocate from
   * @throws ShortOfSpaceException if too few blocks are free
   */
  List<BlockRange> takeBlocks(String poolSet, VolumeSet volumes, AllocationRequest want)
      throws ErrorCodeException, CannotPlanYetException;

  /**
   * Returns the trash record for an inode that is losing its last link, or null if it is not kept
   * in the trash.
   *
   * @param parent the directory that contains the entry
   */
  @Nullable Trashed trash(InodeId parent, ByteString name) throws ErrorCodeException;

  /** Whether any group may have pending marks of this file system. */
  boolean mayHavePendingWrites();

  /** Whether every replica counts the trash by user, and follows the retention of directories. */
  boolean hasTrashSettings();

  /** Returns this server's time, as in {@code Trashed.time}. */
  long serverMillis();

  /** See {@code MutateRequest.snapshot_job}. */
  default boolean isSnapshotJob() {
    return false;
  }

  /** See {@code Mutation.version_epoch}. */
  int versionEpoch();

  Timestamp time();
}
