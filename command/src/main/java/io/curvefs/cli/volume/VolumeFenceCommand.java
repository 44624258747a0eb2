package io.curvefs.cli.volume;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.volume.HeldSpaceReport;
import io.curvefs.admin.volume.VolumeProvisioner;
import io.curvefs.cli.support.FileSystemArgumentCommand;
import io.curvefs.client.file.volume.HeldSpaceClient;
import io.curvefs.client.file.volume.HostHold;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.text.ByteSize;
import java.io.IOException;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

/** Releases the space that is held for the unanswered writes of hosts. */
@Command(
    name = "fence",
    description = {
      "Declare that no earlier write of a host can reach the volumes any more, and release the"
          + " space that is held for it.",
      "This command stops no writes itself. First power the host off, or end whatever queues"
          + " its writes, such as curve-nbd and nebd-server, or a gateway. Otherwise a late write"
          + " can corrupt other files."
    })
final class VolumeFenceCommand extends FileSystemArgumentCommand {
  @Parameters(
      index = "1..*",
      arity = "1..*",
      paramLabel = "HOST",
      description = "A host, as 'curvefs volume usage' names it.")
  private List<String> hosts;

  @Override
  public Integer call() throws IOException {
    try (AdminClient client = connect()) {
      VolumeProvisioner.require(
          client.route(name, AdminClient.DEFAULT_TIMEOUT).getFileSystem(),
          "objects are never overwritten, so no host needs fencing");
    }
    try (MetaClient meta = connect(name, "curvefs volume fence")) {
      HeldSpaceClient held = new HeldSpaceClient(meta);
      for (String host : hosts) {
        List<HostHold> released = held.fence(host);
        if (released.isEmpty()) {
          System.out.printf(
              "no space is held for host %s; if it has just failed, run this again when"
                  + " 'curvefs clients' no longer lists it%n",
              host);
        }
        for (HostHold hold : released) {
          System.out.printf(
              "host %s is fenced: %s of held space is released%n",
              hold.host(), ByteSize.text(hold.heldBytes()));
        }
      }
      new HeldSpaceReport(held.list()).print();
    }
    return 0;
  }
}
