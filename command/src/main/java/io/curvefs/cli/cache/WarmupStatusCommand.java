package io.curvefs.cli.cache;

import io.curvefs.admin.support.JsonOutput;
import io.curvefs.client.control.WarmupControlClient;
import io.curvefs.client.control.warmup.WarmupJobStatus;
import io.curvefs.client.text.TerminalEscaper;
import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Shows the status of one warmup job. */
@Command(
    name = "status",
    description = {
      "Show a job's progress and its failed files.",
      "Exits with 0 if the job is running, or if all its files were cached or skipped"
          + " for a harmless reason."
    })
final class WarmupStatusCommand implements Callable<Integer> {
  @Parameters(
      index = "0",
      paramLabel = "JOB",
      description = "Job number; see 'curvefs warmup list'.")
  private int id;

  @Option(names = "--mount", paramLabel = "DIR", description = "Any path in the job's mount.")
  private @Nullable Path directory;

  @Option(names = "--watch", description = "Wait until the job has finished.")
  private boolean watch;

  @Option(names = "--skipped", description = "List the skipped files, with reasons.")
  private boolean skipped;

  @Mixin private FailedPathListOptions failed;

  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  @Override
  public Integer call() throws IOException, InterruptedException {
    WarmupStatusPrinter found = WarmupCommand.find(id, directory);
    WarmupControlClient mount = found.mount();
    WarmupJobStatus job = watch ? WarmupProgressDisplay.await(mount, id, json) : found.job();
    WarmupStatusPrinter result = new WarmupStatusPrinter(mount, job);
    failed.write(result);
    if (json) {
      JsonOutput.print(result.json());
    } else if (job.state().isEnd()) {
      result.printResult();
    } else {
      System.out.println(WarmupStatusPrinter.line(job));
      System.out.println(WarmupStatusPrinter.rate(job));
      if (!job.message().isEmpty()) {
        System.out.println(TerminalEscaper.escape(job.message()));
      }
    }
    if (skipped && !json) {
      result.printSkipped();
    }
    return job.state().isEnd() ? WarmupStatusPrinter.exitStatus(job) : 0;
  }
}
