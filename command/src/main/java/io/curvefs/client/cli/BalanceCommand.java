package io.curvefs.client.cli;

import io.curvefs.client.terminal.LiveBar;
import io.curvefs.client.terminal.TextTable;
import io.curvefs.proto.BalanceReply;
import io.curvefs.proto.BalanceRequest;
import io.curvefs.proto.BalanceRequest.Kind;
import io.curvefs.proto.BalanceStep;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.GroupBalance;
import io.curvefs.proto.ServerBalance;
import java.io.IOException;
import java.util.Comparator;
import java.util.DoubleSummaryStatistics;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.TimeUnit;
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
          + " added or the load changes."
    },
    synopsisSubcommandLabel = "COMMAND",
    subcommands = {
      BalanceCommand.Status.class,
      BalanceCommand.Plan.class,
      BalanceCommand.Run.class,
      BalanceCommand.History.class,
      BalanceCommand.Pause.class,
      BalanceCommand.Resume.class,
      BalanceCommand.Lead.class,
      BalanceMoveCommand.class,
      BalanceConfigCommand.class
    })
final class BalanceCommand {

  /** A ratio to the mean load up to this needs no explanation. */
  private static final double EVEN_MAX = 1.2;

  /** Operations per second that are a small fraction of what one metaserver can serve. */
  private static final double SMALL_OPERATIONS = 100;

  private BalanceCommand() {}

  private static BalanceReply ask(AdminClient client, BalanceRequest.Builder request)
      throws IOException {
    return client
        .askRecent(CoordinateRequest.newBuilder().setBalance(request), "upgrade them")
        .getBalance();
  }

  private static BalanceReply ask(AdminClient client, Kind kind) throws IOException {
    return ask(client, BalanceRequest.newBuilder().setKind(kind));
  }

  private static BalanceReply ask(AdminCommand command, Kind kind) throws IOException {
    try (AdminClient client = command.connect()) {
      return ask(client, kind);
    }
  }

  private static String number(double value) {
    return "%.1f".formatted(value);
  }

  private static String what(BalanceStep step) {
    return switch (step.getKind()) {
      case LEADER -> "lead";
      case MOVE -> "move";
      case ADD -> "add";
      case REMOVE -> "remove";
      case UNKNOWN, UNRECOGNIZED -> "other"; // from a newer version
    };
  }

  /**
   * Formats a step's source or destination server; empty for the missing side of an add or remove.
   */
  private static String server(int id) {
    return id == 0 ? "" : Integer.toString(id);
  }

  private static JsonObject described(BalanceStep step) {
    return new JsonObject()
        .with("step", what(step))
        .with("group", step.getGroup())
        .with("from", step.getFrom())
        .with("to", step.getTo())
        .with("reason", step.getReason())
        .withIf(step.hasBegun(), "begun", TimeFormat.instant(step.getBegun()).toString());
  }

  private static List<JsonObject> described(List<BalanceStep> steps) {
    return steps.stream().map(BalanceCommand::described).toList();
  }

  private static void printFailed(BalanceReply reply) {
    for (BalanceStep step : reply.getFailedList()) {
      String wanted =
          switch (step.getKind()) {
            case LEADER -> "led by server " + step.getTo();
            case MOVE -> "moved from server " + step.getFrom() + " to " + step.getTo();
            case ADD -> "copied to server " + step.getTo();
            case REMOVE -> "removed from server " + step.getFrom();
            case UNKNOWN, UNRECOGNIZED -> "changed";
          };
      System.err.println(
          "curvefs: group %d is not %s: %s".formatted(step.getGroup(), wanted, step.getProblem()));
    }
  }

  /** Returns the number of steps remaining until the load is balanced. */
  private static int left(BalanceReply reply) {
    return reply.getPlannedCount() + reply.getUnderWayCount();
  }

  /** Returns a one-line summary of the load balance. */
  static String verdict(BalanceReply reply) {
    String busiest =
        "the busiest server leads %.2f times the mean load".formatted(reply.getSpread());
    int steps = left(reply);
    return steps == 0
        ? "balanced: " + busiest + whyUneven(reply)
        : "%s, %.2f times after %d more %s"
            .formatted(busiest, reply.getSpreadPlanned(), steps, steps == 1 ? "step" : "steps");
  }

  /** Explains why no step is planned although the load looks uneven; empty if it is even. */
  private static String whyUneven(BalanceReply reply) {
    DoubleSummaryStatistics servers =
        reply.getServersList().stream()
            .mapToDouble(ServerBalance::getOperations)
            .summaryStatistics();
    // The spread counts idle groups as slightly loaded, so it can differ from the OPS/S column.
    if (reply.getSpread() <= EVEN_MAX && servers.getMax() <= EVEN_MAX * servers.getAverage()) {
      return "";
    }
    if (servers.getMax() < SMALL_OPERATIONS) {
      return "; the load is too small to matter (at most %s ops/s on a server)"
          .formatted(number(servers.getMax()));
    }
    return reply.getGroupsList().stream()
        .filter(group -> group.getOperations() > servers.getAverage())
        .max(Comparator.comparingDouble(GroupBalance::getOperations))
        .map(
            group ->
                "; group %d alone has %s ops/s, and one group cannot be split between servers"
                    .formatted(group.getGroup(), number(group.getOperations())))
        .orElse("; no available move would improve that");
  }

  /** Base class of read-only subcommands that print tables or JSON. */
  abstract static class Shown extends AdminCommand {
    @Option(names = "--json", description = "Print JSON.")
    private boolean json;

    /** Returns the value for {@link Json} to print. */
    abstract Object described(BalanceReply reply);

    abstract void print(BalanceReply reply);

    @Override
    public final Integer call() throws IOException {
      BalanceReply reply = ask(this, Kind.SHOW);
      if (json) {
        Json.print(described(reply));
      } else {
        print(reply);
      }
      return 0;
    }
  }

  @Command(
      name = "status",
      description = "Show the leader of each group and how evenly the load is spread.")
  static final class Status extends Shown {
    @Override
    void print(BalanceReply reply) {
      TextTable groups = new TextTable("GROUP", "LEADER", "SERVERS", "BEHIND", "OPS/S");
      for (GroupBalance group : reply.getGroupsList()) {
        groups.row(
            group.getGroup(),
            group.getLeader() == 0 ? "-" : group.getLeader(),
            ids(group.getServersList()),
            ids(group.getBehindList()),
            number(group.getOperations()));
      }
      System.out.println(groups);
      TextTable table = new TextTable("SERVER", "GROUPS", "LEADS", "OPS/S");
      for (ServerBalance server : reply.getServersList()) {
        table.row(
            server.getServer(),
            server.getGroups(),
            server.getLeaders(),
            number(server.getOperations()));
      }
      System.out.println(table);
      System.out.println(verdict(reply));
      if (reply.hasPaused()) {
        System.out.println(
            "paused since "
                + TimeFormat.LOCAL.format(TimeFormat.instant(reply.getPaused()))
                + ": 'curvefs balance resume' restarts automatic balancing");
      }
    }

    private static String ids(List<Integer> servers) {
      return servers.stream().map(String::valueOf).collect(Collectors.joining(","));
    }

    @Override
    JsonObject described(BalanceReply reply) {
      return new JsonObject()
          .with("balanced", left(reply) == 0)
          .with("spread", reply.getSpread())
          .with("running", reply.getRunning())
          .withIf(
              reply.hasPaused(), "paused_since", TimeFormat.instant(reply.getPaused()).toString())
          .with("under_way", BalanceCommand.described(reply.getUnderWayList()))
          .with("steps_planned", reply.getPlannedCount())
          .with("servers", reply.getServersList().stream().map(Status::described).toList())
          .with("groups", reply.getGroupsList().stream().map(Status::described).toList());
    }

    private static JsonObject described(ServerBalance server) {
      return new JsonObject()
          .with("id", server.getServer())
          .with("groups", server.getGroups())
          .with("leads", server.getLeaders())
          .with("operations_per_second", server.getOperations());
    }

    private static JsonObject described(GroupBalance group) {
      return new JsonObject()
          .with("id", group.getGroup())
          .withIf(group.getLeader() != 0, "leader", group.getLeader())
          .with("servers", group.getServersList())
          .with("behind", group.getBehindList())
          .with("operations_per_second", group.getOperations());
    }
  }

  @Command(
      name = "plan",
      description = "Show the steps that 'run' would take and the resulting load.")
  static final class Plan extends Shown {
    @Override
    JsonObject described(BalanceReply reply) {
      return new JsonObject()
          .with("steps", BalanceCommand.described(reply.getPlannedList()))
          .with("spread", reply.getSpread())
          .with("spread_planned", reply.getSpreadPlanned())
          .with("servers", reply.getServersList().stream().map(Plan::described).toList());
    }

    @Override
    void print(BalanceReply reply) {
      if (reply.getPlannedCount() > 0) {
        TextTable steps = new TextTable("STEP", "GROUP", "FROM", "TO", "REASON");
        for (BalanceStep step : reply.getPlannedList()) {
          steps.row(
              what(step),
              step.getGroup(),
              server(step.getFrom()),
              server(step.getTo()),
              step.getReason());
        }
        System.out.println(steps);
        TextTable table = new TextTable("SERVER", "LEADS", "OPS/S", "THEN LEADS", "THEN OPS/S");
        for (ServerBalance server : reply.getServersList()) {
          table.row(
              server.getServer(),
              server.getLeaders(),
              number(server.getOperations()),
              server.getLeadersPlanned(),
              number(server.getOperationsPlanned()));
        }
        System.out.println(table);
      }
      System.out.println(verdict(reply));
    }

    private static JsonObject described(ServerBalance server) {
      return Status.described(server)
          .with("leads_planned", server.getLeadersPlanned())
          .with("operations_per_second_planned", server.getOperationsPlanned());
    }
  }

  @Command(
      name = "run",
      description = {
        "Start all steps of 'plan' now, even if balancing is paused.",
        "With --wait, exits with 1 if a step failed."
      })
  static final class Run extends AdminCommand {
    private static final long LOOK_MILLIS = 200;

    /** Far longer than a step takes. */
    private static final long STUCK_NANOS = TimeUnit.MINUTES.toNanos(2);

    @Option(names = "--wait", description = "Wait until all steps have finished.")
    private boolean wait;

    @Override
    public Integer call() throws IOException, InterruptedException {
      try (AdminClient client = connect()) {
        BalanceReply reply = ask(client, Kind.RUN);
        int steps = left(reply);
        if (!wait || steps == 0) {
          System.out.println(
              steps == 0
                  ? verdict(reply)
                  : steps + " steps started: 'curvefs balance status' shows their progress");
          return 0;
        }
        reply = await(client, reply, steps);
        printFailed(reply);
        System.out.println(verdict(reply));
        return reply.getFailedCount() == 0 ? 0 : 1;
      }
    }

    private static BalanceReply await(AdminClient client, BalanceReply first, int steps)
        throws IOException, InterruptedException {
      BalanceReply reply = first;
      int least = steps;
      long progress = System.nanoTime();
      try (LiveBar bar = LiveBar.ofSteps("balance", steps)) {
        while (reply.getRunning() || (left(reply) > 0 && reply.getFailedCount() == 0)) {
          if (left(reply) < least
              || reply.getUnderWayCount() > 0) { // the cluster aborts steps that hang
            least = left(reply);
            progress = System.nanoTime();
          } else if (System.nanoTime() - progress > STUCK_NANOS) {
            throw new IOException(
                left(reply)
                    + " steps remain, and none has finished for two minutes: check the metaservers"
                    + " with 'curvefs cluster'");
          }
          bar.show(
              Math.max(0, steps - left(reply)),
              "spread %.2f, %d failed".formatted(reply.getSpread(), reply.getFailedCount()));
          TimeUnit.MILLISECONDS.sleep(LOOK_MILLIS);
          // A new coordinator leader does not know about the run, so start it again.
          reply = ask(client, reply.getRunning() ? Kind.SHOW : Kind.RUN);
        }
      }
      return reply;
    }
  }

  @Command(
      name = "history",
      description =
          "Show the last 100 balancing steps with time, reason and outcome. The history"
              + " starts at the coordinator's last leader change.")
  static final class History extends Shown {
    @Override
    List<JsonObject> described(BalanceReply reply) {
      return reply.getHistoryList().stream().map(History::described).toList();
    }

    @Override
    void print(BalanceReply reply) {
      TextTable table =
          new TextTable("BEGUN", "STEP", "GROUP", "FROM", "TO", "MS", "OUTCOME", "REASON");
      for (BalanceStep step : reply.getHistoryList()) {
        table.row(
            TimeFormat.LOCAL.format(TimeFormat.instant(step.getBegun())),
            what(step),
            step.getGroup(),
            server(step.getFrom()),
            server(step.getTo()),
            step.getMillis(),
            step.getProblem().isEmpty() ? "done" : step.getProblem(),
            step.getReason());
      }
      System.out.print(table);
    }

    private static JsonObject described(BalanceStep step) {
      return BalanceCommand.described(step)
          .with("millis", step.getMillis())
          .with("done", step.getProblem().isEmpty())
          .withIf(!step.getProblem().isEmpty(), "problem", step.getProblem());
    }
  }

  @Command(name = "pause", description = "Stop automatic balancing until 'resume'.")
  static final class Pause extends AdminCommand {
    @Override
    public Integer call() throws IOException {
      ask(this, Kind.PAUSE);
      System.out.println("paused until 'curvefs balance resume'");
      return 0;
    }
  }

  @Command(name = "resume", description = "Resume automatic balancing.")
  static final class Resume extends AdminCommand {
    @Override
    public Integer call() throws IOException {
      System.out.println("resumed; " + verdict(ask(this, Kind.RESUME)));
      return 0;
    }
  }

  @Command(
      name = "lead",
      description = {
        "Transfer the leadership of a group to a server. 'status' lists groups and servers.",
        "Automatic balancing may move it again; use 'pause' to prevent that."
      })
  static final class Lead extends AdminCommand {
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
        ask(
            client,
            BalanceRequest.newBuilder().setKind(Kind.LEAD).setGroup(group).setServer(server));
      }
      System.out.printf(Locale.ROOT, "server %d leads group %d%n", server, group);
      return 0;
    }
  }
}
