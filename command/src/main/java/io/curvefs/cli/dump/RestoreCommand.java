package io.curvefs.cli.dump;

import io.curvefs.admin.dump.BackupFileCheck;
import io.curvefs.admin.dump.BackupFileCheck.CheckedFileSystem;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.admin.support.TimeFormat;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.cli.terminal.TerminalProgressBar;
import io.curvefs.metaserver.backup.BackupReader;
import io.curvefs.metaserver.backup.DataDirectoryRestorer;
import java.io.BufferedInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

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
      description = "A new or empty directory. Required, except with --dry-run.")
  private @Nullable Path dataDirectory;

  @Option(
      names = "--dry-run",
      description =
          "Check the file, its objects and its imported files; change nothing. The exit status is 1 if anything cannot be read.")
  private boolean dryRun;

  @Spec private CommandSpec spec;

  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  @Override
  public Integer call() throws IOException {
    if (dryRun) {
      return check() ? 0 : 1;
    }
    if (dataDirectory == null) {
      throw new ParameterException(spec.commandLine(), "Missing required option: '--data-dir=DIR'");
    }
    restore(dataDirectory.toAbsolutePath());
    return 0;
  }

  /** Returns whether all files of the backup can be read. */
  private boolean check() throws IOException {
    if (dataDirectory != null) {
      DataDirectoryRestorer.requireEmpty(dataDirectory.toAbsolutePath());
    }
    long size = Files.size(file);
    BackupReader backup;
    List<CheckedFileSystem> fileSystems;
    try (InputStream in = new BufferedInputStream(Files.newInputStream(file), BUFFER_BYTES);
        ProgressLine progress = new ProgressLine()) {
      backup = new BackupReader(in, file.toString());
      fileSystems =
          BackupFileCheck.run(
              backup,
              bytes -> progress.showTask("reading MiB", bytes >> 20, size >> 20),
              progress::clear);
    }
    JsonObject result = describe(new JsonObject(), backup);
    boolean isReadable = fileSystems.stream().allMatch(CheckedFileSystem::isReadable);
    if (json) {
      JsonOutput.print(
          result
              .with("readable", isReadable)
              .with("file_systems", fileSystems.stream().map(CheckedFileSystem::toJson).toList())
              .with("dry_run", true));
    } else {
      System.out.printf(
          "%s is intact, and has the metadata of cluster %s as of %s%n",
          file, result.get("cluster"), result.get("time"));
      fileSystems.forEach(CheckedFileSystem::print);
    }
    return isReadable;
  }

  private static JsonObject describe(JsonObject result, BackupReader backup) {
    return result
        .with("cluster", backup.header().getClusterUuid())
        .with("time", TimeFormat.instant(backup.header().getTime()).toString())
        .with("rows", backup.rows());
  }

  private void restore(Path directory) throws IOException {
    JsonObject result;
    long unuploaded;
    long size = Files.size(file);
    try (InputStream in = new BufferedInputStream(Files.newInputStream(file), BUFFER_BYTES);
        TerminalProgressBar bar = TerminalProgressBar.ofBytes("restore", size)) {
      BackupReader backup = new BackupReader(in, file.toString());
      unuploaded =
          DataDirectoryRestorer.write(
              backup, directory, bytes -> bar.show(bytes, backup.rows() + " rows"));
      result = describe(new JsonObject().with("data_dir", directory.toString()), backup);
    }
    if (json) {
      JsonOutput.print(result.with("unuploaded_files", unuploaded));
    } else {
      System.out.printf(
          """
          %s now contains the metadata of cluster %s as of %s.
          Next: restore the same file for each other metaserver of the cluster, if there are any. Then start them all, each with
            curvefs metaserver --id N --listen HOST:PORT --data-dir %s [--peers ID=HOST:PORT,...]
          The tokens and the cluster key are those of that time, so repeat any later revocation or rotation.
          """,
          directory, result.get("cluster"), result.get("time"), directory);
      if (unuploaded > 0) {
        System.out.printf(
            "%d files were not uploaded yet from write-back journals, and may be unreadable: 'curvefs fsck' will list them, and 'curvefs writeback resume DIR' brings back what they replaced.%n",
            unuploaded);
      }
    }
  }
}
