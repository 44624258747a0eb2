package io.curvefs.cli.tree;

import com.google.protobuf.ByteString;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.support.EmptyPathCheck;
import io.curvefs.cli.support.JobOptions;
import io.curvefs.cli.support.NioExceptionMessages;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.client.control.MountTable;
import io.curvefs.client.control.TreeJobHandle;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.remove.RemoveJob;
import io.curvefs.proto.RemoveTree;
import io.curvefs.proto.TreeProblem;
import io.curvefs.proto.TreeRequest;
import io.curvefs.proto.TreeStatus;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Parameters;

/** Removes trees by running a {@link RemoveJob} in their mount. */
@Command(
    name = "remove",
    description = {
      "Remove files or directory trees in a mount, like 'rm -r' but much faster.",
      "Runs with your permissions and never asks for confirmation. Symbolic links are not followed, and mounts below PATH are left alone."
          + " What cannot be removed is reported; the rest is removed.",
      "If the file system has a trash, the tree goes there. After an interruption, run the command again to remove the rest."
    },
    footerHeading = "%nExample:%n",
    footer = "  curvefs remove /mnt/train/imagenet-old")
public final class RemoveCommand implements Callable<Integer>, EmptyPathCheck.ReportsEmptyPaths {
  private static final int LISTED_MAX = 10_000;

  @Parameters(arity = "1..*", paramLabel = "PATH", description = "File or directory in a mount.")
  private List<String> paths;

  @Mixin private JobOptions options;

  private final long begun = System.nanoTime();
  private final ProgressLine progress = new ProgressLine();
  private final List<JsonObject> failed = new ArrayList<>();
  private Totals totals = new Totals(0, 0, 0, 0);

  private record Totals(long files, long directories, long bytes, long errors) {
    Totals plus(Map<String, Long> counts) {
      return new Totals(
          files + counts.getOrDefault(RemoveJob.FILES, 0L),
          directories + counts.getOrDefault(RemoveJob.DIRECTORIES, 0L),
          bytes + counts.getOrDefault(RemoveJob.BYTES, 0L),
          errors + counts.getOrDefault(TreeJobContext.SKIPPED, 0L));
    }

    Totals plusError() {
      return new Totals(files, directories, bytes, errors + 1);
    }

    String text() {
      return "removed %d files (%s) and %d directories"
          .formatted(files, ByteSize.text(bytes), directories);
    }
  }

  @Override
  public Integer call() {
    TreeJobRunner.requireThreads(options.threads());
    TreeRequest.Builder request = TreeRequest.newBuilder().setThreads(options.threads());
    for (String path : paths) {
      try {
        remove(path, request);
      } catch (IOException e) {
        totals = totals.plusError();
        String message = String.valueOf(NioExceptionMessages.withReason(e).getMessage());
        report(
            path, message.startsWith(path + ": ") ? message.substring(path.length() + 2) : message);
      }
    }
    printResult();
    return totals.errors == 0 ? 0 : 1;
  }

  private void remove(String path, TreeRequest.Builder request) throws IOException {
    String trimmed = path.replaceAll("(?<=.)/+$", "");
    Path entry = resolve(trimmed);
    Path directory = entry.getParent();
    if (directory == null || MountTable.isMountPoint(entry)) {
      throw new IOException("is a mount point: unmount it first, or name the entries in it");
    }
    MountTable.MountEntry mount =
        MountTable.containing(directory)
            .orElseThrow(() -> new IOException("is not in a CurveFS mount: use 'rm -r'"));
    String name = FileNameCodec.of(entry.getFileName());
    RemoveTree.Builder tree = RemoveTree.newBuilder().setName(bytes(name));
    for (Path point : MountTable.mountPointsIn(mount, entry)) {
      tree.addMountPoints(bytes(FileNameCodec.of(point)));
    }
    try (TreeJobHandle job = TreeJobHandle.start(directory, request.setRemove(tree).build())) {
      TreeStatus last = TreeJobRunner.await(job, listener(trimmed));
      if (last.hasFailure()) {
        throw new IOException(TreeJobHandle.reason(last.getFailure()));
      }
    }
  }

  /** Returns the absolute path of an entry, following symbolic links only in its directory. */
  private static Path resolve(String path) throws IOException {
    if (path.isEmpty()) {
      throw new IOException("the path is empty");
    }
    if (path.matches("(?s)(.*/)?\\.\\.?")) {
      throw new IOException("ends in . or ..: name the directory itself");
    }
    Path absolute = FileNameCodec.path(path).toAbsolutePath();
    Path parent = absolute.getParent();
    return parent == null ? absolute : parent.toRealPath().resolve(absolute.getFileName());
  }

  private static ByteString bytes(String name) {
    return ByteString.copyFrom(FileNameCodec.bytes(name));
  }

  private TreeJobRunner.Listener listener(String tree) {
    Totals before = totals;
    return new TreeJobRunner.Listener() {
      @Override
      public void progressed(Map<String, Long> counts) {
        totals = before.plus(counts);
        progress.show(totals.text());
      }

      @Override
      public void skipped(TreeProblem problem) {
        String directory = tree.substring(0, tree.lastIndexOf('/') + 1);
        report(directory + FileNameCodec.of(problem.getPath()), TreeJobHandle.reason(problem));
      }

      @Override
      public void interrupted(TreeStatus last) {
        totals = totals.plusError();
        report(tree, "interrupted: run the command again to remove the rest");
        printResult();
      }
    };
  }

  private void report(String path, String reason) {
    progress.clear();
    System.err.println(
        "curvefs: " + TerminalEscaper.escape("cannot remove " + path + ": " + reason));
    if (failed.size() < LISTED_MAX) {
      failed.add(new JsonObject().with("path", path).with("reason", reason));
    }
  }

  private void printResult() {
    progress.clear();
    double seconds = (System.nanoTime() - begun) / 1e9;
    if (options.json()) {
      JsonOutput.print(
          new JsonObject()
              .with("files", totals.files)
              .with("directories", totals.directories)
              .with("bytes", totals.bytes)
              .with("seconds", seconds)
              .with("errors", totals.errors)
              .with("failed", failed));
    } else if (totals.files + totals.directories > 0) {
      System.out.printf(
          "%s in %.1f s%s%n",
          totals.text(), seconds, totals.errors == 0 ? "" : "; " + totals.errors + " errors");
    }
  }
}
