package io.curvefs.metaserver.membership;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.membership.ClusterJoiner.Handshake;
import io.curvefs.metaserver.node.DataDirectory;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.HostPort;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Starts this server's replica of the coordinator once it may vote. An empty disk does not show
 * whether the cluster is new or the disk was replaced, and neither does a server that is down.
 *
 * <p>Invariant: an empty replica starts only if every other founding server has responded that it
 * belongs to no cluster, or the others have committed an entry without it. The server answers
 * requests meanwhile, because the founders of a new cluster wait for each other's responses. Used
 * by one thread at a time.
 */
public final class CoordinatorReplicaStarter {
  private static final Logger log = LoggerFactory.getLogger(CoordinatorReplicaStarter.class);
  private static final int RETRY_MILLIS = 200;
  private static final Duration REMINDER_INTERVAL = Duration.ofMinutes(1);

  private final ClusterJoiner joiner;
  private final DataDirectory directory;
  private final HostedGroups groups;
  private final List<HostPort> founders;

  /** The names with which Raft was started, which it cannot change. */
  private final String raftTag;

  private final HostPort raftName;

  private Handshake handshake;
  private String loggedReason = "";
  private Deadline reminder;
  private boolean hasWaited;

  /**
   * Creates the starter.
   *
   * @param handshake the result of the handshake at startup
   * @param founders the Raft names of the servers in {@code --peers}
   */
  public CoordinatorReplicaStarter(
      ClusterJoiner joiner, Handshake handshake, HostedGroups groups, List<HostPort> founders) {
    this.joiner = joiner;
    this.reminder = Deadline.in(groups.scheduler(), Duration.ZERO);
    this.directory = joiner.directory();
    this.handshake = handshake;
    this.groups = groups;
    this.founders = founders;
    this.raftTag = directory.raftTag();
    this.raftName = directory.raftName();
  }

  /** Starts the replica if that is safe now. Returns false if the server has to wait. */
  public boolean tryStart() throws IOException {
    if (directory.has(RaftGroupId.COORDINATOR) || handshake.provesNewCluster()) {
      groups.ensure(RaftGroupId.COORDINATOR, founders);
      return true;
    }
    if (directory.isJoining()) {
      return true; // it gets a replica only through a move
    }
    if (!handshake.isFormed()) {
      logWait(
          ("no response from %s. Start all servers of --peers, and read their logs: in a new"
                  + " cluster, they wait for a copy of the first server's token. If they already"
                  + " have a cluster, restart this one with their admin token in --token-file")
              .formatted(handshake.unresponsive()));
      return false;
    }
    // The second handshake detects a rebuild that has ended the wait.
    if (!joiner.others().mayRejoin(RaftGroupId.COORDINATOR) || (hasWaited && !refreshHandshake())) {
      return false;
    }
    groups.ensure(RaftGroupId.COORDINATOR, List.of()); // its leader supplies the members
    return true;
  }

  /**
   * Retries until the replica has started or the thread is shut down.
   *
   * @param fatal stops the process
   */
  public void retry(ScheduledExecutorService thread, Runnable onStarted, Consumer<String> fatal) {
    hasWaited = true;
    thread.schedule(
        () -> {
          try {
            if ((handshake.isFormed() || refreshHandshake()) && tryStart()) {
              log.info("the wait for the other metaservers is over");
              onStarted.run();
            } else {
              retry(thread, onStarted, fatal);
            }
          } catch (IOException | RuntimeException e) {
            if (!thread.isShutdown()) {
              fatal.accept(String.valueOf(e.getMessage()));
            }
          }
        },
        RETRY_MILLIS,
        TimeUnit.MILLISECONDS);
  }

  /** Returns false if a response contradicts this server's configuration. */
  private boolean refreshHandshake() throws IOException {
    try {
      handshake = joiner.handshake();
    } catch (IOException e) { // not fatal, because the other server may be the misconfigured one
      logWait(String.valueOf(e.getMessage()));
      return false;
    }
    if (!raftTag.equals(directory.raftTag()) || !raftName.equals(directory.raftName())) {
      throw new IOException(
          "this metaserver has found its cluster, which was rebuilt, or formed at other addresses"
              + " than those in --peers: start it again with the same options to rejoin");
    }
    return true;
  }

  private void logWait(String reason) {
    if (!reason.equals(loggedReason) || reminder.hasPassed()) {
      log.warn(
          "this metaserver has no data, and waits to learn whether the cluster is new: {}", reason);
      loggedReason = reason;
      reminder = Deadline.in(groups.scheduler(), REMINDER_INTERVAL);
    }
  }
}
