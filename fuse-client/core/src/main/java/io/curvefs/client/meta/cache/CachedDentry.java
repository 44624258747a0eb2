package io.curvefs.client.meta.cache;

import io.curvefs.client.meta.table.RecordReader;
import io.curvefs.client.meta.table.RecordWriter;
import io.curvefs.id.InodeId;
import org.jspecify.annotations.Nullable;

/** A cached directory entry, without its name. */
final class CachedDentry extends CachedValue {
  /** The inode number, or 0 for a negative entry. */
  long child;

  /** The number of the child's {@code FileType}. */
  int type;

  /** A version of the child at which it had this name; 0 if none is known. */
  long childVersion;

  /** Without a child version: a version that the directory had before the lookup, or 0. */
  long directoryVersion;

  boolean isLookedUp;

  /**
   * Decodes an entry.
   *
   * @param recalls the current number of recalls of its directory
   */
  static CachedDentry decode(byte[] record, long recalls) {
    RecordReader in = new RecordReader(record);
    CachedDentry dentry = new CachedDentry();
    dentry.readExpiry(in);
    if (in.unsigned() != recalls) {
      dentry.recall();
    }
    dentry.child = in.unsigned();
    long typeAndFlag = in.unsigned();
    dentry.type = (int) (typeAndFlag >>> 1);
    dentry.isLookedUp = (typeAndFlag & 1) != 0;
    dentry.childVersion = in.unsigned();
    dentry.directoryVersion = dentry.childVersion == 0 ? in.unsigned() : 0;
    return dentry;
  }

  byte[] encode(long recalls) {
    RecordWriter out =
        writeExpiry()
            .unsigned(recalls)
            .unsigned(child)
            .unsigned(Integer.toUnsignedLong(type) << 1 | (isLookedUp ? 1 : 0))
            .unsigned(childVersion);
    return (childVersion == 0 ? out.unsigned(directoryVersion) : out).toBytes();
  }

  @Nullable InodeId childId() {
    return child == 0 ? null : new InodeId(child);
  }
}
