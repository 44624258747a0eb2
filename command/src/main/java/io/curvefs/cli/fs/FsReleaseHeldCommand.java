package io.curvefs.cli.fs;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.CommandTimeouts;
import io.curvefs.cli.support.FileSystemArgumentCommand;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.HoldChange;
import io.curvefs.proto.ObjectHold;
import io.curvefs.proto.ObjectHolds;
import io.curvefs.slice.HoldStates;
import java.io.IOException;
import java.util.Optional;
import picocli.CommandLine.Command;

/** Releases the holds of a file system's complete backups. */
@Command(
    name = "release-held",
    description = {
      "Free the space of deleted data that is kept for the newest backup.",
      "Files that are deleted or overwritten after that backup can no longer be restored from it."
          + " A new backup frees the same space without this risk.",
      "After a rebuild that has lost metadata, the command instead accepts that loss, so that space is freed again."
    })
final class FsReleaseHeldCommand extends FileSystemArgumentCommand {
  @Override
  public Integer call() throws IOException {
    try (AdminClient client = connect()) {
      FileSystem fileSystem = client.route(name, CommandTimeouts.SHORT_TIMEOUT).getFileSystem();
      ObjectHolds holds = fileSystem.getHolds();
      Optional<ObjectHold> salvage = HoldStates.salvage(holds);
      if (salvage.isPresent()) {
        HoldChange.Builder cancel =
            HoldChange.newBuilder()
                .setFileSystem(fileSystem.getId())
                .setCancel(salvage.get().getId());
        client.callCoordinator(
            CoordinateRequest.newBuilder().setChangeHolds(cancel), AdminClient.DEFAULT_TIMEOUT);
        System.out.println(
            "the loss of metadata is accepted, and '" + name + "' frees space again");
        return 0;
      }
      if (HoldStates.heldUntil(holds).isEmpty()) {
        System.out.println("no complete backup holds objects of '" + name + "'");
      } else {
        HoldChange.Builder release =
            HoldChange.newBuilder()
                .setFileSystem(fileSystem.getId())
                .setReleaseUpTo(holds.getGeneration());
        client.callCoordinator(
            CoordinateRequest.newBuilder().setChangeHolds(release), AdminClient.DEFAULT_TIMEOUT);
        System.out.println(
            "the held objects of '"
                + name
                + "' are being deleted; take a new backup, because the existing ones are no longer fully readable");
      }
      if (HoldStates.suspendsCollection(holds)) {
        System.out.println(
            "a backup or snapshot is in progress; newly deleted data stays until it ends");
      }
      return 0;
    }
  }
}
