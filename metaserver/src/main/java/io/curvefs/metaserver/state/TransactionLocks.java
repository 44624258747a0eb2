package io.curvefs.metaserver.state;

import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.Effect;
import io.curvefs.proto.TransactionId;
import java.util.Arrays;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Locks on the rows that a prepared transaction will change. Each lock is itself a row, so it
 * survives a leader change. It is released when the transaction finishes.
 */
public final class TransactionLocks {
  private TransactionLocks() {}

  /** Returns the keys that an effect must lock exclusively from prepare to finish. */
  static List<byte[]> keysOf(int fileSystem, Effect effect) {
    return switch (effect.getKindCase()) {
      case INSERT_DENTRY ->
          List.of(
              RowKeys.dentry(
                  fileSystem,
                  effect.getInsertDentry().getParent(),
                  effect.getInsertDentry().getName().toByteArray()));
      case REMOVE_DENTRY ->
          List.of(
              RowKeys.dentry(
                  fileSystem,
                  effect.getRemoveDentry().getParent(),
                  effect.getRemoveDentry().getName().toByteArray()));
      case REPLACE_DENTRY ->
          List.of(
              RowKeys.dentry(
                  fileSystem,
                  effect.getReplaceDentry().getParent(),
                  effect.getReplaceDentry().getName().toByteArray()));
      case INSERT_INODE ->
          List.of(RowKeys.inode(fileSystem, effect.getInsertInode().getInode().getId()));
      case REMOVE_DIRECTORY ->
          List.of(RowKeys.inode(fileSystem, effect.getRemoveDirectory().getInode()));
      case CHANGE_LINKS -> List.of(RowKeys.inode(fileSystem, effect.getChangeLinks().getInode()));
      case REPARENT -> List.of(RowKeys.inode(fileSystem, effect.getReparent().getInode()));
      case RESTORE_INODE -> List.of(RowKeys.inode(fileSystem, effect.getRestoreInode().getInode()));
      case EMPTY_TRASH -> // so that an inode that is being restored is not purged
          effect.getEmptyTrash().getInodesList().stream()
              .map(inode -> RowKeys.inode(fileSystem, inode))
              .toList();
      case INSERT_ENTRIES -> List.of(); // never part of a transaction; checks the locks itself
      case SET_TREES -> List.of(); // has no precondition
      case HOLD_RENAME_LOCK -> List.of(RowKeys.renameLock(fileSystem));
      case SET_ATTRIBUTES,
          COMMIT_EXTENTS,
          REPLACE_EXTENTS,
          MARK_PENDING,
          DISCARD_PENDING,
          SET_XATTR,
          REMOVE_XATTR,
          RESERVE_BLOCKS,
          COMMIT_BLOCKS,
          RETURN_BLOCKS,
          PUT_WRITE_INTENT,
          END_WRITE_INTENTS,
          PUNCH_HOLE,
          SET_LOCK,
          SET_SECURITY_ATTRIBUTES,
          PREALLOCATE,
          SHARE_CHUNKS,
          SET_QUOTA,
          RECOUNT,
          KIND_NOT_SET ->
          List.of(); // these change only one inode's own row and are never part of a transaction
    };
  }

  /** Determines which transactions' locks block a change. */
  static final class LockCheck {
    /** Ignores all locks. Used to commit a prepared transaction. */
    static final LockCheck NONE = new LockCheck(false, null);

    private final boolean enabled;
    private final byte @Nullable [] ownTransaction;

    private LockCheck(boolean enabled, byte @Nullable [] ownTransaction) {
      this.enabled = enabled;
      this.ownTransaction = ownTransaction;
    }

    /**
     * Returns a check that is blocked by all locks except the transaction's own.
     *
     * @param transaction the transaction that makes the change, or null if there is none
     */
    static LockCheck excluding(@Nullable TransactionId transaction) {
      return new LockCheck(true, transaction == null ? null : transaction.toByteArray());
    }

    /** Returns false while a prepared transaction is being committed. */
    boolean isEnabled() {
      return enabled;
    }

    boolean isBlocked(RowView view, byte[] key) {
      byte[] holder = enabled ? view.get(RowKeys.lock(key)) : null;
      return holder != null && !Arrays.equals(holder, ownTransaction);
    }

    /** Returns whether a lock on any entry of the directory blocks the change. */
    boolean isAnyEntryBlocked(RowView view, int fileSystem, long directory) {
      // A transaction that removes a directory never locks an entry in it.
      return enabled && isAnyNameHeld(view, fileSystem, directory);
    }
  }

  /**
   * Returns whether a prepared transaction has locked the row. If so, readers must wait until it
   * finishes.
   */
  public static boolean isHeld(RowView view, byte[] key) {
    return view.get(RowKeys.lock(key)) != null;
  }

  /** Returns whether a prepared transaction has locked any entry of the directory. */
  public static boolean isAnyNameHeld(RowView view, int fileSystem, long directory) {
    return !view.scan(RowKeys.lock(RowKeys.dentries(fileSystem, directory)), null, 1).isEmpty();
  }

  static void take(WriteSet rows, byte[] key, TransactionId holder) {
    rows.put(RowKeys.lock(key), holder.toByteArray());
  }

  static void release(WriteSet rows, byte[] key) {
    rows.delete(RowKeys.lock(key));
  }
}
