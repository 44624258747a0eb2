package io.curvefs.cli.cluster;

import io.curvefs.admin.cluster.ReplicaCopyReport;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.admin.support.TimeFormat;
import io.curvefs.cli.support.MetaServerRequestCommand;
import io.curvefs.cli.terminal.TerminalProgressBar;
import io.curvefs.cli.terminal.TextTable;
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
import java.util.function.ToDoubleFunction;
import java.util.stream.Collectors;
import java.util.stream.Stream;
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
      BalanceCommand.BalanceStatusCommand.class,
      BalanceCommand.BalancePlanCommand.class,
      BalanceCommand.BalanceRunCommand.class,
      BalanceCommand.BalanceHistoryCommand.class,
      BalanceCommand.BalancePauseCommand.class,
      BalanceCommand.BalanceResumeCommand.class,
      BalanceCommand.BalanceLeadCommand.class,
      BalanceMoveCommand.class,
      BalanceConfigCommand.class
    })
public final class BalanceCommand {

  /** A ratio to the mean load up to this needs no explanation. */
  private static final double EVEN_MAX = 1.2;

  /** Operations per second that are a small fraction of what one metaserver can serve. */
  private static final double SMALL_OPERATIONS = 100;

  /** Fewer inodes are not worth spreading. */
  private static final int SMALL_INODES = 1000;

  /** A group with more than this share of the operations or inodes holds the load. */
  private static final double DOMINANT_SHARE = 2.0 / 3;

  private BalanceCommand() {}

  private static BalanceReply send(AdminClient client, BalanceRequest.Builder request)
      throws IOException {
    return client
        .callCoordinatorIfSupported(
            CoordinateRequest.newBuilder().setBalance(request), "upgrade them")
        .getBalance();
  }

  private static BalanceReply send(AdminClient client, Kind kind) throws IOException {
    return send(client, BalanceRequest.newBuilder().setKind(kind));
  }

  private static BalanceReply send(MetaServerRequestCommand command, Kind kind) throws IOException {
    try (AdminClient client = command.connect()) {
      return send(client, kind);
    }
  }

  private static String number(double value) {
    return "%.1f".formatted(value);
  }

  private static String stepKind(BalanceStep step) {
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

  private static JsonObject toJson(BalanceStep step) {
    return new JsonObject()
        .with("step", stepKind(step))
        .with("group", step.getGroup())
        .with("from", step.getFrom())
        .with("to", step.getTo())
        .with("reason", step.getReason())
        .withIf(step.hasBegun(), "begun", TimeFormat.instant(step.getBegun()).toString());
  }

  private static List<JsonObject> toJson(List<BalanceStep> steps) {
    return steps.stream().map(BalanceCommand::toJson).toList();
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
    if (reply.getFailedCount() > 0) {
      System.err.println("curvefs: run the command again to retry the failed steps");
    }
  }

  /** Returns the number of steps remaining until the load is balanced. A new group is one step. */
  private static int remainingSteps(BalanceReply reply) {
    return reply.getPlannedCount() + reply.getInProgressCount() + reply.getGroupsPlanned();
  }

  /** Returns a one-line summary of the load balance. */
  static String summary(BalanceReply reply) {
    String busiest =
        "the busiest server leads %.2f times the mean load".formatted(reply.getSpread());
    int groups = reply.getGroupsPlanned();
    if (groups > 0) {
      return "%s; %d new Raft %s yet to start"
          .formatted(busiest, groups, groups == 1 ? "group has" : "groups have");
    }
    int steps = remainingSteps(reply);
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

  /** Names a group that has most of the operations or inodes, which no step can change. */
  static List<String> warnings(BalanceReply reply) {
    return Stream.concat(
            dominantGroup(reply, "operations", GroupBalance::getOperations, SMALL_OPERATIONS),
            dominantGroup(reply, "inodes", group -> (double) group.getInodes(), SMALL_INODES))
        .toList();
  }

  private static Stream<String> dominantGroup(
      BalanceReply reply, String unit, ToDoubleFunction<GroupBalance> load, double small) {
    List<GroupBalance> groups =
        reply.getGroupsList().stream().filter(group -> group.getGroup() != 0).toList();
    double total = groups.stream().mapToDouble(load).sum();
    if (groups.size() < 2 || total < small) {
      return Stream.empty();
    }
    return groups.stream()
        .filter(group -> load.applyAsDouble(group) > DOMINANT_SHARE * total)
        .map(
            group ->
                ("group %d has %.0f%% of the %s, and balancing cannot split a group: copy its"
                        + " files into many new directories")
                    .formatted(group.getGroup(), 100 * load.applyAsDouble(group) / total, unit));
  }

  /** Base class of read-only subcommands that print tables or JSON. */
  abstract static class BalanceViewCommand extends MetaServerRequestCommand {
    @Option(names = "--json", description = "Print JSON.")
    private boolean json;

    /** Returns the value for {@link JsonOutput} to print. */
    abstract Object toJson(BalanceReply reply);

    abstract void print(BalanceReply reply);

    @Override
    public final Integer call() throws IOException {
      BalanceReply reply = send(this, Kind.SHOW);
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
      description = "Show the leader of each group and how evenly the load is spread.")
  static final class BalanceStatusCommand extends BalanceViewCommand {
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
      System.out.println(summary(reply));
      new ReplicaCopyReport(reply.getCopiesList()).lines().forEach(System.out::println);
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
    JsonObject toJson(BalanceReply reply) {
      return new JsonObject()
          .with("balanced", remainingSteps(reply) == 0)
          .with("spread", reply.getSpread())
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

    private static JsonObject toJson(ServerBalance server) {
      return new JsonObject()
          .with("id", server.getServer())
          .with("groups", server.getGroups())
          .with("leads", server.getLeaders())
          .with("operations_per_second", server.getOperations());
    }

    private static JsonObject toJson(GroupBalance group) {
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
  static final class BalancePlanCommand extends BalanceViewCommand {
    @Override
    JsonObject toJson(BalanceReply reply) {
      return new JsonObject()
          .with("steps", BalanceCommand.toJson(reply.getPlannedList()))
          .with("spread", reply.getSpread())
          .with("spread_planned", reply.getSpreadPlanned())
          .with("groups_planned", reply.getGroupsPlanned())
          .with("warnings", warnings(reply))
          .with(
              "servers", reply.getServersList().stream().map(BalancePlanCommand::toJson).toList());
    }

    @Override
    void print(BalanceReply reply) {
      if (reply.getPlannedCount() > 0) {
        TextTable steps = new TextTable("STEP", "GROUP", "FROM", "TO", "REASON");
        for (BalanceStep step : reply.getPlannedList()) {
          steps.row(
              stepKind(step),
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
      warnings(reply).forEach(System.out::println);
      System.out.println(summary(reply));
    }

    private static JsonObject toJson(ServerBalance server) {
      return BalanceStatusCommand.toJson(server)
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
  static final class BalanceRunCommand extends MetaServerRequestCommand {
    private static final long POLL_MILLIS = 200;

    /** Far longer than a step takes. */
    private static final long STUCK_NANOS = TimeUnit.MINUTES.toNanos(2);

    @Option(
        names = "--wait",
        description = "Wait until all steps have finished and new Raft groups are ready.")
    private boolean wait;

    @Override
    public Integer call() throws IOException, InterruptedException {
      try (AdminClient client = connect()) {
        BalanceReply reply = send(client, Kind.RUN);
        int steps = remainingSteps(reply);
        if (!wait || steps == 0) {
          System.out.println(
              steps == 0
                  ? summary(reply)
                  : steps + " steps started: 'curvefs balance status' shows their progress");
          return 0;
        }
        reply = await(client, reply, steps);
        printFailed(reply);
        System.out.println(summary(reply));
        return reply.getFailedCount() == 0 ? 0 : 1;
      }
    }

    private static BalanceReply await(AdminClient client, BalanceReply first, int steps)
        throws IOException, InterruptedException {
      BalanceReply reply = first;
      int least = steps;
      long copiedBytes = 0;
      int leastGroups = first.getGroupsPlanned();
      long progress = System.nanoTime();
      try (TerminalProgressBar bar = TerminalProgressBar.ofSteps("balance", steps)) {
        while (reply.getRunning() || (remainingSteps(reply) > 0 && reply.getFailedCount() == 0)) {
          ReplicaCopyReport copies = new ReplicaCopyReport(reply.getCopiesList());
          if (remainingSteps(reply) < least
              || copies.doneBytes() != copiedBytes
              || reply.getGroupsPlanned() < leastGroups // new groups may add steps
              // The cluster aborts other steps that hang.
              || (reply.getInProgressCount() > 0 && reply.getCopiesCount() == 0)) {
            copiedBytes = copies.doneBytes();
            least = remainingSteps(reply);
            leastGroups = Math.min(leastGroups, reply.getGroupsPlanned());
            progress = System.nanoTime();
          } else if (System.nanoTime() - progress > STUCK_NANOS) {
            throw new IOException(
                remainingSteps(reply)
                    + " steps remain, and none has made progress for two minutes: check the metaservers"
                    + " with 'curvefs cluster'");
          }
          bar.show(
              Math.max(0, steps - remainingSteps(reply)),
              copies.summaryOr(
                  "spread %.2f, %d failed".formatted(reply.getSpread(), reply.getFailedCount())));
          TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
          // A new coordinator leader does not know about the run, so start it again.
          reply = send(client, reply.getRunning() ? Kind.SHOW : Kind.RUN);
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
            server(step.getTo()),
            step.getMillis(),
            step.getProblem().isEmpty() ? "done" : step.getProblem(),
            step.getReason());
      }
      System.out.print(table);
    }

    private static JsonObject toJson(BalanceStep step) {
      return BalanceCommand.toJson(step)
          .with("millis", step.getMillis())
          .with("done", step.getProblem().isEmpty())
          .withIf(!step.getProblem().isEmpty(), "problem", step.getProblem());
    }
  }

  @Command(name = "pause", description = "Stop automatic balancing until 'resume'.")
  static final class BalancePauseCommand extends MetaServerRequestCommand {
    @Override
    public Integer call() throws IOException {
      send(this, Kind.PAUSE);
      System.out.println("paused until 'curvefs balance resume'");
      return 0;
    }
  }

  @Command(name = "resume", description = "Resume automatic balancing.")
  static final class BalanceResumeCommand extends MetaServerRequestCommand {
    @Override
    public Integer call() throws IOException {
      System.out.println("resumed; " + summary(send(this, Kind.RESUME)));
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
