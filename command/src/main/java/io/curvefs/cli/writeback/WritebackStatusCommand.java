package io.curvefs.cli.writeback;

import com.google.protobuf.ByteString;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.terminal.TextTable;
import io.curvefs.client.text.ByteSize;
import io.curvefs.posix.UsageByOwner;
import io.curvefs.proto.FindUploads;
import io.curvefs.proto.PendingFile;
import io.curvefs.proto.TreeRequest;
import io.curvefs.proto.WritebackSetting;
import java.io.IOException;
import java.util.Comparator;
import java.util.List;
import java.util.NavigableSet;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Lists the files whose data is only in write-back journals. */
@Command(
    name = "status",
    description = {
      "List the files that are not uploaded yet, and their hosts.",
      "Covers all hosts, and says whether this mount uses write-back for the directory. A file is"
          + " lost while no mount has the journal with its data.",
      "Lists at most 10,000 files, the lost ones first. Exits with status 1 if a directory is unreadable."
    })
final class WritebackStatusCommand implements Callable<Integer> {
  private static final int LISTED_MAX = 10_000;

  @Parameters(paramLabel = "PATH", description = "Directory or file in a mount.")
  private String path;

  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  private final NavigableSet<PendingFile> listed =
      new TreeSet<>(
          Comparator.comparing((PendingFile file) -> !file.getLost())
              .thenComparing(PendingFile::getPath, ByteString.unsignedLexicographicalComparator())
              .thenComparing(PendingFile::getRemoved));
  private final Set<String> hosts = new TreeSet<>();
  private long files;
  private long bytes;
  private long lost;

  @Override
  public Integer call() throws IOException {
    WritebackJob job = new WritebackJob(path);
    job.run(TreeRequest.newBuilder().setFindUploads(FindUploads.getDefaultInstance()), this::add);
    if (json) {
      printJson(job);
    } else {
      printText(job);
    }
    return job.unreadableDirectories() == 0 ? 0 : 1;
  }

  private void add(PendingFile file) {
    files++;
    bytes = UsageByOwner.saturatedAdd(bytes, file.getLength());
    lost += file.getLost() ? 1 : 0;
    hosts.addAll(file.getHostsList());
    listed.add(file);
    if (listed.size() > LISTED_MAX) {
      listed.pollLast();
    }
  }

  /** A file can be overwritten in place, so this is an upper bound. */
  private static long uploadedBytes(PendingFile file) {
    return Math.min(file.getCommittedBytes(), file.getLength());
  }

  private void printText(WritebackJob job) {
    WritebackSetting setting = job.setting();
    if (setting != null) {
      System.out.println(job.describe(setting));
    }
    if (files == 0) {
      System.out.println("no uploads are pending");
      return;
    }
    TextTable table = new TextTable("STATE", "SIZE", "IN BUCKET", "HOST", "PATH");
    for (PendingFile file : listed) {
      table.row(
          file.getLost() ? "lost" : "uploading",
          ByteSize.text(file.getLength()),
          ByteSize.text(uploadedBytes(file)),
          WritebackJob.hostsOf(file),
          job.labelOf(file));
    }
    System.out.print(table);
    System.out.printf(
        "%d files (%s) on %d hosts are not uploaded; %d of them are lost%n",
        files, ByteSize.text(bytes), hosts.size(), lost);
    if (lost > 0) {
      job.warn(job.adviceAfterLoss());
    }
  }

  private void printJson(WritebackJob job) {
    JsonObject status = new JsonObject().with("path", path);
    WritebackSetting setting = job.setting();
    if (setting != null) {
      status.with("enabled", setting.getEnabled()).with("applies", WritebackJob.applies(setting));
    }
    List<JsonObject> pending =
        listed.stream()
            .map(
                file ->
                    new JsonObject()
                        .with("path", job.pathOf(file.getPath()))
                        .with("bytes", file.getLength())
                        .with("committed_bytes", uploadedBytes(file))
                        .with("hosts", file.getHostsList())
                        .with("lost", file.getLost())
                        .with("removed", file.getRemoved()))
            .toList();
    JsonOutput.print(
        status
            .with("files", files)
            .with("bytes", bytes)
            .with("files_lost", lost)
            .with("hosts", List.copyOf(hosts))
            .with("pending", pending)
            .with("resume_directories", job.lostRuns())
            .with("complete", job.unreadableDirectories() == 0));
  }
}
