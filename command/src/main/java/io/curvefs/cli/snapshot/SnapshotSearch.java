package io.curvefs.cli.snapshot;

import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.cli.tree.TreeJobRunner;
import io.curvefs.client.control.TreeJobHandle;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.snapshot.SnapshotSearchJob;
import io.curvefs.proto.SearchSnapshots;
import io.curvefs.proto.SnapshotInfo;
import io.curvefs.proto.TreeProblem;
import io.curvefs.proto.TreeRequest;
import io.curvefs.proto.TreeStatus;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;

/** Collects the results of a {@link SnapshotSearchJob}, and prints what it could not search. */
record SnapshotSearch(Path top, Map<Path, SnapshotInfo> found, ProgressLine progress)
    implements TreeJobRunner.Listener {
  private static final int THREADS = 16;

  /** Adds the snapshots below a directory by path, and returns whether the search was complete. */
  static boolean run(Path top, Map<Path, SnapshotInfo> found) throws IOException {
    TreeRequest request =
        TreeRequest.newBuilder()
            .setThreads(THREADS)
            .setSearchSnapshots(SearchSnapshots.getDefaultInstance())
            .build();
    try (TreeJobHandle job = TreeJobHandle.start(top, request);
        ProgressLine progress = new ProgressLine()) {
      TreeStatus last = TreeJobRunner.await(job, new SnapshotSearch(top, found, progress));
      if (last.hasFailure()) {
        throw new IOException(TreeJobRunner.describe(top, last.getFailure()));
      }
      return last.getCountsOrDefault(TreeJobContext.SKIPPED, 0) == 0;
    }
  }

  @Override
  public void progressed(Map<String, Long> counts) {
    progress.show(
        "searched %d directories; %d snapshots found so far"
            .formatted(counts.getOrDefault(SnapshotSearchJob.DIRECTORIES, 0L), found.size()));
  }

  @Override
  public void skipped(TreeProblem problem) {
    if (!problem.hasSnapshot()) {
      progress.clear();
      System.err.println("curvefs: cannot search " + TreeJobRunner.describe(top, problem));
      return;
    }
    Path path = top.resolve(FileNameCodec.path(FileNameCodec.of(problem.getPath())));
    if (Files.isDirectory(path)) { // otherwise it was deleted, or another mount covers it
      found.put(path, problem.getSnapshot());
    }
  }
}
