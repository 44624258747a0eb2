package io.curvefs.posix;

import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeExtras;
import io.curvefs.proto.RecordedReads;
import io.curvefs.proto.Timestamp;
import java.util.Collection;
import java.util.function.Consumer;

/**
 * The rules for access times, which mounts and metaservers share.
 *
 * <p>Invariant: the access time of a regular file or symbolic link is at most {@link
 * #PERIOD_SECONDS} before its last reported read. Reads before {@code
 * FileSystem.reads_tracked_since} are unknown, so no access time is shown as earlier than that,
 * unless a program has set it since.
 */
public final class AccessTimes {
  /** A read changes only an access time that is at least this old. */
  public static final long PERIOD_SECONDS = 24 * 3600;

  /** The maximum number of files in one report. */
  public static final int REPORTED_MAX = 4096;

  private AccessTimes() {}

  private static boolean isTracked(FileType type) {
    return type == FileType.REGULAR || type == FileType.SYMLINK;
  }

  /** Whether a read would now change the access time of an inode. */
  public static boolean isDue(
      FileType type, InodeExtras extras, long atimeSeconds, long nowSeconds) {
    return isTracked(type) && !extras.hasSnapshot() && atimeSeconds <= nowSeconds - PERIOD_SECONDS;
  }

  public static boolean isDue(Inode inode, long nowSeconds) {
    return isDue(inode.getType(), inode.getExtras(), inode.getAtime().getSeconds(), nowSeconds);
  }

  /** Whether the start of tracking is shown in place of a stored access time. */
  public static boolean isUnknown(
      FileType type, InodeExtras extras, long atimeSeconds, long trackedSince) {
    return trackedSince != 0
        && atimeSeconds < trackedSince
        && isTracked(type)
        && !extras.getAtimeIsExact();
  }

  /** Returns an inode with the access time that programs see. */
  public static Inode shown(Inode inode, long trackedSince) {
    return isUnknown(
            inode.getType(), inode.getExtras(), inode.getAtime().getSeconds(), trackedSince)
        ? inode.toBuilder().setAtime(Timestamp.newBuilder().setSeconds(trackedSince)).build()
        : inode;
  }

  /**
   * Returns the attributes of a new copy, clone or restored file, which counts as read when it is
   * created. The time of an archive, a snapshot or another file system may omit any number of
   * reads.
   */
  public static Inode ofCopy(Inode source, Timestamp now) {
    return isTracked(source.getType()) ? source.toBuilder().setAtime(now).build() : source;
  }

  public static RecordedReads encode(Timestamp time, Collection<Long> inodes) {
    RecordedReads.Builder reads = RecordedReads.newBuilder().setTime(time);
    long previous = 0;
    for (long inode : inodes) {
      reads.addInodeDeltas(inode - previous);
      previous = inode;
    }
    return reads.build();
  }

  public static void forEachInode(RecordedReads reads, Consumer<InodeId> visitor) {
    long inode = 0;
    for (int i = 0; i < reads.getInodeDeltasCount(); i++) {
      inode += reads.getInodeDeltas(i);
      visitor.accept(new InodeId(inode));
    }
  }
}
