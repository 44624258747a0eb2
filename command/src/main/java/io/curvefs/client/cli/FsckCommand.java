package io.curvefs.client.cli;

import java.io.IOException;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Proves that each block of the volumes has one owner, or none. */
@Command(
    name = "fsck",
    description = {
      "Check the space on the volumes of a file system: every block that is marked as used belongs to",
      "one file, reservation or quarantine, and every block of a file is marked.",
      "Changes nothing; may run while the file system is in use. Exits with 1 when anything is wrong."
    })
final class FsckCommand extends FileSystemCommand {
  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  @Override
  public Integer call() throws IOException {
    FsckReport report;
    try (AdminClient client = connect()) {
      report = FsckReport.of(client, name);
    }
    List<String> problems = report.problems();
    if (json) {
      Json.print(report.described());
    } else {
      System.out.println(SpaceVerdict.sum(report.raftGroups()));
      report.loans().news().ifPresent(System.out::println);
      problems.forEach(System.out::println);
      System.out.println(
          problems.isEmpty()
              ? "'" + name + "' is sound: every block has one owner or none"
              : "'" + name + "' is NOT sound: problems: " + problems.size());
    }
    return problems.isEmpty() ? 0 : 1;
  }
}
