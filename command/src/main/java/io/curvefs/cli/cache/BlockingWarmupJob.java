package io.curvefs.cli.cache;

import io.curvefs.client.mount.MountHandle;
import io.curvefs.client.mount.WarmupHandle;
import io.curvefs.client.warmup.WarmupJobKind;
import io.curvefs.client.warmup.WarmupJobRequest;
import io.curvefs.client.warmup.WarmupJobState;
import io.curvefs.client.warmup.WarmupJobStatus;
import io.curvefs.client.warmup.WarmupTarget;
import java.io.IOException;
import java.util.List;

/** Runs a check or evict job in a mount, and waits for its result. */
final class BlockingWarmupJob {
  private BlockingWarmupJob() {}

  static WarmupCommand.MountJob run(List<String> paths, WarmupJobKind kind, WarmupTarget storage)
      throws IOException, InterruptedException {
    MountHandle mount = WarmupPathTranslator.mountOf(paths, null, '\n');
    WarmupHandle warmups = new WarmupHandle(mount);
    WarmupHandle.JobSubmission request =
        warmups.request(WarmupJobRequest.of(kind, String.join(" ", paths), storage));
    new WarmupPathTranslator(mount.root()).addArguments(paths, request);
    WarmupJobStatus job = WarmupProgress.await(warmups, request.begin(), true);
    requireDone(job);
    return new WarmupCommand.MountJob(warmups, job);
  }

  /**
   * Checks that the job completed.
   *
   * @throws IOException if it ended in another state, which makes its counts meaningless
   */
  static void requireDone(WarmupJobStatus job) throws IOException {
    if (job.state() != WarmupJobState.DONE) {
      String why = job.message().isEmpty() ? "" : ": " + job.message();
      throw new IOException("job " + job.id() + " is " + WarmupReport.state(job) + why);
    }
  }
}
