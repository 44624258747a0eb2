package io.curvefs.cli.doctor;

import io.curvefs.admin.backup.AtomicFileReplacement;
import io.curvefs.admin.support.DurationFormat;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.writeback.LostCheckpointSearch;
import io.curvefs.client.control.MountControlClient;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.runtime.io.LocalFiles;
import io.curvefs.tools.doctor.DoctorPage;
import io.curvefs.tools.doctor.DoctorReport;
import io.curvefs.tools.doctor.MountWatcher;
import io.curvefs.tools.doctor.ReportJson;
import io.curvefs.tools.doctor.ReportText;
import io.curvefs.tools.doctor.Rules;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/**
 * Watches a mount and prints a report. This process never sees the user's command:
 * libexec/doctor-for-command.sh runs both.
 */
@Command(
    name = "doctor",
    customSynopsis = "curvefs doctor [OPTIONS] PATH [-- COMMAND [ARGUMENT...]]",
    description = {
      "Explain whether a job waits for storage, and what to change. Watches the mount for some seconds, or while COMMAND runs. With COMMAND, the report goes to standard error and the exit status is that of COMMAND. See docs/using/doctor.md."
    })
public final class DoctorCommand implements Callable<Integer> {
  private static final int DEFAULT_SECONDS = 10;
  private static final long REPORT_SECONDS_MAX = 40;

  /** A line on this pipe starts the command. Standard input is readable once it has exited. */
  private static final String READY_PIPE = "/proc/self/fd/6";

  @Parameters(
      index = "0",
      paramLabel = "PATH",
      description = "The dataset, or any path in the mount.")
  private Path path;

  @Option(
      names = "--duration",
      paramLabel = "TIME",
      description =
          "How long to watch, such as 30s or 5m; Ctrl-C reports earlier. Default: 10s, or until COMMAND exits")
  private @Nullable String duration;

  @Option(
      names = "--json",
      description =
          "Print the report as JSON on standard output, and the output of COMMAND on standard error.")
  private boolean json;

  @Option(
      names = "--html",
      paramLabel = "FILE",
      description =
          "Also write the report, with charts, as one self-contained page, with mode 600.")
  private @Nullable Path html;

  private final boolean hasCommand = Boolean.getBoolean("curvefs.doctor.command");
  private final CountDownLatch stopped = new CountDownLatch(1);
  private final CountDownLatch reported = new CountDownLatch(1);
  private volatile int exitStatus = 1;

  @Override
  public Integer call() throws IOException, InterruptedException {
    int seconds = seconds();
    MountControlClient mount = MountControlClient.containing(path);
    if (html != null) {
      // Fails now rather than after the job, and keeps an earlier page until then.
      new AtomicFileReplacement(html).close();
    }
    MountWatcher watcher = new MountWatcher(mount, hasCommand);
    Thread hook = new Thread(this::exitAfterReport, "report");
    Runtime.getRuntime().addShutdownHook(hook);
    try {
      if (hasCommand) {
        startCommand();
      } else if (!json) {
        System.err.println(
            "Watching for " + DurationFormat.text(seconds) + "; Ctrl-C reports earlier.");
      }
      watch(watcher, seconds);
      print(watcher.report(FileNameCodec.of(LocalFiles.absolute(path))).withFirst(losses()));
      exitStatus = 0;
      return 0;
    } finally {
      reported.countDown();
      try {
        Runtime.getRuntime().removeShutdownHook(hook);
      } catch (IllegalStateException e) {
        // The hook is running, and ends the process.
      }
    }
  }

  private List<DoctorReport.Finding> losses() {
    try {
      return LostCheckpointSearch.resumeCommands(path).stream().map(Rules::lostFiles).toList();
    } catch (IOException e) {
      return List.of(); // the mount has ended, and the rest of the report still holds
    }
  }

  private int seconds() {
    if (duration == null) {
      return hasCommand ? Integer.MAX_VALUE : DEFAULT_SECONDS;
    }
    return DurationFormat.seconds(
        "--duration", duration.matches("\\d+") ? duration + "s" : duration);
  }

  private void watch(MountWatcher watcher, int seconds) throws InterruptedException {
    long second = TimeUnit.SECONDS.toNanos(1);
    long end = System.nanoTime() + seconds * second;
    boolean isLast;
    do {
      long left = end - System.nanoTime();
      isLast = stopped.await(Math.min(left, second), TimeUnit.NANOSECONDS) || left <= second;
      watcher.sample();
    } while (!isLast);
  }

  private void print(DoctorReport report) throws IOException {
    if (json) {
      JsonOutput.print(ReportJson.of(report));
    } else if (hasCommand) {
      System.err.print("\n" + ReportText.render(report));
    } else {
      System.out.print(ReportText.render(report));
    }
    if (html != null) {
      AtomicFileReplacement.write(html, DoctorPage.render(report));
    }
  }

  private void startCommand() throws IOException {
    Files.writeString(Path.of(READY_PIPE), json ? "json\n" : "text\n");
    Thread thread = new Thread(this::stopAfterCommand, "command-watch");
    thread.setDaemon(true);
    thread.start();
  }

  private void stopAfterCommand() {
    try {
      System.in.read();
    } catch (IOException e) {
      System.err.println("curvefs: cannot wait for the command: " + e.getMessage());
    }
    stopped.countDown();
  }

  /** Runs on SIGINT and SIGTERM. */
  private void exitAfterReport() {
    stopped.countDown();
    try {
      if (reported.await(REPORT_SECONDS_MAX, TimeUnit.SECONDS)) {
        Runtime.getRuntime().halt(exitStatus);
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}
