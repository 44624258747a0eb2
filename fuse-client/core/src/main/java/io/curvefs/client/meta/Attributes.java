package io.curvefs.client.meta;

import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;
import io.curvefs.posix.UsageAccounting;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeExtras;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.PendingWrite;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.Timestamp;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The stat(2) attributes of one version of an inode.
 *
 * @param mode permission bits, 0 to 07777
 * @param length the size in bytes
 * @param birthNanos see {@link io.curvefs.posix.BirthTimes}
 * @param parent the parent inode of a directory; 0 for other types
 * @param version increases with every change of the inode
 * @param dataVersion increases when the file's data changes
 * @param previousDataVersion the data version that this one has replaced. Only the reply to a
 *     change reports it. Elsewhere it is {@code dataVersion - 1}, which the file never had if the
 *     version has jumped after an election
 * @param allocated bytes that are backed by objects or blocks
 * @param poolSet the poolset that supplies blocks for the file, or for files created in the
 *     directory; empty for the file system's default
 * @param generation the generation, which distinguishes this inode from one that had the same id
 *     before metadata was restored from a backup
 * @param extras lacks the import record and the fields of the snapshot mark if the attributes come
 *     from the metadata cache
 * @param pending the marks of data in write-back journals, which the length does not include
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
    long birthNanos,
    int rdev,
    ByteString symlinkTarget,
    long parent,
    long version,
    long dataVersion,
    long previousDataVersion,
    long allocated,
    String poolSet,
    int generation,
    InodeExtras extras,
    List<PendingWrite> pending) {
  private static final int STICKY = 01000;

  public Attributes {
    if (extras.hasLinks()) { // only metaservers use the list
      extras = extras.toBuilder().clearLinks().build();
    }
  }

  public static Attributes of(Inode inode) {
    return of(inode, inode.getDataVersion() - 1);
  }

  /** Returns the attributes of the inode that a mutation has changed. */
  public static Attributes of(MutateReply reply) {
    return reply.hasPreviousDataVersion()
        ? of(reply.getInode(), reply.getPreviousDataVersion())
        : of(reply.getInode());
  }

  private static Attributes of(Inode inode, long previousDataVersion) {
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
        inode.getBirthNanos(),
        inode.getRdev(),
        inode.getSymlinkTarget(),
        inode.getParent(),
        inode.getVersion(),
        inode.getDataVersion(),
        previousDataVersion,
        inode.getAllocated(),
        inode.getPoolSet(),
        inode.getGeneration(),
        inode.getExtras(),
        inode.getPendingList());
  }

  /** Returns the length once the data of all marks is committed. */
  public long lengthWithPending() {
    return pending.stream().mapToLong(PendingWrite::getLength).reduce(length, Math::max);
  }

  /** Returns the bytes charged against quotas. */
  public long quotaBytes() {
    return UsageAccounting.bytes(type, length, extras);
  }

  /** Returns the bytes that are backed by storage or preallocated by fallocate(2). */
  public long occupiedBytes() {
    return allocated + extras.getUnwritten();
  }

  public boolean isDirectory() {
    return type == FileType.DIRECTORY;
  }

  public boolean isInSnapshot() {
    return extras.hasSnapshot();
  }

  public boolean isRegular() {
    return type == FileType.REGULAR;
  }

  /**
   * Whether only the owner of the directory or of an entry may remove that entry, as in {@code
   * /tmp}.
   */
  public boolean isSticky() {
    return (mode & STICKY) != 0;
  }

  /** Returns a copy with a link count of 0. */
  public Attributes unlinked() {
    Timestamp mtime = Timestamp.newBuilder().setSeconds(mtimeSeconds).setNanos(mtimeNanos).build();
    return with(0, length, allocated, mtime, null, SetAttributes.getDefaultInstance());
  }

  /**
   * Returns a copy that includes this mount's uncommitted writes and attribute changes. A file with
   * only uncommitted data is reported as allocated, because tar(1) treats a file without blocks as
   * all zeros.
   *
   * @param set the uncommitted mode, owner and access time, if any
   */
  public Attributes withUncommitted(
      long newLength, Timestamp mtime, Timestamp changed, SetAttributes set) {
    boolean later =
        changed.getSeconds() != ctimeSeconds
            ? changed.getSeconds() > ctimeSeconds
            : changed.getNanos() > ctimeNanos;
    return with(
        nlink,
        newLength,
        occupiedBytes() > 0 ? allocated : newLength,
        mtime,
        later ? changed : null,
        set);
  }

  /** Returns a copy whose length includes pending data, which tar(1) must not take for a hole. */
  public Attributes withPendingLength(long newLength) {
    Timestamp mtime = Timestamp.newBuilder().setSeconds(mtimeSeconds).setNanos(mtimeNanos).build();
    return with(
        nlink,
        newLength,
        Math.max(allocated, newLength - extras.getUnwritten()),
        mtime,
        null,
        SetAttributes.getDefaultInstance());
  }

  /** Returns these attributes with the length and the data version of an earlier content. */
  public Attributes withContent(long earlierLength, long earlierDataVersion) {
    return new Attributes(
        id,
        type,
        mode,
        uid,
        gid,
        nlink,
        earlierLength,
        atimeSeconds,
        atimeNanos,
        mtimeSeconds,
        mtimeNanos,
        ctimeSeconds,
        ctimeNanos,
        birthNanos,
        rdev,
        symlinkTarget,
        parent,
        version,
        earlierDataVersion,
        earlierDataVersion - 1,
        allocated,
        poolSet,
        generation,
        extras,
        pending);
  }

  /** Returns a copy with another access time. */
  public Attributes withAtime(long seconds) {
    Timestamp mtime = Timestamp.newBuilder().setSeconds(mtimeSeconds).setNanos(mtimeNanos).build();
    SetAttributes set =
        SetAttributes.newBuilder().setAtime(Timestamp.newBuilder().setSeconds(seconds)).build();
    return with(nlink, length, allocated, mtime, null, set);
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
        birthNanos,
        rdev,
        symlinkTarget,
        parent,
        version,
        dataVersion,
        previousDataVersion,
        newAllocated,
        poolSet,
        generation,
        extras,
        pending);
  }
}
