package io.curvefs.cli.cache;

import io.curvefs.client.control.warmup.WarmupJobState;
import java.io.IOException;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** Options for path lists: the file that receives a job's failed paths, and the path separator. */
final class FailedPathListOptions {
  @Option(
      names = "--failed-to",
      paramLabel = "FILE",
      description = "Write the paths of failed files to FILE, in the format of --filelist.")
  private @Nullable Path file;

  @Option(
      names = {"-0", "--null"},
      description = "Paths in lists are separated by NUL characters instead of newlines.")
  private boolean nulls;

  boolean isRequested() {
    return file != null;
  }

  /** Returns the character that terminates each path in a list. */
  char separator() {
    return nulls ? '\0' : '\n';
  }

  /**
   * Writes the failed paths, if requested. Skipped if the job ended early, because the list would
   * omit the files that it never reached.
   */
  void write(WarmupStatusPrinter result) throws IOException {
    if (file == null) {
      return;
    }
    if (result.job().state().isEnd() && result.job().state() != WarmupJobState.DONE) {
      System.err.println(
          "curvefs: "
              + file
              + " was not changed because the job did not finish: start the job again");
    } else {
      result.writeFailedList(file, nulls);
    }
  }
}
