package io.curvefs.cli.writeback;

import io.curvefs.admin.support.DurationFormat;
import io.curvefs.admin.support.InterruptibleRunner;
import io.curvefs.client.control.TreeJobHandle;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.tree.writeback.UploadsJob;
import io.curvefs.proto.PendingFile;
import io.curvefs.proto.TreeRequest;
import java.io.IOException;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** Runs a job that waits for uploads, through restarts of the mount's worker, until a timeout. */
final class UploadWait {
  static final int EXIT_LOST = 3;
  static final int EXIT_TIMEOUT = 4;
  private static final long RETRY_NANOS = TimeUnit.SECONDS.toNanos(1);

  private final long begun = System.nanoTime();
  private final @Nullable String timeout;
  private final long timeoutNanos;
  private String state = "the mount is busy";

  private static final class TimedOut extends RuntimeException {
    private static final long serialVersionUID = 1;
  }

  /** Takes the value of {@code --timeout}; null means no limit. */
  UploadWait(@Nullable String timeout) {
    this.timeout = timeout;
    this.timeoutNanos =
        timeout == null
            ? Long.MAX_VALUE
            : TimeUnit.SECONDS.toNanos(
                DurationFormat.seconds(
                    "--timeout", timeout.matches("\\d+") ? timeout + "s" : timeout));
  }

  /** Returns false after the timeout. */
  boolean run(WritebackJob job, TreeRequest.Builder request, Consumer<PendingFile> files)
      throws IOException {
    try {
      while (!attempt(job, request, files)) {
        progressed(job);
        InterruptibleRunner.sleepUntil(System.nanoTime() + RETRY_NANOS);
      }
      return true;
    } catch (TimedOut e) {
      return false;
    }
  }

  String timeoutMessage() {
    return "timed out after %s: %s; see 'curvefs writeback status'".formatted(timeout, state);
  }

  /** Returns false if the mount has no room for the job, or its worker has restarted. */
  private boolean attempt(
      WritebackJob job, TreeRequest.Builder request, Consumer<PendingFile> files)
      throws IOException {
    try {
      job.run(
          request,
          files,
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
}
