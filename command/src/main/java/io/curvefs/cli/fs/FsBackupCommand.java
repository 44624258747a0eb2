package io.curvefs.cli.fs;

import io.curvefs.admin.fs.BucketBackupClient;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.CommandTimeouts;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.admin.support.TimeFormat;
import io.curvefs.cli.support.FileSystemArgumentCommand;
import io.curvefs.client.text.ByteSize;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.proto.BackUpNowReply;
import io.curvefs.proto.BackUpNowRequest;
import io.curvefs.proto.CompletedBackup;
import io.curvefs.proto.FileSystem;
import java.io.IOException;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Has the metaservers back up one file system to its bucket now. */
@Command(
    name = "backup",
    description = {
      "Back up a file system's metadata to its bucket now, and wait for the result.",
      "This is the backup that --backup-interval takes automatically. It contains no keys or tokens, and 'curvefs recover' reads it. Interrupting this command does not stop it."
    })
final class FsBackupCommand extends FileSystemArgumentCommand {
  @Option(
      names = "--keep-this-state",
      description =
          "Continue from the cluster's state although the bucket has a later history, as after"
              + " 'curvefs restore'. Deletion and backups resume, and that history's files may"
              + " become unreadable.")
  private boolean keepThisState;

  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  @Override
  public Integer call() throws IOException {
    try (AdminClient client = connect()) {
      BackUpNowReply reply =
          BucketBackupClient.backUpNow(
              client,
              BackUpNowRequest.newBuilder().setFileSystem(name).setKeepThisState(keepThisState));
      CompletedBackup backup = reply.getCompleted();
      FileSystem fileSystem = client.route(name, CommandTimeouts.LONG).getFileSystem();
      String url =
          "s3://%s/%s%s/"
              .formatted(
                  fileSystem.getObjectStore().getBucket(),
                  ObjectKeys.backups(fileSystem.getUuid()),
                  backup.getName());
      if (json) {
        JsonOutput.print(
            new JsonObject()
                .with("file_system", name)
                .with("backup", backup.getName())
                .with("url", url)
                .with("time", TimeFormat.instant(backup.getTime()).toString())
                .with("rows", reply.getRows())
                .with("bytes", backup.getBytes())
                .with("seconds", backup.getMillis() / 1000.0));
      } else {
        System.out.printf(
            "backed up '%s' to %s: %d rows, %s%n",
            name, url, reply.getRows(), ByteSize.text(backup.getBytes()));
      }
      return 0;
    }
  }
}
