package io.curvefs.cli.cache;

import io.curvefs.client.control.MountControlClient;
import io.curvefs.client.control.WarmupControlClient;
import io.curvefs.client.control.warmup.WarmupJobKind;
import io.curvefs.client.control.warmup.WarmupJobRequest;
import io.curvefs.client.control.warmup.WarmupJobState;
import io.curvefs.client.control.warmup.WarmupJobStatus;
import io.curvefs.client.control.warmup.WarmupTierSelection;
import java.io.IOException;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Runs a check or an eviction, and waits for the result. */
final class BlockingWarmupJob {
  private BlockingWarmupJob() {}

  static WarmupCommand.MountJob run(
      WarmupJobKind kind,
      WarmupTierSelection storage,
      List<String> paths,
      @Nullable String fileList,
      char separator)
      throws IOException, InterruptedException {
    WarmupControlClient warmups;
    WarmupControlClient.JobSubmission request;
    try (RereadableList list = fileList == null ? null : RereadableList.open(fileList, separator)) {
      if (list != null && list.isEmpty() && paths.isEmpty()) {
        throw new IOException("the list is empty: it needs at least one path");
      }
      MountControlClient mount =
          WarmupPathTranslator.mountOf(paths, list == null ? null : list.newStream(), separator);
      warmups = new WarmupControlClient(mount);
      String title = paths.isEmpty() ? String.valueOf(fileList) : String.join(" ", paths);
      request = warmups.request(WarmupJobRequest.of(kind, title, storage));
      WarmupPathTranslator translator = new WarmupPathTranslator(mount.root());
      translator.addArguments(paths, request);
      if (list != null) {
        translator.addList(list.newStream(), separator, request);
      }
    }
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
