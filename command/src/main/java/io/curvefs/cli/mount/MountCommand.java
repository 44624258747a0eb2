package io.curvefs.cli.mount;

import io.curvefs.client.control.MountSourceAddress;
import io.curvefs.client.mount.MountProcess;
import io.curvefs.client.mount.MountStartup;
import io.curvefs.client.mount.SupervisorLink;
import io.curvefs.client.mount.WorkerSuccession;
import io.curvefs.client.mount.options.MountOptions;
import io.curvefs.client.mount.options.OptionHelp;
import io.curvefs.runtime.fault.CrashPoint;
import io.curvefs.runtime.io.HomeDirectory;
import io.micrometer.prometheusmetrics.PrometheusConfig;
import io.micrometer.prometheusmetrics.PrometheusMeterRegistry;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/**
 * Mounts a file system and serves it until it is unmounted. {@code bin/mount.curvefs} runs it in
 * the background, and under a supervisor.
 */
@Command(
    name = "mount",
    description = {
      "Mount a file system. Also available as mount.curvefs, 'mount -t curvefs' and in fstab.",
      "With '-- COMMAND...' after the other arguments, run the command, forward signals to it, and"
          + " unmount when it has exited. The exit status is the command's, 32 if the mount"
          + " failed, or 74 if data could not be saved."
    },
    footerHeading = "%nMount options (-o) and their defaults:%n")
public final class MountCommand implements Callable<Integer> {
  private static final Logger log = LoggerFactory.getLogger(MountCommand.class);

  private static final long STARTUP_WAIT_SECONDS = 60;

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

  @Option(
      names = "--take-over",
      description =
          "Take over the running mount on DIR without interrupting its users, as a new container"
              + " does from an old one. Otherwise use 'curvefs upgrade'.")
  private boolean takesOver;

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
    SupervisorLink supervisor = SupervisorLink.connect();
    CompletableFuture<MountProcess> started = new CompletableFuture<>();
    Thread stop = new Thread(() -> stop(started), "stop");
    MountProcess mount;
    try {
      mount = start(supervisor, () -> Runtime.getRuntime().addShutdownHook(stop));
      started.complete(mount);
    } catch (IOException | IllegalArgumentException e) {
      if (supervisor != null) {
        supervisor.reportFailure(String.valueOf(e.getMessage()));
      }
      throw e;
    } finally {
      started.cancel(false); // has an effect only if the start has failed
    }
    if (!foreground) {
      mount.leaveWorkingDirectory();
    }
    // The launcher waits for the line "mounted"; each "mounting" line extends its timeout.
    if (supervisor == null) {
      System.out.println("mounted");
    } else {
      mount.reportServing(); // the supervisor prints it, once
    }
    if (!foreground) {
      mount.redirectStandardOutput();
    }
    if (CommandLifetime.appliesToThisProcess()) {
      return CommandLifetime.serve(mount);
    }
    mount.serve();
    return 0;
  }

  private MountProcess start(@Nullable SupervisorLink supervisor, Runnable onServing)
      throws IOException {
    CrashPoint.armed()
        .ifPresent(where -> log.warn("fault injection: this mount will crash at {}", where));
    if (readOnly) {
      options.add("ro");
    }
    MountOptions parsed =
        MountOptions.parse(
            String.join(",", options),
            System.getProperty("user.name").equals("root"),
            HomeDirectory.current());
    MountSourceAddress source = MountSourceAddress.parse(spec);
    boolean isFirst = supervisor == null || !supervisor.hasState();
    LauncherNotifier notifier = new LauncherNotifier(!foreground && isFirst, supervisor, onServing);
    PrometheusMeterRegistry registry = new PrometheusMeterRegistry(PrometheusConfig.DEFAULT);
    WorkerSuccession succession =
        takesOver
            ? WorkerSuccession.takeOver(supervisor, source, directory, parsed, notifier)
            : WorkerSuccession.start(supervisor);
    if (supervisor != null) {
      supervisor.startHeartbeats();
    }
    return MountStartup.start(source, directory, parsed, registry, notifier, succession);
  }

  /**
   * Reports progress and warnings to the launching process. In the foreground, the log does that.
   *
   * @param isAwaited whether a launcher is waiting for the line "mounted"
   * @param supervisor passes them on to {@code curvefs upgrade}
   */
  private record LauncherNotifier(
      boolean isAwaited, @Nullable SupervisorLink supervisor, Runnable onServing)
      implements MountStartup.StartupListener {
    @Override
    public void beforeServing() {
      onServing.run();
    }

    @Override
    public void onProgress() {
      if (isAwaited) {
        System.out.println("mounting");
      }
      if (supervisor != null) {
        supervisor.reportProgress();
      }
    }

    @Override
    public void warning(String line) {
      if (isAwaited) {
        System.err.println("curvefs: warning: " + line);
      }
      if (supervisor != null) {
        supervisor.reportWarning(line);
      }
    }
  }

  /** Waits for the rest of the startup, during which programs can already write. */
  private static void stop(Future<MountProcess> started) {
    try {
      started.get(STARTUP_WAIT_SECONDS, TimeUnit.SECONDS).stop();
    } catch (CancellationException e) {
      // The startup has failed, and has reported that.
    } catch (Exception e) { // the process exits anyway
      log.error("the mount did not shut down cleanly", e);
    }
  }
}
