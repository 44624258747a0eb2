package io.curvefs.cli.quickstart;

import io.curvefs.cli.mount.UmountCommand;
import io.curvefs.client.process.CurvefsHome;
import io.curvefs.tools.quickstart.Quickstart;
import io.curvefs.tools.quickstart.QuickstartPaths;
import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Starts a small cluster on this machine and benchmarks it. */
@Command(
    name = "quickstart",
    description = {
      "Try CurveFS on this machine. Starts an S3 store and a metaserver, mounts a file"
          + " system, and benchmarks a small training dataset.",
      "In a source checkout it first installs missing packages and builds. Run it"
          + " again to repeat the benchmark and restart any stopped process; 'curvefs stop'"
          + " stops everything."
    })
public final class QuickstartCommand implements Callable<Integer> {
  @Option(
      names = "--mount",
      paramLabel = "DIR",
      description = "Mount point. Default: the previous one, else ~/curvefs")
  private @Nullable Path mount;

  @Option(
      names = "--data",
      paramLabel = "DIR",
      description = "Directory for server data, caches and logs. Default: ~/.curvefs-quickstart")
  private @Nullable Path data;

  @Override
  public Integer call() throws IOException {
    new Quickstart(
            QuickstartPaths.of(data, mount), CurvefsHome.ofThisProcess(), UmountCommand::unmount)
        .run();
    return 0;
  }
}
