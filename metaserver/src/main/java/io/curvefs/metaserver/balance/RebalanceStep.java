package io.curvefs.metaserver.balance;

import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import java.util.List;

/** One change to a Raft group. */
public sealed interface RebalanceStep {
  RaftGroupId group();

  /** Returns a human-readable reason, such as "server 3 leads 2.1 times the mean load". */
  String reason();

  /** Transfers leadership to {@code to}, which is already a member. */
  record MoveLeader(RaftGroupId group, ServerId from, ServerId to, String reason)
      implements RebalanceStep {}

  /** Makes {@code to} the leader of a group whose previous leader an election will decide. */
  record AssignLeader(RaftGroupId group, ServerId to, String reason) implements RebalanceStep {}

  /** Creates an empty group. */
  record CreateGroup(RaftGroupId group, List<ServerId> members, String reason)
      implements RebalanceStep {
    public CreateGroup {
      members = List.copyOf(members);
    }
  }

  /**
   * Replaces a group by two new ones on the same servers.
   *
   * @param moved the partitions of {@code second}; {@code first} gets all others
   */
  record SplitGroup(
      RaftGroupId group,
      RaftGroupId first,
      RaftGroupId second,
      List<PartitionKey> moved,
      String reason)
      implements RebalanceStep {
    public SplitGroup {
      moved = List.copyOf(moved);
    }
  }

  /** Replaces the member {@code from}, which may be lost, with {@code to}. */
  record MoveReplica(RaftGroupId group, ServerId from, ServerId to, String reason)
      implements RebalanceStep {}

  /** Adds {@code to} as a member. */
  record AddReplica(RaftGroupId group, ServerId to, String reason) implements RebalanceStep {}

  /** Removes the member {@code from}, which may be lost. */
  record RemoveReplica(RaftGroupId group, ServerId from, String reason) implements RebalanceStep {}
}
