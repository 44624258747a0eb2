package io.curvefs.admin.volume;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.client.file.volume.HostHold;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.GetHeldSpace;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Routing;
import io.curvefs.proto.WriterHold;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/** The volume space that is held for unanswered writes, by host. */
public record HeldSpaceReport(List<HostHold> holds) {
  /** Asks the data groups of the routing's file system. */
  public static HeldSpaceReport of(AdminClient client, Routing routing, Duration timeout)
      throws IOException {
    FileSystem fileSystem = routing.getFileSystem();
    if (!fileSystem.hasVolumeStorage()) {
      return new HeldSpaceReport(List.of());
    }
    ReadRequest.Builder request =
        ReadRequest.newBuilder().setGetHeldSpace(GetHeldSpace.getDefaultInstance());
    List<WriterHold> holds =
        client.readAll(routing, request, timeout).values().stream()
            .flatMap(reply -> reply.getWriterHoldsList().stream())
            .toList();
    return new HeldSpaceReport(HostHold.of(fileSystem.getName(), holds));
  }

  /**
   * Like {@link #of}, for a command that must work while groups are down: it only warns of a file
   * system that does not answer.
   */
  public static HeldSpaceReport ofAvailable(
      AdminClient client, Routing cluster, List<FileSystem> fileSystems) {
    List<HostHold> holds = new ArrayList<>();
    for (FileSystem fileSystem : fileSystems) {
      try {
        holds.addAll(
            of(client, cluster.toBuilder().setFileSystem(fileSystem).build(), Duration.ofSeconds(5))
                .holds);
      } catch (IOException e) {
        System.err.printf(
            "curvefs: the held space of '%s' is unknown: %s%n",
            fileSystem.getName(), e.getMessage());
      }
    }
    return new HeldSpaceReport(holds);
  }

  public void print() {
    holds.forEach(hold -> System.out.println(hold.describe()));
  }

  public List<JsonObject> toJson() {
    return holds.stream()
        .map(
            hold ->
                new JsonObject()
                    .with("file_system", hold.fileSystem())
                    .with("host", hold.host())
                    .with("reachable_bytes", hold.reachableBytes())
                    .with("held_bytes", hold.heldBytes()))
        .toList();
  }
}
