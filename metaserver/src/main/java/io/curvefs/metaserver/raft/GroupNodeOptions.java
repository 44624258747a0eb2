package io.curvefs.metaserver.raft;

import io.curvefs.id.RaftGroupId;
import io.curvefs.runtime.rpc.RaftPeerAuthenticator;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/**
 * The options of one group's node. JRaft reads two of them anew before each decision, which lets
 * {@link LogRetention} answer. Thread-safe once the node has started.
 */
final class GroupNodeOptions extends AddressedRpcFactory.AddressedNodeOptions {
  private record Replica(LogRetention retention, RaftGroupLogStorage log) {}

  private volatile @Nullable Replica replica;

  GroupNodeOptions(RaftAddresses addresses, RaftPeerAuthenticator guard) {
    super(addresses, guard);
  }

  /**
   * @param logs the directory whose disk limits the log
   */
  void retainLog(RaftGroupId group, JRaftNode node, ReplicaFiles files, Path logs) {
    replica =
        new Replica(
            new LogRetention(
                group,
                files.snapshots()::getLastSnapshotIndex,
                node::nextIndexMin,
                files.log()::bytes,
                logs.toFile()::getUsableSpace),
            files.log());
  }

  @Override
  public int getSnapshotLogIndexMargin() {
    Replica own = replica;
    return own != null && own.retention.postponesSnapshot()
        ? Integer.MAX_VALUE
        : super.getSnapshotLogIndexMargin();
  }

  @Override
  public int getCatchupMargin() {
    Replica own = replica;
    return own == null
        ? super.getCatchupMargin()
        : own.retention.catchUpMargin(own.log.getLastLogIndex());
  }
}
