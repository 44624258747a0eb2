package io.curvefs.cli.writeback;

import com.google.errorprone.annotations.FormatMethod;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.client.control.MountTable;
import io.curvefs.client.control.TreeJobHandle;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.ShellQuoter;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.proto.PendingFile;
import io.curvefs.proto.RemovedEntry;
import io.curvefs.proto.RemovedEntry.Outcome;
import io.curvefs.proto.RestoreAfterLoss;
import io.curvefs.proto.TreeRequest;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Brings back the predecessors of lost files. */
@Command(
    name = "restore",
    description = {
      "Bring back what lost files replaced, and leave the rest to you.",
      "Unlike 'curvefs writeback resume', it leaves lost steps in place, where they become readable if their host mounts again.",
      "Restores what you have removed or replaced below the directory, on any host, since its lost"
          + " files were written: the newest version of each name that has no lost file. A lost file"
          + " or directory that has the name now is renamed to NAME.lost.",
      "Skips *.lock, *.pid, *-unfinished, SQLite's journals and the files in .git: use 'curvefs trash restore' for those.",
      "Works even if the trash is off. Exits with status 1 if something could not be restored or read."
    },
    footerHeading = "%nExample:%n",
    footer = "  curvefs writeback restore /mnt/train/run1/checkpoints")
final class WritebackRestoreCommand implements Callable<Integer> {
  private static final int LOST_LINES_MAX = 20;

  @Parameters(
      paramLabel = "DIR",
      description = "Directory in a mount that has all the checkpoints of a job.")
  private String directory;

  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  private final List<RemovedEntry> entries = new ArrayList<>();
  private final List<PendingFile> lost = new ArrayList<>();
  private long uploading;

  @Override
  public Integer call() throws IOException {
    WritebackJob job = new WritebackJob(directory);
    job.onRemovedEntry(entry -> report(job, entry));
    job.run(
        TreeRequest.newBuilder().setRestoreAfterLoss(RestoreAfterLoss.getDefaultInstance()),
        file -> {
          if (file.getLost()) {
            lost.add(file);
          } else {
            uploading++;
          }
        });
    if (json) {
      printJson(job);
    } else if (lost.isEmpty()) {
      printNoLoss();
    } else {
      printLoss(job);
    }
    return has(Outcome.FAILED) || job.unreadableDirectories() > 0 ? 1 : 0;
  }

  private boolean has(Outcome outcome) {
    return entries.stream().anyMatch(entry -> entry.getOutcome() == outcome);
  }

  @FormatMethod
  private static void print(String format, Object... values) {
    System.out.println(TerminalEscaper.escape(format.formatted(values)));
  }

  private void report(WritebackJob job, RemovedEntry entry) {
    entries.add(entry);
    String path = job.pathOf(entry.getPath());
    if (entry.getOutcome() == Outcome.FAILED) {
      job.warn("cannot restore %s: %s".formatted(path, TreeJobHandle.reason(entry.getErrno())));
    } else if (!json) {
      job.progress().clear();
      print("%s", describe(path, entry));
    }
  }

  private static String describe(String path, RemovedEntry entry) {
    if (entry.getOutcome() == Outcome.LOST) {
      return "skipped a removed " + path + ": it has lost data itself";
    }
    if (entry.getOutcome() == Outcome.NAME_IN_USE) {
      return "skipped an earlier " + path + ": the current one is not lost";
    }
    if (entry.getOutcome() == Outcome.TRANSIENT) {
      return "skipped a removed "
          + path
          + ": it looks like a lock, a marker, a journal or a file of Git";
    }
    return "restored "
        + path
        + (entry.getLostName().isEmpty()
            ? ""
            : "; the lost one is now " + FileNameCodec.of(entry.getLostName()))
        + (entry.getUploading() ? "; a host is still uploading it, and reads wait for that" : "");
  }

  private void printNoLoss() {
    print("no lost files were found below %s, so nothing was restored", directory);
    if (uploading > 0) {
      print(
          "%d files are not uploaded yet, and are lost only once their mount's session has expired;"
              + " 'curvefs writeback wait %s' waits for either",
          uploading, ShellQuoter.quote(directory));
    }
  }

  private void printLoss(WritebackJob job) throws IOException {
    for (PendingFile file : lost.subList(0, Math.min(lost.size(), LOST_LINES_MAX))) {
      print("lost on %s: %s", WritebackJob.hostsOf(file), job.labelOf(file));
    }
    if (lost.size() > LOST_LINES_MAX) {
      print(
          "%d more files are lost: 'curvefs writeback status' lists them",
          lost.size() - LOST_LINES_MAX);
    }
    String quoted = ShellQuoter.quote(directory);
    if (!has(Outcome.RESTORED)) {
      Path parent = WritebackCommand.inMount(directory).resolve("..").normalize();
      if (MountTable.containing(parent).isPresent()) {
        print(
            "if %s is a single checkpoint, run 'curvefs writeback restore %s'",
            directory, ShellQuoter.quote(FileNameCodec.of(parent)));
      }
      print(
          "nothing was restored; 'curvefs trash list %s' shows all that you have removed", quoted);
    }
    if (entries.stream()
        .anyMatch(entry -> !entry.getDirectory() && !entry.getLostName().isEmpty())) {
      print(
          "only lost files were replaced: if a checkpoint has several files, check that they are from the same step");
    }
    print("%s", job.adviceAfterLoss());
  }

  private void printJson(WritebackJob job) {
    List<JsonObject> removed =
        entries.stream()
            .map(
                entry ->
                    new JsonObject()
                        .with("path", job.pathOf(entry.getPath()))
                        .with("outcome", entry.getOutcome().name().toLowerCase(Locale.ROOT))
                        .with("uploading", entry.getUploading())
                        .withIf(
                            !entry.getLostName().isEmpty(),
                            "lost_name",
                            FileNameCodec.of(entry.getLostName())))
            .toList();
    List<JsonObject> files =
        lost.stream()
            .map(
                file ->
                    new JsonObject()
                        .with("path", job.pathOf(file.getPath()))
                        .with("hosts", file.getHostsList())
                        .with("removed", file.getRemoved()))
            .toList();
    JsonOutput.print(
        new JsonObject()
            .with("path", directory)
            .with("entries", removed)
            .with("lost_files", files));
  }
}
