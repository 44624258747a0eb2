package io.curvefs.cli.writeback;

import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.CheckpointNames;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.error.ErrorCode;
import io.curvefs.proto.DiscardUploads;
import io.curvefs.proto.FindUploads;
import io.curvefs.proto.PendingFile;
import io.curvefs.proto.TreeRequest;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Gives up data whose journal is lost. */
@Command(
    name = "discard",
    description = {
      "Give up the lost data of a file, or of all files below a directory.",
      "Each file is renamed to NAME.lost, and stays unreadable even if its host returns. Its name becomes a"
          + " dangling link, which you can remove.",
      "Needs write permission on each file and its directory, and skips what a mount is still uploading.",
      "For checkpoints, use 'curvefs writeback resume' instead: after a discard, their predecessors are purged."
    })
final class WritebackDiscardCommand implements Callable<Integer> {
  @Parameters(paramLabel = "PATH", description = "Directory or file in a mount.")
  private String path;

  @Option(
      names = "--keep-partial",
      description =
          "Leave each file under its name, and make its uploaded part readable, also after an earlier discard or resume. Programs may read zeros or old data.")
  private boolean keepsNames;

  private long discarded;
  private long refused;

  @Override
  public Integer call() throws IOException {
    WritebackJob job = new WritebackJob(path);
    if (keepsNames || Files.isDirectory(FileNameCodec.path(path))) {
      discard(job);
    } else {
      discardFile(job);
    }
    if (discarded + refused == 0) {
      System.out.println("no lost data was found");
    }
    return refused + job.unreadableDirectories() == 0 ? 0 : 1;
  }

  /** The mount does not know the name of a job's own inode, so this process renames the file. */
  private void discardFile(WritebackJob job) throws IOException {
    List<PendingFile> found = new ArrayList<>();
    job.run(TreeRequest.newBuilder().setFindUploads(FindUploads.getDefaultInstance()), found::add);
    for (PendingFile file : found) {
      Path real = job.realPathOf(file);
      if (!Files.isWritable(real)) {
        refuse(job, file, ErrorCode.EACCES);
      } else if (!file.getLost()) {
        refuse(job, file, ErrorCode.EBUSY);
      } else if ((int) Files.getAttribute(real, "unix:nlink") > 1) {
        refuse(job, file, ErrorCode.EMLINK);
      } else {
        discard(new WritebackJob(FileNameCodec.of(renameToLost(real))));
        leaveDanglingLink(job, real);
      }
    }
  }

  private void refuse(WritebackJob job, PendingFile file, ErrorCode reason) {
    report(job, file.toBuilder().setErrno(reason.code()).build());
  }

  private void discard(WritebackJob job) throws IOException {
    List<PendingFile> files = new ArrayList<>();
    job.run(
        TreeRequest.newBuilder()
            .setDiscardUploads(DiscardUploads.newBuilder().setKeepNames(keepsNames)),
        files::add);
    for (PendingFile file : files) {
      PendingFile.Builder result = file.toBuilder();
      if (!keepsNames && file.getErrno() == 0 && !file.getRemoved()) {
        Path name = job.realPathOf(file);
        if (file.getLostName().isEmpty()) { // a job on a file does not know its name
          result.setLostName(FileNameCodec.byteString(renameToLost(name).getFileName()));
        }
        leaveDanglingLink(job, name);
      }
      report(job, result.build());
    }
  }

  /** Scripts go on to remove the name or to save under it. Both work on such a link; reads fail. */
  private static void leaveDanglingLink(WritebackJob job, Path name) {
    try {
      if (Files.notExists(name, LinkOption.NOFOLLOW_LINKS)) {
        Files.createSymbolicLink(name, unused(name, ".discarded").getFileName());
      }
    } catch (IOException e) {
      job.warn("cannot leave a link in place of a discarded file: " + e.getMessage());
    }
  }

  private static Path renameToLost(Path file) throws IOException {
    return CheckpointNames.isLost(FileNameCodec.of(file))
        ? file
        : Files.move(file, unused(file, ".lost"));
  }

  private static Path unused(Path file, String suffix) {
    String name = FileNameCodec.of(file) + suffix;
    Path free = FileNameCodec.path(name);
    for (int number = 2; Files.exists(free, LinkOption.NOFOLLOW_LINKS); number++) {
      free = FileNameCodec.path(name + "." + number);
    }
    return free;
  }

  private void report(WritebackJob job, PendingFile file) {
    if (file.getErrno() == 0) {
      discarded++;
      job.progress().clear();
      String rest = file.getRemoved() && !keepsNames ? "" : "; " + remainder(file);
      System.out.println(
          TerminalEscaper.escape(
              "%s: discarded the data on %s%s"
                  .formatted(job.labelOf(file), WritebackJob.hostsOf(file), rest)));
    } else if (file.getLost() || file.getPath().isEmpty()) {
      refused++;
      job.warnIfNotDiscarded(file);
    }
  }

  private String remainder(PendingFile file) {
    if (!keepsNames) {
      return FileNameCodec.of(file.getLostName()) + " is unreadable without --keep-partial";
    }
    return file.getCommittedLength() == 0
        ? "the file is now empty, instead of " + ByteSize.text(file.getLength())
        : "the file keeps %d of %d bytes, which may include old data or zeros"
            .formatted(file.getCommittedLength(), file.getLength());
  }
}
