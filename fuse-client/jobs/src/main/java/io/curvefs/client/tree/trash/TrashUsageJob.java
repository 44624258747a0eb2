package io.curvefs.client.tree.trash;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.trash.TrashScope;
import io.curvefs.client.tree.TreeJob;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.proto.TrashSelection;
import io.curvefs.proto.TrashUsage;
import io.curvefs.slice.PendingWrites;
import io.curvefs.slice.TrashUsageSums;
import java.io.IOException;
import java.util.List;

/** Measures by owner what was deleted from a directory tree, as far as a caller could list it. */
public record TrashUsageJob(NamespaceClient namespace, MetaClient meta) implements TreeJob {
  /** Returns the usage below the job's directory, largest first. */
  public List<TrashUsage> measure(TreeJobContext job) throws IOException {
    Attributes top = namespace.freshAttributes(job.directory());
    TrashUsageSums sums = new TrashUsageSums();
    if (top.isDirectory()
        && job.caller().may(top, JobCaller.READ | JobCaller.SEARCH)
        && PendingWrites.usesTrash(meta.latestFileSystem())) {
      TrashListJob.finder(
              namespace,
              meta,
              job,
              TrashSelection.getDefaultInstance(),
              TrashScope.Claim.DELETED_OR_OWNED)
          .visitAllBelow(ByteString.EMPTY, entry -> sums.add(entry.inode()));
    }
    return sums.byUser();
  }

  @Override
  public void run(TreeJobContext job) throws IOException {
    for (TrashUsage user : measure(job)) {
      job.sendResult(user);
    }
  }
}
