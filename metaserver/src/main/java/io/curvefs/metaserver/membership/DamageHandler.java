package io.curvefs.metaserver.membership;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.integrity.ReplicaHealth;
import io.curvefs.metaserver.integrity.WatchedReplica;
import io.curvefs.metaserver.node.DataDirectory;
import io.curvefs.metaserver.raft.RaftGroupReplica;
import io.curvefs.metaserver.raft.StoppedReplicas;
import io.curvefs.metaserver.store.DamagedDataException;
import io.curvefs.metaserver.store.RowStoreClosedException;
import java.io.IOException;
import java.util.concurrent.Executor;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Acts on damage in this server's replicas: stops them, and resumes those that only could not be
 * read for a while. {@link LocalReplicaReconciler} replaces the others. Thread-safe.
 *
 * @param thread handles reports one at a time, because the thread that finds damage holds locks
 * @param fatal stops the process
 */
public record DamageHandler(
    HostedGroups groups, DataDirectory directory, Executor thread, Consumer<String> fatal)
    implements ReplicaHealth.DamageListener {
  private static final Logger log = LoggerFactory.getLogger(DamageHandler.class);

  /** The pause between calls of {@link #runRound}. */
  public static final int ROUND_SECONDS = 3;

  @Override
  public void onDamage(WatchedReplica replica, String problem) {
    thread.execute(() -> exitOnFailure(() -> groups.onDamage(replica, problem)));
  }

  @Override
  public void onStoppedByDamage(WatchedReplica replica, String problem) {
    thread.execute(() -> exitOnFailure(() -> groups.onStoppedByDamage(replica, problem)));
  }

  /** Verifies the unreadable replicas again. It needs a thread of its own, as that takes long. */
  public void runRound() {
    for (RaftGroupId group : groups.damaged().groups()) {
      groups.stopIfOthersHaveCopy(group); // the last copy may have gained members
      if (groups.damaged().isUnreadable(group)) {
        exitOnFailure(() -> verify(group));
      }
    }
  }

  private void verify(RaftGroupId group) throws IOException {
    RaftGroupReplica<?> running = groups.raft(group);
    try {
      if (running == null) {
        StoppedReplicas.verify(directory.group(group));
      } else {
        running.verifyFiles(bytes -> {});
      }
    } catch (DamagedDataException e) {
      groups.damaged().onStillDamaged(group, String.valueOf(e.getMessage()));
      return;
    } catch (IOException | RowStoreClosedException e) {
      log.debug("cannot verify the replica of group {} yet", group, e);
      return;
    }
    groups.resume(group);
  }

  private interface Action {
    void run() throws IOException;
  }

  private void exitOnFailure(Action action) {
    try {
      action.run();
    } catch (IOException e) {
      fatal.accept(String.valueOf(e.getMessage()));
    }
  }
}
