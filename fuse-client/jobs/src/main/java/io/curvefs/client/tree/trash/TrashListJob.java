package io.curvefs.client.tree.trash;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.MountPoints;
import io.curvefs.client.caller.MountPoints.Access;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.trash.TrashPathFinder;
import io.curvefs.client.trash.TrashScope;
import io.curvefs.client.trash.TrashScope.Claim;
import io.curvefs.client.tree.TreeJob;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.TrashSelection;
import io.curvefs.proto.TreeProblem;
import java.io.IOException;
import java.util.List;

/**
 * Reports what the caller deleted or owned at or below the paths of the selection in the job's
 * input.
 */
public record TrashListJob(NamespaceClient namespace, MetaClient meta) implements TreeJob {
  private static final ByteString SLASH = ByteString.copyFromUtf8("/");

  @Override
  public void run(TreeJobContext job) throws IOException {
    TrashSelection selection = job.readInput(TrashSelection.parser());
    TrashPathFinder finder = finder(namespace, meta, job, selection, Claim.DELETED_OR_OWNED);
    for (ByteString path : selection.getPathsList()) {
      finder.list(
          path,
          (found, line) ->
              job.report(TreeProblem.newBuilder().setPath(found).setTrash(line).build()));
    }
  }

  /** Returns a finder for what the job's caller may see below the job's directory. */
  static TrashPathFinder finder(
      NamespaceClient namespace,
      MetaClient meta,
      TreeJobContext job,
      TrashSelection selection,
      Claim claim)
      throws ErrorCodeException {
    Access needed = claim == Claim.DELETED_OR_OWNED ? Access.READ : Access.WRITE;
    List<ByteString> mountPoints = job.caller().mountPoints().below(job.directory(), needed);
    for (ByteString point : mountPoints) {
      ByteString prefix = SLASH.concat(point).concat(SLASH);
      if (selection.getPathsList().stream()
          .map(path -> path.concat(SLASH))
          .anyMatch(path -> path.startsWith(prefix) || prefix.startsWith(path))) {
        job.notice(point, MountPoints.REASON);
      }
    }
    return new TrashPathFinder(
        namespace,
        meta,
        new TrashScope(job.directory(), job.caller(), mountPoints, job::checkCancelled, claim));
  }
}
