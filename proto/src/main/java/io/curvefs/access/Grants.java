package io.curvefs.access;

import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.proto.Grant;

/**
 * What a grant says, asked the same way everywhere. An absent one is an admin's: the cluster is
 * open.
 */
public final class Grants {
  private Grants() {}

  public static boolean isAdmin(Grant grant) {
    return grant.getFileSystem() == 0 && !grant.getReadOnly();
  }

  public static boolean covers(Grant grant, int fileSystem) {
    return grant.getFileSystem() == 0 || grant.getFileSystem() == fileSystem;
  }

  /** Whether its holder may speak for a session. */
  public static boolean mayUse(Grant grant, int fileSystem, boolean isReadOnly) {
    return covers(grant, fileSystem) && (isReadOnly || !grant.getReadOnly());
  }

  /**
   * @param seconds since 1970
   */
  public static boolean hasExpired(Grant grant, long seconds) {
    return grant.getExpires() != 0 && grant.getExpires() <= seconds;
  }

  /** For messages. */
  public static String name(Grant grant) {
    return "token " + Token.idText(grant.getId());
  }

  /** Of a request that goes beyond it. */
  public static RefusedException refusal(Grant grant) {
    String what =
        grant.getFileSystem() == 0
            ? "everything"
            : "file system '" + grant.getFileSystemName() + "'";
    return new RefusedException(
        Refusal.NOT_GRANTED,
        ("permission denied: %s is only for %s %s; an admin can create another with"
                + " 'curvefs cluster token create'")
            .formatted(name(grant), grant.getReadOnly() ? "reading" : "using", what));
  }
}
