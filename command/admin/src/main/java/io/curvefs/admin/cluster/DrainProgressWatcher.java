package io.curvefs.admin.cluster;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.cli.terminal.TerminalProgressBar;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.DrainServerReply;
import io.curvefs.proto.DrainServerRequest;
import java.io.IOException;
import java.util.concurrent.TimeUnit;

/** Asks the cluster to drain a metaserver, and shows the progress. */
public record DrainProgressWatcher(AdminClient client, int id) {
  private static final long POLL_MILLIS = 500;

  /** The cluster aborts a replica copy that stalls for two minutes, and restarts it later. */
  private static final long STUCK_NANOS = TimeUnit.MINUTES.toNanos(10);

  /** Time without progress after which a new obstacle is printed; shorter waits are normal. */
  private static final long NEW_PROBLEM_NANOS = TimeUnit.SECONDS.toNanos(3);

  private static final long REMINDER_NANOS = TimeUnit.MINUTES.toNanos(1);

  public void cancel() throws IOException {
    send(DrainServerRequest.newBuilder().setKeep(true));
  }

  /**
   * Drains the server, and returns once it has been removed from the cluster.
   *
   * @param isLost the server has failed for good; the request is rejected if it still responds
   */
  public void drain(boolean isLost) throws IOException, InterruptedException {
    DrainServerRequest.Builder request = DrainServerRequest.newBuilder().setLost(isLost);
    DrainServerReply reply = send(request);
    int replicas = reply.getReplicas();
    int least = replicas;
    long copiedBytes = 0;
    long progress = System.nanoTime();
    String reported = "";
    long reportedAt = progress;
    try (TerminalProgressBar bar =
        TerminalProgressBar.ofSteps("server " + id, Math.max(1, replicas))) {
      while (!reply.getRemoved()) {
        ReplicaCopyReport copies = new ReplicaCopyReport(reply.getCopiesList());
        if (reply.getReplicas() < least || copies.doneBytes() != copiedBytes) {
          least = Math.min(least, reply.getReplicas());
          copiedBytes = copies.doneBytes();
          progress = System.nanoTime();
        } else if (System.nanoTime() - progress > STUCK_NANOS) {
          throw new IOException(
              "metaserver "
                  + id
                  + " still has "
                  + reply.getReplicas()
                  + " replicas, and nothing has been copied for ten minutes"
                  + (reply.getProblem().isEmpty() ? "" : ": " + reply.getProblem())
                  + "; the cluster keeps retrying, see 'curvefs balance history'");
        }
        long now = System.nanoTime();
        String waiting = waitingMessage(reply);
        boolean isNews = !reply.getProblem().isEmpty() && !waiting.equals(reported);
        if ((isNews && now - Math.max(progress, reportedAt) > NEW_PROBLEM_NANOS)
            || now - reportedAt > REMINDER_NANOS) {
          System.err.println((bar.isShown() ? "\n" : "") + waiting);
          reported = waiting;
          reportedAt = now;
        }
        bar.show(
            Math.max(0, replicas - reply.getReplicas()),
            reply.getProblem().isEmpty() ? copies.summaryOr("replicas moved") : reply.getProblem());
        TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
        reply = send(request);
      }
    }
  }

  private String waitingMessage(DrainServerReply reply) {
    return "curvefs: waiting for metaserver %d to drain (replicas left: %d): %s"
        .formatted(
            id,
            reply.getReplicas(),
            reply.getProblem().isEmpty()
                ? new ReplicaCopyReport(reply.getCopiesList())
                    .summaryOr("replicas are being copied; see 'curvefs balance status'")
                : reply.getProblem());
  }

  private DrainServerReply send(DrainServerRequest.Builder request) throws IOException {
    return client
        .callCoordinator(CoordinateRequest.newBuilder().setDrainServer(request.setId(id)))
        .getDrain();
  }
}
