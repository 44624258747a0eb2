package io.curvefs.client.tree.diff;

import io.curvefs.client.caller.TreeServices;
import io.curvefs.client.tree.TaskGroup;
import io.curvefs.client.tree.TreeJob;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.diff.TreeDiff.PathPair;
import io.curvefs.client.tree.snapshot.PublishedSnapshot;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.PathChange;
import io.curvefs.proto.TreeProblem;
import java.io.IOException;

/** Reports how the job's directory differs from a snapshot, in no particular order. */
public record SnapshotDiffJob(TreeServices mount, InodeId snapshot) implements TreeJob {
  /** The count of compared paths. */
  public static final String COMPARED = "compared";

  @Override
  public void run(TreeJobContext job) throws IOException {
    PublishedSnapshot older = PublishedSnapshot.of(mount.namespace(), snapshot);
    TreeDiff.Visitor visitor =
        new TreeDiff.Visitor() {
          @Override
          public void visit(PathPair pair) throws IOException {
            report(job, pair);
          }

          @Override
          public void covered(PathPair pair, String reason) {
            job.notice(pair.path(), reason);
          }
        };
    TreeDiff diff = new TreeDiff(mount, job, visitor);
    TaskGroup.Task compare = () -> older.read(() -> diff.run(snapshot, job.directory()));
    if (mount.namespace().attributes(job.directory()).isInSnapshot()) {
      PublishedSnapshot.of(mount.namespace(), job.directory()).read(compare);
    } else {
      compare.run();
    }
  }

  private static void report(TreeJobContext job, PathPair pair) throws ErrorCodeException {
    boolean wasDirectory = TreeDiff.isDirectory(pair.saved());
    boolean isDirectory = TreeDiff.isDirectory(pair.current());
    if (pair.change() == PathChange.Kind.MODIFIED && wasDirectory != isDirectory) {
      report(job, pair, PathChange.Kind.REMOVED, wasDirectory);
      report(job, pair, PathChange.Kind.ADDED, isDirectory);
    } else if (pair.change() != PathChange.Kind.UNCHANGED) {
      report(job, pair, pair.change(), wasDirectory || isDirectory);
    }
  }

  private static void report(
      TreeJobContext job, PathPair pair, PathChange.Kind kind, boolean directory)
      throws ErrorCodeException {
    PathChange.Builder change = PathChange.newBuilder().setKind(kind).setDirectory(directory);
    job.report(TreeProblem.newBuilder().setPath(pair.path()).setChange(change).build());
  }
}
