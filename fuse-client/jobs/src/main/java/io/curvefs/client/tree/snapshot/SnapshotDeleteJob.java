package io.curvefs.client.tree.snapshot;

import io.curvefs.client.caller.TreeServices;
import io.curvefs.client.tree.TreeJob;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.DeleteSnapshot;
import io.curvefs.proto.Inode;
import java.io.IOException;

/** Deletes a snapshot for {@code curvefs snapshot delete}. */
public record SnapshotDeleteJob(TreeServices mount, DeleteSnapshot request) implements TreeJob {
  @Override
  public void run(TreeJobContext job) throws IOException {
    SnapshotDirectory snapshots =
        SnapshotDirectory.find(
            mount.namespace(),
            mount.meta(),
            mount,
            job.caller(),
            job.directory(),
            request.getSource());
    Inode top = snapshots == null ? null : snapshots.get(request.getName());
    if (snapshots != null && top != null && snapshots.deletionDenial(top) == null) {
      snapshots.hide(); // otherwise deleting the last snapshot of release 0.4 would reveal it
    }
    if (snapshots == null || !snapshots.delete(job, request.getName())) {
      throw new ErrorCodeException(
          ErrorCode.ENOENT, "no such snapshot: see 'curvefs snapshot list'");
    }
  }
}
