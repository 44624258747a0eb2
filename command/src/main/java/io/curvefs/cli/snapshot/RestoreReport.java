package io.curvefs.cli.snapshot;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.tree.JobReport;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.client.tree.clone.CloneCounts;
import io.curvefs.client.tree.diff.SnapshotDiffJob;
import io.curvefs.client.tree.remove.RemoveJob;
import io.curvefs.client.tree.restore.RestoreCounts;
import io.curvefs.client.tree.snapshot.SnapshotLayout;
import io.curvefs.proto.TreeProblem;
import io.curvefs.proto.TreeStatus;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/** Prints the progress and the result of a restore, and the state in which a failure leaves it. */
final class RestoreReport extends JobReport {
  private final String snapshot;
  private final Path tree;
  private final @Nullable Path saved;
  private final boolean json;

  /**
   * Creates the report.
   *
   * @param saved the snapshot of the present state of a tree that is rolled back; null for a new
   *     tree
   */
  RestoreReport(String snapshot, Path tree, @Nullable Path saved, boolean json) {
    this.snapshot = snapshot;
    this.tree = tree;
    this.saved = saved;
    this.json = json;
  }

  private String savedName() {
    return FileNameCodec.of(Objects.requireNonNull(saved).getFileName());
  }

  private String keptIn() {
    return FileNameCodec.of(Objects.requireNonNull(saved)) + SnapshotLayout.REPLACED_SUFFIX;
  }

  private String keptAdvice() {
    return "any replaced entries are in "
        + TerminalEscaper.escape(keptIn())
        + ": move out what you need, then delete it with 'curvefs remove'";
  }

  private boolean hasChangedTree() {
    return counts.containsKey(RestoreCounts.APPLIED);
  }

  @Override
  public void progressed() {
    long removed = count(RestoreCounts.CLEANUP + RemoveJob.FILES);
    progress.show(phase() + (removed > 0 ? "; removed " + removed + " temporary files" : ""));
  }

  private String phase() {
    long checked = count(RestoreCounts.CHECK + SnapshotDiffJob.COMPARED);
    if (checked > 0) {
      return "checked %d replaced entries".formatted(checked);
    }
    if (hasChangedTree()) {
      return "applied %d of %d changes"
          .formatted(count(RestoreCounts.APPLIED), count(RestoreCounts.CHANGES));
    }
    if (counts.containsKey(RestoreCounts.SAVE + CloneCounts.DIRECTORIES)) {
      return "saving the present state: %d files"
          .formatted(count(RestoreCounts.SAVE + CloneCounts.FILES));
    }
    return saved == null || counts.containsKey(RestoreCounts.CHANGES)
        ? "prepared %d files, %s"
            .formatted(count(CloneCounts.FILES), ByteSize.text(count(CloneCounts.BYTES)))
        : "compared %d entries".formatted(count(SnapshotDiffJob.COMPARED));
  }

  @Override
  public void waiting(String message) {
    progress.show(message);
  }

  @Override
  public void received(TreeProblem problem) {
    warn(describe(tree, problem));
  }

  @Override
  public void interrupted(TreeStatus last) {
    finish(last);
  }

  @Override
  public String stillRunning() {
    return hasChangedTree()
        ? "the mount completes the rollback in the background: follow it with 'curvefs snapshot diff'"
        : "the mount removes its temporary files in the background";
  }

  /** Describes the loss of contact with the job, which may have gone on since its last status. */
  IOException lost(IOException cause) {
    progress.clear();
    return saved == null
        ? cause
        : new IOException(
            cause.getMessage()
                + "; the tree may be partly rolled back: repeat this command to finish; "
                + keptAdvice(),
            cause);
  }

  /** Prints the result, and returns the exit status. */
  @CanIgnoreReturnValue
  int finish(TreeStatus last) {
    progress.clear();
    if (last.hasFailure()) {
      warn(
          describe(tree, last.getFailure())
              + (hasChangedTree()
                  ? "; the tree is partly rolled back: run the command again to finish, or restore '"
                      + savedName()
                      + "' to undo it; "
                      + keptAdvice()
                  : "; nothing was restored"));
      return 1;
    }
    if (count(CloneCounts.OWNERS_LOST) + count(CloneCounts.ATTRIBUTES_LOST) > 0) {
      warn(
          "no permission to preserve the owner or group of %d inodes, and %d extended attributes"
              .formatted(count(CloneCounts.OWNERS_LOST), count(CloneCounts.ATTRIBUTES_LOST)));
    }
    boolean isKept = count(RestoreCounts.KEPT) > 0;
    if (isKept) {
      warn(keptAdvice());
    }
    boolean isComplete = count(RestoreCounts.MOUNT_POINTS) == 0;
    double seconds = seconds();
    if (json) {
      JsonOutput.print(
          new JsonObject()
              .with("snapshot", snapshot)
              .with("path", FileNameCodec.of(tree))
              .with("files", count(CloneCounts.FILES))
              .with("directories", count(CloneCounts.DIRECTORIES))
              .with("bytes", count(CloneCounts.BYTES))
              .withIf(saved != null, "changes", count(RestoreCounts.CHANGES))
              .withIf(hasChangedTree(), "saved_as", saved == null ? "" : savedName())
              .withIf(isKept, "kept_in", isKept ? keptIn() : "")
              .with("seconds", seconds));
    } else {
      System.out.println(TerminalEscaper.escape(summary(seconds)));
    }
    return isComplete ? 0 : 1;
  }

  private String summary(double seconds) {
    String path =
        FileNameCodec.of(tree)
            + (count(RestoreCounts.MOUNT_POINTS) > 0 ? " (without its mount points)" : "");
    if (saved == null) {
      return "restored snapshot '%s' to %s: %d files (%s) in %.1f s"
          .formatted(
              snapshot,
              path,
              count(CloneCounts.FILES),
              ByteSize.text(count(CloneCounts.BYTES)),
              seconds);
    }
    return hasChangedTree()
        ? "rolled %s back to snapshot '%s': %d changes in %.1f s; its previous state is snapshot '%s'"
            .formatted(path, snapshot, count(RestoreCounts.CHANGES), seconds, savedName())
        : "%s already matches snapshot '%s'".formatted(path, snapshot);
  }
}
