package io.curvefs.client.tree.compact;

import io.curvefs.client.caller.MountPoints.Access;
import io.curvefs.client.caller.TreeServices;
import io.curvefs.client.inspect.MetadataConnection;
import io.curvefs.client.inspect.TaskProgressListener;
import io.curvefs.client.inspect.UncachedInodeReader;
import io.curvefs.client.tree.TreeJob;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.MaterializeTree;
import java.io.IOException;
import org.jspecify.annotations.Nullable;

/**
 * Copies the imported data of the caller's own files into the bucket, which takes no more space
 * than cp(1) would.
 *
 * @param storage null on volumes
 */
public record MaterializeJob(
    TreeServices mount, @Nullable CompactionStorage storage, MaterializeTree request)
    implements TreeJob {
  @Override
  public void run(TreeJobContext job) throws IOException {
    if (storage == null) {
      throw new ErrorCodeException(
          ErrorCode.EOPNOTSUPP, "a file system on volumes has no imported files");
    }
    UncachedInodeReader reads = new UncachedInodeReader(MetadataConnection.of(mount.meta()));
    job.noticeMountPoints(Access.ALL);
    TreeChunkCompactor compactor =
        new TreeChunkCompactor(
            job,
            reads,
            storage,
            request.getDryRun() ? null : mount.namespace(),
            mount.meta(),
            TreeChunkCompactor.CompactionOptions.ONLY_IMPORTED,
            TaskProgressListener.NONE);
    job.sendResult(compactor.run(reads.inode(job.directory())));
  }
}
