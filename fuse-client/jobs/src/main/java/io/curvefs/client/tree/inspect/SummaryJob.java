package io.curvefs.client.tree.inspect;

import io.curvefs.client.caller.MountPoints.Access;
import io.curvefs.client.inspect.MetadataConnection;
import io.curvefs.client.inspect.TaskProgressListener;
import io.curvefs.client.inspect.UncachedInodeReader;
import io.curvefs.client.inspect.UsageScan;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.tree.TreeJob;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.proto.SummarizeTree;
import java.io.IOException;

/** Runs a {@link UsageScan} for {@code curvefs summary}, which adds up the records. */
public record SummaryJob(MetaClient meta, SummarizeTree request) implements TreeJob {
  @Override
  public void run(TreeJobContext job) throws IOException {
    UncachedInodeReader reads = new UncachedInodeReader(MetadataConnection.of(meta));
    job.noticeMountPoints(Access.ALL);
    long unreadBefore =
        UsageScan.unreadBefore(meta.fileSystem(), request.getUnreadSeconds(), meta.clock().now());
    new UsageScan(reads, job.caller(), unreadBefore, job::sendResult)
        .run(reads.inode(job.directory()), TaskProgressListener.NONE, job.reservation());
  }
}
