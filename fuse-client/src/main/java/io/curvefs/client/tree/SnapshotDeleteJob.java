package io.curvefs.client.tree;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.DeleteSnapshot;
import java.io.IOException;

/** Deletes a snapshot for {@code curvefs snapshot delete}. */
record SnapshotDeleteJob(TreeServices mount, DeleteSnapshot request) implements TreeJob {
  @Override
  public void run(TreeJobContext job) throws IOException {
    SnapshotDirectory snapshots =
        SnapshotDirectory.find(
            mount.namespace(),
            mount.vfs().trees(),
            job.caller(),
            job.directory(),
            request.getSource());
    if (snapshots == null || !snapshots.delete(job, request.getName())) {
      throw new ErrorCodeException(
          ErrorCode.ENOENT, "no such snapshot: see 'curvefs snapshot list'");
    }
  }
}
