package io.curvefs.cli.snapshot;

import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.support.JobOptions;
import io.curvefs.cli.tree.JobReport;
import io.curvefs.client.control.TreeJobHandle;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.client.tree.snapshot.SnapshotDirectory;
import io.curvefs.error.ErrorCode;
import io.curvefs.proto.TreeRequest;
import io.curvefs.proto.TreeStatus;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Parameters;

/** Deletes snapshots by running one job for each in their mount. */
@Command(
    name = "delete",
    description = {
      "Delete snapshots of a directory. They do not go to the trash.",
      "A snapshot can be deleted by its creator, the owner of its top directory and root."
          + " Its name disappears at once. After an interruption, run the command again to free the rest."
    },
    footerHeading = "%nExample:%n",
    footer = "  curvefs snapshot delete /mnt/train/imagenet v1 v2")
public final class SnapshotDeleteCommand extends JobReport implements Callable<Integer> {
  @Parameters(
      index = "0",
      paramLabel = "DIR",
      description = "Directory in a mount. It need not exist any more.")
  private String directory;

  @Parameters(
      index = "1..*",
      arity = "1..*",
      paramLabel = "NAME",
      description = "Name of a snapshot.")
  private List<String> names;

  @Mixin private JobOptions options;
  private final List<String> deleted = new ArrayList<>();
  private final List<JsonObject> failed = new ArrayList<>();
  private String current = "";

  @Override
  public Integer call() throws IOException {
    JobOptions.requireThreads(options.threads());
    TreeRequest.Builder request = TreeRequest.newBuilder().setThreads(options.threads());
    SnapshotSource source = SnapshotSource.ofTreeOrSnapshots(directory);
    for (String name : names) {
      request
          .getDeleteSnapshotBuilder()
          .setSource(source.name())
          .setName(FileNameCodec.byteString(name));
      current = name;
      report(run(TreeJobHandle.start(source.parent(), request.build())));
    }
    printJson();
    return failed.isEmpty() ? 0 : 1;
  }

  @Override
  public void progressed() {

    progress.show("removed " + count(SnapshotDirectory.REMOVED) + " entries");
  }

  @Override
  public void interrupted(TreeStatus last) {
    report(last);
    printJson();
  }

  private void report(TreeStatus last) {
    progress.clear();
    if (last.hasFailure()) {
      String reason =
          last.getFailure().getErrno() == ErrorCode.EINTR.code()
              ? "interrupted: run the command again to free the rest"
              : TreeJobHandle.reason(last.getFailure());
      failed.add(new JsonObject().with("name", current).with("reason", reason));
      warn("cannot delete snapshot '" + current + "': " + reason);
    } else {
      deleted.add(current);
      if (!options.json()) {
        System.out.println(TerminalEscaper.escape("deleted snapshot '" + current + "'"));
      }
    }
  }

  private void printJson() {
    if (options.json()) {
      JsonOutput.print(
          new JsonObject()
              .with("deleted", deleted)
              .with("failed", failed)
              .with("entries", count(SnapshotDirectory.REMOVED))
              .with("seconds", seconds()));
    }
  }
}
