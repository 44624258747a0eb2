package io.curvefs.cli.cluster;

import io.curvefs.admin.cluster.ClusterStatusFormatter;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.support.MetaServerRequestCommand;
import io.curvefs.proto.BalanceLimits;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.Routing;
import io.curvefs.slice.FormatHold;
import java.io.IOException;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Shows the cluster's format version, and sets or lifts its {@link FormatHold}. */
@Command(
    name = "format-version",
    description = {
      "Show the format version, or hold it back during an upgrade.",
      "A release can raise the format version once all metaservers run it, after which the"
          + " previous release cannot open the metadata. To keep a downgrade possible, set a hold"
          + " before you restart the metaservers."
    })
final class ClusterFormatCommand extends MetaServerRequestCommand {
  @Option(
      names = "--hold",
      paramLabel = "VERSION",
      description =
          "Do not raise the format version above this one. Features that need a later one stay off.")
  private @Nullable Integer hold;

  @Option(names = "--release", description = "Lift the hold. The version may then rise at once.")
  private boolean release;

  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  @Override
  public Integer call() throws IOException {
    if (hold != null && release) {
      throw new IllegalArgumentException("--hold and --release exclude each other: give only one");
    }
    try (AdminClient client = connect()) {
      BalanceLimits.Builder wanted = BalanceLimits.newBuilder();
      if (hold != null) {
        // A coordinator of the previous release would accept a lower hold.
        FormatHold.requireValid(hold, routing(client).getFormatVersion());
        wanted.setFormatHold(hold);
      } else if (release) {
        wanted.setFormatHold(0);
      }
      CoordinateRequest.Builder request = CoordinateRequest.newBuilder().setBalanceLimits(wanted);
      int limit = client.callCoordinator(request).getBalanceLimits().getFormatHold();
      Routing routing = routing(client);
      FormatHold format = new FormatHold(routing.getFormatVersion(), limit);
      if (json) {
        JsonOutput.print(ClusterStatusFormatter.toJson(format));
      } else {
        System.out.println(ClusterStatusFormatter.line(format));
      }
    }
    return 0;
  }

  private static Routing routing(AdminClient client) throws IOException {
    return client.route("", AdminClient.DEFAULT_TIMEOUT);
  }
}
