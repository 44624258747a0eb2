package io.curvefs.client.tree.restore;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.caller.TreeServices;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.tree.TreeJob;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.clone.CloneCounts;
import io.curvefs.client.tree.clone.CloneJob;
import io.curvefs.client.tree.snapshot.PublishedSnapshot;
import io.curvefs.client.tree.snapshot.SnapshotLayout;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import java.io.IOException;

/**
 * Makes a writable copy of a snapshot in the job's directory. The copy gets its name only when it
 * is complete; the job fails with EEXIST if that is taken. Its counters are {@link CloneCounts}.
 */
public record SnapshotRestoreJob(TreeServices mount, InodeId snapshot, ByteString name)
    implements TreeJob {
  @Override
  public void run(TreeJobContext job) throws IOException {
    NamespaceClient namespace = mount.namespace();
    InodeId parent = job.directory();
    PublishedSnapshot source = PublishedSnapshot.of(namespace, snapshot);
    if (!job.caller().may(namespace.freshAttributes(parent), JobCaller.WRITE | JobCaller.SEARCH)) {
      throw new ErrorCodeException(ErrorCode.EACCES);
    }
    RestoreStaging.removeAbandoned(mount, job, parent);
    if (namespace.fetchChildOrNull(parent, name) != null) {
      throw new ErrorCodeException(ErrorCode.EEXIST);
    }
    try (RestoreStaging staging = new RestoreStaging(mount, job, parent)) {
      InodeId directory = staging.create();
      CloneJob clone = CloneJob.restoring(mount, snapshot, name);
      source.read(() -> job.step("", directory).run(clone));
      staging.requireIntact();
      job.checkCancelled();
      namespace.mutator().renameNoReplace(directory, name, parent, name);
      SnapshotLayout.infoOf(source.top())
          .getOmittedList()
          .forEach(path -> job.notice(FileNameCodec.join(name, path), SnapshotLayout.OMITTED));
    } finally {
      mount.invalidateKernelEntry(parent, name);
    }
  }
}
