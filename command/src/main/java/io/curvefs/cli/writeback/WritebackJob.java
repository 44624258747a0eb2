package io.curvefs.cli.writeback;

import com.google.protobuf.ByteString;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.cli.tree.JobResults;
import io.curvefs.client.control.MountTable;
import io.curvefs.client.control.TreeJobHandle;
import io.curvefs.client.text.CheckpointNames;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.ShellQuoter;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.client.tree.writeback.UploadsJob;
import io.curvefs.error.ErrorCode;
import io.curvefs.proto.PendingFile;
import io.curvefs.proto.RemovedEntry;
import io.curvefs.proto.ResumeEvent;
import io.curvefs.proto.TreeRequest;
import io.curvefs.proto.WritebackMode;
import io.curvefs.proto.WritebackResult;
import io.curvefs.proto.WritebackSetting;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** Runs the job of a {@code writeback} command, and formats what it reports. Not thread-safe. */
final class WritebackJob {
  private static final int RUNS_MAX = 20;

  private final String argument;
  private final Path path;
  private final Path mountPoint;
  private final ProgressLine progress = new ProgressLine();
  private @Nullable WritebackSetting setting;
  private long unreadableDirectories;
  private Consumer<RemovedEntry> removedEntries = entry -> {};
  private Consumer<ResumeEvent> resumeEvents = event -> {};
  private boolean reportsUnreadable = true;

  /** The checkpoint directories of the lost files that the job has reported. */
  private final Set<String> lostRuns = new TreeSet<>();

  WritebackJob(String argument) throws IOException {
    this.argument = argument;
    this.path = WritebackCommand.inMount(argument);
    this.mountPoint = MountTable.containing(path).map(MountTable.MountEntry::point).orElse(path);
  }

  void onResumeEvent(Consumer<ResumeEvent> listener) {
    resumeEvents = listener;
  }

  void ignoreUnreadableDirectories() {
    reportsUnreadable = false;
  }

  void onRemovedEntry(Consumer<RemovedEntry> listener) {
    removedEntries = listener;
  }

  void run(TreeRequest.Builder request, Consumer<PendingFile> files) throws IOException {
    run(request, files, this::showSearch);
  }

  /**
   * Follows the job to its end.
   *
   * @param counts may throw to cancel the job
   */
  void run(
      TreeRequest.Builder request, Consumer<PendingFile> files, Consumer<Map<String, Long>> counts)
      throws IOException {
    unreadableDirectories = 0;
    new JobResults<>(WritebackResult.parser(), result -> receive(result, files), counts)
        .complete(
            TreeJobHandle.start(path, request.setThreads(1).build()), FileNameCodec.path(argument));
  }

  private void receive(WritebackResult result, Consumer<PendingFile> files) {
    if (result.hasSetting()) {
      setting = result.getSetting();
    } else if (result.hasFile()) {
      addIfLost(result.getFile());
      files.accept(result.getFile());
    } else if (result.hasResume()) {
      resumeEvents.accept(result.getResume());
    } else if (result.hasRemoved()) {
      removedEntries.accept(result.getRemoved());
    } else if (result.hasUnreadableDirectory() && reportsUnreadable) {
      unreadableDirectories++;
      warn(
          "cannot read directory "
              + pathOf(result.getUnreadableDirectory())
              + ": permission denied");
    }
  }

  private void showSearch(Map<String, Long> counts) {
    if (counts.containsKey(UploadsJob.FILES_CHECKED)) {
      progress.show("checked " + counts.get(UploadsJob.FILES_CHECKED) + " files");
    }
  }

  ProgressLine progress() {
    return progress;
  }

  void warn(String message) {
    progress.warn(message);
  }

  /** Null for a file. */
  @Nullable WritebackSetting setting() {
    return setting;
  }

  long unreadableDirectories() {
    return unreadableDirectories;
  }

  /** Returns a path of a result as it follows from the command's argument. */
  String pathOf(ByteString relative) {
    return relative.isEmpty()
        ? argument
        : argument + (argument.endsWith("/") ? "" : "/") + FileNameCodec.of(relative);
  }

  /** Returns a file's path for people. */
  String labelOf(PendingFile file) {
    return pathOf(file.getPath()) + (file.getRemoved() ? " (removed)" : "");
  }

  static String hostsOf(PendingFile file) {
    return file.getHostsCount() == 0 ? "an unknown host" : String.join(", ", file.getHostsList());
  }

  /** Whether files that this mount opens in a directory with this setting use write-back. */
  static boolean applies(WritebackSetting setting) {
    return setting.getMode() == WritebackMode.WRITEBACK_ALL
        || (setting.getMode() == WritebackMode.WRITEBACK_OPT_IN && setting.getEnabled());
  }

  /** Says whether write-back applies on this mount, and why if the setting differs. */
  String describe(WritebackSetting setting) {
    String text =
        "write-back is " + (setting.getEnabled() ? "enabled" : "disabled") + " for " + argument;
    if (setting.getEnabled() && !applies(setting)) {
      text +=
          ", but this mount has no journal and will not use it: ask your admin to mount with -o allow_writeback";
    } else if (!setting.getEnabled() && applies(setting)) {
      text += ", but this mount uses it for all files, because it has the option writeback";
    }
    return TerminalEscaper.escape(text);
  }

  Path realPathOf(PendingFile file) {
    return path.resolve(FileNameCodec.path(FileNameCodec.of(file.getPath())));
  }

  private void addIfLost(PendingFile file) {
    if (file.getLost() && !file.getRemoved() && lostRuns.size() < RUNS_MAX) {
      String below = "/" + FileNameCodec.of(mountPoint.relativize(realPathOf(file)));
      lostRuns.add(CheckpointNames.runDirectory(FileNameCodec.of(mountPoint), below));
    }
  }

  List<String> lostRuns() {
    return List.copyOf(lostRuns);
  }

  List<String> resumeCommands() {
    return lostRuns.stream()
        .map(run -> "curvefs writeback resume " + ShellQuoter.quote(run))
        .toList();
  }

  String adviceAfterLoss() {
    return "lost files heal if their host mounts again with its journal. "
        + (lostRuns.isEmpty()
            ? "To give them up, run: curvefs writeback discard " + ShellQuoter.quote(argument)
            : "To return to the last complete checkpoint, run: "
                + String.join(" && ", resumeCommands()));
  }

  void warnIfNotDiscarded(PendingFile file) {
    if (file.getErrno() != 0) {
      warn("cannot discard %s: %s".formatted(labelOf(file), whyNotDiscarded(file)));
    }
  }

  private static String whyNotDiscarded(PendingFile file) {
    if (file.getErrno() == ErrorCode.EBUSY.code()) {
      return hostsOf(file) + " is still uploading it; see 'curvefs writeback wait'";
    }
    if (file.getErrno() == ErrorCode.E2BIG.code()) {
      return "it has had too many writers; remove it, or use 'curvefs writeback discard --keep-partial'";
    }
    return file.getErrno() == ErrorCode.EMLINK.code()
        ? "it has other hard links; remove them, or name a directory that has them all"
        : TreeJobHandle.reason(file.getErrno());
  }
}
