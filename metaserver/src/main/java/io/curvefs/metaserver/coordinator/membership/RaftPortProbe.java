package io.curvefs.metaserver.coordinator.membership;

import io.curvefs.proto.ServerInfo;
import org.jspecify.annotations.Nullable;

/** Probes whether a metaserver's Raft port is reachable. Blocks for at most a few seconds. */
@FunctionalInterface
public interface RaftPortProbe {
  /** Returns a human-readable reason why the server is unreachable, or null if it is reachable. */
  @Nullable String problem(ServerInfo server);
}
