package io.curvefs.cli.trash;

import io.curvefs.admin.support.DurationFormat;
import io.curvefs.cli.support.FileSystemOption;
import io.curvefs.cli.support.MetaServerRequestCommand;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.cli.tree.JobResults;
import io.curvefs.cli.tree.MountedTrash;
import io.curvefs.cli.tree.SpaceReturnNotice;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.trash.TrashPathFinder;
import io.curvefs.client.trash.TrashScope;
import io.curvefs.client.trash.TrashTotals;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.trash.TrashEmptyJob;
import io.curvefs.id.InodeId;
import io.curvefs.proto.SpaceReturn;
import io.curvefs.proto.TrashSelection;
import java.io.IOException;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Purges entries of the trash before their retention ends. */
@Command(
    name = "empty",
    customSynopsis = "curvefs trash empty [OPTIONS] (PATH | NAME [PATH])",
    description = {
      "Permanently delete the trash at or below a path, and say when the space returns.",
      "With a path in a mount, no token is needed: you delete what you both owned and deleted, and"
          + " root deletes everything."
    })
final class EmptyTrashCommand extends MetaServerRequestCommand
    implements FileSystemOption.FirstArgument {
  @Parameters(
      index = "0",
      paramLabel = "PATH|NAME",
      description = "Path in a mount, such as . or ./data, or a file system name.")
  private String first;

  @Parameters(
      index = "1",
      arity = "0..1",
      paramLabel = "PATH",
      description = "After a name: path within the file system. Default: /")
  private @Nullable String path;

  @Option(
      names = "--older-than",
      paramLabel = "TIME",
      description = "Only entries deleted longer ago than this, such as 12h or 7d.")
  private @Nullable String olderThan;

  @Option(
      names = "--force",
      description =
          "After a name: also entries that are kept because write-back data is not uploaded or is"
              + " lost.")
  private boolean force;

  private Map<String, Long> counts = Map.of();
  private SpaceReturn spaceReturn = SpaceReturn.getDefaultInstance();

  @Override
  public String targetFileSystem() {
    return isPath(first) ? "" : first;
  }

  @Override
  public Integer call() throws IOException {
    TrashSelection.Builder selection = TrashSelection.newBuilder();
    if (olderThan != null) {
      long age = 1000L * DurationFormat.seconds("--older-than", olderThan);
      selection.setUntilMillis(Instant.now().toEpochMilli() - age);
    }
    if (isPath(first)) {
      emptyInMount(selection.build());
    } else {
      emptyWithToken(
          selection.addPaths(FileNameCodec.byteString(path == null ? "/" : path)).build());
    }
    System.out.println(purged());
    if (TrashEmptyJob.totals(counts, TrashEmptyJob.PURGED).bytes() > 0) {
      System.out.println(SpaceReturnNotice.of(spaceReturn));
    }
    TrashTotals kept = TrashEmptyJob.totals(counts, TrashEmptyJob.HELD);
    if (!kept.equals(TrashTotals.NONE)) {
      System.out.printf(
          "kept: %s, which may be the last complete checkpoints, because write-back data is not"
              + " uploaded or is lost; 'curvefs writeback status DIR' shows it%s%n",
          TrashCommand.formatTotals(kept), isPath(first) ? "" : ", and --force deletes them");
    }
    return 0;
  }

  private String purged() {
    return "permanently deleted: "
        + TrashCommand.formatTotals(TrashEmptyJob.totals(counts, TrashEmptyJob.PURGED));
  }

  private void emptyInMount(TrashSelection filters) throws IOException {
    if (force) {
      throw new IllegalArgumentException(
          "option --force needs the file system's name and a token: ask your administrator, or give"
              + " up your lost files with 'curvefs writeback discard'");
    }
    if (path != null) {
      throw new IllegalArgumentException(
          "give one path in a mount, or a file system name and a path within it");
    }
    ProgressLine line = new ProgressLine();
    try (line) {
      MountedTrash.of(List.of(first), null, filters)
          .empty(
              new JobResults<>(
                  SpaceReturn.parser(),
                  facts -> spaceReturn = facts,
                  latest -> {
                    counts = latest;
                    line.show(purged());
                  }));
    }
  }

  /** Runs the job in this process. */
  private void emptyWithToken(TrashSelection selection) throws IOException {
    TreeJobContext job = new TreeJobContext(JobCaller.ROOT, InodeId.ROOT, 1);
    try (MetaClient meta = TrashCommand.connect(this, first, "empty")) {
      NamespaceClient namespace = new NamespaceClient(meta, MetaOptions.DEFAULTS);
      new TrashEmptyJob(namespace, meta, selection)
          .run(job, new TrashPathFinder(namespace, meta, TrashScope.ALL), force);
      spaceReturn = TrashEmptyJob.spaceReturn(meta.latestFileSystem());
    }
    counts = job.progress().getCountsMap();
  }
}
