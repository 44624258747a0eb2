package io.curvefs.admin.cluster;

import io.curvefs.metaserver.balance.BalanceThresholds;
import io.curvefs.proto.BalanceReply;
import io.curvefs.proto.BalanceStep;
import io.curvefs.proto.GroupBalance;
import io.curvefs.proto.ServerBalance;
import java.util.Comparator;
import java.util.DoubleSummaryStatistics;
import java.util.List;
import java.util.Locale;
import java.util.function.ToDoubleFunction;

/** Says in one line how even the load is. Every ratio follows from the table of the servers. */
public record BalanceSummary(BalanceReply reply) {
  /** A ratio to the mean load up to this needs no explanation. */
  private static final double EVEN_MAX = 1.25;

  /** Operations per second that are a small fraction of what one metaserver can serve. */
  private static final double SMALL_OPERATIONS = 100;

  private static final long SILENT_MILLIS = BalanceThresholds.DEFAULT.silentAfter().toMillis();

  /** Returns the largest figure as a multiple of the mean, or 1 if all are 0. */
  public static double spread(List<ServerBalance> servers, ToDoubleFunction<ServerBalance> figure) {
    DoubleSummaryStatistics all = servers.stream().mapToDouble(figure).summaryStatistics();
    return all.getAverage() == 0 ? 1 : all.getMax() / all.getAverage();
  }

  public double operationsSpread() {
    return spread(reply.getServersList(), ServerBalance::getOperations);
  }

  public double inodesSpread() {
    return spread(reply.getServersList(), server -> (double) server.getInodes());
  }

  /** Returns the servers that a plan leaves out, because they have stopped sending heartbeats. */
  public List<Integer> silentServers() {
    return reply.getServersList().stream()
        .filter(server -> server.getHeartbeatAgeMillis() >= SILENT_MILLIS)
        .map(ServerBalance::getServer)
        .toList();
  }

  /** Whether a new leader of the coordinator does not know yet which servers are running. */
  public boolean awaitsHeartbeats() {
    return reply.getServersList().stream()
        .anyMatch(
            server ->
                server.getAwaitingHeartbeat() && server.getHeartbeatAgeMillis() < SILENT_MILLIS);
  }

  private int steps() {
    return reply.getPlannedCount() + reply.getInProgressCount();
  }

  /** Returns the new groups that are not ready, and that no planned step stands for. */
  private int startingGroups() {
    long planned =
        reply.getPlannedList().stream()
            .filter(step -> step.getKind() == BalanceStep.Kind.CREATE)
            .count();
    return reply.getGroupsPlanned() - (int) planned;
  }

  /** Returns the number of steps until the load is balanced. A starting group counts as one. */
  public int remainingSteps() {
    return steps() + startingGroups();
  }

  /** Formats a number of operations per second. */
  public static String number(double value) {
    return String.format(Locale.ROOT, "%.1f", value);
  }

  /** Compares the busiest and the fullest server with the mean. */
  public String ratios() {
    String load =
        String.format(
            Locale.ROOT, "the busiest server leads %.2f times the mean load", operationsSpread());
    if (reply.getServersList().stream().anyMatch(server -> server.getInodes() > 0)) {
      load +=
          String.format(
              Locale.ROOT, ", and the fullest has %.2f times the mean inodes", inodesSpread());
    }
    return load;
  }

  public String text() {
    String load = ratios();
    if (steps() > 0) {
      String steps = steps() + (steps() == 1 ? " step" : " steps");
      return reply.getRunning() || reply.getPlannedCount() == 0
          ? load + "; " + steps + " to go"
          : load + "; 'curvefs balance run' would take " + steps;
    }
    if (startingGroups() > 0) {
      return "%s; %d Raft %s not ready for new directories yet"
          .formatted(load, startingGroups(), startingGroups() == 1 ? "group is" : "groups are");
    }
    if (!silentServers().isEmpty()) {
      return "%s; server %d does not respond, so its groups stay as they are: start it, and run 'curvefs balance run'"
          .formatted(load, silentServers().get(0));
    }
    return reply.getObstaclesCount() > 0
        ? "balanced as far as possible without a split: " + load
        : "balanced: " + load + whyUneven();
  }

  /** Explains why no step is planned although the load looks uneven; empty if it is even. */
  private String whyUneven() {
    if (operationsSpread() <= EVEN_MAX) {
      return "";
    }
    DoubleSummaryStatistics servers =
        reply.getServersList().stream()
            .mapToDouble(ServerBalance::getOperations)
            .summaryStatistics();
    if (servers.getMax() < SMALL_OPERATIONS) {
      return "; the load is too small to matter (at most %s ops/s on a server)"
          .formatted(number(servers.getMax()));
    }
    return reply.getGroupsList().stream()
        .filter(group -> group.getOperations() > servers.getAverage())
        .max(Comparator.comparingDouble(GroupBalance::getOperations))
        .map(
            group ->
                "; group %d alone has %s ops/s, and a group has only one leader"
                    .formatted(group.getGroup(), number(group.getOperations())))
        .orElse("; no available move would improve that");
  }
}
