package io.curvefs.client.meta;

import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;
import io.curvefs.posix.Charges;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeExtras;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.Timestamp;
import org.jspecify.annotations.Nullable;

/**
 * An inode as stat(2) shows it, at one version.
 *
 * @param mode permission bits, 0 to 07777
 * @param length bytes
 * @param parent inode of a directory's parent; 0 for others
 * @param version grows with every change of the inode
 * @param dataVersion grows when the bytes change
 * @param allocated bytes that are backed by objects or blocks
 * @param poolSet where blocks of the file, or of files created in the directory, come from; empty:
 *     the file system's default
 * @param born tells it from an inode that had the id before metadata was put back from a copy
 */
public record Attributes(
    InodeId id,
    FileType type,
    int mode,
    int uid,
    int gid,
    int nlink,
    long length,
    long atimeSeconds,
    int atimeNanos,
    long mtimeSeconds,
    int mtimeNanos,
    long ctimeSeconds,
    int ctimeNanos,
    int rdev,
    ByteString symlinkTarget,
    long parent,
    long version,
    long dataVersion,
    long allocated,
    String poolSet,
    int born,
    InodeExtras extras) {
  private static final int STICKY = 01000;

  public static Attributes of(Inode inode) {
    return new Attributes(
        new InodeId(inode.getId()),
        inode.getType(),
        inode.getMode(),
        inode.getUid(),
        inode.getGid(),
        inode.getNlink(),
        inode.getLength(),
        inode.getAtime().getSeconds(),
        inode.getAtime().getNanos(),
        inode.getMtime().getSeconds(),
        inode.getMtime().getNanos(),
        inode.getCtime().getSeconds(),
        inode.getCtime().getNanos(),
        inode.getRdev(),
        inode.getSymlinkTarget(),
        inode.getParent(),
        inode.getVersion(),
        inode.getDataVersion(),
        inode.getAllocated(),
        inode.getPoolSet(),
        inode.getBorn(),
        inode.getExtras());
  }

  /** Bytes that it counts for quotas. */
  public long charge() {
    return Charges.bytes(type, length, extras);
  }

  /** Bytes that are backed, or promised by fallocate(2). */
  public long taken() {
    return allocated + extras.getUnwritten();
  }

  public boolean isDirectory() {
    return type == FileType.DIRECTORY;
  }

  public boolean isRegular() {
    return type == FileType.REGULAR;
  }

  /** Whether only its owner and theirs may remove entries, as in {@code /tmp}. */
  public boolean isSticky() {
    return (mode & STICKY) != 0;
  }

  /** The same without a name. */
  Attributes removed() {
    Timestamp mtime = Timestamp.newBuilder().setSeconds(mtimeSeconds).setNanos(mtimeNanos).build();
    return with(0, length, allocated, mtime, null, SetAttributes.getDefaultInstance());
  }

  /**
   * The same with what has been written and set here but not committed yet. A file that has only
   * that counts as backed: without blocks tar(1) takes every byte for zero.
   *
   * @param set mode, owner and access time, as far as they were set
   */
  public Attributes withUncommitted(
      long newLength, Timestamp mtime, Timestamp changed, SetAttributes set) {
    boolean later =
        changed.getSeconds() != ctimeSeconds
            ? changed.getSeconds() > ctimeSeconds
            : changed.getNanos() > ctimeNanos;
    return with(
        nlink, newLength, taken() > 0 ? allocated : newLength, mtime, later ? changed : null, set);
  }

  private Attributes with(
      int newNlink,
      long newLength,
      long newAllocated,
      Timestamp mtime,
      @Nullable Timestamp ctime,
      SetAttributes set) {
    return new Attributes(
        id,
        type,
        set.hasMode() ? set.getMode() : mode,
        set.hasUid() ? set.getUid() : uid,
        set.hasGid() ? set.getGid() : gid,
        newNlink,
        newLength,
        set.hasAtime() ? set.getAtime().getSeconds() : atimeSeconds,
        set.hasAtime() ? set.getAtime().getNanos() : atimeNanos,
        mtime.getSeconds(),
        mtime.getNanos(),
        ctime != null ? ctime.getSeconds() : ctimeSeconds,
        ctime != null ? ctime.getNanos() : ctimeNanos,
        rdev,
        symlinkTarget,
        parent,
        version,
        dataVersion,
        newAllocated,
        poolSet,
        born,
        extras);
  }
}
