package io.curvefs.metaserver.partition;

import io.curvefs.metaserver.store.Keys;
import io.curvefs.metaserver.store.View;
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
public final class Locks {
  private Locks() {}

  /** Returns the keys that an effect must lock exclusively from prepare to finish. */
  static List<byte[]> keysOf(int fileSystem, Effect effect) {
    return switch (effect.getKindCase()) {
      case INSERT_DENTRY ->
          List.of(
              dentry(
                  fileSystem,
                  effect.getInsertDentry().getParent(),
                  effect.getInsertDentry().getName().toByteArray()));
      case REMOVE_DENTRY ->
          List.of(
              dentry(
                  fileSystem,
                  effect.getRemoveDentry().getParent(),
                  effect.getRemoveDentry().getName().toByteArray()));
      case REPLACE_DENTRY ->
          List.of(
              dentry(
                  fileSystem,
                  effect.getReplaceDentry().getParent(),
                  effect.getReplaceDentry().getName().toByteArray()));
      case INSERT_INODE ->
          List.of(Keys.inode(fileSystem, effect.getInsertInode().getInode().getId()));
      case REMOVE_DIRECTORY ->
          List.of(Keys.inode(fileSystem, effect.getRemoveDirectory().getInode()));
      case CHANGE_LINKS -> List.of(Keys.inode(fileSystem, effect.getChangeLinks().getInode()));
      case REPARENT -> List.of(Keys.inode(fileSystem, effect.getReparent().getInode()));
      case RESTORE_INODE -> List.of(Keys.inode(fileSystem, effect.getRestoreInode().getInode()));
      case EMPTY_TRASH -> // so that an inode that is being restored is not purged
          effect.getEmptyTrash().getInodesList().stream()
              .map(inode -> Keys.inode(fileSystem, inode))
              .toList();
      case SET_TREES -> List.of(); // has no precondition
      case HOLD_RENAME_LOCK -> List.of(Keys.renameLock(fileSystem));
      case SET_ATTRIBUTES,
          COMMIT_EXTENTS,
          REPLACE_EXTENTS,
          SET_XATTR,
          REMOVE_XATTR,
          RESERVE_BLOCKS,
          COMMIT_BLOCKS,
          RETURN_BLOCKS,
          PUNCH_HOLE,
          SET_LOCK,
          SET_RIGHTS,
          PROMISE,
          SHARE_CHUNKS,
          SET_QUOTA,
          RECOUNT,
          KIND_NOT_SET ->
          List.of(); // these change only one inode's own row and are never part of a transaction
    };
  }

  private static byte[] dentry(int fileSystem, long parent, byte[] name) {
    return Keys.dentry(fileSystem, parent, name);
  }

  /** Determines which transactions' locks block a change. */
  static final class Respect {
    /** Ignores all locks. Used to commit a prepared transaction. */
    static final Respect NONE = new Respect(false, null);

    private final boolean any;
    private final byte @Nullable [] own;

    private Respect(boolean any, byte @Nullable [] own) {
      this.any = any;
      this.own = own;
    }

    /**
     * Returns a check that is blocked by all locks except the transaction's own.
     *
     * @param transaction the transaction that makes the change, or null if there is none
     */
    static Respect ofOthersThan(@Nullable TransactionId transaction) {
      return new Respect(true, transaction == null ? null : transaction.toByteArray());
    }

    boolean forbids(View view, byte[] key) {
      byte[] holder = any ? view.get(Keys.lock(key)) : null;
      return holder != null && !Arrays.equals(holder, own);
    }

    /** Returns whether a lock on any entry of the directory blocks the change. */
    boolean forbidsSomeName(View view, int fileSystem, long directory) {
      // A transaction that removes a directory never locks an entry in it.
      return any && isAnyNameHeld(view, fileSystem, directory);
    }
  }

  /**
   * Returns whether a prepared transaction has locked the row. If so, readers must wait until it
   * finishes.
   */
  public static boolean isHeld(View view, byte[] key) {
    return view.get(Keys.lock(key)) != null;
  }

  /** Returns whether a prepared transaction has locked any entry of the directory. */
  public static boolean isAnyNameHeld(View view, int fileSystem, long directory) {
    return !view.scan(Keys.lock(Keys.dentries(fileSystem, directory)), null, 1).isEmpty();
  }

  static void take(WriteSet rows, byte[] key, TransactionId holder) {
    rows.put(Keys.lock(key), holder.toByteArray());
  }

  static void release(WriteSet rows, byte[] key) {
    rows.delete(Keys.lock(key));
  }
}
