package io.curvefs.metaserver.membership;

import io.curvefs.proto.Grant;
import io.curvefs.proto.KeyStatus;
import io.curvefs.runtime.auth.ClusterKey;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** The authentication state that heartbeats report and update. Thread-safe. */
public interface HeartbeatAuthState {
  /** The cluster key, or null until every server has it. */
  @Nullable ClusterKey key();

  /** The token that this server keeps for its host. */
  Optional<Grant> ownToken();

  /** Deletes the previous key if the coordinator reports that its grace period has ended. */
  void follow(KeyStatus recorded) throws IOException;

  /** Revokes these tokens on this server, also while the coordinator is unavailable. */
  void revoke(List<Long> ids) throws IOException;
}
