package io.curvefs.client.tree.writeback;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.meta.locks.DirectoryJobLock;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.tree.trash.TrashRestoreJob;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.ResumeEvent;
import io.curvefs.proto.ResumePlan;
import io.curvefs.proto.TrashSelection;
import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/**
 * Applies a plan, or the rest of one that was interrupted. Each change names its inodes, and so is
 * idempotent. If the lost host returns, the trash may purge what the plan needs; the plan is then
 * undone, because the steps that it moved aside have healed.
 */
record ResumePlanExecutor(CallerTree tree, DirectoryHistory history, DirectoryJobLock lock) {
  /** Does nothing if a job has saved under one of the names since the plan was made. */
  void run(ResumePlan plan) throws IOException {
    for (ResumePlan.Change change : plan.getChangesList()) {
      if (isOutdated(change)) {
        return;
      }
    }
    try {
      for (ResumePlan.Change change : plan.getChangesList()) {
        moveAside(change.getPath(), change.getAside());
        restore(change);
      }
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOENT) {
        throw e;
      }
      requireSameTrash(plan);
      for (ResumePlan.Change change : plan.getChangesList()) {
        undo(change);
      }
    }
  }

  /** Users see only their own removals, so what another user misses may not have been purged. */
  private void requireSameTrash(ResumePlan plan) throws ErrorCodeException {
    JobCaller caller = tree.job().caller();
    if (caller.uid() != plan.getUid() && !caller.overridesPermissions()) {
      throw new ErrorCodeException(
          ErrorCode.EACCES,
          "a resume by uid %s was interrupted: run it again as that user"
              .formatted(Integer.toUnsignedString(plan.getUid())));
    }
  }

  private boolean isOutdated(ResumePlan.Change change) throws ErrorCodeException {
    EntryVersion holder = tree.find(change.getPath());
    if (holder == null) {
      return tree.findParent(change.getPath()) == null;
    }
    return holder.inode().getId() == change.getAside()
        ? holder.modifiedMillis() != change.getAsideModifiedMillis()
        : holder.inode().getId() != change.getRestored();
  }

  private void moveAside(ByteString path, long inode) throws IOException {
    EntryVersion holder = tree.find(path);
    EntryVersion parent = tree.findParent(path);
    if (parent != null && holder != null && holder.inode().getId() == inode) {
      lock.requireHeld();
      EntryVersion aside = tree.lostDirectory(parent);
      ByteString name = tree.renameToLost(holder, aside.id());
      ByteString target = aside.relativePath().concat(EntryVersion.bytes("/")).concat(name);
      tree.send(ResumeEvent.newBuilder().setPath(path).setMovedTo(target));
    }
  }

  /** Fails with ENOENT if some of it has been purged. */
  private void restore(ResumePlan.Change change) throws IOException {
    if (change.getRestored() == 0) {
      return;
    }
    EntryVersion top =
        Stream.concat(
                Stream.ofNullable(tree.find(change.getPath())),
                history.removedAt(change.getPath()).stream())
            .filter(entry -> entry.inode().getId() == change.getRestored())
            .findFirst()
            .orElseThrow(() -> new ErrorCodeException(ErrorCode.ENOENT));
    TrashRestoreJob trash = new TrashRestoreJob(tree.mount(), TrashSelection.getDefaultInstance());
    long[] entries = {0};
    history.visit(
        top,
        change.getSinceMillis(),
        change.getWhole(),
        entry -> {
          entries[0]++;
          if (entry.isRemoved()) {
            lock.requireHeld();
            trash.link(tree.job(), entry.parent(), List.of(entry.inTrash()));
          }
        });
    if (entries[0] < change.getEntries()) {
      throw new ErrorCodeException(ErrorCode.ENOENT);
    }
    tree.send(ResumeEvent.newBuilder().setPath(change.getPath()).setRestored(true));
  }

  private void undo(ResumePlan.Change change) throws IOException {
    if (change.getWhole()) {
      moveAside(change.getPath(), change.getRestored());
    }
    EntryVersion parent = tree.findParent(change.getPath());
    if (parent == null || change.getAside() == 0 || tree.find(change.getPath()) != null) {
      return;
    }
    Map<Long, EntryVersion> aside = new HashMap<>();
    tree.list(tree.lostDirectory(parent), entry -> aside.put(entry.inode().getId(), entry));
    EntryVersion moved = aside.get(change.getAside());
    if (moved != null) {
      lock.requireHeld();
      List<ByteString> names = FileNameCodec.names(change.getPath());
      tree.move(moved, parent.id(), names.get(names.size() - 1));
      tree.send(
          ResumeEvent.newBuilder().setPath(moved.relativePath()).setMovedTo(change.getPath()));
    }
  }
}
