package io.curvefs.client.tree.copy;

import com.google.protobuf.ByteString;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.CopyEntry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Xattr;
import io.curvefs.slice.ChunkLayout;
import java.util.List;

/** The rules of {@code curvefs copy} that both the command and the mount apply. */
public final class CopyRules {
  /** PATH_MAX of Linux, without its NUL. */
  public static final int PATH_BYTES_MAX = 4095;

  public static final int NAME_BYTES_MAX = 255;

  /** The namespace of the extended attributes that are copied. */
  public static final String XATTR_PREFIX = "user.";

  /** With its paths and ACLs, an entry then fits in the 64 KiB that a mount reads. */
  public static final int XATTRS_BYTES_MAX = 40 << 10;

  /** The metaserver's limit for one inode. */
  private static final int XATTRS_MAX = 1024;

  /** The start of 1981. Tools that fix times use the epoch of Unix, or that of zip in 1980. */
  private static final long REAL_MTIME_SECONDS_MIN = 347_155_200;

  private static final long NANOS_MAX = 999_999_999;
  private static final ByteString DOT = ByteString.copyFromUtf8(".");
  private static final ByteString DOT_DOT = ByteString.copyFromUtf8("..");

  private CopyRules() {}

  /**
   * Splits the path of an entry into names. The destination itself has none.
   *
   * @throws ErrorCodeException if the path could leave the destination, or is not valid on Linux
   */
  public static List<ByteString> names(ByteString path) throws ErrorCodeException {
    if (!path.isEmpty() && path.byteAt(0) == '/') {
      throw new ErrorCodeException(
          ErrorCode.EINVAL, "an absolute path would leave the destination");
    }
    List<ByteString> names =
        FileNameCodec.names(path).stream().filter(name -> !name.equals(DOT)).toList();
    if (names.contains(DOT_DOT)) {
      throw new ErrorCodeException(
          ErrorCode.EINVAL,
          "a path with '..' could leave the destination: repack the archive with 'tar -C'");
    }
    requireValidPath(path);
    for (ByteString name : names) {
      if (name.size() > NAME_BYTES_MAX) {
        throw new ErrorCodeException(ErrorCode.ENAMETOOLONG);
      }
    }
    return names;
  }

  private static void requireValidPath(ByteString path) throws ErrorCodeException {
    if (path.size() > PATH_BYTES_MAX) {
      throw new ErrorCodeException(ErrorCode.ENAMETOOLONG);
    }
    for (int at = 0; at < path.size(); at++) {
      if (path.byteAt(at) == 0) {
        throw new ErrorCodeException(ErrorCode.EINVAL, "the path contains a NUL byte");
      }
    }
  }

  /** Rejects an inode that no system call could create, or that would fail its whole batch. */
  static void requireValid(Inode inode) throws ErrorCodeException {
    int targetBytes = inode.getSymlinkTarget().size();
    if ((inode.getType() != FileType.SYMLINK && targetBytes > 0)
        || (inode.getType() != FileType.REGULAR && inode.getLength() != targetBytes)
        || Integer.toUnsignedLong(inode.getAtime().getNanos()) > NANOS_MAX
        || Integer.toUnsignedLong(inode.getMtime().getNanos()) > NANOS_MAX) {
      throw new ErrorCodeException(ErrorCode.EINVAL);
    }
    if (inode.getType() == FileType.SYMLINK) {
      if (inode.getSymlinkTarget().isEmpty()) {
        throw new ErrorCodeException(ErrorCode.EINVAL, "the symbolic link has no target");
      }
      requireValidPath(inode.getSymlinkTarget());
    }
    if (inode.getLength() < 0 || inode.getLength() > ChunkLayout.FILE_BYTES_MAX) {
      throw new ErrorCodeException(ErrorCode.EFBIG);
    }
  }

  /**
   * Whether an existing inode can stay in place of a source's, at most with other permissions. An
   * inode with several links is never changed, because one may be outside the destination.
   */
  public static boolean isUnchanged(Inode source, Inode existing) {
    return source.getType() == existing.getType()
        && source.getLength() == existing.getLength()
        && source.getMtime().equals(existing.getMtime())
        && source.getRdev() == existing.getRdev()
        && source.getSymlinkTarget().equals(existing.getSymlinkTarget())
        && (existing.getNlink() == 1 || hasSamePermissions(source, existing));
  }

  /** Whether a change of the file's contents would show in its modification time. */
  public static boolean hasRealTime(Inode source) {
    return source.getMtime().getSeconds() >= REAL_MTIME_SECONDS_MIN;
  }

  /** Returns the fields that a copy or a clone takes from its source. */
  public static Inode.Builder copiedFields(Inode source) {
    return Inode.newBuilder()
        .setType(source.getType())
        .setMode(source.getMode())
        .setUid(source.getUid())
        .setGid(source.getGid())
        .setLength(source.getLength())
        .setAtime(source.getAtime())
        .setMtime(source.getMtime())
        .setRdev(source.getRdev())
        .setSymlinkTarget(source.getSymlinkTarget());
  }

  static boolean hasSamePermissions(Inode wanted, Inode existing) {
    return wanted.getMode() == existing.getMode()
        && wanted.getUid() == existing.getUid()
        && wanted.getGid() == existing.getGid()
        && CopyPermissions.hasSameAcls(wanted, existing);
  }

  /** Rejects extended attributes that need privileges, or that would fail their whole batch. */
  public static void requireValidXattrs(CopyEntry entry) throws ErrorCodeException {
    FileType type = entry.getInode().getType();
    long bytes = 0;
    for (Xattr xattr : entry.getXattrsList()) {
      String name = xattr.getName().toStringUtf8();
      if (!name.startsWith(XATTR_PREFIX)
          || name.equals(XATTR_PREFIX)
          || name.indexOf(0) >= 0
          || xattr.getName().size() > NAME_BYTES_MAX
          || (type != FileType.REGULAR && type != FileType.DIRECTORY)) {
        throw new ErrorCodeException(ErrorCode.EINVAL, "an attribute is not valid on Linux");
      }
      bytes += xattr.getSerializedSize();
    }
    if (bytes > XATTRS_BYTES_MAX || entry.getXattrsCount() > XATTRS_MAX) {
      throw new ErrorCodeException(
          ErrorCode.EINVAL,
          "more than %d attributes or %d KiB: copy them with 'rsync -X'"
              .formatted(XATTRS_MAX, XATTRS_BYTES_MAX >> 10));
    }
  }
}
