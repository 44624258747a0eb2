package io.curvefs.client.cli;

import io.curvefs.client.mount.MountHandle;
import io.curvefs.client.mount.WarmupHandle;
import io.curvefs.client.warmup.JobKind;
import io.curvefs.client.warmup.JobRequest;
import io.curvefs.client.warmup.JobState;
import io.curvefs.client.warmup.JobStatus;
import io.curvefs.client.warmup.Storage;
import java.io.IOException;
import java.util.List;

/** Runs a check or evict job in a mount, and waits for its result. */
final class WarmupLook {
  private WarmupLook() {}

  static WarmupCommand.Found at(List<String> paths, JobKind kind, Storage storage)
      throws IOException, InterruptedException {
    MountHandle mount = WarmupPaths.mountOf(paths, null, '\n');
    WarmupHandle warmups = new WarmupHandle(mount);
    WarmupHandle.Request request =
        warmups.request(JobRequest.of(kind, String.join(" ", paths), storage));
    new WarmupPaths(mount.root()).arguments(paths, request);
    JobStatus job = WarmupProgress.await(warmups, request.begin(), true);
    requireDone(job);
    return new WarmupCommand.Found(warmups, job);
  }

  /**
   * Checks that the job completed.
   *
   * @throws IOException if it ended in another state, which makes its counts meaningless
   */
  static void requireDone(JobStatus job) throws IOException {
    if (job.state() != JobState.DONE) {
      String why = job.message().isEmpty() ? "" : ": " + job.message();
      throw new IOException("job " + job.id() + " is " + WarmupReport.state(job) + why);
    }
  }
}
