package io.curvefs.cli.cache;

import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Cancels a warmup job. */
@Command(name = "cancel", description = "Cancel a job. Data that it has cached stays cached.")
final class WarmupCancelCommand implements Callable<Integer> {
  @Parameters(
      index = "0",
      paramLabel = "JOB",
      description = "Job number; see 'curvefs warmup list'.")
  private int id;

  @Option(names = "--mount", paramLabel = "DIR", description = "Any path in the job's mount.")
  private @Nullable Path directory;

  @Override
  public Integer call() throws IOException {
    WarmupStatusPrinter found = WarmupCommand.find(id, directory);
    if (found.job().state().isEnd()) {
      System.out.println("job " + id + " has already finished");
      return 0;
    }
    if (!found.mount().cancel(id)) {
      throw new IOException("warmup job " + id + " no longer exists");
    }
    return 0;
  }
}
