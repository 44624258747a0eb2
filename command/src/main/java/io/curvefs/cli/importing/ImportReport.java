package io.curvefs.cli.importing;

import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.tree.JobReport;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.importing.ImportJob;
import io.curvefs.client.tree.importing.ImportListing;
import io.curvefs.proto.TreeProblem;
import io.curvefs.proto.TreeStatus;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.StringJoiner;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** Prints the progress and the result of an import. Not thread-safe. */
final class ImportReport extends JobReport {
  private static final int LISTED_MAX = 10_000;

  /** Supplies the counts of the command's own listing; those of the mount's come with the job. */
  private final Supplier<Map<String, Long>> listingCounts;

  private final boolean json;
  private final boolean dryRun;
  private final List<JsonObject> skipped = new ArrayList<>();
  private final List<JsonObject> kept = new ArrayList<>();
  private final List<JsonObject> changes = new ArrayList<>();
  private @Nullable String excludedExample;

  ImportReport(Supplier<Map<String, Long>> listingCounts, boolean json, boolean dryRun) {
    this.listingCounts = listingCounts;
    this.json = json;
    this.dryRun = dryRun;
  }

  @Override
  protected long count(String name) {
    return listingCounts.get().getOrDefault(name, super.count(name));
  }

  @Override
  public void progressed() {
    long done = count(ImportJob.OBJECTS);
    if (count(ImportListing.COMPLETE) == 0) {
      progress.show(
          "processed %d of %d objects listed so far"
              .formatted(done, count(ImportListing.INCLUDED)));
    } else if (done < count(ImportListing.INCLUDED)) {
      progress.showTask("importing", done, count(ImportListing.INCLUDED));
    } else {
      progress.showTask("finishing; files removed", count(ImportJob.REMOVED), 0);
    }
  }

  @Override
  public void received(TreeProblem problem) {
    String path = problem.getPath().isEmpty() ? "." : problem.getPath().toStringUtf8();
    if (problem.getExcludedExample()) {
      excludedExample = path;
      return;
    }
    switch (problem.getKind()) {
      case SKIPPED, SNAPSHOT_DELETED, UNRECOGNIZED ->
          warn("skipped", skipped, path, problem.getDetail());
      case KEPT -> warn("kept", kept, path, problem.getDetail());
      case WOULD_ADD -> preview("add", path);
      case WOULD_UPDATE -> preview("update", path);
      case WOULD_REMOVE -> preview("remove", path);
    }
  }

  private void warn(String kind, List<JsonObject> listed, String path, String reason) {
    warn(kind + ": " + path + ": " + reason);
    if (json && listed.size() < LISTED_MAX) {
      listed.add(new JsonObject().with("path", path).with("reason", reason));
    }
  }

  private void preview(String action, String path) {
    if (!json) {
      progress.clear();
      System.out.println("would " + action + " " + TerminalEscaper.escape(path));
    } else if (changes.size() < LISTED_MAX) {
      changes.add(new JsonObject().with("path", path).with("action", action));
    }
  }

  @Override
  public void interrupted(TreeStatus last) {
    printResult(false);
    System.err.println("curvefs: interrupted: run the same command again to resume");
  }

  /** Returns an excluded file, if the mount's listing has selected none. */
  @Nullable String excludedExample() {
    return excludedExample;
  }

  void warnNothingSelected(String example) {
    System.err.printf(
        "curvefs: warning: the filters select no file: patterns apply to paths below the prefix,"
            + " such as '%s', and --exclude overrides --include unless --exclude '*' comes first%n",
        TerminalEscaper.escape(example));
  }

  /** Prints the result. {@code hasReachedEnd} means that the whole listing was processed. */
  void printResult(boolean hasReachedEnd) {
    progress.clear();
    double seconds = Math.round(seconds() * 1e3) / 1e3;
    if (json) {
      JsonOutput.print(
          new JsonObject()
              .with("complete", hasReachedEnd && !hasSkipped())
              .with("dry_run", dryRun)
              .with("objects", count(ImportListing.INCLUDED) + count(ImportListing.EXCLUDED))
              .with("objects_excluded", count(ImportListing.EXCLUDED))
              .with("files_added", count(ImportJob.ADDED))
              .with("files_updated", count(ImportJob.UPDATED))
              .with("bytes", count(ImportJob.BYTES))
              .with("files_unchanged", count(ImportJob.UNCHANGED))
              .with("files_removed", count(ImportJob.REMOVED))
              .with("files_kept", count(ImportJob.KEPT))
              .with("directories_added", count(ImportJob.DIRECTORIES_ADDED))
              .with("directories_removed", count(ImportJob.DIRECTORIES_REMOVED))
              .with("entries_skipped", count(TreeJobContext.SKIPPED))
              .with("seconds", seconds)
              .with("skipped", skipped)
              .with("kept", kept)
              .with("changes", changes));
      return;
    }
    StringJoiner line = new StringJoiner("; ");
    line.add(
        "%s %d files (%s) and %d directories%s"
            .formatted(
                dryRun ? "dry run: would import" : "imported",
                count(ImportJob.ADDED) + count(ImportJob.UPDATED),
                ByteSize.text((double) count(ImportJob.BYTES)),
                count(ImportJob.DIRECTORIES_ADDED),
                dryRun ? "" : " in %.1f s".formatted(seconds)));
    add(line, count(ImportJob.UPDATED), dryRun ? "of the files to update" : "of the files updated");
    add(line, count(ImportJob.UNCHANGED), "unchanged");
    add(line, count(ImportJob.REMOVED), dryRun ? "to remove" : "removed");
    add(line, count(ImportJob.KEPT), "kept");
    add(line, count(ImportListing.EXCLUDED), "excluded");
    add(line, count(TreeJobContext.SKIPPED), "skipped");
    System.out.println(line);
  }

  private static void add(StringJoiner line, long count, String what) {
    if (count > 0) {
      line.add(count + " " + what);
    }
  }
}
