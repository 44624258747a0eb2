package io.curvefs.cli.tree;

import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.support.EmptyPathCheck;
import io.curvefs.cli.support.JobOptions;
import io.curvefs.cli.support.NioExceptionMessages;
import io.curvefs.client.control.MountTable;
import io.curvefs.client.control.TreeJobHandle;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.FileNameCodec;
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
public final class RemoveCommand extends JobReport
    implements Callable<Integer>, EmptyPathCheck.ReportsEmptyPaths {
  private static final int LISTED_MAX = 10_000;

  @Parameters(arity = "1..*", paramLabel = "PATH", description = "File or directory in a mount.")
  private List<String> paths;

  @Mixin private JobOptions options;
  private final List<JsonObject> failed = new ArrayList<>();

  private long failedPaths;

  /** The path that is being removed. */
  private String current = "";

  @Override
  public Integer call() {
    JobOptions.requireThreads(options.threads());
    TreeRequest.Builder request = TreeRequest.newBuilder().setThreads(options.threads());
    for (String path : paths) {
      try {
        remove(path, request);
      } catch (IOException e) {
        failedPaths++;
        String message = String.valueOf(NioExceptionMessages.withReason(e).getMessage());
        report(
            path, message.startsWith(path + ": ") ? message.substring(path.length() + 2) : message);
      }
    }
    printResult();
    return errors() == 0 ? 0 : 1;
  }

  private void remove(String path, TreeRequest.Builder request) throws IOException {
    current = path.replaceAll("(?<=.)/+$", "");
    Path entry = resolve(current);
    Path directory = entry.getParent();
    if (directory == null || MountTable.isMountPoint(entry)) {
      throw new IOException("is a mount point: unmount it first, or name the entries in it");
    }
    MountTable.MountEntry mount =
        MountTable.containing(directory)
            .orElseThrow(() -> new IOException("is not in a CurveFS mount: use 'rm -r'"));
    RemoveTree.Builder tree =
        RemoveTree.newBuilder().setName(FileNameCodec.byteString(entry.getFileName()));
    for (Path point : MountTable.mountPointsIn(mount, entry)) {
      tree.addMountPoints(FileNameCodec.byteString(point));
    }
    TreeStatus last = run(TreeJobHandle.start(directory, request.setRemove(tree).build()));
    if (last.hasFailure()) {
      throw new IOException(TreeJobHandle.reason(last.getFailure()));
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

  @Override
  public void progressed() {

    progress.show(totals());
  }

  @Override
  public void received(TreeProblem problem) {
    String directory = current.substring(0, current.lastIndexOf('/') + 1);
    report(directory + FileNameCodec.of(problem.getPath()), TreeJobHandle.reason(problem));
  }

  @Override
  public void interrupted(TreeStatus last) {
    failedPaths++;
    report(current, "interrupted: run the command again to remove the rest");
    printResult();
  }

  private void report(String path, String reason) {
    warn("cannot remove " + path + ": " + reason);
    if (failed.size() < LISTED_MAX) {
      failed.add(new JsonObject().with("path", path).with("reason", reason));
    }
  }

  private void printResult() {
    progress.clear();
    double seconds = seconds();
    if (options.json()) {
      JsonOutput.print(
          new JsonObject()
              .with("files", count(RemoveJob.FILES))
              .with("directories", count(RemoveJob.DIRECTORIES))
              .with("bytes", count(RemoveJob.BYTES))
              .with("seconds", seconds)
              .with("errors", errors())
              .with("failed", failed));
    } else if (count(RemoveJob.FILES) + count(RemoveJob.DIRECTORIES) > 0) {
      System.out.printf(
          "%s in %.1f s%s%n", totals(), seconds, errors() == 0 ? "" : "; " + errors() + " errors");
    }
  }

  private long errors() {
    return failedPaths + count(TreeJobContext.SKIPPED);
  }

  private String totals() {
    return "removed %d files (%s) and %d directories"
        .formatted(
            count(RemoveJob.FILES),
            ByteSize.text(count(RemoveJob.BYTES)),
            count(RemoveJob.DIRECTORIES));
  }
}
