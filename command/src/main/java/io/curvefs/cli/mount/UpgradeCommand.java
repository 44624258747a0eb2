package io.curvefs.cli.mount;

import io.curvefs.client.control.MountControlClient;
import io.curvefs.client.mount.MountSupervisor;
import io.curvefs.client.process.CurvefsHome;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.runtime.metrics.BuildVersion;
import java.io.File;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Hands a running mount to the version of this command. */
@Command(
    name = "upgrade",
    description =
        "Switch a running mount to this version, or to other options. Programs see a short pause;"
            + " if the new version does not start, the old one continues.")
public final class UpgradeCommand implements Callable<Integer> {
  @Parameters(index = "0", paramLabel = "DIR", description = "Mount point.")
  private Path directory;

  @Option(
      names = "-o",
      paramLabel = "OPT[,OPT=VALUE...]",
      description = "Mount options to add to the current ones, or to change. Use absolute paths.")
  private List<String> options = new ArrayList<>();

  @Option(
      names = "--replace-options",
      description = "Use only the options given with -o; all others return to their defaults.")
  private boolean replacesOptions;

  @Override
  public Integer call() throws Exception {
    Path point = UmountCommand.requireMount(directory).point();
    MountControlClient mount = MountControlClient.containing(point);
    mount.requireSupportedRelease();
    String previous = BuildVersion.ofProcess(mount.pid());
    long worker =
        MountSupervisor.upgrade(
            mount,
            new MountSupervisor.UpgradeRequest(
                CurvefsHome.ofThisProcess().mountCurvefs(),
                build(),
                String.join(",", options),
                replacesOptions),
            warning -> System.err.println("curvefs: warning: " + TerminalEscaper.escape(warning)));
    System.out.printf(
        "%s is upgraded; its version was %s and is now %s; its worker is process %d%n",
        point, TerminalEscaper.escape(previous), BuildVersion.text(), worker);
    return 0;
  }

  /** Returns the directory of this process's jars. */
  private static String build() {
    String first = System.getProperty("java.class.path").split(File.pathSeparator, -1)[0];
    return String.valueOf(Path.of(first).toAbsolutePath().getParent());
  }
}
