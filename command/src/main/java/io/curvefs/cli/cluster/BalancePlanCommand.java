package io.curvefs.cli.cluster;

import io.curvefs.admin.cluster.BalanceSummary;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.cli.terminal.TextTable;
import io.curvefs.proto.BalanceReply;
import io.curvefs.proto.BalanceRequest;
import io.curvefs.proto.BalanceStep;
import io.curvefs.proto.ServerBalance;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.function.ToDoubleFunction;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Shows the steps of a balancing run and what they gain. */
@Command(
    name = "plan",
    description = "Show the steps that 'run' would take, and each server's share before and after.")
final class BalancePlanCommand extends BalanceCommand.BalanceViewCommand {
  @Option(names = "--no-split", description = "Plan a run that splits no Raft group.")
  private boolean noSplit;

  /** A figure of each server, now and after the steps. */
  private record Measure(
      String name,
      String key,
      ToDoubleFunction<ServerBalance> now,
      ToDoubleFunction<ServerBalance> planned) {}

  private static final List<Measure> MEASURES =
      List.of(
          new Measure(
              "INODES",
              "inodes",
              server -> (double) server.getInodes(),
              server -> (double) plannedInodes(server)),
          new Measure(
              "LED INODES",
              "led_inodes",
              server -> (double) server.getLedInodes(),
              server -> (double) server.getLedInodesPlanned()),
          new Measure(
              "OPS/S",
              "operations",
              ServerBalance::getOperations,
              ServerBalance::getOperationsPlanned));

  @Override
  BalanceRequest.Builder request() {
    return BalanceRequest.newBuilder().setMaySplit(!noSplit).setRemembersPlan(true);
  }

  /** A coordinator before release 0.9 does not forecast the inodes. */
  private static long plannedInodes(ServerBalance server) {
    return server.hasInodesPlanned() ? server.getInodesPlanned() : server.getInodes();
  }

  @Override
  void print(BalanceReply reply) {
    System.out.print(text(reply));
  }

  static String text(BalanceReply reply) {
    List<String> lines = new ArrayList<>();
    if (reply.getPlannedCount() > 0) {
      lines.add(steps(reply).toString());
      lines.add(servers(reply.getServersList()).toString());
      lines.add(gains(reply).toString());
    }
    lines.addAll(reply.getObstaclesList());
    lines.addAll(reply.getWarningsList());
    lines.add(new BalanceSummary(reply).text());
    return String.join("\n", lines) + "\n";
  }

  private static TextTable steps(BalanceReply reply) {
    TextTable steps = new TextTable("STEP", "GROUP", "FROM", "TO", "REASON");
    for (BalanceStep step : reply.getPlannedList()) {
      steps.row(
          BalanceCommand.stepKind(step),
          step.getGroup(),
          BalanceCommand.server(step.getFrom()),
          BalanceCommand.destination(step),
          BalanceCommand.reason(step));
    }
    return steps;
  }

  private static TextTable servers(List<ServerBalance> servers) {
    long total = servers.stream().mapToLong(ServerBalance::getInodes).sum();
    long plannedTotal = servers.stream().mapToLong(BalancePlanCommand::plannedInodes).sum();
    TextTable table = new TextTable("SERVER", "INODES", "SHARE", "LEADS", "LED INODES", "OPS/S");
    for (ServerBalance server : servers) {
      table.row(
          server.getServer(),
          change(server.getInodes(), plannedInodes(server)),
          change(percent(server.getInodes(), total), percent(plannedInodes(server), plannedTotal)),
          change(server.getLeaders(), server.getLeadersPlanned()),
          change(server.getLedInodes(), server.getLedInodesPlanned()),
          change(
              BalanceSummary.number(server.getOperations()),
              BalanceSummary.number(server.getOperationsPlanned())));
    }
    return table;
  }

  private static String change(Object before, Object after) {
    return before + " -> " + after;
  }

  private static String percent(long part, long total) {
    return (total == 0 ? 0 : Math.round(100.0 * (double) part / (double) total)) + "%";
  }

  private static TextTable gains(BalanceReply reply) {
    boolean hasSplits = reply.getWithoutSplitsCount() > 0;
    TextTable table =
        hasSplits
            ? new TextTable("MAX/MEAN", "NOW", "PLANNED", "WITHOUT SPLITS")
            : new TextTable("MAX/MEAN", "NOW", "PLANNED");
    for (Measure measure : MEASURES) {
      List<String> row = new ArrayList<>(List.of(measure.name()));
      row.add(ratio(reply.getServersList(), measure.now()));
      row.add(ratio(reply.getServersList(), measure.planned()));
      if (hasSplits) {
        row.add(ratio(reply.getWithoutSplitsList(), measure.planned()));
      }
      table.row(row);
    }
    return table;
  }

  private static String ratio(List<ServerBalance> servers, ToDoubleFunction<ServerBalance> figure) {
    return String.format(Locale.ROOT, "%.2f", BalanceSummary.spread(servers, figure));
  }

  @Override
  JsonObject toJson(BalanceReply reply) {
    List<ServerBalance> servers = reply.getServersList();
    return new JsonObject()
        .with("steps", BalanceCommand.toJson(reply.getPlannedList()))
        .with("spread", new BalanceSummary(reply).operationsSpread())
        .with("spread_planned", BalanceSummary.spread(servers, ServerBalance::getOperationsPlanned))
        .with("spreads", MEASURES.stream().map(measure -> toJson(reply, measure)).toList())
        .with("groups_planned", reply.getGroupsPlanned())
        .with("obstacles", reply.getObstaclesList())
        .with("warnings", reply.getWarningsList())
        .with("servers", servers.stream().map(BalancePlanCommand::toJson).toList());
  }

  private static JsonObject toJson(BalanceReply reply, Measure measure) {
    return new JsonObject()
        .with("measure", measure.key())
        .with("now", BalanceSummary.spread(reply.getServersList(), measure.now()))
        .with("planned", BalanceSummary.spread(reply.getServersList(), measure.planned()))
        .withIf(
            reply.getWithoutSplitsCount() > 0,
            "without_splits",
            BalanceSummary.spread(reply.getWithoutSplitsList(), measure.planned()));
  }

  private static JsonObject toJson(ServerBalance server) {
    return BalanceCommand.BalanceStatusCommand.toJson(server)
        .with("leads_planned", server.getLeadersPlanned())
        .with("planned_operations_per_second", server.getOperationsPlanned())
        .with("planned_inodes", plannedInodes(server))
        .with("planned_led_inodes", server.getLedInodesPlanned());
  }
}
