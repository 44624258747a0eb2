package io.curvefs.metaserver.rebuild;

import io.curvefs.metaserver.state.DataGroupStateMachine;
import io.curvefs.metaserver.store.LogEntryApplier;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowStoreFailedException;
import io.curvefs.metaserver.store.SalvageKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.Effect;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.PreparedTransaction;
import java.util.List;

/**
 * Applies the log of a data group during a rebuild. If the group has lost rows, an entry that once
 * succeeded may now be rejected, so each inode that a rejected entry would have changed is marked
 * as doubtful. The lost row need not be that inode's: every change needs the row of its session.
 */
final class SalvageReplay implements LogEntryApplier<Outcome> {
  private final DataGroupStateMachine machine = new DataGroupStateMachine();

  @Override
  public Outcome apply(LogEntry entry, long index, WriteSet rows) {
    if (rows.get(SalvageKeys.marker()) == null) {
      return machine.apply(entry, index, rows);
    }
    Outcome outcome;
    try {
      outcome = machine.apply(entry, index, rows);
    } catch (RowStoreFailedException e) {
      throw e;
    } catch (RuntimeException e) { // the entry has met an inconsistency
      rows.rollback();
      outcome = Outcome.newBuilder().setKind(Outcome.Kind.CONFLICT).build();
    }
    if (outcome.getKind() != Outcome.Kind.APPLIED && outcome.getKind() != Outcome.Kind.REPEATED) {
      doubt(entry, rows);
    }
    return outcome;
  }

  private static void doubt(LogEntry entry, WriteSet rows) {
    if (entry.hasMutation()) {
      doubt(entry.getMutation().getFileSystem(), entry.getMutation().getEffectsList(), rows);
    } else if (entry.hasPrepare()) {
      doubt(entry.getPrepare().getFileSystem(), entry.getPrepare().getEffectsList(), rows);
    } else if (entry.hasFinish()) {
      rows.forEachRow(
          RowKeys.prepared(entry.getFinish().getId()),
          row -> {
            PreparedTransaction part = row.parse(PreparedTransaction.parser());
            doubt(part.getFileSystem(), part.getEffectsList(), rows);
          });
    }
  }

  private static void doubt(int fileSystem, List<Effect> effects, WriteSet rows) {
    for (Effect effect : effects) {
      for (long inode : inodesOf(effect)) {
        rows.put(SalvageKeys.doubtful(fileSystem, inode), new byte[0]);
      }
    }
  }

  /** Returns the existing inodes whose content, attributes or entries an effect changes. */
  private static List<Long> inodesOf(Effect effect) {
    return switch (effect.getKindCase()) {
      case INSERT_DENTRY -> List.of(effect.getInsertDentry().getParent());
      case INSERT_ENTRIES -> List.of(effect.getInsertEntries().getParent());
      case REMOVE_DENTRY ->
          List.of(effect.getRemoveDentry().getParent(), effect.getRemoveDentry().getChild());
      case REPLACE_DENTRY ->
          List.of(effect.getReplaceDentry().getParent(), effect.getReplaceDentry().getOldChild());
      case REMOVE_DIRECTORY -> List.of(effect.getRemoveDirectory().getInode());
      case CHANGE_LINKS -> List.of(effect.getChangeLinks().getInode());
      case REPARENT -> List.of(effect.getReparent().getInode());
      case SET_ATTRIBUTES -> List.of(effect.getSetAttributes().getInode());
      case SET_SECURITY_ATTRIBUTES -> List.of(effect.getSetSecurityAttributes().getInode());
      case SET_XATTR -> List.of(effect.getSetXattr().getInode());
      case REMOVE_XATTR -> List.of(effect.getRemoveXattr().getInode());
      case SET_QUOTA ->
          effect.getSetQuota().hasOwner()
              ? List.of()
              : List.of(effect.getSetQuota().getDirectory());
      case COMMIT_EXTENTS -> List.of(effect.getCommitExtents().getInode());
      case REPLACE_EXTENTS -> List.of(effect.getReplaceExtents().getInode());
      case COMMIT_BLOCKS -> List.of(effect.getCommitBlocks().getInode());
      case PUNCH_HOLE -> List.of(effect.getPunchHole().getInode());
      case PREALLOCATE -> List.of(effect.getPreallocate().getInode());
      case MARK_PENDING -> List.of(effect.getMarkPending().getInode());
      case DISCARD_PENDING -> List.of(effect.getDiscardPending().getInode());
      case INSERT_INODE,
          RESTORE_INODE,
          EMPTY_TRASH,
          SHARE_CHUNKS,
          HOLD_RENAME_LOCK,
          SET_LOCK,
          SET_TREES,
          RECOUNT,
          RESERVE_BLOCKS,
          RETURN_BLOCKS,
          PUT_WRITE_INTENT,
          END_WRITE_INTENTS,
          KIND_NOT_SET ->
          List.of();
    };
  }
}
