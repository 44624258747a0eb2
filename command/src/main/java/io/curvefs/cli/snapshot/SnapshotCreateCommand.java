package io.curvefs.cli.snapshot;

import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.support.JobOptions;
import io.curvefs.cli.tree.JobReport;
import io.curvefs.client.control.TreeJobHandle;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.client.tree.clone.CloneCounts;
import io.curvefs.client.tree.snapshot.SnapshotCounts;
import io.curvefs.client.tree.snapshot.SnapshotDirectory;
import io.curvefs.client.tree.snapshot.SnapshotLayout;
import io.curvefs.proto.TreeProblem;
import io.curvefs.proto.TreeRequest;
import io.curvefs.proto.TreeStatus;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Creates a snapshot by running a job in the tree's mount. */
@Command(
    name = "create",
    description = {
      "Take a read-only snapshot of a directory tree, at DIR.snapshots/NAME. Copies no data.",
      "The snapshot shows the tree at one instant, even while other hosts write to it. It appears only when it is complete."
    },
    footerHeading = "%nExample:%n",
    footer = "  curvefs snapshot create /mnt/train/imagenet v3 --keep 10")
public final class SnapshotCreateCommand extends JobReport implements Callable<Integer> {
  @Parameters(index = "0", paramLabel = "DIR", description = "Directory in a mount.")
  private String directory;

  @Parameters(index = "1", paramLabel = "NAME", description = "Name of the new snapshot.")
  private String name;

  @Option(
      names = "--keep",
      paramLabel = "N",
      description =
          "Then delete all but the newest N snapshots whose names differ from NAME only in their"
              + " numbers, such as v9 and v10. Other snapshots are kept.")
  private @Nullable Integer keep;

  @Mixin private JobOptions options;

  private final List<String> deleted = new ArrayList<>();

  private long restarts;
  private @Nullable SnapshotSource started;

  @Override
  public Integer call() throws IOException {
    JobOptions.requireThreads(options.threads());
    if (keep != null && keep < 1) {
      throw new IllegalArgumentException("option --keep must be at least 1");
    }
    SnapshotSource source = SnapshotSource.of(directory);
    SnapshotLayout.requireValidName(FileNameCodec.byteString(name));
    started = source;
    TreeRequest.Builder request = TreeRequest.newBuilder().setThreads(options.threads());
    request
        .getCreateSnapshotBuilder()
        .setSource(source.name())
        .setName(FileNameCodec.byteString(name))
        .setKeep(keep == null ? 0 : keep);
    TreeStatus last = run(TreeJobHandle.start(source.parent(), request.build()));
    report(last);
    return last.hasFailure() || hasSkipped() ? 1 : 0;
  }

  @Override
  public void progressed() {

    if (count(SnapshotCounts.RESTARTS) > restarts) {
      restarts = count(SnapshotCounts.RESTARTS);
      warn(
          "a metaserver was lost, a replica was moved or the directory was replaced; starting again");
    }
    progress.show(progressText());
  }

  @Override
  public void waiting(String message) {
    progress.show(message);
  }

  @Override
  public void received(TreeProblem problem) {
    String old = FileNameCodec.of(problem.getPath());
    if (problem.getKind() == TreeProblem.Kind.SNAPSHOT_DELETED) {
      deleted.add(old);
    } else {
      warn("cannot delete snapshot '" + old + "': " + TreeJobHandle.reason(problem));
    }
  }

  @Override
  public void interrupted(TreeStatus last) {
    report(last);
  }

  private String progressText() {
    long entries =
        count(CloneCounts.FILES) + count(CloneCounts.DIRECTORIES) + count(CloneCounts.OTHERS);
    long removed = count(SnapshotDirectory.REMOVED);
    String added =
        "added %d entries, %s; %d found so far"
            .formatted(entries, ByteSize.text(count(CloneCounts.BYTES)), count(CloneCounts.FOUND));
    return removed == 0 ? added : added + "; removed " + removed;
  }

  private void report(TreeStatus last) {
    SnapshotSource source = Objects.requireNonNull(started);
    progress.clear();
    if (count(SnapshotCounts.PUBLISHED) == 0) {
      warn("cannot create the snapshot: " + describe(source.tree(), last.getFailure()));
      return;
    }
    if (count(SnapshotCounts.UNVERSIONED) > 0) {
      warn(
          "warning: "
              + count(SnapshotCounts.UNVERSIONED)
              + " files were imported without object versions, and become unreadable if their"
              + " source objects change: their owner can copy the data with 'curvefs compact"
              + " --materialize "
              + FileNameCodec.of(source.snapshots())
              + "/"
              + name
              + "'");
    }
    if (count(SnapshotCounts.LISTED) > 0) {
      warn(
          "warning: "
              + FileNameCodec.of(source.snapshots())
              + " also contains other files, so it stays in listings and programs that walk its"
              + " parent find the snapshots: move those files elsewhere");
    }
    print(FileNameCodec.of(source.snapshots()) + "/" + name);
    if (last.hasFailure()) {
      warn("cannot delete older snapshots: " + TreeJobHandle.reason(last.getFailure()));
    }
  }

  private void print(String path) {
    double seconds = seconds();
    if (options.json()) {
      JsonOutput.print(
          new JsonObject()
              .with("name", name)
              .with("path", path)
              .with("files", count(CloneCounts.FILES))
              .with("directories", count(CloneCounts.DIRECTORIES))
              .with("bytes", count(CloneCounts.BYTES))
              .with("unversioned_files", count(SnapshotCounts.UNVERSIONED))
              .with("restarts", count(SnapshotCounts.RESTARTS))
              .with("deleted", deleted)
              .with("pause_seconds", count(SnapshotCounts.PAUSE_MILLIS) / 1e3)
              .with("seconds", seconds));
      return;
    }
    System.out.printf(
        "created %s: %d files (%s) and %d directories in %.1f s%n",
        TerminalEscaper.escape(path),
        count(CloneCounts.FILES),
        ByteSize.text(count(CloneCounts.BYTES)),
        count(CloneCounts.DIRECTORIES),
        seconds);
    deleted.forEach(
        old -> System.out.println(TerminalEscaper.escape("deleted snapshot '" + old + "'")));
    if (count(SnapshotCounts.OTHER_SERIES) > 0) {
      System.out.printf(
          "--keep ignored %d snapshots whose names differ from '%s' in more than their numbers%n",
          count(SnapshotCounts.OTHER_SERIES), TerminalEscaper.escape(name));
    }
  }
}
