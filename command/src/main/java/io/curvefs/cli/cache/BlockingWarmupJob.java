package io.curvefs.cli.cache;

import io.curvefs.client.mount.MountControlClient;
import io.curvefs.client.mount.WarmupControlClient;
import io.curvefs.client.warmup.WarmupJobKind;
import io.curvefs.client.warmup.WarmupJobRequest;
import io.curvefs.client.warmup.WarmupJobState;
import io.curvefs.client.warmup.WarmupJobStatus;
import io.curvefs.client.warmup.WarmupTierSelection;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** Takes the paths of a check or an eviction, runs its job, and waits for the result. */
final class BlockingWarmupJob {
  @Spec(Spec.Target.MIXEE)
  private CommandSpec command;

  @Parameters(paramLabel = "PATH", arity = "0..*", description = "Files or directories in a mount.")
  private List<String> paths = new ArrayList<>();

  @Option(
      names = {"-f", "--file", "--filelist"},
      paramLabel = "FILE",
      description = "Read paths from FILE, as 'curvefs warmup add' does; '-' is standard input.")
  private @Nullable String fileList;

  @Option(
      names = {"-0", "--null"},
      description = "Paths in the list are separated by NUL characters instead of newlines.")
  private boolean nulls;

  WarmupCommand.MountJob run(WarmupJobKind kind, WarmupTierSelection storage)
      throws IOException, InterruptedException {
    if (paths.isEmpty() && fileList == null) {
      throw new ParameterException(
          command.commandLine(), "Missing required parameter: 'PATH' or --filelist");
    }
    char separator = nulls ? '\0' : '\n';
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
