package io.curvefs.cli.cache;

import io.curvefs.client.mount.MountControlClient;
import io.curvefs.client.mount.WarmupControlClient;
import io.curvefs.client.warmup.WarmupJobKind;
import io.curvefs.client.warmup.WarmupJobRequest;
import io.curvefs.client.warmup.WarmupJobState;
import io.curvefs.client.warmup.WarmupJobStatus;
import io.curvefs.client.warmup.WarmupTierSelection;
import java.io.IOException;
import java.util.List;

/** Runs a check or evict job in a mount, and waits for its result. */
final class BlockingWarmupJob {
  private BlockingWarmupJob() {}

  static WarmupCommand.MountJob run(
      List<String> paths, WarmupJobKind kind, WarmupTierSelection storage)
      throws IOException, InterruptedException {
    MountControlClient mount = WarmupPathTranslator.mountOf(paths, null, '\n');
    WarmupControlClient warmups = new WarmupControlClient(mount);
    WarmupControlClient.JobSubmission request =
        warmups.request(WarmupJobRequest.of(kind, String.join(" ", paths), storage));
    new WarmupPathTranslator(mount.root()).addArguments(paths, request);
    WarmupJobStatus job = WarmupProgressDisplay.await(warmups, request.begin(), true);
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
      throw new IOException("job " + job.id() + " is " + WarmupStatusPrinter.state(job) + why);
    }
  }
}
