package io.curvefs.cli.backup;

import io.curvefs.cli.support.JsonObject;
import io.curvefs.cli.support.JsonOutput;
import io.curvefs.cli.support.TimeFormat;
import io.curvefs.cli.terminal.TerminalProgressBar;
import io.curvefs.metaserver.backup.BackupReader;
import io.curvefs.metaserver.backup.DataDirectoryRestorer;
import java.io.BufferedInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Restores a metaserver's data directory from a backup. */
@Command(
    name = "restore",
    description = {
      "Restore a metaserver's data directory from a backup. The backup is a file"
          + " written by 'curvefs backup'.",
      "For a cluster of three, restore the same file on each host before starting any"
          + " metaserver.",
      "The number and addresses of the servers may differ from before. Run it as the"
          + " user that runs the metaserver."
    })
public final class RestoreCommand implements Callable<Integer> {
  private static final int BUFFER_BYTES = 1 << 20;

  @Parameters(
      index = "0",
      paramLabel = "FILE",
      description = "Backup file written by 'curvefs backup'.")
  private Path file;

  @Option(
      names = "--data-dir",
      paramLabel = "DIR",
      required = true,
      description = "A new or empty directory.")
  private Path dataDirectory;

  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  @Override
  public Integer call() throws IOException {
    Path directory = dataDirectory.toAbsolutePath();
    JsonObject result = new JsonObject();
    long size = Files.size(file);
    try (InputStream in = new BufferedInputStream(Files.newInputStream(file), BUFFER_BYTES);
        TerminalProgressBar bar = TerminalProgressBar.ofBytes("restore", size)) {
      BackupReader backup = new BackupReader(in, file.toString());
      DataDirectoryRestorer.write(
          backup, directory, bytes -> bar.show(bytes, backup.rows() + " rows"));
      result.put("data_dir", directory.toString());
      result.put("cluster", backup.header().getClusterUuid());
      result.put("time", TimeFormat.instant(backup.header().getTime()).toString());
      result.put("rows", backup.rows());
    }
    if (json) {
      JsonOutput.print(result);
    } else {
      System.out.printf(
          """
          %s now contains the metadata of cluster %s as of %s.
          Next: restore the same file for each other metaserver of the cluster, if there are any. Then start them all, each with
            curvefs metaserver --id N --listen HOST:PORT --data-dir %s [--peers ID=HOST:PORT,...]
          """,
          directory, result.get("cluster"), result.get("time"), directory);
    }
    return 0;
  }
}
