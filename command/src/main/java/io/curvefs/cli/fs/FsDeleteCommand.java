package io.curvefs.cli.fs;

import io.curvefs.admin.fs.ObjectOwnershipClient;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.CommandTimeouts;
import io.curvefs.admin.volume.HeldSpaceReport;
import io.curvefs.admin.volume.VolumeProvisioner;
import io.curvefs.cli.support.FileSystemArgumentCommand;
import io.curvefs.client.file.volume.HostHold;
import io.curvefs.client.process.ProcessExitWaiter;
import io.curvefs.metaserver.store.UnownedBucketMarker;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.DeleteFsRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Routing;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.Charset;
import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Deletes a file system, once its name is confirmed. */
@Command(
    name = "delete",
    description = {
      "Delete a file system and all its files. Its objects are deleted in the background.",
      "Objects that it has released ('curvefs dump --release'), and those of an"
          + " unfinished load, are kept.",
      "Its volumes are discarded and their headers wiped, so the devices can be reused."
    })
final class FsDeleteCommand extends FileSystemArgumentCommand {
  @Option(names = "--yes", description = "Do not ask for confirmation.")
  private boolean yes;

  @Option(
      names = "--keep-objects",
      description =
          "Keep its objects in the bucket, so that 'curvefs load' can use them with a dump.")
  private boolean keepObjects;

  @Override
  public Integer call() throws IOException {
    if (!yes && !name.equals(promptForName())) {
      throw new IOException("not deleted: the name was not confirmed; in scripts, use --yes");
    }
    try (AdminClient client = connect()) {
      Routing routing = client.route(name, CommandTimeouts.SHORT_TIMEOUT);
      FileSystem fileSystem = routing.getFileSystem();
      UnownedBucketMarker parked = UnownedBucketMarker.of(fileSystem);
      if (parked != null || keepObjects) {
        deleteWithoutObjects(client, fileSystem, parked);
        return 0;
      }
      for (HostHold hold :
          HeldSpaceReport.ofAvailable(client, routing, List.of(fileSystem)).holds()) {
        System.err.printf(
            "curvefs: unanswered writes of host %s may still reach the volumes: reboot or fence it"
                + " before you reuse them%n",
            hold.host());
      }
      CoordinateRequest.Builder request =
          CoordinateRequest.newBuilder().setDeleteFs(DeleteFsRequest.newBuilder().setName(name));
      Duration writes =
          Duration.ofMillis(
              client.callCoordinator(request, CommandTimeouts.LONG).getWritesMillis());
      System.out.println(
          "'"
              + name
              + "' is being deleted; 'curvefs fs list' shows it until "
              + (fileSystem.hasVolumeStorage()
                  ? "its metadata is deleted"
                  : "its objects are deleted"));
      if (!writes.isZero()) {
        System.out.println(
            "waiting %d s before wiping its volumes: a lost mount may still write to"
                    .formatted(writes.toSeconds() + 1)
                + " them. If this is interrupted, 'curvefs fs create --force' can still reuse them");
        ProcessExitWaiter.pause(writes.toMillis());
      }
      return VolumeProvisioner.wipe(fileSystem) ? 0 : 1;
    }
  }

  private void deleteWithoutObjects(
      AdminClient client, FileSystem fileSystem, @Nullable UnownedBucketMarker parked)
      throws IOException {
    ObjectOwnershipClient ownership = new ObjectOwnershipClient(client, name);
    UnownedBucketMarker left = parked == null ? ownership.release(fileSystem) : parked;
    ownership.delete(left);
    System.out.printf(
        "'%s' is being deleted; its objects stay in bucket %s, below %s%n",
        name, left.bucket(), ObjectKeys.prefix(fileSystem.getUuid()));
  }

  private @Nullable String promptForName() throws IOException {
    System.err.printf(
        "Everything in '%s' will be lost%s. Type its name to confirm: ",
        name, keepObjects ? " except its objects" : "");
    return new BufferedReader(new InputStreamReader(System.in, Charset.defaultCharset()))
        .readLine();
  }
}
