package io.curvefs.metaserver.state;

import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.state.TransactionLocks.LockCheck;
import io.curvefs.metaserver.store.LogEntryApplier;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.SplitKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.posix.AccessTimes;
import io.curvefs.proto.CreatePartition;
import io.curvefs.proto.Decision;
import io.curvefs.proto.DropFileSystem;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FileType;
import io.curvefs.proto.FinishTransaction;
import io.curvefs.proto.FreeTruncatedChunks;
import io.curvefs.proto.Inode;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Mutation;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.Partition;
import io.curvefs.proto.PrepareTransaction;
import io.curvefs.proto.PreparedTransaction;
import io.curvefs.proto.ReclaimOrphans;
import io.curvefs.proto.RecordReads;
import io.curvefs.proto.RemoveGarbageRows;
import io.curvefs.proto.SealGroup;
import io.curvefs.proto.Timestamp;
import io.curvefs.proto.TransactionId;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Applies the Raft log entries of a data group to its rows. The result depends only on the entry,
 * its index and the rows, so all replicas reach the same state. This class has no state of its own.
 *
 * <p>If a precondition of an entry no longer holds, for example because an earlier entry has
 * created the same name, the entry's changes are rolled back and its outcome reports the reason.
 */
public final class DataGroupStateMachine implements LogEntryApplier<Outcome> {
  /** Number of rows deleted per step when a file system is dropped. */
  private static final int ROWS_PER_STEP = 2000;

  /** Maximum number of parts of one transaction in one group: the rename lock and the effects. */
  private static final int PARTS_MAX = 8;

  private static final int ROOT_MODE = 0755;
  private static final byte[] EMPTY_VALUE = new byte[0];
  private static final int NO_SESSION = 0;

  /**
   * The version epoch for entries that do not change file data. With it, versions grow by one
   * instead of jumping to a new leader's epoch.
   */
  private static final int NO_VERSION_EPOCH = 0;

  @Override
  public Outcome apply(LogEntry entry, long index, WriteSet rows) {
    rows.mark();
    if (isSealed(rows)) {
      return ReplyCache.outcome(Outcome.Kind.SEALED);
    }
    try {
      return switch (entry.getBodyCase()) {
        case MUTATION -> mutate(entry.getMutation(), entry.getTime(), index, rows);
        case PREPARE -> prepare(entry.getPrepare(), entry.getTime(), index, rows);
        case FINISH -> finish(entry.getFinish(), index, rows);
        case FORGET -> {
          for (TransactionId id : entry.getForget().getIdsList()) {
            rows.delete(RowKeys.decision(id));
          }
          yield applied();
        }
        case ADMIT_SESSION -> {
          rows.put(RowKeys.session(entry.getAdmitSession().getSession()), EMPTY_VALUE);
          yield applied();
        }
        case EXPIRE_SESSION -> {
          ReplyCache.expire(rows, entry.getExpireSession());
          FileLockRows.expire(rows, entry.getExpireSession());
          new SpaceEntryApplier(rows, index).expire(entry.getExpireSession().getSession());
          yield applied();
        }
        case CHANGE_HOLDERS -> {
          HolderRows.change(rows, entry.getChangeHolders());
          yield applied();
        }
        case RELEASE_HOLDER -> {
          HolderRows.release(rows, entry.getReleaseHolder());
          yield applied();
        }
        case UPDATE_REUSE -> {
          ReuseRows.update(rows, entry.getUpdateReuse(), index);
          yield applied();
        }
        case RECORD_READS -> recordReads(entry.getRecordReads(), entry.getTime(), rows);
        case FENCE_SMALL_WRITES -> {
          SmallWritesFence.raise(rows, entry.getFenceSmallWrites());
          yield applied();
        }
        case ENABLE_PENDING_WRITES -> {
          PendingWriteRows.enable(rows, entry.getEnablePendingWrites().getFileSystem());
          yield applied();
        }
        case DROP_INLINE_BLOCKS -> {
          InlineBlockRows.drop(rows, entry.getDropInlineBlocks(), index);
          yield applied();
        }
        case CREATE_PARTITION -> createPartition(entry.getCreatePartition(), entry.getTime(), rows);
        case DROP_FILE_SYSTEM -> drop(entry.getDropFileSystem(), rows);
        case RECLAIM_ORPHANS -> reclaim(entry.getReclaimOrphans(), entry.getTime(), index, rows);
        case FREE_TRUNCATED_CHUNKS ->
            freeTruncated(entry.getFreeTruncatedChunks(), entry.getTime(), index, rows);
        case REMOVE_GARBAGE_ROWS -> removeGarbageRows(entry.getRemoveGarbageRows(), rows);
        case RETAIN_OBJECTS -> {
          RetainedObjects.add(rows, entry.getRetainObjects());
          yield applied();
        }
        case FENCE_SLICES -> {
          GivenUpSlices.fence(rows, entry.getFenceSlices());
          yield applied();
        }
        case QUEUE_LEAKED_OBJECTS -> {
          GivenUpSlices.queue(rows, entry.getQueueLeakedObjects(), index);
          yield applied();
        }
        case RESERVE_SLICE -> applied().toBuilder().setNumber(index).build();
        case HOLD_BLOCK_GROUPS ->
            new SpaceEntryApplier(rows, index).hold(entry.getHoldBlockGroups());
        case DROP_BLOCK_GROUPS ->
            new SpaceEntryApplier(rows, index).drop(entry.getDropBlockGroups());
        case FREE_CHUNKS -> new SpaceEntryApplier(rows, index).freeChunks(entry.getFreeChunks());
        case RELEASE_QUARANTINE ->
            new SpaceEntryApplier(rows, index).release(entry.getReleaseQuarantine());
        case LEND_BLOCKS -> new SpaceEntryApplier(rows, index).lend(entry.getLendBlocks());
        case BORROW_BLOCKS -> new SpaceEntryApplier(rows, index).borrow(entry.getBorrowBlocks());
        case RETURN_BORROWED ->
            new SpaceEntryApplier(rows, index).returnBorrowed(entry.getReturnBorrowed());
        case END_LOANS -> new SpaceEntryApplier(rows, index).endLoans(entry.getEndLoans());
        case SEAL -> seal(entry.getSeal(), index, rows);
        case COORDINATOR, BODY_NOT_SET ->
            throw new IllegalStateException("not an entry of a data group: " + entry.getBodyCase());
      };
    } catch (StalePlanException e) {
      rows.rollback();
      return ReplyCache.outcome(e.kind());
    }
  }

  /** Whether the group is being split, so that its rows are final and it serves nothing. */
  public static boolean isSealed(RowView rows) {
    return rows.get(SplitKeys.seal()) != null;
  }

  /**
   * Whether the group takes part in a transaction that is prepared or decided, but not finished.
   */
  public static boolean hasTransactions(RowView rows) {
    return !rows.scan(RowKeys.prepared(), null, 1).isEmpty()
        || !rows.scan(RowKeys.decisions(), null, 1).isEmpty();
  }

  private static Outcome seal(SealGroup seal, long index, WriteSet rows) {
    if (hasTransactions(rows)) {
      return ReplyCache.outcome(Outcome.Kind.LOCKED);
    }
    rows.put(SplitKeys.seal(), seal.toBuilder().setIndex(index));
    return applied();
  }

  private static Outcome applied() {
    return ReplyCache.outcome(Outcome.Kind.APPLIED);
  }

  private static Outcome mutate(Mutation mutation, Timestamp time, long index, WriteSet rows)
      throws StalePlanException {
    if (mutation.hasRequest()) {
      Outcome answered = ReplyCache.lookUp(rows, mutation.getRequest());
      if (answered != null) {
        return answered;
      }
    }
    SmallWritesFence.check(rows, mutation);
    GivenUpSlices.check(rows, mutation);
    EffectApplier applier =
        new EffectApplier(
            rows,
            mutation.getFileSystem(),
            mutation.getRequest().getSession(),
            time,
            index,
            mutation.getVersionEpoch(),
            LockCheck.excluding(decided(mutation)));
    applier.apply(mutation.getEffectsList());
    if (mutation.hasDecision()) {
      Decision decision = mutation.getDecision();
      rows.put(RowKeys.decision(decision.getId()), decision.toByteArray());
    }
    Outcome outcome =
        reply(mutation, index, new NamespaceRows(rows, mutation.getFileSystem()), applier);
    if (mutation.hasRequest()) {
      ReplyCache.store(rows, mutation.getRequest(), outcome);
    }
    return applier.freed().isEmpty()
        ? outcome
        : outcome.toBuilder()
            .addAllFreed(applier.freed().stream().map(BlockRangeProtoConverter::message).toList())
            .build();
  }

  private static @Nullable TransactionId decided(Mutation mutation) {
    return mutation.hasDecision() ? mutation.getDecision().getId() : null;
  }

  private static Outcome reply(
      Mutation mutation, long index, NamespaceRows namespace, EffectApplier applier) {
    Outcome.Builder outcome = Outcome.newBuilder().setKind(Outcome.Kind.APPLIED);
    if (mutation.hasReplyValue()) {
      outcome.setInode(mutation.getReplyValue());
    } else if (mutation.getReplyInode() != 0) {
      Inode inode = namespace.inode(new InodeId(mutation.getReplyInode()));
      if (inode != null) {
        outcome.setInode(inode);
      }
      Long previous = applier.versionBeforeJump(mutation.getReplyInode());
      if (previous != null) {
        outcome.setPreviousDataVersion(previous);
      }
    }
    if (mutation.getReplyParent() != 0) {
      Inode parent = namespace.inode(new InodeId(mutation.getReplyParent()));
      if (parent != null) {
        outcome.setParent(parent);
      }
    }
    for (Effect effect : mutation.getEffectsList()) {
      if (effect.hasReserveBlocks()) {
        outcome.addAllReserved(effect.getReserveBlocks().getRangesList()).setNumber(index);
      } else if (effect.hasInsertEntries()) {
        outcome.setNumber(effect.getInsertEntries().getFirstInode());
      }
    }
    return outcome.build();
  }

  /**
   * Validates the effects by applying them and rolling back, then locks their rows until the
   * transaction finishes.
   */
  private static Outcome prepare(
      PrepareTransaction prepare, Timestamp time, long index, WriteSet rows)
      throws StalePlanException {
    TransactionId id = prepare.getId();
    byte[] key = RowKeys.prepared(id, prepare.getPart());
    byte[] arrived = rows.get(key);
    if (arrived != null) {
      // This part is already prepared. The retry may carry a different inode ID, so return the
      // original one.
      return prepared(RowView.parse(arrived, PreparedTransaction.parser()).getEffectsList());
    }
    int fileSystem = prepare.getFileSystem();
    EffectApplier applier =
        new EffectApplier(
            rows, fileSystem, NO_SESSION, time, index, NO_VERSION_EPOCH, LockCheck.excluding(id));
    applier.apply(prepare.getEffectsList());
    rows.rollback();
    for (Effect effect : prepare.getEffectsList()) {
      for (byte[] locked : TransactionLocks.keysOf(fileSystem, effect)) {
        TransactionLocks.take(rows, locked, id);
      }
    }
    rows.put(
        key,
        PreparedTransaction.newBuilder()
            .setId(id)
            .setFileSystem(fileSystem)
            .addAllEffects(prepare.getEffectsList())
            .setTime(time));
    return prepared(prepare.getEffectsList());
  }

  /** Returns the outcome that reports the new inode, if any, to the transaction's driver. */
  private static Outcome prepared(List<Effect> effects) {
    Outcome.Builder outcome = applied().toBuilder();
    for (Effect effect : effects) {
      if (effect.hasInsertInode()) {
        outcome.setInode(effect.getInsertInode().getInode());
      }
    }
    return outcome.build();
  }

  private static Outcome finish(FinishTransaction finish, long index, WriteSet rows) {
    TransactionId id = finish.getId();
    for (RowView.Row row : rows.scan(RowKeys.prepared(id), null, PARTS_MAX)) {
      PreparedTransaction part = row.parse(PreparedTransaction.parser());
      // The file system may be dropped while a failed client's transaction is unfinished.
      if (finish.getCommit() && NamespaceRows.isFileSystemHere(rows, part.getFileSystem())) {
        commitPrepared(part, index, rows);
      }
      for (Effect effect : part.getEffectsList()) {
        for (byte[] locked : TransactionLocks.keysOf(part.getFileSystem(), effect)) {
          TransactionLocks.release(rows, locked);
        }
      }
      rows.delete(row.key());
    }
    return applied();
  }

  private static void commitPrepared(PreparedTransaction part, long index, WriteSet rows) {
    EffectApplier applier =
        new EffectApplier(
            rows,
            part.getFileSystem(),
            NO_SESSION,
            part.getTime(),
            index,
            NO_VERSION_EPOCH,
            LockCheck.NONE);
    try {
      applier.apply(part.getEffectsList());
    } catch (StalePlanException e) {
      throw new IllegalStateException(
          "a prepared transaction cannot be carried out: its locks did not hold", e);
    }
  }

  private static Outcome createPartition(CreatePartition create, Timestamp time, WriteSet rows) {
    if (create.getPendingWrites()) {
      PendingWriteRows.enable(rows, create.getFileSystem());
    }
    byte[] key = RowKeys.partition(create.getFileSystem(), create.getPartition());
    if (rows.get(key) != null) {
      return applied(); // duplicate entry
    }
    long first = (long) create.getPartition() << InodeId.PARTITION_SHIFT;
    Partition.Builder partition = Partition.newBuilder();
    if (create.getPartition() == InodeId.ROOT.partition()) {
      Inode root =
          Inode.newBuilder()
              .setId(InodeId.ROOT.value())
              .setType(FileType.DIRECTORY)
              .setMode(ROOT_MODE)
              .setNlink(2)
              .setAtime(time)
              .setMtime(time)
              .setCtime(time)
              .setParent(InodeId.ROOT.value())
              .setVersion(1)
              .build();
      rows.put(RowKeys.inode(create.getFileSystem(), root.getId()), root.toByteArray());
      partition.setInodes(1).setNextInode(InodeId.ROOT.value() + 1);
    } else {
      partition.setNextInode(first + 1);
    }
    rows.put(key, partition);
    return applied();
  }

  private static Outcome drop(DropFileSystem drop, WriteSet rows) {
    int fileSystem = drop.getFileSystem();
    int left = ROWS_PER_STEP;
    ByteString after = drop.getAfter();
    for (byte[] prefix : tables(fileSystem)) {
      boolean isReached = after.isEmpty() || after.startsWith(ByteString.copyFrom(prefix));
      if (!isReached) {
        continue;
      }
      List<RowView.Row> found =
          rows.scan(prefix, after.isEmpty() ? null : after.toByteArray(), left);
      after = ByteString.EMPTY;
      for (RowView.Row row : found) {
        rows.delete(row.key());
      }
      left -= found.size();
      if (left == 0) {
        ByteString last = ByteString.copyFrom(found.get(found.size() - 1).key());
        return ReplyCache.outcome(Outcome.Kind.MORE).toBuilder().setDropped(last).build();
      }
    }
    return applied();
  }

  private static List<byte[]> tables(int fileSystem) {
    List<byte[]> tables = new ArrayList<>();
    // The partitions are deleted first, so that no more rows can be added to the file system.
    tables.add(RowKeys.partitions(fileSystem));
    tables.addAll(RowKeys.tablesOf(fileSystem));
    return tables;
  }

  private static Outcome reclaim(ReclaimOrphans reclaim, Timestamp time, long index, WriteSet rows)
      throws StalePlanException {
    int fileSystem = reclaim.getFileSystem();
    InodeRowUpdater table = new InodeRowUpdater(rows, fileSystem, time, index, NO_VERSION_EPOCH);
    InodeEffectApplier inodes =
        new InodeEffectApplier(rows, fileSystem, table, new TrashTable(rows, fileSystem, table));
    for (long inode : reclaim.getInodesList()) {
      inodes.reclaim(inode);
    }
    return applied();
  }

  /**
   * Frees a batch of a file's truncated chunks. Does nothing for a removed file, whose chunks are
   * already garbage.
   */
  private static Outcome freeTruncated(
      FreeTruncatedChunks free, Timestamp time, long index, WriteSet rows)
      throws StalePlanException {
    int fileSystem = free.getFileSystem();
    Inode found = new NamespaceRows(rows, fileSystem).inode(new InodeId(free.getInode()));
    if (found == null || !NamespaceRows.isFileSystemHere(rows, fileSystem)) {
      return applied();
    }
    InodeRowUpdater inodes = new InodeRowUpdater(rows, fileSystem, time, index, NO_VERSION_EPOCH);
    VolumeSpaceTable space = new VolumeSpaceTable(rows, fileSystem, index);
    ChunkTable chunks = new ChunkTable(rows, fileSystem, inodes, space, index);
    Inode.Builder inode = found.toBuilder();
    chunks.freeTruncated(inode, free.getExtentsMax());
    chunks.collect(inode.getId());
    // Neither the data nor a timestamp changed, so the versions stay the same.
    rows.put(RowKeys.inode(fileSystem, inode.getId()), inode);
    return inode.getPendingTruncationsCount() > 0
        ? ReplyCache.outcome(Outcome.Kind.MORE)
        : applied();
  }

  /** Ignores transaction locks: no precondition depends on an access time. */
  private static Outcome recordReads(RecordReads reads, Timestamp time, WriteSet rows) {
    Timestamp second = Timestamp.newBuilder().setSeconds(time.getSeconds()).build();
    for (long id : reads.getInodesList()) {
      byte[] key = RowKeys.inode(reads.getFileSystem(), id);
      Inode inode = rows.get(key, Inode.parser());
      if (inode != null && AccessTimes.isDue(inode, time.getSeconds())) {
        rows.put(key, inode.toBuilder().setAtime(second));
      }
    }
    return applied();
  }

  private static Outcome removeGarbageRows(RemoveGarbageRows forget, WriteSet rows) {
    for (ByteString key : forget.getChunkKeysList()) {
      rows.delete(key.toByteArray());
    }
    for (ByteString key : forget.getKeysList()) {
      RetainedObjects.subtract(rows, key.toByteArray());
      rows.delete(key.toByteArray());
    }
    return applied();
  }
}
