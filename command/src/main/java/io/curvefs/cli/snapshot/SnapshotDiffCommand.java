package io.curvefs.cli.snapshot;

import io.curvefs.cli.support.JobOptions;
import io.curvefs.client.control.TreeJobHandle;
import io.curvefs.proto.TreeRequest;
import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Parameters;

/** Lists the differences between a snapshot and another snapshot or the live tree. */
@Command(
    name = "diff",
    description = {
      "List the changes since a snapshot, without reading any data.",
      "Each line has a letter and a path: A added, D removed, M modified, P only permissions, owner,"
          + " modification time or extended attributes changed. Directories end with a slash."
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  curvefs snapshot diff /mnt/train/imagenet v2 v3",
      "  curvefs snapshot diff /mnt/train/imagenet v3"
    })
public final class SnapshotDiffCommand implements Callable<Integer> {
  @Parameters(index = "0", paramLabel = "DIR", description = "Directory in a mount.")
  private String directory;

  @Parameters(index = "1", paramLabel = "OLD", description = "Name of a snapshot.")
  private String older;

  @Parameters(
      index = "2",
      arity = "0..1",
      paramLabel = "NEW",
      description = "Name of another snapshot. Default: the live tree")
  private @Nullable String newer;

  @Mixin private JobOptions options;

  @Override
  public Integer call() throws IOException {
    JobOptions.requireThreads(options.threads());
    SnapshotSource source = SnapshotSource.ofTreeOrSnapshots(directory);
    TreeRequest.Builder request = TreeRequest.newBuilder();
    request.getDiffSnapshotBuilder().setSnapshot(source.ticket(older));
    Path other = newer == null ? source.tree() : source.existingSnapshot(newer);
    TreeJobHandle job = TreeJobHandle.start(other, request.setThreads(options.threads()).build());
    DiffReport report = new DiffReport(other, options.json(), job::cancel);
    return report.finish(report.run(job));
  }
}
