package io.curvefs.cli.cluster;

import io.curvefs.admin.cluster.BalanceSummary;
import io.curvefs.admin.cluster.ReplicaCopyReport;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.admin.support.TimeFormat;
import io.curvefs.cli.support.MetaServerRequestCommand;
import io.curvefs.cli.terminal.TextTable;
import io.curvefs.client.text.ByteSize;
import io.curvefs.proto.BalanceReply;
import io.curvefs.proto.BalanceRequest;
import io.curvefs.proto.BalanceRequest.Kind;
import io.curvefs.proto.BalanceStep;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.GroupBalance;
import io.curvefs.proto.ServerBalance;
import java.io.IOException;
import java.util.List;
import java.util.Locale;
import java.util.stream.Collectors;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Shows and controls load balancing between metaservers. */
@Command(
    name = "balance",
    description = {
      "Show and control load balancing between metaservers.",
      "Each Raft group has one leader, which serves its requests. The cluster"
          + " rebalances leaders and replicas automatically, a few minutes after a server is"
          + " added or the load changes. To spread the existing files over more servers, 'run'"
          + " also splits groups."
    },
    synopsisSubcommandLabel = "COMMAND",
    subcommands = {
      BalanceCommand.BalanceStatusCommand.class,
      BalancePlanCommand.class,
      BalanceRunCommand.class,
      BalanceCommand.BalanceHistoryCommand.class,
      BalanceCommand.BalancePauseCommand.class,
      BalanceCommand.BalanceResumeCommand.class,
      BalanceCommand.BalanceLeadCommand.class,
      BalanceMoveCommand.class,
      BalanceSplitCommand.class,
      BalanceConfigCommand.class
    })
public final class BalanceCommand {
  private BalanceCommand() {}

  static BalanceReply send(AdminClient client, BalanceRequest.Builder request) throws IOException {
    return client.callCoordinator(CoordinateRequest.newBuilder().setBalance(request)).getBalance();
  }

  private static BalanceReply send(MetaServerRequestCommand command, BalanceRequest.Builder request)
      throws IOException {
    try (AdminClient client = command.connect()) {
      return send(client, request);
    }
  }

  private static String ids(List<Integer> ids) {
    return ids.stream().map(String::valueOf).collect(Collectors.joining(","));
  }

  static String stepKind(BalanceStep step) {
    return switch (step.getKind()) {
      case LEADER -> "lead";
      case MOVE -> "move";
      case ADD -> "add";
      case REMOVE -> "remove";
      case SPLIT -> "split";
      case CREATE -> "create";
      case UNKNOWN, UNRECOGNIZED -> "other"; // from a newer version
    };
  }

  /** Formats a step's source or destination server; empty if it has none. */
  static String server(int id) {
    return id == 0 ? "" : Integer.toString(id);
  }

  static String destination(BalanceStep step) {
    return step.getServersCount() > 0 ? ids(step.getServersList()) : server(step.getTo());
  }

  static String reason(BalanceStep step) {
    return step.getChildrenCount() == 0
        ? step.getReason()
        : intoChildren(step) + (step.getReason().isEmpty() ? "" : ": " + step.getReason());
  }

  private static String intoChildren(BalanceStep step) {
    return step.getChildrenList().stream()
        .map(String::valueOf)
        .collect(Collectors.joining(" and ", "into groups ", ""));
  }

  /** Completes the sentence "the group is ...". */
  static String result(BalanceStep step) {
    return switch (step.getKind()) {
      case LEADER -> "led by server " + step.getTo();
      case MOVE -> "moved from server " + step.getFrom() + " to " + step.getTo();
      case ADD -> "copied to server " + step.getTo();
      case REMOVE -> "removed from server " + step.getFrom();
      case SPLIT -> "split " + intoChildren(step);
      case CREATE -> "created on servers " + destination(step);
      case UNKNOWN, UNRECOGNIZED -> "changed";
    };
  }

  static String inProgress(BalanceStep step) {
    return "group %d is %s %s%s"
        .formatted(
            step.getGroup(),
            step.getKind() == BalanceStep.Kind.LEADER ? "about to be" : "being",
            result(step),
            step.getProblem().isEmpty() ? "" : " (" + step.getProblem() + ")");
  }

  private static JsonObject toJson(BalanceStep step) {
    return new JsonObject()
        .with("step", stepKind(step))
        .with("group", step.getGroup())
        .with("from", step.getFrom())
        .with("to", step.getTo())
        .withIf(step.getChildrenCount() > 0, "children", step.getChildrenList())
        .withIf(step.getServersCount() > 0, "servers", step.getServersList())
        .with("reason", step.getReason())
        .withIf(step.hasBegun(), "begun", TimeFormat.instant(step.getBegun()).toString());
  }

  static List<JsonObject> toJson(List<BalanceStep> steps) {
    return steps.stream().map(BalanceCommand::toJson).toList();
  }

  /** Base class of read-only subcommands that print tables or JSON. */
  abstract static class BalanceViewCommand extends MetaServerRequestCommand {
    @Option(names = "--json", description = "Print JSON.")
    private boolean json;

    /** Returns the value for {@link JsonOutput} to print. */
    abstract Object toJson(BalanceReply reply);

    abstract void print(BalanceReply reply);

    BalanceRequest.Builder request() {
      return BalanceRequest.newBuilder().setMaySplit(true);
    }

    @Override
    public final Integer call() throws IOException {
      BalanceReply reply = send(this, request());
      if (json) {
        JsonOutput.print(toJson(reply));
      } else {
        print(reply);
      }
      return 0;
    }
  }

  @Command(
      name = "status",
      description = "Show the load and size of each group and server, and how even they are.")
  static final class BalanceStatusCommand extends BalanceViewCommand {
    @Override
    void print(BalanceReply reply) {
      TextTable groups =
          new TextTable("GROUP", "LEADER", "SERVERS", "BEHIND", "OPS/S", "INODES", "BYTES");
      for (GroupBalance group : reply.getGroupsList()) {
        groups.row(
            group.getGroup(),
            group.getLeader() == 0 ? "-" : group.getLeader(),
            ids(group.getServersList()),
            ids(group.getBehindList()),
            BalanceSummary.number(group.getOperations()),
            group.getInodes(),
            ByteSize.text(group.getBytes()));
      }
      System.out.println(groups);
      TextTable table =
          new TextTable(
              "SERVER", "GROUPS", "LEADS", "OPS/S", "INODES", "LED INODES", "BYTES", "DISK USED");
      for (ServerBalance server : reply.getServersList()) {
        table.row(
            server.getServer(),
            server.getGroups(),
            server.getLeaders(),
            BalanceSummary.number(server.getOperations()),
            server.getInodes(),
            server.getLedInodes(),
            ByteSize.text(server.getBytes()),
            diskUsed(server));
      }
      System.out.println(table);
      reply.getObstaclesList().forEach(System.out::println);
      System.out.println(new BalanceSummary(reply).text());
      reply.getInProgressList().forEach(step -> System.out.println(inProgress(step)));
      new ReplicaCopyReport(reply.getCopiesList()).lines().forEach(System.out::println);
      if (reply.hasPaused()) {
        System.out.println(
            "paused since "
                + TimeFormat.LOCAL.format(TimeFormat.instant(reply.getPaused()))
                + ": 'curvefs balance resume' restarts automatic balancing");
      }
    }

    private static String diskUsed(ServerBalance server) {
      return server.getDiskBytes() == 0
          ? "-"
          : ByteSize.text(server.getDiskBytes() - server.getDiskFreeBytes())
              + " of "
              + ByteSize.text(server.getDiskBytes());
    }

    @Override
    JsonObject toJson(BalanceReply reply) {
      BalanceSummary summary = new BalanceSummary(reply);
      return new JsonObject()
          // Scripts wait for this, so it must not depend on steps that only a command takes.
          .with("balanced", reply.getSettled() || summary.remainingSteps() == 0)
          .with("spread", summary.operationsSpread())
          .with("inodes_spread", summary.inodesSpread())
          .with("running", reply.getRunning())
          .withIf(
              reply.hasPaused(), "paused_since", TimeFormat.instant(reply.getPaused()).toString())
          .with("under_way", BalanceCommand.toJson(reply.getInProgressList()))
          .with("copies", new ReplicaCopyReport(reply.getCopiesList()).toJson())
          .with("steps_planned", reply.getPlannedCount())
          .with(
              "servers", reply.getServersList().stream().map(BalanceStatusCommand::toJson).toList())
          .with(
              "groups", reply.getGroupsList().stream().map(BalanceStatusCommand::toJson).toList());
    }

    static JsonObject toJson(ServerBalance server) {
      return new JsonObject()
          .with("id", server.getServer())
          .with("groups", server.getGroups())
          .with("leads", server.getLeaders())
          .with("operations_per_second", server.getOperations())
          .with("inodes", server.getInodes())
          .with("led_inodes", server.getLedInodes())
          .with("bytes", server.getBytes())
          .withIf(server.getDiskBytes() != 0, "disk_bytes", server.getDiskBytes())
          .withIf(
              server.getDiskBytes() != 0,
              "disk_used_bytes",
              server.getDiskBytes() - server.getDiskFreeBytes());
    }

    private static JsonObject toJson(GroupBalance group) {
      return new JsonObject()
          .with("id", group.getGroup())
          .withIf(group.getLeader() != 0, "leader", group.getLeader())
          .with("servers", group.getServersList())
          .with("behind", group.getBehindList())
          .with("operations_per_second", group.getOperations())
          .with("inodes", group.getInodes())
          .with("bytes", group.getBytes());
    }
  }

  @Command(
      name = "history",
      description =
          "Show the last 100 balancing steps with time, reason and outcome. The history"
              + " starts at the coordinator's last leader change.")
  static final class BalanceHistoryCommand extends BalanceViewCommand {
    @Override
    List<JsonObject> toJson(BalanceReply reply) {
      return reply.getHistoryList().stream().map(BalanceHistoryCommand::toJson).toList();
    }

    @Override
    void print(BalanceReply reply) {
      TextTable table =
          new TextTable("BEGUN", "STEP", "GROUP", "FROM", "TO", "MS", "OUTCOME", "REASON");
      for (BalanceStep step : reply.getHistoryList()) {
        table.row(
            TimeFormat.LOCAL.format(TimeFormat.instant(step.getBegun())),
            stepKind(step),
            step.getGroup(),
            server(step.getFrom()),
            destination(step),
            step.getMillis(),
            step.getProblem().isEmpty() ? "done" : step.getProblem(),
            reason(step));
      }
      System.out.print(table);
    }

    private static JsonObject toJson(BalanceStep step) {
      return BalanceCommand.toJson(step)
          .with("seconds", step.getMillis() / 1e3)
          .with("done", step.getProblem().isEmpty())
          .withIf(!step.getProblem().isEmpty(), "problem", step.getProblem());
    }
  }

  @Command(name = "pause", description = "Stop automatic balancing until 'resume'.")
  static final class BalancePauseCommand extends MetaServerRequestCommand {
    @Override
    public Integer call() throws IOException {
      send(this, BalanceRequest.newBuilder().setKind(Kind.PAUSE));
      System.out.println("paused until 'curvefs balance resume'");
      return 0;
    }
  }

  @Command(name = "resume", description = "Resume automatic balancing.")
  static final class BalanceResumeCommand extends MetaServerRequestCommand {
    @Override
    public Integer call() throws IOException {
      BalanceReply reply =
          send(this, BalanceRequest.newBuilder().setKind(Kind.RESUME).setMaySplit(true));
      System.out.println("resumed; " + new BalanceSummary(reply).text());
      return 0;
    }
  }

  @Command(
      name = "lead",
      description = {
        "Transfer the leadership of a group to a server. 'status' lists groups and servers.",
        "Automatic balancing may move it again; use 'pause' to prevent that."
      })
  static final class BalanceLeadCommand extends MetaServerRequestCommand {
    @Parameters(
        index = "0",
        paramLabel = "GROUP",
        description = "Raft group ID; 0 is the coordinator.")
    private int group;

    @Option(
        names = "--on",
        required = true,
        paramLabel = "ID",
        description = "ID of the new leader.")
    private int server;

    @Override
    public Integer call() throws IOException {
      if (group < 0 || server < 1) {
        throw new IllegalArgumentException(
            "invalid group or server: group IDs start at 0 and server IDs at 1; 'curvefs"
                + " balance status' lists them");
      }
      try (AdminClient client = connect()) {
        send(
            client,
            BalanceRequest.newBuilder().setKind(Kind.LEAD).setGroup(group).setServer(server));
      }
      System.out.printf(Locale.ROOT, "server %d leads group %d%n", server, group);
      return 0;
    }
  }
}
