package io.curvefs.client.tree.writeback;

import static io.curvefs.client.text.CheckpointNames.LOST_DIRECTORY;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.meta.locks.DirectoryJobLock;
import io.curvefs.client.quota.BatchQuotaEnforcer;
import io.curvefs.client.trash.TrashEntry;
import io.curvefs.client.trash.TrashPathFinder;
import io.curvefs.client.tree.trash.TrashRestoreJob;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.posix.QuotaOwners;
import io.curvefs.proto.Deleter;
import io.curvefs.proto.Inode;
import io.curvefs.proto.QuotaOwner;
import io.curvefs.proto.ResumeEvent;
import io.curvefs.proto.ResumePlan;
import io.curvefs.proto.TrashSelection;
import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * All that a job's caller has removed below its directory since a lost mark, except lost files.
 * Names play no part in this.
 */
record HeldEntries(
    CallerTree tree, TrashPathFinder trash, DirectoryHistory history, long sinceMillis) {
  private static final String SUFFIX = ".removed";

  private void visit(TrashPathFinder.TrashEntryVisitor visitor) throws IOException {
    trash.visitBelow(
        ByteString.EMPTY,
        same -> {
          for (TrashEntry entry : same) {
            if (entry.deleted().toEpochMilli() >= sinceMillis && !history.isLost(entry.inode())) {
              visitor.visit(entry);
            }
          }
        });
  }

  /** Reports the entries that a plan leaves for {@link #keep}. */
  void preview(ResumePlan plan) throws IOException {
    visit(
        entry -> {
          if (plan.getChangesList().stream()
              .map(ResumePlan.Change::getRestored)
              .noneMatch(id -> id == entry.inode().getId() || id == entry.parent().value())) {
            report(entry, EntryVersion.bytes(LOST_DIRECTORY));
          }
        });
  }

  /**
   * Links the entries into the lost directory, with their former paths as names.
   *
   * @return when the first of those was removed that stay in the trash, or {@link
   *     DirectoryHistory#NEVER}
   */
  long keep(DirectoryJobLock lock) throws IOException {
    boolean fits = leavesRoom();
    long[] first = {DirectoryHistory.NEVER};
    visit(
        entry -> {
          lock.requireHeld();
          String obstacle = fits ? tryKeep(entry) : "too little is left of the quota";
          if (!obstacle.isEmpty()) {
            first[0] = Math.min(first[0], entry.deleted().toEpochMilli());
            tree.send(
                ResumeEvent.newBuilder().setPath(entry.path().substring(1)).setStillHeld(obstacle));
          }
        });
    return first[0];
  }

  /** Whether the entries take at most half of what each quota has left for the job's next save. */
  private boolean leavesRoom() throws IOException {
    long[] total = {0};
    Map<QuotaOwner, Long> byOwner = new HashMap<>();
    visit(
        top ->
            trash.visitRecursively(
                top,
                entry -> {
                  Inode inode = entry.inode();
                  total[0] += inode.getLength();
                  QuotaOwners.of(inode.getUid(), inode.getGid(), inode.getExtras())
                      .forEach(owner -> byOwner.merge(owner, inode.getLength(), Long::sum));
                }));
    byOwner.values().removeIf(bytes -> bytes == 0);
    BatchQuotaEnforcer quotas = tree.mount().quotas();
    return (total[0] == 0 || total[0] <= quotas.freeBytes(tree.job().directory()) / 2)
        && byOwner.entrySet().stream()
            .allMatch(sum -> sum.getValue() <= quotas.freeBytes(sum.getKey()) / 2);
  }

  /** Returns why it failed, or an empty string. */
  private String tryKeep(TrashEntry entry) throws IOException {
    try {
      EntryVersion target = privateDirectory(entry);
      EntryVersion linked = link(entry, target.id());
      String flat = linked.path().substring(1).replace(LOST_DIRECTORY + "/", "").replace('/', '_');
      ByteString name = tree.freeName(target.id(), flat, SUFFIX, entry.id());
      tree.move(linked, target.id(), name);
      report(entry, EntryVersion.bytes(target.path().substring(1) + "/").concat(name));
      return "";
    } catch (ErrorCodeException e) {
      return switch (e.errorCode()) {
        case EACCES, EPERM, EEXIST, EDQUOT, ENOSPC -> String.valueOf(e.getMessage());
        default -> throw e;
      };
    }
  }

  /** An entry may come from a directory that keeps other users out. */
  private EntryVersion privateDirectory(TrashEntry entry) throws ErrorCodeException {
    JobCaller caller = tree.job().caller();
    Deleter deleter = entry.inode().getTrashed().getDeleter();
    int uid = deleter.hasUid() ? deleter.getUid() : entry.inode().getUid();
    JobCaller owner =
        caller.mayChangeOwners()
            ? new JobCaller(uid, entry.inode().getGid(), Set.of(), 0, true)
            : caller;
    EntryVersion parent = tree.lostDirectory(tree.top());
    String name = "uid-" + Integer.toUnsignedString(owner.uid());
    if (tree.child(parent, name) == null) {
      tree.require(parent.inode(), JobCaller.WRITE);
      tree.mount().makePrivateDirectory(owner, parent.id(), EntryVersion.bytes(name));
      tree.mount().invalidateKernelEntry(parent.id(), EntryVersion.bytes(name));
    }
    EntryVersion directory = tree.child(parent, name);
    if (directory == null || directory.inode().getUid() != owner.uid()) {
      throw new ErrorCodeException(
          ErrorCode.EEXIST,
          "%s/%s belongs to another user: rename it".formatted(LOST_DIRECTORY, name));
    }
    return directory;
  }

  /** Links an entry under its former name, with all versions of its contents. */
  @CanIgnoreReturnValue
  private EntryVersion link(TrashEntry entry, InodeId directory) throws IOException {
    String path = EntryVersion.of(entry).path();
    InodeId holder = tree.mount().namespace().fetchChildOrNull(directory, entry.name());
    if (holder != null) {
      EntryVersion earlier = new EntryVersion(directory, path, tree.inode(holder));
      tree.move(earlier, directory, tree.freeName(directory, earlier.name(), SUFFIX, holder));
    }
    new TrashRestoreJob(tree.mount(), TrashSelection.getDefaultInstance())
        .link(tree.job(), directory, List.of(entry));
    trash.visitChildren(
        entry,
        same -> {
          for (int at = same.size() - 1; at >= 0; at--) {
            if (!history.isLost(same.get(at).inode()) && same.get(at).parent().equals(entry.id())) {
              link(same.get(at), entry.id());
            }
          }
        });
    return new EntryVersion(directory, path, entry.inode());
  }

  private void report(TrashEntry entry, ByteString target) throws ErrorCodeException {
    tree.send(
        ResumeEvent.newBuilder()
            .setPath(entry.path().substring(1))
            .setMovedTo(target)
            .setRemoved(true));
  }
}
