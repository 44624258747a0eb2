package io.curvefs.tools.status;

import static java.util.stream.Collectors.joining;

import io.curvefs.admin.cluster.ReportedClusterStatus;
import io.curvefs.admin.cluster.ServerOverview;
import io.curvefs.client.text.ByteSize;
import io.curvefs.proto.GroupBalance;
import java.util.List;
import java.util.Locale;
import java.util.function.Function;
import java.util.function.ToDoubleFunction;

/**
 * Draws the replicas of the Raft groups, with a row for each server and a column for each group.
 * Bars below the columns compare the groups' sizes and loads.
 */
final class GroupMap {
  /** With more groups, only the tooltips have room for the figures. */
  private static final int LABELLED_GROUPS_MAX = 10;

  private GroupMap() {}

  /** Returns the map, or nothing if the coordinator has not reported the groups. */
  static String render(ReportedClusterStatus cluster) {
    List<GroupBalance> groups = cluster.balance().getGroupsList();
    if (groups.isEmpty()) {
      return "";
    }
    StringBuilder rows = new StringBuilder();
    rows.append(row("Group", groups, group -> Integer.toString(group.getGroup())));
    for (ServerOverview server : ServerOverview.allOf(cluster)) {
      rows.append(row("Server " + server.id(), groups, group -> replica(server, group)));
    }
    rows.append(bars("Inodes", groups, group -> (double) group.getInodes()));
    rows.append(bars("Ops/s", groups, GroupBalance::getOperations));
    return """
        <p class="legend"><span class="key leader">leader</span> <span class="key follower">follower</span>
        <span class="key behind">catching up</span> <span class="key bad">down</span>
        <span class="note">Group 0 is the coordinator.</span></p>
        <div class="table"><table class="map%s">%s</table></div>
        """
        .formatted(groups.size() > LABELLED_GROUPS_MAX ? "" : " labelled", rows);
  }

  private static String row(
      String heading, List<GroupBalance> groups, Function<GroupBalance, String> cell) {
    return groups.stream()
        .map(group -> "<td title=\"%s\">%s</td>".formatted(tooltip(group), cell.apply(group)))
        .collect(joining("", "<tr><th>" + heading + "</th>", "</tr>\n"));
  }

  private static String tooltip(GroupBalance group) {
    return String.format(
        Locale.ROOT,
        "group %d: %,d inodes, %s, %,.0f ops/s",
        group.getGroup(),
        group.getInodes(),
        ByteSize.text(group.getBytes()),
        group.getOperations());
  }

  private static String replica(ServerOverview server, GroupBalance group) {
    if (!group.getServersList().contains(server.id())) {
      return "";
    } else if (!server.isResponding()) {
      return "<span class=\"replica bad\">×</span>";
    } else if (server.leads().contains(group.getGroup())) {
      return "<span class=\"replica leader\">L</span>";
    }
    return "<span class=\"replica %s\"></span>"
        .formatted(group.getBehindList().contains(server.id()) ? "behind" : "follower");
  }

  private static String bars(
      String heading, List<GroupBalance> groups, ToDoubleFunction<GroupBalance> figure) {
    double max = Math.max(1, groups.stream().mapToDouble(figure).max().orElseThrow());
    return row(
        heading,
        groups,
        group ->
            "<span class=\"column\"><span style=\"height: %d%%\"></span></span>%s"
                .formatted(
                    Math.round(100 * figure.applyAsDouble(group) / max),
                    groups.size() > LABELLED_GROUPS_MAX
                        ? ""
                        : StatusSection.Cell.count(figure.applyAsDouble(group)).text()));
  }
}
