package io.curvefs.cli.writeback;

import io.curvefs.client.control.MountTable;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.proto.FindOwnLosses;
import io.curvefs.proto.TreeRequest;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/** Finds the caller's lost files for {@code doctor}. Reads no directory unless there are some. */
public final class LostCheckpointSearch {
  private static final String TIMEOUT = "10s";

  private LostCheckpointSearch() {}

  /** Returns the commands that resolve the losses below a path, or else elsewhere in its mount. */
  public static List<String> resumeCommands(Path path) throws IOException {
    List<String> commands = below(path);
    Optional<Path> top = MountTable.containing(path.toRealPath()).map(MountTable.MountEntry::point);
    return commands.isEmpty() && top.isPresent() ? below(top.get()) : commands;
  }

  private static List<String> below(Path path) throws IOException {
    WritebackJob job = new WritebackJob(FileNameCodec.of(path));
    job.ignoreUnreadableDirectories();
    TreeRequest.Builder request =
        TreeRequest.newBuilder().setFindOwnLosses(FindOwnLosses.getDefaultInstance());
    boolean isComplete = new UploadWait(TIMEOUT).run(job, request, file -> {});
    if (!isComplete && job.resumeCommands().isEmpty()) {
      job.warn(
          "the search for lost files timed out: run 'curvefs writeback status' on your checkpoints");
    }
    return job.resumeCommands();
  }
}
