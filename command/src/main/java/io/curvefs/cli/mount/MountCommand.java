package io.curvefs.cli.mount;

import io.curvefs.client.mount.MountProcess;
import io.curvefs.client.mount.MountSourceAddress;
import io.curvefs.client.mount.options.MountOptions;
import io.curvefs.client.mount.options.OptionHelp;
import io.curvefs.runtime.fault.CrashPoint;
import io.micrometer.prometheusmetrics.PrometheusConfig;
import io.micrometer.prometheusmetrics.PrometheusMeterRegistry;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/**
 * Mounts a file system and serves it until it is unmounted. {@code bin/mount.curvefs} runs it in
 * the background.
 */
@Command(
    name = "mount",
    description =
        "Mount a file system. Also available as mount.curvefs, 'mount -t curvefs' and in"
            + " fstab.",
    footerHeading = "%nMount options (-o) and their defaults:%n")
public final class MountCommand implements Callable<Integer> {
  private static final Logger log = LoggerFactory.getLogger(MountCommand.class);

  @Parameters(
      index = "0",
      paramLabel = "HOST:PORT[,HOST:PORT...]/FSNAME",
      description = "Metaserver addresses and file system name.")
  private String spec;

  @Parameters(index = "1", paramLabel = "DIR", description = "Mount point.")
  private Path directory;

  @Option(
      names = "-o",
      paramLabel = "OPT[,OPT=VALUE...]",
      description = "Mount options; see below.")
  private List<String> options = new ArrayList<>();

  @Option(names = "--foreground", description = "Stay in the foreground and log to standard error.")
  private boolean foreground;

  @Option(names = "-r", description = "Same as -o ro.")
  private boolean readOnly;

  @Option(
      names = {"-w", "-n", "-s", "-v"},
      description = "Ignored; accepted because mount(8) passes it.")
  @SuppressWarnings("UnusedVariable")
  private boolean[] ignored = {};

  @Option(
      names = "-t",
      paramLabel = "TYPE",
      description = "File system type; ignored, but mount(8) passes it.")
  @SuppressWarnings("UnusedVariable")
  private String type;

  @Spec
  void listOptions(CommandSpec command) {
    command
        .usageMessage()
        .footer(
            OptionHelp.lines().stream()
                .map(line -> line.replace("%", "%%")) // picocli treats these as format strings
                .toArray(String[]::new));
  }

  @Override
  public Integer call() throws Exception {
    CrashPoint.armed()
        .ifPresent(where -> log.warn("fault injection: this mount will crash at {}", where));
    if (readOnly) {
      options.add("ro");
    }
    MountOptions parsed =
        MountOptions.parse(
            String.join(",", options),
            System.getProperty("user.name").equals("root"),
            Path.of(System.getProperty("user.home")));
    MountProcess mount =
        new MountProcess(
            MountSourceAddress.parse(spec),
            directory,
            parsed,
            new PrometheusMeterRegistry(PrometheusConfig.DEFAULT),
            new LauncherNotifier(!foreground));
    Runtime.getRuntime().addShutdownHook(new Thread(() -> stop(mount), "stop"));
    if (!foreground) {
      mount.leaveWorkingDirectory();
    }
    // The launcher waits for this line; each "mounting" line extends its timeout.
    System.out.println("mounted");
    if (!foreground) {
      System.out.close();
    }
    mount.serve();
    return 0;
  }

  /**
   * Reports progress and warnings to the launching process. In the foreground, the log does that.
   *
   * @param isAwaited whether a launcher is waiting for the line "mounted"
   */
  private record LauncherNotifier(boolean isAwaited) implements MountProcess.StartupListener {
    @Override
    public void onProgress() {
      if (isAwaited) {
        System.out.println("mounting");
      }
    }

    @Override
    public void warning(String line) {
      if (isAwaited) {
        System.err.println("curvefs: warning: " + line);
      }
    }
  }

  private static void stop(MountProcess mount) {
    try {
      mount.stop();
    } catch (Exception e) { // the process exits anyway
      log.error("the mount did not shut down cleanly", e);
    }
  }
}
