package io.curvefs.client.cli;

import io.curvefs.client.mount.WarmupHandle;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.Printable;
import io.curvefs.client.text.RawText;
import io.curvefs.client.warmup.JobState;
import io.curvefs.client.warmup.JobStatus;
import io.curvefs.client.warmup.WarmupJobs;
import io.curvefs.client.warmup.WarmupJobs.RecordSource;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;

/** What is said of a job. */
final class WarmupReport {
  /** Failures that are named on standard error; all of them are in the list. */
  private static final int NAMED_MAX = 20;

  private static final int JSON_NAMES_MAX = 10_000;
  private static final double MILLIS = 1000;

  private WarmupReport() {}

  /** For example {@code 3 of 12 files, 1.2 MiB of 4.0 MiB}. */
  static String progress(JobStatus job) {
    String done = ByteSize.text((double) job.bytesDone());
    String all = ByteSize.text((double) job.bytesTotal());
    return "%s of %s files, %s of %s"
        .formatted(job.filesEndedOfTotal(), job.filesTotal(), done, all);
  }

  /** Rate since the job began, and the time that is left at this rate. */
  static String rate(JobStatus job) {
    return rate(job.runningMillis(), job.bytesDone(), job.filesEnded(), job);
  }

  /** The same since an earlier look. */
  static String rate(JobStatus before, JobStatus job) {
    return rate(
        job.runningMillis() - before.runningMillis(),
        Math.max(0, job.bytesDone() - before.bytesDone()), // what has failed is counted anew
        Math.max(0, job.filesEnded() - before.filesEnded()),
        job);
  }

  private static String rate(long millis, long bytesDone, long filesEnded, JobStatus job) {
    double seconds = Math.max(1, millis) / MILLIS;
    double rate = bytesDone / seconds;
    double files = filesEnded / seconds;
    String left = "";
    long bytesLeft = job.bytesTotal() - job.bytesDone();
    long filesLeft = job.filesTotal() - job.filesEndedOfTotal();
    if (bytesLeft > 0 && rate > 0) {
      left = ", " + TimeSpan.ofWork((long) (bytesLeft / rate)) + " left";
    } else if (filesLeft > 0 && files > 0) {
      left = ", " + TimeSpan.ofWork((long) (filesLeft / files)) + " left";
    }
    return "%s/s, %.0f files/s%s".formatted(ByteSize.text(rate), files, left);
  }

  static String state(JobStatus job) {
    return job.state().name().toLowerCase(Locale.ROOT);
  }

  /** One line for one job. */
  static String line(JobStatus job) {
    return "%-5d %-6s %-9s %-9s %s%s  %s"
        .formatted(
            job.id(),
            job.request().kind().name().toLowerCase(Locale.ROOT),
            job.request().storage().name().toLowerCase(Locale.ROOT),
            state(job),
            progress(job),
            failures(job),
            Printable.of(job.request().title()));
  }

  /** To stand behind something else. */
  static String failures(JobStatus job) {
    return job.filesFailed() == 0 ? "" : ", " + job.filesFailed() + " failed";
  }

  /** What a job came to, on standard output; its failures on standard error. */
  static void end(WarmupHandle mount, JobStatus job) throws IOException {
    if (job.state() == JobState.DONE) {
      System.out.printf(
          "cached %d files (%s; %s transferred), failed %d, skipped %d, in %s%n",
          job.filesCached(),
          ByteSize.text((double) job.bytesDone()),
          ByteSize.text((double) job.bytesMoved()),
          job.filesFailed(),
          job.filesSkipped(),
          TimeSpan.ofWork(job.runningMillis() / (long) MILLIS));
    } else {
      System.out.println(
          "job " + job.id() + " is " + state(job) + ": " + progress(job) + " were done");
    }
    if (!job.message().isEmpty()) {
      System.err.println("curvefs: " + Printable.of(job.message()));
    }
    if (job.filesFailed() > 0) {
      nameFailures(mount, job);
    }
  }

  /** Takes files, as this host names them, until it has enough. */
  @FunctionalInterface
  private interface Visitor {
    boolean goesOn(byte[] path, String reason) throws IOException;
  }

  /** Goes through the files that have failed, or were skipped; false: the visitor had enough. */
  private static boolean visit(
      WarmupHandle mount, JobStatus job, RecordSource source, Visitor visitor) throws IOException {
    WarmupPaths paths = new WarmupPaths(mount.mount().root());
    long offset = 0;
    do {
      WarmupJobs.Records records = source.read(job.id(), offset);
      for (int i = 0; i < records.paths().size(); i++) {
        byte[] path = paths.shown(records.paths().get(i).toByteArray());
        if (!visitor.goesOn(path, records.reasons().get(i))) {
          return false;
        }
      }
      offset = records.next();
    } while (offset != 0);
    return true;
  }

  private static void nameFailures(WarmupHandle mount, JobStatus job) throws IOException {
    WarmupPaths paths = new WarmupPaths(mount.mount().root());
    WarmupJobs.Records records = mount.failed(job.id(), 0);
    int named = Math.min(NAMED_MAX, records.paths().size());
    for (int i = 0; i < named; i++) {
      byte[] path = paths.shown(records.paths().get(i).toByteArray());
      System.err.println("failed: " + text(path) + ": " + records.reasons().get(i));
    }
    if (job.filesFailed() > named) {
      System.err.println(
          "... and %s more: 'curvefs warmup status %s --mount %s --failed-to FILE' lists them"
              .formatted(job.filesFailed() - named, job.id(), mount.mount().root()));
    }
  }

  private static String text(byte[] path) {
    return Printable.of(new String(path, StandardCharsets.UTF_8));
  }

  /** Names the files that were skipped, on standard output. */
  static void skipped(WarmupHandle mount, JobStatus job) throws IOException {
    visit(
        mount,
        job,
        mount::skipped,
        (path, reason) -> {
          System.out.println("skipped: " + text(path) + ": " + reason);
          return true;
        });
  }

  /**
   * Writes the files that have failed, as {@code --filelist} takes them.
   *
   * @param nulls separated by NULs, else by newlines
   */
  static void failedTo(WarmupHandle mount, JobStatus job, Path file, boolean nulls)
      throws IOException {
    Visitor hasNoNewline = (path, reason) -> RawText.of(path).indexOf('\n') < 0;
    boolean odd = !nulls && !visit(mount, job, mount::failed, hasNoNewline);
    try (OutputStream out = new BufferedOutputStream(Files.newOutputStream(file))) {
      visit(
          mount,
          job,
          mount::failed,
          (path, reason) -> {
            out.write(path);
            out.write(nulls || odd ? 0 : '\n');
            return true;
          });
    }
    if (odd) {
      System.err.println(
          "curvefs: a name contains a newline, so "
              + file
              + " is NUL-separated; pass it with --filelist and --null");
    }
  }

  /** For scripts: the job, and the first ten thousand of its failures and skips. */
  static JsonObject json(WarmupHandle mount, JobStatus job) throws IOException {
    return new JsonObject()
        .with("mount", RawText.of(mount.mount().root()))
        .with("job", job)
        .with("failed", names(mount, job, mount::failed))
        .with("skipped", names(mount, job, mount::skipped));
  }

  private static List<Map<String, String>> names(
      WarmupHandle mount, JobStatus job, RecordSource source) throws IOException {
    List<Map<String, String>> all = new ArrayList<>();
    visit(
        mount,
        job,
        source,
        (path, reason) -> {
          all.add(Map.of("path", new String(path, StandardCharsets.UTF_8), "reason", reason));
          return all.size() < JSON_NAMES_MAX;
        });
    return all;
  }

  /** What the command's exit status tells of a job that has ended. */
  static int exit(JobStatus job) {
    return job.state() == JobState.DONE && job.filesFailed() == 0 ? 0 : 1;
  }
}
