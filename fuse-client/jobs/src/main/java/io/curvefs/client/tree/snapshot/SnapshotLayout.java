package io.curvefs.client.tree.snapshot;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.caller.MountPoints.Access;
import io.curvefs.client.meta.namespace.SnapshotDirectoryRule;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.SnapshotInfo;
import io.curvefs.proto.SnapshotMark;
import java.nio.charset.StandardCharsets;

/**
 * The names of snapshots. Those of the tree {@code DIR} are {@code DIR.snapshots/NAME}. The root of
 * a mount counts as a tree with an empty name inside itself, which gives {@code /.snapshots/NAME}.
 */
public final class SnapshotLayout {
  public static final String SUFFIX = SnapshotDirectoryRule.SUFFIX;

  /** The prefix of a snapshot's {@link StagingName} while it is built or deleted. */
  public static final String STAGING_PREFIX = ".curvefs-snapshot-";

  /** Snapshots leave out directories whose names have this prefix. */
  public static final String EXCLUDED_PREFIX = ".curvefs-restore-";

  /** After the name of a rollback's automatic snapshot: the directory of the replaced entries. */
  public static final String REPLACED_SUFFIX = ".replaced";

  /** Why a snapshot lacks an entry of its tree. */
  public static final String OMITTED =
      "another file system was mounted there when the snapshot was taken";

  private static final int NAME_BYTES_MAX = 255;

  private SnapshotLayout() {}

  /** Returns the name of the directory that holds the snapshots of a tree. */
  public static ByteString directoryName(ByteString source) throws ErrorCodeException {
    if (source.size() + SUFFIX.length() > NAME_BYTES_MAX) {
      throw new ErrorCodeException(
          ErrorCode.ENAMETOOLONG,
          "the directory's name is too long to append " + SUFFIX + ": rename it");
    }
    return source.concat(ByteString.copyFromUtf8(SUFFIX));
  }

  /** Checks that no mount denies a caller access to a tree, a snapshot or their directory. */
  public static void requireNoMount(
      JobCaller caller, InodeId directory, ByteString name, Access needed)
      throws ErrorCodeException {
    if (caller.mountPoints().denies(directory, name, needed)) {
      throw new ErrorCodeException(
          ErrorCode.EBUSY, name.toStringUtf8() + " is a mount point: unmount it first");
    }
  }

  public static void requireValidName(ByteString name) throws ErrorCodeException {
    if (name.size() > NAME_BYTES_MAX || !name.toStringUtf8().matches("(?!\\.)[^/\\p{Cntrl}]+")) {
      throw new ErrorCodeException(
          ErrorCode.EINVAL,
          "invalid snapshot name: use 1 to 255 bytes without slashes, control characters or a leading dot");
    }
  }

  /**
   * Whether snapshots leave out an entry of a live tree: a nested snapshot, the top's own snapshot
   * directory, or the temporary directory of a restore. They also leave out what matches {@link
   * SnapshotDirectoryRule}.
   */
  public static boolean isExcluded(ByteString name, Inode inode, boolean inTop) {
    return inode.getType() == FileType.DIRECTORY
        && (inode.getExtras().hasSnapshot()
            || (inTop && name.toStringUtf8().equals(SUFFIX))
            || name.toStringUtf8().startsWith(EXCLUDED_PREFIX));
  }

  /** Returns the mark for the copy of an inode. */
  public static SnapshotMark markOf(Inode source) {
    return SnapshotMark.newBuilder()
        .setSource(source.getId())
        .setGeneration(source.getGeneration())
        .setDataVersion(source.getDataVersion())
        .build();
  }

  /** Returns the description in a snapshot's top directory; for other inodes it is empty. */
  public static SnapshotInfo infoOf(Inode top) {
    return top.getExtras().getSnapshot().getInfo();
  }

  /**
   * Returns what the names of a series, such as v9 and v10, have in common: all but their numbers.
   */
  static String seriesOf(ByteString name) {
    return name.toString(StandardCharsets.ISO_8859_1).replaceAll("[0-9]+", "0");
  }
}
