package io.curvefs.metaserver.balance;

import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;

/** One change to a Raft group's membership or leader. */
public sealed interface RebalanceStep {
  RaftGroupId group();

  /** Returns a human-readable reason, such as "server 3 leads 2.1 times the mean load". */
  String reason();

  /** Transfers leadership to {@code to}, which is already a member. */
  record MoveLeader(RaftGroupId group, ServerId from, ServerId to, String reason)
      implements RebalanceStep {}

  /** Replaces the member {@code from}, which may be lost, with {@code to}. */
  record MoveReplica(RaftGroupId group, ServerId from, ServerId to, String reason)
      implements RebalanceStep {}

  /** Adds {@code to} as a member. */
  record AddReplica(RaftGroupId group, ServerId to, String reason) implements RebalanceStep {}

  /** Removes the member {@code from}, which may be lost. */
  record RemoveReplica(RaftGroupId group, ServerId from, String reason) implements RebalanceStep {}
}
