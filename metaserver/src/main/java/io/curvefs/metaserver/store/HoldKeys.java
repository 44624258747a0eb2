package io.curvefs.metaserver.store;

import java.nio.ByteBuffer;

/**
 * The part of {@link RowKeys} for holds and the objects that they retain.
 *
 * <p>Table 0x66 has the retained blocks by file system, hold and slice, and 0x67 the sum of their
 * bytes by file system and hold. Table 0xAD, in group 0, has the filter of each complete backup.
 */
public final class HoldKeys {
  private HoldKeys() {}

  public static byte[] retainedSlice(int fileSystem, long hold, long slice) {
    return RowKeys.key(RowKeys.RETAINED_SLICE, fileSystem, hold, 8).putLong(slice).array();
  }

  /** Prefix of the slices that are kept for backups, those of the oldest hold first. */
  public static byte[] retainedSlices(int fileSystem) {
    return RowKeys.table(RowKeys.RETAINED_SLICE, fileSystem);
  }

  public static boolean isRetainedSlice(byte[] key) {
    return key[0] == RowKeys.RETAINED_SLICE;
  }

  public static byte[] retainedBytes(int fileSystem, long hold) {
    return RowKeys.key(RowKeys.RETAINED_BYTES, fileSystem, hold, 0).array();
  }

  public static byte[] retainedBytes(int fileSystem) {
    return RowKeys.table(RowKeys.RETAINED_BYTES, fileSystem);
  }

  public static byte[] retainedBytes() {
    return new byte[] {RowKeys.RETAINED_BYTES};
  }

  public static long holdOf(byte[] retainedKey) {
    return ByteBuffer.wrap(retainedKey).getLong(1 + 4);
  }

  public static byte[] backupReferences(int fileSystem, long hold) {
    return RowKeys.key(RowKeys.BACKUP_REFERENCES, fileSystem, hold, 0).array();
  }

  public static byte[] backupReferences(int fileSystem) {
    return RowKeys.table(RowKeys.BACKUP_REFERENCES, fileSystem);
  }
}
