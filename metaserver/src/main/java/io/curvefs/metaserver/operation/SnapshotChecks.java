package io.curvefs.metaserver.operation;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.RemoveDentry;
import io.curvefs.proto.ReplaceDentry;

/**
 * Keeps snapshots immutable. An inode has its {@code SnapshotMark} from creation to deletion, so
 * these checks cannot become stale before a plan is applied.
 *
 * <p>Invariant: an inode is marked if and only if its directory is, except for the top directory of
 * a snapshot. The check of a directory therefore covers the files in it.
 */
final class SnapshotChecks {
  private final MutationPlanningContext context;

  /** Saves a batch from reading its directory once for each entry. */
  private long lastChecked;

  private SnapshotChecks(MutationPlanningContext context) {
    this.context = context;
  }

  /**
   * Checks a planned request.
   *
   * @throws ErrorCodeException EROFS if it changes a snapshot and does not come from a snapshot job
   */
  static void check(MutationPlan plan, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    SnapshotChecks checks = new SnapshotChecks(context);
    for (MutationPlan.PartitionEffect step : plan.steps()) {
      if (!checks.allows(step.effect())) {
        throw new ErrorCodeException(
            context.isSnapshotJob() ? ErrorCode.EINVAL : ErrorCode.EROFS,
            context.isSnapshotJob() ? "not part of a snapshot" : "snapshots are read-only");
      }
    }
  }

  private boolean allows(Effect effect) throws ErrorCodeException, CannotPlanYetException {
    return switch (effect.getKindCase()) {
      case INSERT_INODE -> mayChange(effect.getInsertInode().getInode());
      case INSERT_ENTRIES ->
          mayChange(effect.getInsertEntries().getParent())
              && effect.getInsertEntries().getEntriesList().stream()
                  .allMatch(entry -> mayChange(entry.getInode()));
      case INSERT_DENTRY ->
          isJobDirectory(effect.getInsertDentry().getType())
              || mayChange(effect.getInsertDentry().getParent());
      case REMOVE_DENTRY -> {
        RemoveDentry remove = effect.getRemoveDentry();
        yield mayRemove(remove.getParent(), remove.getChild(), remove.getType());
      }
      case REPLACE_DENTRY -> {
        ReplaceDentry replace = effect.getReplaceDentry();
        yield mayRemove(replace.getParent(), replace.getOldChild(), replace.getOldType());
      }
      case CHANGE_LINKS ->
          effect.getChangeLinks().getDelta() <= 0 || mayChange(effect.getChangeLinks().getInode());
      case SET_ATTRIBUTES ->
          mayChange(effect.getSetAttributes().getInode())
              && (context.isSnapshotJob() || !effect.getSetAttributes().hasSnapshotInfo());
      case COMMIT_EXTENTS -> mayChange(effect.getCommitExtents().getInode());
      case REPLACE_EXTENTS -> mayChange(effect.getReplaceExtents().getInode());
      case MARK_PENDING -> mayChange(effect.getMarkPending().getInode());
      case DISCARD_PENDING -> mayChange(effect.getDiscardPending().getInode());
      case SET_XATTR -> mayChange(effect.getSetXattr().getInode());
      case REMOVE_XATTR -> mayChange(effect.getRemoveXattr().getInode());
      case SET_SECURITY_ATTRIBUTES -> mayChange(effect.getSetSecurityAttributes().getInode());
      case PREALLOCATE -> mayChange(effect.getPreallocate().getInode());
      case SET_QUOTA -> mayChange(effect.getSetQuota().getDirectory());
      // These accompany a change of a directory entry.
      case REMOVE_DIRECTORY, REPARENT, RESTORE_INODE, HOLD_RENAME_LOCK -> true;
      // Snapshots are never on volumes or in the trash.
      case RESERVE_BLOCKS,
          COMMIT_BLOCKS,
          RETURN_BLOCKS,
          PUT_WRITE_INTENT,
          END_WRITE_INTENTS,
          PUNCH_HOLE,
          EMPTY_TRASH ->
          true;
      // These change nothing that a reader sees.
      case SET_LOCK, SHARE_CHUNKS, SET_TREES, RECOUNT, KIND_NOT_SET -> true;
    };
  }

  /** A job creates and renames its top directory in an ordinary one. */
  private boolean isJobDirectory(FileType type) {
    return context.isSnapshotJob() && type == FileType.DIRECTORY;
  }

  private boolean mayRemove(long parent, long child, FileType type)
      throws ErrorCodeException, CannotPlanYetException {
    return mayChange(type == FileType.DIRECTORY ? child : parent);
  }

  private boolean mayChange(long id) throws ErrorCodeException, CannotPlanYetException {
    if (id == lastChecked) {
      return true;
    }
    lastChecked = id;
    Inode inode = context.inode(new InodeId(id));
    return inode == null || mayChange(inode); // without the inode, the effect fails
  }

  /** Snapshot jobs bypass permissions and the trash, so they may change nothing but snapshots. */
  private boolean mayChange(Inode inode) {
    return inode.getExtras().hasSnapshot() == context.isSnapshotJob();
  }
}
