package io.curvefs.metaserver.state;

import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.Effect;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.Timestamp;
import io.curvefs.space.BlockRange;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Applies the effects of one entry to the rows, checking each effect's precondition first.
 * Deterministic: the result depends only on the rows, the effect, and the entry's time and log
 * index.
 *
 * <p>Transaction locks are checked for new changes, but not when a prepared change is committed.
 * Its own locks keep its preconditions true, and other transactions may by then have locked rows
 * that it also changes (for example, it inserts an entry into a directory that is about to be
 * moved).
 */
final class EffectApplier {
  private final WriteSet rows;
  private final int fileSystem;
  private final TransactionLocks.LockCheck locks;
  private final DirectoryEffectApplier directories;
  private final NewEntryEffects entries;
  private final InodeEffectApplier inodes;
  private final TrashTable trash;
  private final FileEffectApplier data;
  private final PendingWriteEffectApplier marks;
  private final RewriteEffectApplier rewrites;
  private final VolumeBlockEffectApplier blocks;
  private final VolumeSpaceTable space;
  private final QuotaEffectApplier quotas;
  private final InodeRowUpdater table;
  private final int session;

  /**
   * Creates the applier for one entry.
   *
   * @param session the requesting session, or 0 if none
   * @param versionEpoch see {@code Mutation.version_epoch}
   * @param locks determines which transaction locks block the effects
   */
  EffectApplier(
      WriteSet rows,
      int fileSystem,
      int session,
      Timestamp time,
      long logIndex,
      int versionEpoch,
      TransactionLocks.LockCheck locks) {
    this.rows = rows;
    this.fileSystem = fileSystem;
    this.locks = locks;
    this.table = new InodeRowUpdater(rows, fileSystem, time, logIndex, versionEpoch);
    this.trash = new TrashTable(rows, fileSystem, table);
    this.session = session;
    this.quotas = new QuotaEffectApplier(rows, fileSystem, table);
    this.directories = new DirectoryEffectApplier(rows, fileSystem, table, trash, quotas, locks);
    this.entries = new NewEntryEffects(rows, fileSystem, table, directories, versionEpoch);
    this.inodes = new InodeEffectApplier(rows, fileSystem, table, trash);
    this.space = new VolumeSpaceTable(rows, fileSystem, logIndex);
    ChunkTable chunks = new ChunkTable(rows, fileSystem, table, space, logIndex);
    this.blocks = new VolumeBlockEffectApplier(session, table, space, chunks, time);
    this.rewrites = new RewriteEffectApplier(rows, fileSystem, table, chunks, trash);
    this.marks = new PendingWriteEffectApplier(rows, fileSystem, table);
    this.data = new FileEffectApplier(rows, fileSystem, table, blocks, chunks, marks, time);
  }

  /** Returns the blocks whose allocation bits the effects have cleared. */
  List<BlockRange> freed() {
    return space.freed();
  }

  /** See {@link InodeRowUpdater#versionBeforeJump}. */
  @Nullable Long versionBeforeJump(long inode) {
    return table.versionBeforeJump(inode);
  }

  void apply(List<Effect> effects) throws StalePlanException {
    for (Effect effect : effects) {
      apply(effect);
    }
  }

  private void apply(Effect effect) throws StalePlanException {
    for (byte[] key : TransactionLocks.keysOf(fileSystem, effect)) {
      if (locks.isBlocked(rows, key)) {
        throw StalePlanException.locked();
      }
    }
    switch (effect.getKindCase()) {
      case INSERT_DENTRY -> directories.insert(effect.getInsertDentry());
      case INSERT_ENTRIES -> entries.insert(effect.getInsertEntries());
      case REMOVE_DENTRY -> directories.remove(effect.getRemoveDentry());
      case REPLACE_DENTRY -> directories.replace(effect.getReplaceDentry());
      case REMOVE_DIRECTORY -> directories.removeDirectory(effect.getRemoveDirectory());
      case REPARENT -> directories.reparent(effect.getReparent());
      case INSERT_INODE -> inodes.insert(effect.getInsertInode());
      case CHANGE_LINKS -> inodes.changeLinks(effect.getChangeLinks(), !locks.isEnabled());
      case SET_XATTR -> inodes.setXattr(effect.getSetXattr());
      case REMOVE_XATTR -> inodes.removeXattr(effect.getRemoveXattr());
      case SET_ATTRIBUTES -> setAttributes(effect.getSetAttributes());
      case COMMIT_EXTENTS -> data.commit(effect.getCommitExtents());
      case REPLACE_EXTENTS -> data.replace(effect.getReplaceExtents());
      case MARK_PENDING -> {
        marks.mark(effect.getMarkPending());
        rewrites.afterMark(effect.getMarkPending());
      }
      case DISCARD_PENDING -> marks.discard(effect.getDiscardPending());
      case RESERVE_BLOCKS -> blocks.reserve(effect.getReserveBlocks());
      case COMMIT_BLOCKS -> blocks.commit(effect.getCommitBlocks());
      case RETURN_BLOCKS -> blocks.returnBlocks(effect.getReturnBlocks());
      case PUT_WRITE_INTENT -> {
        space.requireFileSystem();
        WriteIntentRows.put(rows, fileSystem, session, effect.getPutWriteIntent());
      }
      case END_WRITE_INTENTS -> WriteIntentRows.end(rows, fileSystem, effect.getEndWriteIntents());
      case PUNCH_HOLE -> blocks.punchHole(effect.getPunchHole());
      case RESTORE_INODE -> trash.restore(effect.getRestoreInode());
      case EMPTY_TRASH -> trash.empty(effect.getEmptyTrash());
      case SET_LOCK -> FileLockRows.set(rows, fileSystem, session, effect.getSetLock());
      case SET_SECURITY_ATTRIBUTES ->
          inodes.setSecurityAttributes(effect.getSetSecurityAttributes());
      case PREALLOCATE -> data.fallocate(effect.getPreallocate());
      case SHARE_CHUNKS -> data.share(effect.getShareChunks());
      case SET_QUOTA -> quotas.setQuota(effect.getSetQuota());
      case SET_TREES -> quotas.setTrees(effect.getSetTrees());
      case RECOUNT -> quotas.recount(effect.getRecount());
      case HOLD_RENAME_LOCK -> {
        // This effect only holds the lock.
      }
      case KIND_NOT_SET ->
          throw new IllegalStateException("the log contains an effect written by a newer version");
    }
  }

  private void setAttributes(SetAttributes set) throws StalePlanException {
    if (set.getCloseRewrite() != 0) {
      rewrites.close(set.getInode(), set.getCloseRewrite());
      return;
    }
    if (set.hasKeep()) {
      rewrites.beforeTruncation(set.getInode(), set.getKeep(), session);
    }
    data.setAttributes(set);
  }
}
