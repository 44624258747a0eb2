package io.curvefs.client.tree.copy;

import com.google.protobuf.ByteString;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.slice.ChunkLayout;
import java.util.List;

/** The rules of {@code curvefs copy} that both the command and the mount apply. */
public final class CopyRules {
  /** PATH_MAX of Linux, without its NUL. */
  public static final int PATH_BYTES_MAX = 4095;

  public static final int NAME_BYTES_MAX = 255;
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
   * Whether an existing inode can stay in place of a source's, at most with another mode and owner.
   * An inode with several links is never changed, because one may be outside the destination.
   */
  public static boolean isUnchanged(Inode source, Inode existing) {
    return source.getType() == existing.getType()
        && source.getLength() == existing.getLength()
        && source.getMtime().equals(existing.getMtime())
        && source.getRdev() == existing.getRdev()
        && source.getSymlinkTarget().equals(existing.getSymlinkTarget())
        && (existing.getNlink() == 1 || hasSamePermissions(source, existing));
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

  static boolean hasSamePermissions(Inode one, Inode other) {
    return one.getMode() == other.getMode()
        && one.getUid() == other.getUid()
        && one.getGid() == other.getGid();
  }
}
