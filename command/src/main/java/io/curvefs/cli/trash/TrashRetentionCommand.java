package io.curvefs.cli.trash;

import io.curvefs.admin.support.DurationFormat;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.tree.JobResults;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.proto.ChooseTrashRetention;
import io.curvefs.proto.FindTrashRetention;
import io.curvefs.proto.TrashRetention;
import io.curvefs.proto.TreeRequest;
import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Shows or shortens the trash's retention for a directory. */
@Command(
    name = "retention",
    description = {
      "Show or shorten how long the trash keeps the files of a directory tree.",
      "The directory's owner can set it, without a token. It applies to their own files that they"
          + " delete from then on; in a directory of root, to those of every user. It never exceeds"
          + " the file system's retention. Write-back still keeps the checkpoints that it needs."
    },
    footerHeading = "%nExample:%n",
    footer = "  curvefs trash retention /mnt/train/run1/checkpoints 1h")
final class TrashRetentionCommand implements Callable<Integer> {
  private static final String INHERIT = "inherit";

  @Parameters(index = "0", paramLabel = "DIR", description = "A directory in a mount.")
  private Path directory;

  @Parameters(
      index = "1",
      arity = "0..1",
      paramLabel = "TIME",
      description =
          "Such as 1h; off to keep nothing; or inherit to follow the parent directory. Default:"
              + " change nothing")
  private @Nullable String time;

  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  private TrashRetention found = TrashRetention.getDefaultInstance();

  private static int seconds(String text) {
    try {
      return DurationFormat.secondsOrOff("TIME", text);
    } catch (IllegalArgumentException e) {
      throw new IllegalArgumentException(
          "'%s' is no retention: give a duration such as 1h or 2d, off, or inherit".formatted(text),
          e);
    }
  }

  @Override
  public Integer call() throws IOException {
    TreeRequest.Builder request = TreeRequest.newBuilder();
    if (time == null) {
      request.setFindTrashRetention(FindTrashRetention.getDefaultInstance());
    } else if (time.equalsIgnoreCase(INHERIT)) {
      request.setChooseTrashRetention(ChooseTrashRetention.getDefaultInstance());
    } else {
      request.getChooseTrashRetentionBuilder().setSeconds(seconds(time));
    }
    new JobResults<>(TrashRetention.parser(), result -> found = result)
        .query(directory.toRealPath(), request);
    boolean isShorter =
        found.hasDirectorySeconds() && found.getDirectorySeconds() < found.getFileSystemSeconds();
    int seconds = isShorter ? found.getDirectorySeconds() : found.getFileSystemSeconds();
    String path = FileNameCodec.of(directory);
    long uid = Integer.toUnsignedLong(found.getDirectoryUid());
    if (json) {
      JsonOutput.print(
          new JsonObject()
              .with("path", path)
              .with("trash_seconds", seconds)
              .with("file_system_trash_seconds", found.getFileSystemSeconds())
              .withIf(
                  found.hasDirectorySeconds(),
                  "directory_trash_seconds",
                  found.getDirectorySeconds())
              .withIf(found.hasDirectorySeconds(), "directory_uid", uid)
              .with("inherited", found.getInherited()));
    } else if (isShorter) {
      String files =
          uid == 0
              ? "files that their owners delete"
              : "files that uid %d owns and deletes".formatted(uid);
      System.out.printf(
          "%s keeps %s%s; the file system's retention is %s%n",
          TerminalEscaper.escape(path),
          seconds == 0 ? "no " + files : files + " for " + DurationFormat.text(seconds),
          found.getInherited() ? ", as a directory above it does" : "",
          DurationFormat.text(found.getFileSystemSeconds()));
    } else {
      System.out.printf(
          "%s keeps %s, as the file system does%n",
          TerminalEscaper.escape(path),
          seconds == 0 ? "no deleted files" : "deleted files for " + DurationFormat.text(seconds));
    }
    return 0;
  }
}
