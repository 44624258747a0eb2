package io.curvefs.cli.check;

import io.curvefs.admin.check.FsckReport;
import io.curvefs.admin.check.GroupSpaceCheckResult;
import io.curvefs.admin.check.ObjectIntegrityReport;
import io.curvefs.admin.check.RestoredBlocksCheck;
import io.curvefs.admin.inspect.SessionlessFileSystemReader;
import io.curvefs.admin.sort.SortSpace;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.support.FileSystemArgumentCommand;
import io.curvefs.cli.support.TempDirOption;
import java.io.IOException;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/**
 * Verifies that every object referenced by a file is in the bucket, or that every volume block has
 * at most one owner.
 */
@Command(
    name = "fsck",
    description = {
      "Check a file system for missing data and allocation errors. In a bucket, every"
          + " object that a file references must exist with the right length, and every imported"
          + " object must still be the version that was imported.",
      "On volumes, every allocated block must belong to exactly one file, reservation"
          + " or quarantine, and every block of a file must be allocated. After a restore or rebuild, it also names the files whose blocks may have been overwritten or reused.",
      "The check changes no file and can run while the file system is in use. Exits with"
          + " 1 if it finds a problem."
    })
public final class FsckCommand extends FileSystemArgumentCommand {
  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  @Option(
      names = "--read",
      description =
          "In a bucket, also read every object and verify its checksum, and read the first"
              + " byte of every imported object.")
  private boolean read;

  @Option(
      names = "--accept-reused",
      description =
          "On volumes, make the restored files readable whose blocks may have been overwritten or reused. They can contain newer data, zeros or the data of other files.")
  private boolean acceptReused;

  @Mixin private TempDirOption temporary;

  @Override
  public Integer call() throws IOException {
    SortSpace space = temporary.sortSpace();
    FsckReport report;
    try (AdminClient client = connect()) {
      SessionlessFileSystemReader asked = new SessionlessFileSystemReader(client, name);
      if (!asked.routing().getFileSystem().hasVolumeStorage()) {
        if (acceptReused) {
          throw new IOException(
              "file system '"
                  + name
                  + "' is in a bucket, whose objects are never reused: omit --accept-reused");
        }
        return printReport(ObjectIntegrityReport.of(asked, read, space));
      }
      if (read) {
        throw new IOException(
            "file system '"
                + name
                + "' is on volumes, whose blocks have no checksums: omit --read");
      }
      report = FsckReport.of(client, name);
      if (acceptReused && !report.lostFiles().isEmpty()) {
        new RestoredBlocksCheck(client, asked.routing().getFileSystem()).acceptLost();
        report
            .lostFiles()
            .forEach(
                file ->
                    System.err.println(
                        "curvefs: warning: " + file + " is readable now, but may have other data"));
        report = FsckReport.of(client, name);
      }
    }
    List<String> problems = report.problems();
    if (json) {
      JsonOutput.print(report.toJson());
    } else {
      System.out.println(GroupSpaceCheckResult.summary(report.raftGroups()));
      report.loans().summary().ifPresent(System.out::println);
      problems.forEach(System.out::println);
      System.out.println(
          problems.isEmpty()
              ? "'" + name + "' is consistent: no block has more than one owner"
              : "'" + name + "' is NOT consistent: problems: " + problems.size());
    }
    return problems.isEmpty() ? 0 : 1;
  }

  private int printReport(ObjectIntegrityReport report) {
    if (json) {
      JsonOutput.print(report.toJson());
    } else {
      report.print();
    }
    return report.isConsistent() ? 0 : 1;
  }
}
