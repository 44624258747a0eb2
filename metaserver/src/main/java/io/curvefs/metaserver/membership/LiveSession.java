package io.curvefs.metaserver.membership;

import io.curvefs.proto.CallerIdentity;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.SessionOwners;
import io.curvefs.runtime.auth.GrantChecks;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * What the coordinator tells every metaserver about a session, to authorize its requests.
 *
 * @param owners null for a writable session, and while the coordinator's leader runs release 0.9
 */
public record LiveSession(int fileSystem, boolean isReadOnly, @Nullable SessionOwners owners) {
  /** Finds a session in the response to a metaserver's heartbeat. */
  static Optional<LiveSession> find(int id, CoordinateReply reply) {
    int live = reply.getLiveSessionsList().indexOf(id);
    if (live < 0) {
      return Optional.empty();
    }
    int readOnly = reply.getReadOnlySessionsList().indexOf(id);
    boolean hasOwners = readOnly >= 0 && readOnly < reply.getSessionOwnersCount();
    return Optional.of(
        new LiveSession(
            reply.getSessionFileSystems(live),
            readOnly >= 0,
            hasOwners ? reply.getSessionOwners(readOnly) : null));
  }

  /** Whether the caller's token is read-only, and the session belongs to other tokens. */
  public boolean isForeignTo(CallerIdentity caller) {
    return caller.getGrant().getReadOnly() && owners != null && !GrantChecks.owns(caller, owners);
  }
}
