package io.curvefs.cli.writeback;

import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.error.ErrorCode;
import io.curvefs.proto.DiscardUploads;
import io.curvefs.proto.PendingFile;
import io.curvefs.proto.TreeRequest;
import java.io.IOException;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

/** Gives up data whose journal is lost. */
@Command(
    name = "discard",
    description = {
      "Give up the lost data of a file, or of all files below a directory.",
      "Each file becomes readable again, with only what had reached the bucket. This is final: the"
          + " data is not uploaded even if its host returns.",
      "Needs write permission on each file, and leaves alone what a mount is still uploading.",
      "Run 'curvefs writeback restore' first: afterwards, the files that it would restore are purged."
    })
final class WritebackDiscardCommand implements Callable<Integer> {
  @Parameters(paramLabel = "PATH", description = "Directory or file in a mount.")
  private String path;

  private long discarded;
  private long refused;

  @Override
  public Integer call() throws IOException {
    WritebackJob job = new WritebackJob(path);
    job.run(
        TreeRequest.newBuilder().setDiscardUploads(DiscardUploads.getDefaultInstance()),
        file -> report(job, file));
    if (discarded + refused == 0) {
      System.out.println("no lost data was found");
    }
    return refused + job.unreadableDirectories() == 0 ? 0 : 1;
  }

  private void report(WritebackJob job, PendingFile file) {
    String name = job.labelOf(file);
    String hosts = WritebackJob.hostsOf(file);
    if (file.getErrno() == 0) {
      discarded++;
      job.progress().clear();
      System.out.println(
          TerminalEscaper.escape(
              "%s: discarded the data on %s; %s".formatted(name, hosts, remainder(file))));
    } else if (file.getLost() || file.getPath().isEmpty()) {
      refused++;
      job.warn(
          file.getErrno() == ErrorCode.EACCES.code()
              ? "cannot discard %s: permission denied".formatted(name)
              : "cannot discard %s: %s is still uploading it; see 'curvefs writeback wait'"
                  .formatted(name, hosts));
    }
  }

  private static String remainder(PendingFile file) {
    return file.getCommittedLength() == 0
        ? "the file is now empty, instead of " + ByteSize.text(file.getLength())
        : "the file keeps %d of %d bytes, which may include old data or zeros"
            .formatted(file.getCommittedLength(), file.getLength());
  }
}
