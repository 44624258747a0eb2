package io.curvefs.cli.cache;

import com.google.protobuf.ByteString;
import io.curvefs.admin.support.DurationFormat;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.client.control.WarmupControlClient;
import io.curvefs.client.control.warmup.WarmupJobKind;
import io.curvefs.client.control.warmup.WarmupJobState;
import io.curvefs.client.control.warmup.WarmupJobStatus;
import io.curvefs.client.control.warmup.WarmupSubtree;
import io.curvefs.client.control.warmup.WarmupTierUsage;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.proto.TreeProblem;
import io.curvefs.proto.WarmupReply;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;

/** Formats and prints the status and results of warmup jobs. */
record WarmupStatusPrinter(WarmupControlClient mount, WarmupJobStatus job) {
  /**
   * The maximum number of failures printed to standard error; {@code --failed-to} lists all of
   * them.
   */
  private static final int NAMED_MAX = 20;

  private static final int JSON_NAMES_MAX = 10_000;
  private static final double MILLIS = 1000;

  /** Formats the progress, such as {@code 3 of 12 files, 1.2 MiB of 4.0 MiB}. */
  static String progress(WarmupJobStatus job) {
    String done = ByteSize.text(job.bytesDone());
    String all = ByteSize.text(job.bytesTotal());
    return "%s of %s files, %s of %s"
        .formatted(job.filesEndedOfTotal(), job.filesTotal(), done, all);
  }

  /** Formats the rate since the job started, and the remaining time at that rate. */
  static String rate(WarmupJobStatus job) {
    return rate(job.runningMillis(), job.bytesDone(), job.filesEnded(), job);
  }

  /** Formats the rate since an earlier status, and the remaining time at that rate. */
  static String rate(WarmupJobStatus before, WarmupJobStatus job) {
    return rate(
        job.runningMillis() - before.runningMillis(),
        // can decrease, because failed files are recounted on retry
        Math.max(0, job.bytesDone() - before.bytesDone()),
        Math.max(0, job.filesEnded() - before.filesEnded()),
        job);
  }

  private static String rate(long millis, long bytesDone, long filesEnded, WarmupJobStatus job) {
    double seconds = Math.max(1, millis) / MILLIS;
    double rate = bytesDone / seconds;
    double files = filesEnded / seconds;
    String left = "";
    long bytesLeft = job.bytesTotal() - job.bytesDone();
    long filesLeft = job.filesTotal() - job.filesEndedOfTotal();
    if (bytesLeft > 0 && rate > 0) {
      left = ", " + DurationFormat.formatRunTime((long) (bytesLeft / rate)) + " left";
    } else if (filesLeft > 0 && files > 0) {
      left = ", " + DurationFormat.formatRunTime((long) (filesLeft / files)) + " left";
    }
    return "%s/s, %.0f files/s%s".formatted(ByteSize.text(rate), files, left);
  }

  static String state(WarmupJobStatus job) {
    return job.state().name().toLowerCase(Locale.ROOT);
  }

  static String line(WarmupJobStatus job) {
    return "%-5d %-6s %-9s %-9s %s%s  %s"
        .formatted(
            job.id(),
            job.request().kind().name().toLowerCase(Locale.ROOT),
            job.request().storage().name().toLowerCase(Locale.ROOT),
            state(job),
            progress(job),
            failures(job),
            TerminalEscaper.escape(job.request().title()));
  }

  static String tierLine(WarmupTierUsage usage) {
    return "  %-9s %d files, %s"
        .formatted(
            usage.tier().name().toLowerCase(Locale.ROOT),
            usage.files(),
            ByteSize.text(usage.bytes()));
  }

  /** Prints the message of a successful job, which its exit status does not reveal. */
  static void printWarnings(WarmupJobStatus job) {
    if (exitStatus(job) == 0 && !job.message().isEmpty()) {
      System.err.println("curvefs: " + TerminalEscaper.escape(job.message()));
    }
  }

  /** Returns the failure count as a suffix for other text; empty if there are no failures. */
  static String failures(WarmupJobStatus job) {
    return job.filesFailed() == 0 ? "" : ", " + job.filesFailed() + " failed";
  }

  /** Prints a job's result to standard output, and its failures to standard error. */
  void printResult() throws IOException {
    if (job.state() == WarmupJobState.DONE) {
      System.out.printf(
          "cached %d files (%s; %s transferred), failed %d, skipped %d, in %s%n",
          job.filesCached(),
          ByteSize.text(job.bytesDone()),
          ByteSize.text(job.bytesMoved()),
          job.filesFailed(),
          job.filesSkipped(),
          DurationFormat.formatRunTime(job.runningMillis() / (long) MILLIS));
      if (job.request().kind() == WarmupJobKind.ADD && job.tiers().size() > 1) {
        job.tiers().forEach(tier -> System.out.println(tierLine(tier)));
      }
    } else {
      System.out.println(
          "job " + job.id() + " is " + state(job) + ": " + progress(job) + " were done");
    }
    if (!job.message().isEmpty()) {
      System.err.println("curvefs: " + TerminalEscaper.escape(job.message()));
    }
    if (job.filesFailed() > 0) {
      printFailures();
    }
    printSkipReasons();
  }

  /** Prints what a check or an eviction has left out. */
  void printProblems() throws IOException {
    if (job.filesFailed() > 0) {
      printResult();
    } else {
      printWarnings(job);
      printSkipReasons();
    }
  }

  /** Prints each reason for a skip to standard error, with its first path. */
  void printSkipReasons() throws IOException {
    if (job.filesSkipped() == 0) {
      return;
    }
    Map<String, String> firstPaths = new LinkedHashMap<>();
    Map<String, Integer> counts = new HashMap<>();
    visit(
        mount::skipped,
        (path, reason) -> {
          if (counts.merge(reason, 1, Integer::sum) == 1) {
            firstPaths.put(reason, text(path));
          }
          return true;
        });
    firstPaths.forEach(
        (reason, path) -> {
          int more = counts.getOrDefault(reason, 1) - 1;
          System.err.println(
              "skipped: "
                  + path
                  + (more == 0 ? "" : " and " + more + " more")
                  + ": "
                  + TerminalEscaper.escape(reason));
        });
  }

  /** Receives files by their paths on this host, and returns false to stop. */
  @FunctionalInterface
  private interface FileOutcomeVisitor {
    boolean accept(byte[] path, String reason) throws IOException;
  }

  /** Reads pages of a job's failed or skipped files. */
  @FunctionalInterface
  private interface ResultPageSource {
    WarmupReply read(int job, long offset) throws IOException;
  }

  /** Visits the failed or skipped files. Returns false if the visitor stopped early. */
  private boolean visit(ResultPageSource source, FileOutcomeVisitor visitor) throws IOException {

    long offset = 0;
    do {
      WarmupReply records = source.read(job.id(), offset);
      for (TreeProblem file : records.getPathsList()) {
        if (!visitor.accept(hostPath(file.getPath()), file.getDetail())) {
          return false;
        }
      }
      offset = records.getNextOffset();
    } while (offset != 0);
    return true;
  }

  private void printFailures() throws IOException {

    WarmupReply records = mount.failed(job.id(), 0);
    int named = Math.min(NAMED_MAX, records.getPathsCount());
    for (int i = 0; i < named; i++) {
      byte[] path = hostPath(records.getPaths(i).getPath());
      System.err.println(
          "failed: " + text(path) + ": " + TerminalEscaper.escape(records.getPaths(i).getDetail()));
    }
    if (job.filesFailed() > named) {
      System.err.println(
          "... and %s more: 'curvefs warmup status %s --mount %s --failed-to FILE' lists them"
              .formatted(job.filesFailed() - named, job.id(), mount.mount().root()));
    }
  }

  /** On the host, the paths of a container's job are shown as that container sees them. */
  private byte[] hostPath(ByteString path) {
    WarmupSubtree subtree = job.request().subtree();
    return WarmupPaths.toHostPath(
        subtree == null || mount.mount().isSubdirectory()
            ? mount.mount().root()
            : FileNameCodec.path(subtree.mountPoint()),
        path.toByteArray());
  }

  private static String text(byte[] path) {
    return TerminalEscaper.escape(new String(path, StandardCharsets.UTF_8));
  }

  /** Prints the skipped files to standard output. */
  void printSkipped() throws IOException {
    visit(
        mount::skipped,
        (path, reason) -> {
          System.out.println("skipped: " + text(path) + ": " + TerminalEscaper.escape(reason));
          return true;
        });
  }

  /**
   * Writes the failed files in the format of {@code --filelist}.
   *
   * @param nulls separate them with NULs instead of newlines
   */
  void writeFailedList(Path file, boolean nulls) throws IOException {
    FileOutcomeVisitor hasNoNewline =
        (path, reason) -> FileNameCodec.of(path).chars().noneMatch(c -> c == '\n' || c == '\r');
    boolean hasNewlineInName = !nulls && !visit(mount::failed, hasNoNewline);
    try (OutputStream out = new BufferedOutputStream(Files.newOutputStream(file))) {
      visit(
          mount::failed,
          (path, reason) -> {
            out.write(path);
            out.write(nulls || hasNewlineInName ? 0 : '\n');
            return true;
          });
    }
    if (hasNewlineInName) {
      System.err.println(
          "curvefs: a name contains a newline or a carriage return, so "
              + file
              + " is NUL-separated; pass it with --filelist and --null");
    }
  }

  /** Returns the job and its first 10,000 failed and skipped files as JSON. */
  JsonObject json() throws IOException {
    return new JsonObject()
        .with("mount", FileNameCodec.of(mount.mount().root()))
        .with("job", WarmupJobJson.of(job))
        .with("failed", names(mount::failed))
        .with("skipped", names(mount::skipped));
  }

  private List<Map<String, String>> names(ResultPageSource source) throws IOException {
    List<Map<String, String>> all = new ArrayList<>();
    visit(
        source,
        (path, reason) -> {
          all.add(Map.of("path", new String(path, StandardCharsets.UTF_8), "reason", reason));
          return all.size() < JSON_NAMES_MAX;
        });
    return all;
  }

  /** Returns the command's exit status for a job that has ended. */
  static int exitStatus(WarmupJobStatus job) {
    return job.state() == WarmupJobState.DONE && job.filesFailed() == 0 ? 0 : 1;
  }
}
