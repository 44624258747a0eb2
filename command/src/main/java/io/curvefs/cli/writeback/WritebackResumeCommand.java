package io.curvefs.cli.writeback;

import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.client.control.MountTable;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.proto.KeptEntries;
import io.curvefs.proto.PendingFile;
import io.curvefs.proto.ResumeAfterLoss;
import io.curvefs.proto.ResumeEvent;
import io.curvefs.proto.TreeRequest;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Prepares the checkpoint directory of a job that may have lost a host. */
@Command(
    name = "resume",
    description = {
      "Return a directory to its newest complete checkpoint.",
      "Run it at the start of a job. It waits for pending uploads. If a host was lost with some, it"
          + " moves the incomplete steps to .curvefs-lost, restores what they replaced, and gives up"
          + " the data that was not uploaded. Whatever else you have removed since is put there too.",
      "It changes nothing in a healthy or missing directory. You can interrupt it, repeat it, and"
          + " run it on all ranks at once.",
      "Exit status: 0 if the job can start, 3 if no earlier checkpoint is known to be complete,"
          + " 4 after the timeout, and 1 after an error."
    },
    footerHeading = "%nExample:%n",
    footer = "  curvefs writeback resume /mnt/train/run1/checkpoints")
final class WritebackResumeCommand implements Callable<Integer> {
  @Parameters(
      paramLabel = "DIR",
      description = "Directory in a mount in which one job creates its checkpoints.")
  private String directory;

  @Option(
      names = "--timeout",
      paramLabel = "TIME",
      description = "Give up after this time, such as 90s or 30m. Default: no limit")
  private @Nullable String timeout;

  @Option(
      names = "--allow-empty",
      description = "Move lost steps aside even if the job must then start from the beginning.")
  private boolean allowsEmpty;

  @Option(names = "--dry-run", description = "Print the changes without making them.")
  private boolean isDryRun;

  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  private final List<JsonObject> moved = new ArrayList<>();
  private final List<String> restored = new ArrayList<>();
  private final List<String> irreplaceable = new ArrayList<>();
  private final List<String> truncated = new ArrayList<>();
  private final List<String> held = new ArrayList<>();
  private @Nullable KeptEntries kept;
  private boolean isInDoubt;

  @Override
  public Integer call() throws IOException {
    UploadWait wait = new UploadWait(timeout);
    int status = isNew() ? 0 : resume(wait);
    if (json) {
      JsonOutput.print(
          new JsonObject()
              .with("path", directory)
              .with("ready", status == 0)
              .with("moved", moved)
              .with("restored", restored)
              .with("truncated", truncated)
              .with("held", held)
              .with("dry_run", isDryRun)
              .with("irreplaceable", irreplaceable));
    } else if (status == 0
        && held.isEmpty()
        && moved.isEmpty()
        && restored.isEmpty()
        && truncated.isEmpty()) {
      System.out.println(TerminalEscaper.escape(directory + " has no lost checkpoint"));
    }
    return status;
  }

  /** Whether the job has yet to create the directory. A missing mount must not pass for that. */
  private boolean isNew() throws IOException {
    if (directory.isEmpty()) {
      throw new IOException("DIR is empty: name the directory of the checkpoints");
    }
    Path path = FileNameCodec.path(directory).toAbsolutePath();
    Path existing = path;
    while (Files.notExists(existing, LinkOption.NOFOLLOW_LINKS) && existing.getParent() != null) {
      existing = existing.getParent();
    }
    return !existing.equals(path) && MountTable.containing(existing.toRealPath()).isPresent();
  }

  private int resume(UploadWait wait) throws IOException {
    WritebackJob job = new WritebackJob(directory);
    job.onResumeEvent(event -> report(job, event));
    ResumeAfterLoss.Builder resume = ResumeAfterLoss.newBuilder().setAllowEmpty(allowsEmpty);
    TreeRequest.Builder request =
        isDryRun
            ? TreeRequest.newBuilder().setPreviewResume(resume)
            : TreeRequest.newBuilder().setResumeAfterLoss(resume);
    if (!wait.run(job, request, file -> report(job, file))) {
      job.warn(wait.timeoutMessage());
      return UploadWait.EXIT_TIMEOUT;
    }
    if (!held.isEmpty()) {
      job.warn(
          "the job can start, but the trash keeps all that you remove, and lost logs may stay"
              + " unreadable, until you correct that and resume again, or give these entries up with"
              + " 'curvefs writeback discard'");
    }
    if (isInDoubt) {
      job.warn(
          "cannot resume. Run 'curvefs writeback restore', move the incomplete steps away, and run"
              + " 'curvefs writeback discard'");
      return UploadWait.EXIT_LOST;
    }
    if (!irreplaceable.isEmpty()) {
      new ResumeAdvice(directory, job::pathOf).lines(kept).forEach(job::warn);
      return UploadWait.EXIT_LOST;
    }
    return job.unreadableDirectories() == 0 ? 0 : 1;
  }

  private void report(WritebackJob job, PendingFile file) {
    job.warnIfNotDiscarded(file);
    if (file.getErrno() == 0 && file.getLostName().isEmpty() && !file.getRemoved()) {
      String path = job.pathOf(file.getPath());
      truncated.add(path);
      print(
          job,
          "gave up",
          "give up",
          "the end of %s, after %d bytes".formatted(path, file.getCommittedLength()));
    }
  }

  private void report(WritebackJob job, ResumeEvent event) {
    String path = job.pathOf(event.getPath());
    if (event.hasStillHeld()) {
      held.add(path);
      job.warn(path + " (removed) stays in the trash: " + event.getStillHeld());
    } else if (!event.getReason().isEmpty()) {
      isInDoubt = true;
      job.warn("cannot tell whether the step of " + path + " is complete: " + event.getReason());
    } else if (event.getIrreplaceable()) {
      irreplaceable.add(path);
      kept = event.hasKept() ? event.getKept() : kept;
      job.warn(path + " is from a lost save");
    } else if (event.getRestored()) {
      restored.add(path);
      print(job, "restored", "restore", path);
    } else {
      String target = job.pathOf(event.getMovedTo());
      moved.add(
          new JsonObject()
              .with("path", path)
              .with("to", target)
              .with("removed", event.getRemoved()));
      print(job, "moved", "move", path + (event.getRemoved() ? " (removed) to " : " to ") + target);
    }
  }

  private void print(WritebackJob job, String done, String planned, String object) {
    if (!json) {
      job.progress().clear();
      System.out.println(
          TerminalEscaper.escape((isDryRun ? "would " + planned : done) + " " + object));
    }
  }
}
