package io.curvefs.cli.cluster;

import io.curvefs.admin.cluster.BalanceSummary;
import io.curvefs.admin.cluster.ReplicaCopyReport;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.cli.support.MetaServerRequestCommand;
import io.curvefs.cli.terminal.TerminalProgressBar;
import io.curvefs.proto.BalanceReply;
import io.curvefs.proto.BalanceRequest;
import io.curvefs.proto.BalanceRequest.Kind;
import io.curvefs.proto.BalanceStep;
import java.io.IOException;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Starts a balancing run, and optionally waits for it. */
@Command(
    name = "run",
    description = {
      "Start all steps of 'plan' now, even if balancing is paused.",
      "The steps can include splits of Raft groups, which cannot be undone.",
      "With --wait, exits with 1 if a step failed or a server stopped responding."
    })
final class BalanceRunCommand extends MetaServerRequestCommand {
  private static final long POLL_MILLIS = 200;

  /** Longer than the two minutes after which the cluster itself gives up on a step. */
  private static final Duration STALL_TIMEOUT = Duration.ofMinutes(3);

  @Option(
      names = "--wait",
      description = "Wait until all steps have finished and new Raft groups are ready.")
  private boolean wait;

  @Option(names = "--no-split", description = "Split no Raft group.")
  private boolean noSplit;

  private final Set<String> printedNotes = new HashSet<>();

  /** Changes whenever the run gets anywhere. A step that merely stays in progress does not. */
  record Progress(int remainingSteps, int failedSteps, long copiedBytes) {
    static Progress of(BalanceReply reply) {
      return new Progress(
          new BalanceSummary(reply).remainingSteps(),
          reply.getFailedCount(),
          new ReplicaCopyReport(reply.getCopiesList()).doneBytes());
    }
  }

  @Override
  public Integer call() throws IOException, InterruptedException {
    try (AdminClient client = connect()) {
      BalanceReply reply = send(client, Kind.RUN);
      int steps = new BalanceSummary(reply).remainingSteps();
      if (steps > 0 && !wait) {
        System.out.println(steps + " steps started: 'curvefs balance status' shows their progress");
        return 0;
      }
      List<Integer> silentBefore = new BalanceSummary(reply).silentServers();
      if (steps > 0) {
        reply = await(client, reply, steps);
        printFailed(reply);
      }
      BalanceSummary summary = new BalanceSummary(reply);
      System.out.println(summary.text());
      boolean isComplete =
          reply.getFailedCount() == 0 && silentBefore.containsAll(summary.silentServers());
      return steps == 0 || isComplete ? 0 : 1;
    }
  }

  private BalanceReply send(AdminClient client, Kind kind) throws IOException {
    BalanceReply reply =
        BalanceCommand.send(
            client, BalanceRequest.newBuilder().setKind(kind).setMaySplit(!noSplit));
    reply.getDeviationsList().forEach(this::note);
    reply.getObstaclesList().forEach(this::note);
    return reply;
  }

  private void note(String text) {
    if (printedNotes.add(text)) {
      System.err.println("curvefs: " + text);
    }
  }

  static boolean isOver(BalanceReply reply) {
    return !reply.getRunning()
        && !new BalanceSummary(reply).awaitsHeartbeats()
        && (reply.getRunEnded()
            || reply.getFailedCount() > 0
            || new BalanceSummary(reply).remainingSteps() == 0);
  }

  private BalanceReply await(AdminClient client, BalanceReply first, int steps)
      throws IOException, InterruptedException {
    BalanceReply reply = first;
    Progress last = Progress.of(first);
    long progressAt = System.nanoTime();
    try (TerminalProgressBar bar = TerminalProgressBar.ofSteps("balance", steps)) {
      while (!isOver(reply)) {
        Progress progress = Progress.of(reply);
        // A coordinator before release 0.9 reports no copies, but aborts a move that hangs.
        if (!progress.equals(last) || (!reply.hasSettled() && reply.getInProgressCount() > 0)) {
          last = progress;
          progressAt = System.nanoTime();
        } else if (System.nanoTime() - progressAt > STALL_TIMEOUT.toNanos()) {
          throw new IOException(stalled(reply));
        }
        bar.show(
            Math.max(0, steps - progress.remainingSteps()),
            new ReplicaCopyReport(reply.getCopiesList())
                .summaryOr(reply.getFailedCount() + " failed"));
        TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
        if (!reply.getRunning() && reply.hasSettled()) {
          note("the remaining steps were planned again, because the coordinator has a new leader");
        }
        reply = send(client, reply.getRunning() ? Kind.SHOW : Kind.RUN);
      }
    }
    return reply;
  }

  static String stalled(BalanceReply reply) {
    return "%d steps remain, and none has made progress for %d minutes%s: check the metaservers with 'curvefs cluster'"
        .formatted(
            new BalanceSummary(reply).remainingSteps(),
            STALL_TIMEOUT.toMinutes(),
            reply.getInProgressList().stream()
                .map(step -> "; " + BalanceCommand.inProgress(step))
                .collect(Collectors.joining()));
  }

  private static void printFailed(BalanceReply reply) {
    for (BalanceStep step : reply.getFailedList()) {
      System.err.println(
          "curvefs: group %d is not %s: %s"
              .formatted(step.getGroup(), BalanceCommand.result(step), step.getProblem()));
    }
    if (reply.getFailedCount() > 0) {
      System.err.println("curvefs: run the command again to retry the failed steps");
    }
  }
}
