package io.curvefs.metaserver.store;

/** The rows in which a rebuild notes what it knows about a salvaged group. No server sees them. */
public final class SalvageKeys {
  /** No table of {@link RowKeys} has this byte. */
  private static final byte TABLE = 0x03;

  private SalvageKeys() {}

  /** Key of the marker that a group may have lost rows, and prefix of all keys of this class. */
  public static byte[] marker() {
    return new byte[] {TABLE};
  }

  /** Key of the marker that some row of an inode may be an earlier version. */
  public static byte[] doubtful(int fileSystem, long inode) {
    return RowKeys.key(TABLE, fileSystem, inode, 0).array();
  }
}
