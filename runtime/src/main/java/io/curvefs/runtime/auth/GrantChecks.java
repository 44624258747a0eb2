package io.curvefs.runtime.auth;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.CallerIdentity;
import io.curvefs.proto.Grant;
import io.curvefs.proto.IssuedToken;
import io.curvefs.proto.KeyStatus;
import io.curvefs.proto.SessionOwners;

/**
 * Permission checks on a grant, shared by all callers. An absent grant has admin rights, because it
 * means that authentication is disabled.
 */
public final class GrantChecks {
  private GrantChecks() {}

  public static boolean isAdmin(Grant grant) {
    return grant.getFileSystem() == 0 && !grant.getReadOnly() && !grant.getOldKey();
  }

  public static boolean covers(Grant grant, int fileSystem) {
    return grant.getFileSystem() == 0 || grant.getFileSystem() == fileSystem;
  }

  /** Whether the grant's holder may act for a session with this file system and access mode. */
  public static boolean mayUse(Grant grant, int fileSystem, boolean isReadOnly) {
    return covers(grant, fileSystem) && (isReadOnly || !grant.getReadOnly());
  }

  /** Whether the caller has presented one of a session's tokens. */
  public static boolean owns(CallerIdentity caller, SessionOwners owners) {
    return owners.getTokensList().stream()
        .anyMatch(
            id -> id == caller.getGrant().getId() || caller.getOtherTokensList().contains(id));
  }

  /** Returns the error for a read-only token that names the session of another token. */
  public static ErrorCodeException foreignSession(ErrorCode code, Grant grant, int session) {
    return new ErrorCodeException(
        code,
        "permission denied: %s is read-only, and session %d belongs to another token"
            .formatted(name(grant), session));
  }

  /**
   * Whether the grant has expired.
   *
   * @param seconds the current time, in seconds since 1970
   */
  public static boolean hasExpired(Grant grant, long seconds) {
    return grant.getExpires() != 0 && grant.getExpires() <= seconds;
  }

  /**
   * Whether the cluster still accepts a token.
   *
   * @param seconds as for {@link #hasExpired}
   */
  public static boolean isUsable(IssuedToken token, KeyStatus key, long seconds) {
    int rotations = key.getGeneration() - token.getGrant().getKeyGeneration();
    return !token.getRevoked()
        && !hasExpired(token.getGrant(), seconds)
        && (rotations <= 0 || (rotations == 1 && key.getOldTokensUntil() != 0));
  }

  /** Returns the token's name for use in messages. */
  public static String name(Grant grant) {
    return "token " + AccessToken.idText(grant.getId());
  }

  /** Returns the error for an admin request with a token of the previous cluster key. */
  public static ErrorCodeException oldKeyDenied(Grant grant) {
    return new ErrorCodeException(
        ErrorCode.NOT_GRANTED,
        ("permission denied: %s was issued before the cluster key was rotated, and is not an admin"
                + " token any more; use the one that 'curvefs cluster rotate-key' saved, or the"
                + " new one on a metaserver host")
            .formatted(name(grant)));
  }

  /** Returns the error for a request that the grant does not permit. */
  public static ErrorCodeException permissionDenied(Grant grant) {
    if (grant.getOldKey() && grant.getFileSystem() == 0 && !grant.getReadOnly()) {
      return oldKeyDenied(grant);
    }
    String what =
        grant.getFileSystem() == 0
            ? "everything"
            : "file system '" + grant.getFileSystemName() + "'";
    return new ErrorCodeException(
        ErrorCode.NOT_GRANTED,
        ("permission denied: %s is only for %s %s; ask your administrator, or run this on"
                + " a metaserver host if you are one")
            .formatted(name(grant), grant.getReadOnly() ? "reading" : "using", what));
  }
}
