package io.curvefs.client.tree.writeback;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.MountPoints.Access;
import io.curvefs.client.caller.TreeServices;
import io.curvefs.client.text.CheckpointNames;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.trash.TrashEntry;
import io.curvefs.client.trash.TrashPathFinder;
import io.curvefs.client.trash.TrashRestorer;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.trash.TrashRestoreJob;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Inode;
import io.curvefs.proto.RemovedEntry;
import io.curvefs.proto.RemovedEntry.Outcome;
import io.curvefs.proto.TrashSelection;
import io.curvefs.proto.WritebackResult;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/**
 * Restores what the caller has removed or replaced below a directory since the oldest lost data
 * there was written. The trash keeps all of that, whereas earlier removals may be partly purged.
 * Not thread-safe.
 *
 * <p>Invariants: nothing that is or contains a lost file is restored, and only such an entry is
 * renamed to make room.
 */
public final class RestoreAfterLossJob {
  private final CallerTree tree;
  private final TreeJobContext job;
  private final PendingUploadScan scan;
  private boolean hasRenamed;
  private long failures;

  public RestoreAfterLossJob(TreeServices mount, TreeJobContext job) {
    this.job = job;
    this.tree = new CallerTree(mount, job);
    this.scan = new PendingUploadScan(mount, job, Access.WRITE);
  }

  /** Reports each removed entry that it considers, and then the pending files. */
  public void run() throws IOException {
    tree.requireDirectory();
    List<PendingUpload> pending = new ArrayList<>();
    scan.run(upload -> keep(upload, pending));
    List<PendingUpload> removed = new ArrayList<>();
    scan.runOnRemoved(upload -> keep(upload, removed));
    List<PendingUpload> lost =
        Stream.concat(pending.stream(), removed.stream()).filter(PendingUpload::isLost).toList();
    if (!lost.isEmpty()) {
      restoreAll(lost);
    }
    if (hasRenamed) {
      pending.clear();
      scan.run(upload -> keep(upload, pending));
    }
    pending.addAll(removed);
    for (PendingUpload upload : pending) {
      tree.send(tree.describe(upload));
    }
  }

  private void keep(PendingUpload upload, List<PendingUpload> list) throws ErrorCodeException {
    job.hold(upload.heapBytes());
    job.checkCancelled();
    list.add(upload);
  }

  private void restoreAll(List<PendingUpload> lost) throws IOException {
    TrashPathFinder finder = scan.trash();
    DirectoryHistory history = new DirectoryHistory(tree, finder, lost);
    long sinceMillis = history.sinceMillis(lost);
    // No time is selected, so a directory comes back whole even if its removal began earlier.
    TrashRestorer restorer =
        new TrashRestoreJob(tree.mount(), TrashSelection.getDefaultInstance())
            .restorer(job, finder, this::reportFailure);
    finder.visitBelow(
        ByteString.EMPTY,
        same -> {
          for (TrashEntry entry : same) {
            if (entry.deleted().toEpochMilli() >= sinceMillis) {
              if (CheckpointNames.isTransient(FileNameCodec.of(entry.path()))) {
                send(result(entry.path(), Outcome.TRANSIENT));
                return;
              }
              List<Inode> pending = new ArrayList<>();
              addPendingFiles(finder, entry, pending);
              if (pending.stream().noneMatch(history::isLost)) {
                restore(restorer, history, entry, !pending.isEmpty());
                return;
              }
              send(result(entry.path(), Outcome.LOST));
            }
          }
        });
  }

  /** Adds the files with marks that a restore of the entry would bring back. */
  private static void addPendingFiles(TrashPathFinder finder, TrashEntry entry, List<Inode> pending)
      throws IOException {
    if (entry.isDirectory()) {
      finder.visitChildren(entry, same -> addPendingFiles(finder, same.get(0), pending));
    } else if (entry.inode().getPendingCount() > 0) {
      pending.add(entry.inode());
    }
  }

  private void restore(
      TrashRestorer restorer, DirectoryHistory history, TrashEntry entry, boolean isUploading)
      throws IOException {
    RemovedEntry.Builder result = result(entry.path(), Outcome.RESTORED).setUploading(isUploading);
    InodeId parent = restorer.destination(List.of(entry));
    if (parent == null) {
      return;
    }
    InodeId holder = tree.mount().namespace().fetchChildOrNull(parent, entry.name());
    if (holder != null) {
      try {
        EntryVersion lost =
            new EntryVersion(parent, FileNameCodec.of(entry.path()), tree.inode(holder));
        if (!history.totals(lost, DirectoryHistory.NEVER).isLost()) {
          send(result.setOutcome(Outcome.NAME_IN_USE));
          return;
        }
        result.setLostName(tree.renameToLost(lost, parent));
        hasRenamed = true;
      } catch (ErrorCodeException e) {
        reportFailure(entry.path(), e.errorCode());
        return;
      }
    }
    long before = failures;
    restorer.restore(entry, parent);
    if (failures == before) {
      send(result.setDirectory(entry.isDirectory()));
    }
  }

  private static RemovedEntry.Builder result(ByteString trashPath, Outcome outcome) {
    return RemovedEntry.newBuilder().setPath(trashPath.substring(1)).setOutcome(outcome);
  }

  private void reportFailure(ByteString trashPath, ErrorCode reason) throws ErrorCodeException {
    failures++;
    send(result(trashPath, Outcome.FAILED).setErrno(reason.code()));
  }

  private void send(RemovedEntry.Builder entry) throws ErrorCodeException {
    job.sendResult(WritebackResult.newBuilder().setRemoved(entry).build());
  }
}
