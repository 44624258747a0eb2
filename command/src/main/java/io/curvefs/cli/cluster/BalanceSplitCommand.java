package io.curvefs.cli.cluster;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.cli.support.MetaServerRequestCommand;
import io.curvefs.proto.BalanceReply;
import io.curvefs.proto.BalanceRequest;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.GroupSplit;
import io.curvefs.proto.SplitGroupRequest;
import java.io.IOException;
import java.time.Duration;
import java.util.Locale;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

/** Splits one Raft group. */
@Command(
    name = "split",
    description = {
      "Split a Raft group into two, each with about half of its inodes, while clients keep"
          + " working.",
      "The new groups get new IDs and start on the same servers. A split cannot be undone."
          + " 'run' chooses the splits that"
          + " an even load needs."
    })
final class BalanceSplitCommand extends MetaServerRequestCommand {
  private static final Duration TIMEOUT = Duration.ofMinutes(2);

  @Parameters(index = "0", paramLabel = "GROUP", description = "Raft group ID, 1 or more.")
  private int group;

  @Override
  public Integer call() throws IOException {
    if (group < 1) {
      throw new IllegalArgumentException(
          "invalid group: only data groups can be split, and their IDs start at 1; 'curvefs balance"
              + " status' lists them");
    }
    try (AdminClient client = connect()) {
      BalanceReply status =
          BalanceCommand.send(client, BalanceRequest.newBuilder().setGroup(group));
      SplitGroupRequest.Builder request =
          SplitGroupRequest.newBuilder().setGroup(group).addAllMoved(status.getHalfList());
      GroupSplit split =
          client
              .callCoordinator(CoordinateRequest.newBuilder().setSplitGroup(request), TIMEOUT)
              .getSplit();
      System.out.printf(
          Locale.ROOT,
          "group %d is split into groups %d and %d%n",
          group,
          split.getChildren(0),
          split.getChildren(1));
    }
    return 0;
  }
}
