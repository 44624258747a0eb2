package io.curvefs.metaserver.store;

import io.curvefs.proto.QuotaOwner;
import java.nio.ByteBuffer;

/** The part of {@link RowKeys} for the quotas of users and groups. Each row is a QuotaUse. */
public final class OwnerQuotaKeys {
  private static final byte LIMIT = 0;
  private static final byte USE = 1;

  private OwnerQuotaKeys() {}

  /** Prefix of the limits and the usage in one file system. */
  public static byte[] all(int fileSystem) {
    return RowKeys.table(RowKeys.OWNER_QUOTA, fileSystem);
  }

  /** Prefix of the limits, which only the group of the root directory has. */
  public static byte[] limits(int fileSystem) {
    return key(fileSystem, LIMIT, 0).array();
  }

  public static byte[] limit(int fileSystem, QuotaOwner owner) {
    return key(fileSystem, LIMIT, owner);
  }

  /** Prefix of a group's shares of the usage. */
  public static byte[] uses(int fileSystem) {
    return key(fileSystem, USE, 0).array();
  }

  public static byte[] use(int fileSystem, QuotaOwner owner) {
    return key(fileSystem, USE, owner);
  }

  private static byte[] key(int fileSystem, byte part, QuotaOwner owner) {
    return key(fileSystem, part, 1 + 4)
        .put((byte) owner.getKindValue())
        .putInt(owner.getId())
        .array();
  }

  private static ByteBuffer key(int fileSystem, byte part, int more) {
    return ByteBuffer.allocate(1 + 4 + 1 + more)
        .put(RowKeys.OWNER_QUOTA)
        .putInt(fileSystem)
        .put(part);
  }
}
