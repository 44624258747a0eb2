package io.curvefs.metaserver.coordinator.session;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.coordinator.leader.SessionLeases;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.proto.CallerIdentity;
import io.curvefs.proto.Grant;
import io.curvefs.proto.IssuedToken;
import io.curvefs.proto.Session;
import io.curvefs.proto.SessionOwners;
import io.curvefs.runtime.auth.GrantChecks;

/**
 * Decides which read-only tokens may act for a session. A session belongs to the token that renewed
 * it last, and to the one that opened it while that is valid. Another token may take it over only
 * after the last one was retired, and only from the same address. A new leader does not know that
 * address until the first heartbeat. Has no side effects.
 *
 * @param seconds the current time, in seconds since 1970
 */
public record SessionOwnership(SessionLeases leases, CoordinatorTables tables, long seconds) {
  /**
   * Checks that a caller may renew, watch or close a session. A session that has ended passes,
   * because the request itself reports that.
   *
   * @throws ErrorCodeException SESSION_EXPIRED, so that a mount which has lost the token of its
   *     session continues in a new one
   */
  public void require(CallerIdentity caller, int id) throws ErrorCodeException {
    Session session = caller.getGrant().getReadOnly() ? tables.session(id) : null;
    if (session != null
        && !GrantChecks.owns(caller, owners(session))
        && !mayTakeOver(caller, lastCaller(session))) {
      throw GrantChecks.foreignSession(ErrorCode.SESSION_EXPIRED, caller.getGrant(), id);
    }
  }

  public SessionOwners owners(Session session) {
    long last = lastCaller(session).getGrant().getId();
    SessionOwners.Builder owners = SessionOwners.newBuilder().addTokens(last);
    if (session.getToken() != last && isValid(opener(session))) {
      owners.addTokens(session.getToken());
    }
    return owners.build();
  }

  private boolean mayTakeOver(CallerIdentity caller, CallerIdentity last) {
    boolean isRetired =
        !isValid(last.getGrant())
            || last.getGrant().getKeyGeneration() < caller.getGrant().getKeyGeneration();
    return isRetired
        && (last.getAddress().isEmpty() || last.getAddress().equals(caller.getAddress()));
  }

  private CallerIdentity lastCaller(Session session) {
    CallerIdentity reported = leases.describe(new SessionId(session.getId())).getCaller();
    return reported.equals(CallerIdentity.getDefaultInstance())
        ? CallerIdentity.newBuilder().setGrant(opener(session)).build()
        : reported;
  }

  private Grant opener(Session session) {
    IssuedToken listed = tables.token(session.getToken());
    return listed == null
        ? Grant.newBuilder().setId(session.getToken()).build()
        : listed.getGrant();
  }

  /** A grant without an id is that of a mount from before authentication was enabled. */
  private boolean isValid(Grant grant) {
    IssuedToken listed = tables.token(grant.getId());
    return grant.getId() != 0
        && !GrantChecks.hasExpired(grant, seconds)
        && (listed == null || !listed.getRevoked());
  }
}
