package io.curvefs.cli.snapshot;

import io.curvefs.cli.tree.JobReport;
import io.curvefs.client.control.TreeJobHandle;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.tree.snapshot.SnapshotSearchJob;
import io.curvefs.proto.SearchSnapshots;
import io.curvefs.proto.SnapshotInfo;
import io.curvefs.proto.TreeProblem;
import io.curvefs.proto.TreeRequest;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;

/** Collects the results of a {@link SnapshotSearchJob}, and prints what it could not search. */
final class SnapshotSearch extends JobReport {
  private static final int THREADS = 16;

  private final Path top;
  private final Map<Path, SnapshotInfo> found;

  SnapshotSearch(Path top, Map<Path, SnapshotInfo> found) {
    this.top = top;
    this.found = found;
  }

  /** Adds the snapshots below a directory by path, and returns whether the search was complete. */
  boolean search() throws IOException {
    TreeRequest request =
        TreeRequest.newBuilder()
            .setThreads(THREADS)
            .setSearchSnapshots(SearchSnapshots.getDefaultInstance())
            .build();
    complete(TreeJobHandle.start(top, request), top);
    return !hasSkipped();
  }

  @Override
  public void progressed() {
    progress.show(
        "searched %d directories; %d snapshots found so far"
            .formatted(count(SnapshotSearchJob.DIRECTORIES), found.size()));
  }

  @Override
  public void received(TreeProblem problem) {
    if (!problem.hasSnapshot()) {
      warn("cannot search " + describe(top, problem));
      return;
    }
    Path path = top.resolve(FileNameCodec.path(FileNameCodec.of(problem.getPath())));
    if (Files.isDirectory(path)) { // otherwise it was deleted, or another mount covers it
      found.put(path, problem.getSnapshot());
    }
  }
}
