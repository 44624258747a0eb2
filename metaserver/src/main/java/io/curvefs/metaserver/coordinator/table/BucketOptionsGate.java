package io.curvefs.metaserver.coordinator.table;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.Session;

/**
 * Keeps metaservers and clients that would ignore a file system's bucket options away from it. They
 * would, for example, write objects without the configured encryption.
 */
public final class BucketOptionsGate {
  private BucketOptionsGate() {}

  /**
   * Returns the change that stores a configuration, marked with the format version that it needs.
   *
   * @param sessions those of the file system
   * @throws ErrorCodeException if a metaserver or one of the sessions is too old for the options
   */
  public static CoordinatorChange.Builder checked(
      CoordinatorChange.Builder change,
      ObjectStoreConfig store,
      Iterable<Session> sessions,
      CoordinatorTables tables)
      throws ErrorCodeException {
    if (!store.hasOptions()) {
      return change;
    }
    for (Session session : sessions) {
      if (isTooOld(session, store)) {
        throw new ErrorCodeException(
            ErrorCode.WRONG_STATE,
            "the client %s:%s would ignore the bucket options: upgrade or unmount it first"
                .formatted(session.getHost(), session.getMountPoint()));
      }
    }
    return FormatVersionGate.VERSION_6.raising(change, tables, "bucket options can be set");
  }

  /** Rejects a new session that is too old for the file system's options. */
  public static void requireSupportedBy(Session session, FileSystem fileSystem)
      throws ErrorCodeException {
    if (isTooOld(session, fileSystem.getObjectStore())) {
      throw new ErrorCodeException(
          ErrorCode.WRONG_STATE,
          "file system '"
              + fileSystem.getName()
              + "' has bucket options (encryption, storage class or requester pays) that this"
              + " client does not support: upgrade curvefs on this host");
    }
  }

  /** Of all options, only requester pays applies to reads. */
  private static boolean isTooOld(Session session, ObjectStoreConfig store) {
    return store.hasOptions()
        && !session.getBucketOptions()
        && (!session.getReadOnly() || store.getOptions().getRequesterPays());
  }
}
