package io.curvefs.cli.cluster;

import io.curvefs.admin.cluster.RebuildPrecondition;
import io.curvefs.admin.cluster.RebuildReportFormatter;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.metaserver.node.DataDirectory;
import io.curvefs.metaserver.rebuild.ClusterRebuild;
import io.curvefs.runtime.time.WallClock;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.Charset;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Rebuilds the Raft groups from a surviving metaserver, after a confirmation. */
@Command(
    name = "rebuild",
    description = {
      "Rebuild the cluster from a surviving metaserver. Use it if a majority has lost its disks, or if the only metaserver reports damaged data.",
      "Stop the survivor, and run this on its host as the user that runs it. The command shows"
          + " what may be lost and asks first. It refuses while another metaserver with data is"
          + " running. See docs/operating/recover.md."
    })
final class ClusterRebuildCommand implements Callable<Integer> {
  private static final int PROGRESS_ROWS = 10_000;

  @Option(
      names = "--data-dir",
      paramLabel = "DIR",
      required = true,
      description = "Data directory of the survivor.")
  private Path dataDirectory;

  @Option(
      names = "--from",
      paramLabel = "DIR",
      description =
          "Copy of the data directory of another stopped survivor; may be repeated. The most"
              + " recent replica of each group is used.")
  private List<Path> from = List.of();

  @Option(names = "--yes", description = "Do not ask for confirmation.")
  private boolean yes;

  @Option(names = "--dry-run", description = "Only show what may be lost.")
  private boolean dryRun;

  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  @Override
  public Integer call() throws IOException {
    requireDistinctDirectories();
    List<DataDirectory> others = new ArrayList<>();
    try (DataDirectory survivor = openOwn(dataDirectory)) {
      for (Path other : from) {
        others.add(openOwn(other));
      }
      RebuildPrecondition.require(survivor);
      rebuild(survivor, others);
    } finally {
      for (DataDirectory other : others) {
        other.close();
      }
    }
    return 0;
  }

  /** The command's own lock on a directory would look like that of a running metaserver. */
  private void requireDistinctDirectories() throws IOException {
    Set<Path> seen = new HashSet<>();
    for (Path directory : Stream.concat(Stream.of(dataDirectory), from.stream()).toList()) {
      if (Files.exists(directory) && !seen.add(directory.toRealPath())) {
        throw new IllegalArgumentException(
            directory
                + " is given twice: --from names the data directories of other survivors, and may be left out");
      }
    }
  }

  /** The server could not read the files that another user creates there. */
  private static DataDirectory openOwn(Path directory) throws IOException {
    Path groups = directory.resolve("groups");
    Path process = Path.of("/proc/self");
    if (Files.exists(groups) && !Files.getOwner(groups).equals(Files.getOwner(process))) {
      String owner = Files.getOwner(groups).getName();
      throw new IOException(
          "%s belongs to user %s: run this command with 'runuser -u %s --'"
              .formatted(directory, owner, owner));
    }
    return DataDirectory.openStopped(directory.toAbsolutePath());
  }

  private void rebuild(DataDirectory survivor, List<DataDirectory> others) throws IOException {
    try (ClusterRebuild rebuild = new ClusterRebuild(survivor, WallClock.SYSTEM)) {
      RebuildReportFormatter report;
      try (ProgressLine line = new ProgressLine()) {
        report =
            new RebuildReportFormatter(
                rebuild.prepare(
                    others,
                    rows -> {
                      if (rows % PROGRESS_ROWS == 0) {
                        line.show("rows checked: " + rows);
                      }
                    }));
      }
      if (!json) {
        System.out.println(report.losses());
      }
      if (!dryRun) {
        if (!yes) {
          confirm(json ? report.losses() + "\n" : "");
        }
        RebuildPrecondition.require(survivor); // a server may have come back meanwhile
        rebuild.commit();
      }
      if (json) {
        JsonOutput.print(report.json().with("dry_run", dryRun));
      } else if (!dryRun) {
        System.out.println(report.nextSteps(survivor.serverId().value()));
      }
    }
  }

  private static void confirm(String preface) throws IOException {
    System.err.print(
        preface
            + "The other metaservers must never run with their old data again."
            + " Type 'rebuild' to confirm: ");
    String answer =
        new BufferedReader(new InputStreamReader(System.in, Charset.defaultCharset())).readLine();
    if (answer == null || !answer.strip().equals("rebuild")) {
      throw new IOException("nothing was changed: not confirmed; in scripts, use --yes");
    }
  }
}
