package io.curvefs.cli.cluster;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.cli.support.MetaServerRequestCommand;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.MoveReplicaRequest;
import io.curvefs.proto.ReplicaMove;
import java.io.IOException;
import java.util.concurrent.TimeUnit;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Moves a Raft group's replica to another server. */
@Command(
    name = "move",
    description = {
      "Move a group's replica to another server while clients keep working.",
      "The old replica is removed only after the new one has a full copy. If the move"
          + " fails, the replica stays where it is.",
      "With --wait, exits with 1 if the move failed."
    })
final class BalanceMoveCommand extends MetaServerRequestCommand {
  private static final long POLL_MILLIS = 200;

  /**
   * Longer than the cluster's own timeout for a move, which does not apply while the group has no
   * leader.
   */
  private static final long STUCK_NANOS = TimeUnit.MINUTES.toNanos(3);

  @Parameters(
      index = "0",
      paramLabel = "GROUP",
      description = "Raft group ID; 0 is the coordinator.")
  private int group;

  @Option(names = "--from", required = true, paramLabel = "ID", description = "Source server.")
  private int from;

  @Option(names = "--to", required = true, paramLabel = "ID", description = "Destination server.")
  private int to;

  @Option(names = "--wait", description = "Wait until the move has finished.")
  private boolean wait;

  @Override
  public Integer call() throws IOException, InterruptedException {
    if (group < 0 || from < 1 || to < 1) {
      throw new IllegalArgumentException(
          "invalid group or server: group IDs start at 0 and server IDs at 1; 'curvefs"
              + " cluster' lists the servers");
    }
    try (AdminClient client = connect()) {
      MoveReplicaRequest.Builder request =
          MoveReplicaRequest.newBuilder().setGroup(group).setFrom(from).setTo(to);
      ReplicaMove move = send(client, request);
      if (wait) {
        move = await(client, request.setEpoch(move.getEpoch()), move);
      }
      String what = "the replica of group " + group;
      return switch (move.getState()) {
        case RUNNING -> {
          System.out.printf(
              "%s is moving from server %d to %d; repeat the command with --wait to wait for it%n",
              what, from, to);
          yield 0;
        }
        case DONE -> {
          System.out.printf("%s is on server %d%n", what, to);
          yield 0;
        }
        case ROLLED_BACK ->
            throw new IOException(what + " stays on server " + from + ": " + move.getProblem());
        case UNKNOWN, UNRECOGNIZED ->
            throw new IOException("a later move of group " + group + " has started since this one");
      };
    }
  }

  private static ReplicaMove send(AdminClient client, MoveReplicaRequest.Builder request)
      throws IOException {
    return client.callCoordinator(CoordinateRequest.newBuilder().setMoveReplica(request)).getMove();
  }

  private static ReplicaMove await(
      AdminClient client, MoveReplicaRequest.Builder request, ReplicaMove first)
      throws IOException, InterruptedException {
    ReplicaMove move = first;
    long lastHealthyAt = System.nanoTime();
    while (move.getState() == ReplicaMove.State.RUNNING) {
      if (move.getProblem().isEmpty()) {
        lastHealthyAt = System.nanoTime();
      } else if (System.nanoTime() - lastHealthyAt > STUCK_NANOS) {
        throw new IOException(
            "the move is stalled: " + move.getProblem() + "; the cluster keeps retrying");
      }
      TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
      move = send(client, request);
    }
    return move;
  }
}
