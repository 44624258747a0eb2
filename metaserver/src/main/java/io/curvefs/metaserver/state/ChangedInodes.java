package io.curvefs.metaserver.state;

import io.curvefs.id.InodeId;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FileType;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.MutateRequest;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;

/** Determines the inodes whose attributes, data or directory entries are changed by effects. */
public final class ChangedInodes {
  private ChangedInodes() {}

  /**
   * Returns the changed inodes that a client may have cached, which excludes newly created ones.
   */
  public static Collection<InodeId> of(List<Effect> effects) {
    Set<InodeId> changed = new LinkedHashSet<>();
    for (Effect effect : effects) {
      for (long number : numbers(effect)) {
        changed.add(new InodeId(number));
      }
    }
    return changed;
  }

  /** Returns the inodes changed by an entry that is not part of a transaction. */
  public static Collection<InodeId> of(LogEntry entry) {
    return entry.hasFreeTruncatedChunks() // the file's allocated size shrinks
        ? List.of(new InodeId(entry.getFreeTruncatedChunks().getInode()))
        : of(entry.getMutation().getEffectsList());
  }

  /** Returns the changed inodes including new ones, whose IDs must already be allocated. */
  public static Collection<InodeId> withNew(List<Effect> effects) {
    Collection<InodeId> changed = of(effects);
    for (Effect effect : effects) {
      if (effect.hasInsertInode()) {
        changed.add(new InodeId(effect.getInsertInode().getInode().getId()));
      }
    }
    return changed;
  }

  /** Returns whether the effects only create an inode of this type and its name. */
  public static boolean create(FileType type, List<Effect> effects) {
    for (Effect effect : effects) {
      if (effect.getInsertInode().getInode().getType() == type) {
        return onlyInsert(effects);
      }
    }
    return false;
  }

  /**
   * Whether the sender of a request expects every change of the effects, and so needs no recall.
   */
  public static boolean areInScope(MutateRequest request, List<Effect> effects) {
    if (!request.hasScope()) {
      return true;
    }
    for (Effect effect : effects) {
      if (!request.getScope().getInodesList().containsAll(numbers(effect))) {
        return false;
      }
    }
    return true;
  }

  /**
   * Returns the inodes that are renamed, replaced or removed. Every plan that removes or replaces a
   * directory entry has one of these effects on the entry's inode.
   */
  public static List<InodeId> losingName(List<Effect> effects) {
    List<InodeId> inodes = new ArrayList<>();
    for (Effect effect : effects) {
      if (effect.hasRemoveDirectory()
          || effect.hasReparent()
          || (effect.hasChangeLinks() && effect.getChangeLinks().getDelta() <= 0)) {
        numbers(effect).forEach(number -> inodes.add(new InodeId(number)));
      }
    }
    return inodes;
  }

  /** Returns whether the effects include both names of a rename. */
  public static boolean moveName(List<Effect> effects) {
    return effects.stream().anyMatch(Effect::hasRemoveDentry)
        && effects.stream()
            .anyMatch(effect -> effect.hasInsertDentry() || effect.hasReplaceDentry());
  }

  /** Returns whether the effects only add inodes and directory entries, as those of a mkdir do. */
  public static boolean onlyInsert(List<Effect> effects) {
    return effects.stream().allMatch(effect -> effect.hasInsertDentry() || effect.hasInsertInode());
  }

  private static List<Long> numbers(Effect effect) {
    return switch (effect.getKindCase()) {
      case INSERT_DENTRY -> List.of(effect.getInsertDentry().getParent());
      case INSERT_ENTRIES -> List.of(effect.getInsertEntries().getParent());
      case REMOVE_DENTRY -> List.of(effect.getRemoveDentry().getParent());
      case REPLACE_DENTRY -> List.of(effect.getReplaceDentry().getParent());
      case REMOVE_DIRECTORY -> List.of(effect.getRemoveDirectory().getInode());
      case CHANGE_LINKS -> List.of(effect.getChangeLinks().getInode());
      case REPARENT -> List.of(effect.getReparent().getInode());
      case SET_ATTRIBUTES -> List.of(effect.getSetAttributes().getInode());
      case COMMIT_EXTENTS -> List.of(effect.getCommitExtents().getInode());
      case REPLACE_EXTENTS -> List.of(effect.getReplaceExtents().getInode());
      case MARK_PENDING -> List.of(effect.getMarkPending().getInode());
      case DISCARD_PENDING -> List.of(effect.getDiscardPending().getInode());
      case SET_XATTR -> List.of(effect.getSetXattr().getInode());
      case REMOVE_XATTR -> List.of(effect.getRemoveXattr().getInode());
      case COMMIT_BLOCKS -> List.of(effect.getCommitBlocks().getInode());
      case PUNCH_HOLE -> List.of(effect.getPunchHole().getInode());
      case RESTORE_INODE -> List.of(effect.getRestoreInode().getInode());
      case EMPTY_TRASH -> effect.getEmptyTrash().getInodesList();
      case SET_SECURITY_ATTRIBUTES -> List.of(effect.getSetSecurityAttributes().getInode());
      case PREALLOCATE -> List.of(effect.getPreallocate().getInode());
      case SET_QUOTA ->
          effect.getSetQuota().hasOwner()
              ? List.of()
              : List.of(effect.getSetQuota().getDirectory());
      case SET_TREES -> List.of(effect.getSetTrees().getInode());
      case INSERT_INODE,
          SET_LOCK,
          SHARE_CHUNKS,
          RECOUNT,
          HOLD_RENAME_LOCK,
          RESERVE_BLOCKS,
          RETURN_BLOCKS,
          PUT_WRITE_INTENT,
          END_WRITE_INTENTS,
          KIND_NOT_SET ->
          List.of();
    };
  }
}
