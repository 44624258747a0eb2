package io.curvefs.cli.quickstart;

import io.curvefs.cli.mount.UmountCommand;
import io.curvefs.client.process.CurvefsHome;
import io.curvefs.tools.quickstart.QuickstartPaths;
import io.curvefs.tools.quickstart.QuickstartTeardown;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Stops the processes that quickstart started. */
@Command(
    name = "stop",
    description = "Unmount and stop the servers started by 'curvefs quickstart'.")
public final class QuickstartStopCommand implements Callable<Integer> {
  @Option(
      names = "--mount",
      paramLabel = "DIR",
      description = "Mount point. Default: the one that quickstart used")
  private @Nullable Path mount;

  @Option(
      names = "--data",
      paramLabel = "DIR",
      description = "Directory for server data, caches and logs. Default: ~/.curvefs-quickstart")
  private @Nullable Path data;

  @Option(names = "--purge", description = "Also delete the data and the admin token.")
  private boolean purge;

  @Override
  public Integer call() throws Exception {
    new QuickstartTeardown(QuickstartPaths.of(data, mount), UmountCommand::unmount)
        .run(purge, CurvefsHome.ofThisProcess());
    return 0;
  }
}
