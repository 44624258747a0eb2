package io.curvefs.metaserver.simulation;

import io.curvefs.proto.LogEntry;
import io.curvefs.runtime.rpc.HostPort;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/** An entry of a leader's log that is not committed yet. */
sealed interface Proposal {
  CompletableFuture<?> outcome();

  /** An entry for the state machine. */
  record Command(LogEntry entry, CompletableFuture<?> outcome) implements Proposal {}

  /** A change of the members. */
  record Membership(List<HostPort> members, CompletableFuture<@Nullable Void> outcome)
      implements Proposal {}
}
