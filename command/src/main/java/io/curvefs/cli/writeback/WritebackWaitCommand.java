package io.curvefs.cli.writeback;

import io.curvefs.cli.support.DurationFormat;
import io.curvefs.cli.support.InterruptibleRunner;
import io.curvefs.client.mount.TreeJobHandle;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.tree.writeback.UploadsJob;
import io.curvefs.proto.FindUploads;
import io.curvefs.proto.PendingFile;
import io.curvefs.proto.TreeRequest;
import java.io.IOException;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Waits for the uploads of all hosts. */
@Command(
    name = "wait",
    description = {
      "Wait until the files are uploaded from all hosts.",
      "Waits for the data for which close or fsync has returned, and not for later writes.",
      "Exit status: 0 if all of it is in the bucket, 3 if some is lost, 4 after the timeout, and 1"
          + " after an error such as an unreadable directory."
    },
    footerHeading = "%nExample:%n",
    footer = "  curvefs writeback wait /mnt/train/run1/checkpoints --timeout 30m")
final class WritebackWaitCommand implements Callable<Integer> {
  private static final int EXIT_LOST = 3;
  private static final int EXIT_TIMEOUT = 4;
  private static final long RETRY_NANOS = TimeUnit.SECONDS.toNanos(1);

  @Parameters(paramLabel = "PATH", description = "Directory or file in a mount.")
  private String path;

  @Option(
      names = "--timeout",
      paramLabel = "TIME",
      description = "Give up after this time, such as 90s or 30m. Default: no limit")
  private @Nullable String timeout;

  private final long begun = System.nanoTime();
  private long timeoutNanos = Long.MAX_VALUE;
  private String state = "the mount is busy";
  private boolean foundLost;

  private static final class TimedOut extends RuntimeException {
    private static final long serialVersionUID = 1;
  }

  @Override
  public Integer call() throws IOException {
    if (timeout != null) {
      String withUnit = timeout.matches("\\d+") ? timeout + "s" : timeout;
      timeoutNanos = TimeUnit.SECONDS.toNanos(DurationFormat.seconds("--timeout", withUnit));
    }
    WritebackJob job = new WritebackJob(path);
    try {
      while (!await(job)) {
        progressed(job);
        InterruptibleRunner.sleepUntil(System.nanoTime() + RETRY_NANOS);
      }
    } catch (TimedOut e) {
      if (!foundLost) {
        job.warn(
            "timed out after %s: %s; see 'curvefs writeback status'".formatted(timeout, state));
        return EXIT_TIMEOUT;
      }
    }
    if (foundLost) {
      job.warn(job.adviceAfterLoss());
      return EXIT_LOST;
    }
    return job.unreadableDirectories() == 0 ? 0 : 1;
  }

  /** Returns false if the mount has no room for the job, or its worker has restarted. */
  private boolean await(WritebackJob job) throws IOException {
    try {
      job.run(
          TreeRequest.newBuilder().setFindUploads(FindUploads.newBuilder().setWait(true)),
          file -> reportLost(job, file),
          counts -> {
            state = describe(counts);
            progressed(job);
          });
      return true;
    } catch (TreeJobHandle.RetryableException e) {
      return false;
    }
  }

  private static String describe(Map<String, Long> counts) {
    long files = counts.getOrDefault(UploadsJob.FILES_LEFT, 0L);
    return files == 0
        ? "checked %d files".formatted(counts.getOrDefault(UploadsJob.FILES_CHECKED, 0L))
        : "%d files (%s) are not uploaded yet"
            .formatted(files, ByteSize.text(counts.getOrDefault(UploadsJob.BYTES_LEFT, 0L)));
  }

  private void progressed(WritebackJob job) {
    if (System.nanoTime() - begun > timeoutNanos) {
      throw new TimedOut();
    }
    job.progress().show(state);
  }

  private void reportLost(WritebackJob job, PendingFile file) {
    foundLost = true;
    job.warn(
        "%s is lost: its data is in a journal on %s, which no mount has open"
            .formatted(job.pathOf(file.getPath()), WritebackJob.hostsOf(file)));
  }
}
