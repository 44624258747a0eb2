package io.curvefs.client.cli;

import io.curvefs.client.mount.WarmupHandle;
import io.curvefs.client.warmup.JobState;
import io.curvefs.client.warmup.JobStatus;
import java.io.IOException;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** The options for lists of paths: where a job's failures go, and what separates paths. */
final class FailedList {
  @Option(
      names = "--failed-to",
      paramLabel = "FILE",
      description = "Write the paths of failed files to FILE, in the format of --filelist.")
  private @Nullable Path file;

  @Option(
      names = {"-0", "--null"},
      description = "Paths in lists are separated by NUL characters instead of newlines.")
  private boolean nulls;

  boolean isWanted() {
    return file != null;
  }

  /** What stands behind each path of a list. */
  char separator() {
    return nulls ? '\0' : '\n';
  }

  /**
   * Writes what has failed, if that is wanted. Not after a job that did not come to its end: it
   * would not be all that is left to do.
   */
  void write(WarmupHandle warmups, JobStatus job) throws IOException {
    if (file == null) {
      return;
    }
    if (job.state().isEnd() && job.state() != JobState.DONE) {
      System.err.println(
          "curvefs: "
              + file
              + " was not changed because the job did not finish: start the job again");
    } else {
      WarmupReport.failedTo(warmups, job, file, nulls);
    }
  }
}
