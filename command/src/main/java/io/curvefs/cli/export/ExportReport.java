package io.curvefs.cli.export;

import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.objectstore.S3Prefix;
import java.util.ArrayList;
import java.util.List;

/** Counts what an export does, and prints its progress and its result. Thread-safe. */
final class ExportReport {
  private static final int LISTED_MAX = 10_000;

  private final S3Prefix target;
  private final boolean dryRun;
  private final boolean json;
  private final long begun = System.nanoTime();
  private final ProgressLine progress = new ProgressLine();
  private final List<JsonObject> problems = new ArrayList<>();
  private boolean isRunning;
  private long files;
  private long bytes;
  private long bytesSent;
  private long markers;
  private long unchanged;
  private long deleted;
  private long skipped;

  ExportReport(S3Prefix target, boolean dryRun, boolean json) {
    this.target = target;
    this.dryRun = dryRun;
    this.json = json;
  }

  /** Called once the target has passed all checks. Without it, there is no result to print. */
  synchronized void started() {
    isRunning = true;
  }

  synchronized void sent(long length) {
    bytesSent += length;
    showProgress();
  }

  synchronized void uploaded(String key, long length) {
    files++;
    bytes += length;
    changed("upload", key);
  }

  synchronized void markerWritten(String key) {
    markers++;
    changed("upload", key);
  }

  synchronized void unchanged() {
    unchanged++;
    showProgress();
  }

  synchronized void deleted(String key) {
    deleted++;
    changed("delete", key);
  }

  private void changed(String verb, String key) {
    if (dryRun && !json) {
      progress.clear();
      System.out.println("would " + verb + " " + TerminalEscaper.escape(url(key)));
    } else {
      showProgress();
    }
  }

  private String url(String key) {
    return "s3://" + target.bucket() + "/" + key;
  }

  synchronized void skipped(String key, String reason) {
    String path = key.substring(target.prefix().length());
    skipped++;
    progress.clear();
    System.err.println("curvefs: skipped: " + TerminalEscaper.escape(path + ": " + reason));
    if (problems.size() < LISTED_MAX) {
      problems.add(new JsonObject().with("path", path).with("reason", reason));
    }
  }

  synchronized boolean hasSkipped() {
    return skipped > 0;
  }

  private double seconds() {
    return Math.round((System.nanoTime() - begun) / 1e6) / 1e3;
  }

  private void showProgress() {
    progress.show(
        "exported %d files, %d unchanged%s; sent %s at %s/s"
            .formatted(
                files,
                unchanged,
                deleted == 0 ? "" : ", " + deleted + " deleted",
                ByteSize.text((double) bytesSent),
                ByteSize.text((double) bytesSent / Math.max(seconds(), 0.001))));
  }

  /**
   * Prints the result, once.
   *
   * @param hasReachedEnd whether all entries were processed
   * @param unfinishedUploads the keys of the multipart uploads that could not be aborted
   */
  synchronized void finish(boolean hasReachedEnd, List<String> unfinishedUploads) {
    if (!isRunning) {
      return;
    }
    isRunning = false;
    progress.close();
    for (String key : unfinishedUploads) {
      System.err.println(
          "curvefs: could not abort the multipart upload of "
              + TerminalEscaper.escape(url(key))
              + ": its parts take space until an S3 client or a lifecycle rule aborts it");
    }
    if (json) {
      JsonOutput.print(toJson(hasReachedEnd));
      return;
    }
    System.out.printf(
        "%s %d files (%s)%s to %s in %.1f s%s%s%s%n",
        dryRun ? "would export" : "exported",
        files,
        ByteSize.text((double) bytes),
        markers == 0 ? "" : " and " + markers + " empty directories",
        TerminalEscaper.escape(target.toString()),
        seconds(),
        unchanged == 0 ? "" : "; " + unchanged + " unchanged",
        deleted == 0 ? "" : "; " + deleted + (dryRun ? " to delete" : " deleted"),
        skipped == 0 ? "" : "; " + skipped + " skipped");
  }

  synchronized JsonObject toJson(boolean hasReachedEnd) {
    return new JsonObject()
        .with("complete", hasReachedEnd && skipped == 0)
        .with("dry_run", dryRun)
        .with("files", files)
        .with("bytes", bytes)
        .with("empty_directories", markers)
        .with("files_unchanged", unchanged)
        .with("objects_deleted", deleted)
        .with("entries_skipped", skipped)
        .with("seconds", seconds())
        .with("skipped", List.copyOf(problems));
  }
}
