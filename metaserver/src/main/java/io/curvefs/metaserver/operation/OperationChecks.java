package io.curvefs.metaserver.operation;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.state.PendingTruncations;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.StagedBlocks;
import io.curvefs.proto.VolumeStorage;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.space.BlockRange;
import java.util.List;

/** Argument and state checks shared by several operations. */
final class OperationChecks {
  /** NAME_MAX of Linux. */
  private static final int NAME_BYTES_MAX = 255;

  private static final ByteString DOT = ByteString.copyFromUtf8(".");
  private static final ByteString DOT_DOT = ByteString.copyFromUtf8("..");

  private OperationChecks() {}

  /** Validates a directory entry name, which may contain any bytes except '/' and NUL. */
  static void requireValidName(ByteString name) throws ErrorCodeException {
    if (name.size() > NAME_BYTES_MAX) {
      throw new ErrorCodeException(ErrorCode.ENAMETOOLONG);
    }
    boolean dots = name.equals(DOT) || name.equals(DOT_DOT);
    if (name.isEmpty() || dots) {
      throw new ErrorCodeException(ErrorCode.EINVAL);
    }
    for (int i = 0; i < name.size(); i++) {
      if (name.byteAt(i) == '/' || name.byteAt(i) == 0) {
        throw new ErrorCodeException(ErrorCode.EINVAL);
      }
    }
  }

  /** Limits the number of items in a request. */
  static void requireAtMost(int max, int count, String what) throws ErrorCodeException {
    if (count > max) {
      throw new ErrorCodeException(ErrorCode.BAD_REQUEST, "more than " + max + " " + what);
    }
  }

  static void requireValidLength(long length) throws ErrorCodeException {
    if (length < 0 || length > ChunkLayout.FILE_BYTES_MAX) {
      throw new ErrorCodeException(ErrorCode.EFBIG);
    }
  }

  static InodeId id(long value) throws ErrorCodeException {
    if (value <= 0) {
      throw new ErrorCodeException(ErrorCode.BAD_REQUEST, "not an inode id: " + value);
    }
    return new InodeId(value);
  }

  static Inode inode(MutationPlanningContext context, InodeId id)
      throws ErrorCodeException, CannotPlanYetException {
    Inode inode = context.inode(id);
    if (inode == null) {
      throw new ErrorCodeException(ErrorCode.ENOENT);
    }
    return inode;
  }

  /**
   * Checks that the inode is the file that the client means. Inode IDs are reused after a data
   * directory is rolled back by hand or restored by release 0.5 or earlier, and a mount may still
   * hold an ID from before.
   *
   * @param generation the generation number of the expected file
   */
  static void requireSameFile(Inode inode, int generation) throws ErrorCodeException {
    if (inode.getGeneration() != generation) {
      throw new ErrorCodeException(
          ErrorCode.ENOENT,
          "inode "
              + inode.getId()
              + " refers to a different file since the metadata was restored from a backup");
    }
  }

  /** Requires an inode of this group, for effects that cannot be part of a transaction. */
  static void requireLocal(MutationPlanningContext context, InodeId id) throws ErrorCodeException {
    if (!context.isLocal(id.partition())) {
      throw new ErrorCodeException(ErrorCode.BAD_REQUEST, "inode " + id + " is in another group");
    }
  }

  /** Requires a regular file whose data is in the object store. */
  static void requireFileInBucket(MutationPlanningContext context, InodeId id)
      throws ErrorCodeException, CannotPlanYetException {
    if (context.volumes() != null) {
      throw new ErrorCodeException(ErrorCode.EOPNOTSUPP);
    }
    if (inode(context, id).getType() != FileType.REGULAR) {
      throw new ErrorCodeException(ErrorCode.EINVAL);
    }
  }

  /** Returns the inode, which must be a regular file whose data is on volumes. */
  static Inode requireFileOnVolumes(MutationPlanningContext context, InodeId id)
      throws ErrorCodeException, CannotPlanYetException {
    volumes(context);
    Inode inode = inode(context, id);
    if (inode.getType() != FileType.REGULAR) {
      throw new ErrorCodeException(ErrorCode.EINVAL);
    }
    return inode;
  }

  /**
   * Requires a closed file, so that its blocks can be moved: a concurrent in-place write would be
   * lost.
   *
   * @throws ErrorCodeException EBUSY if any session may have the file open
   */
  static void requireClosed(MutationPlanningContext context, InodeId id) throws ErrorCodeException {
    if (context.mayBeOpen(id)) {
      throw new ErrorCodeException(ErrorCode.EBUSY, "inode " + id + " may be open");
    }
  }

  /** Requires that the file is below the limit of pending truncations. */
  static void requireTruncationSlot(Inode inode) throws RowLockedException {
    if (inode.getPendingTruncationsCount() >= PendingTruncations.MAX) {
      throw new RowLockedException();
    }
  }

  static VolumeStorage volumes(MutationPlanningContext context) throws ErrorCodeException {
    VolumeStorage volumes = context.volumes();
    if (volumes == null) {
      throw new ErrorCodeException(
          ErrorCode.BAD_REQUEST, "files of this file system are in an object store");
    }
    return volumes;
  }

  /** Returns the block range, rejecting one that is not valid on any volume. */
  static BlockRange blocks(long address, int count) throws ErrorCodeException {
    try {
      return new BlockRange(address, count);
    } catch (IllegalArgumentException e) {
      throw new ErrorCodeException(ErrorCode.BAD_REQUEST, String.valueOf(e.getMessage()));
    }
  }

  /** Validates journal block ranges: each needs a writer and ordered bounds. */
  static void requireValidJournalBlocks(List<StagedBlocks> staged) throws ErrorCodeException {
    for (StagedBlocks blocks : staged) {
      boolean ordered = blocks.getFirst() >= 0 && blocks.getFirst() <= blocks.getLast();
      if (blocks.getWriter() == 0 || blocks.getLast() <= 0 || !ordered) {
        throw new ErrorCodeException(ErrorCode.BAD_REQUEST, "not blocks of a journal");
      }
    }
  }

  /**
   * Returns the inode, which must be a directory that has not been removed.
   *
   * @throws ErrorCodeException ESTALE if it was removed, so that a client with a cached name
   *     repeats the lookup
   */
  static Inode directory(MutationPlanningContext context, InodeId id)
      throws ErrorCodeException, CannotPlanYetException {
    Inode inode = context.inode(id);
    if (inode == null) {
      throw new ErrorCodeException(ErrorCode.ESTALE);
    }
    if (inode.getType() != FileType.DIRECTORY) {
      throw new ErrorCodeException(ErrorCode.ENOTDIR);
    }
    if (inode.getNlink() == 0) { // in the trash
      throw new ErrorCodeException(ErrorCode.ESTALE);
    }
    return inode;
  }

  static Dentry dentry(MutationPlanningContext context, InodeId parent, ByteString name)
      throws ErrorCodeException, CannotPlanYetException {
    Dentry dentry = context.dentry(parent, name);
    if (dentry == null) {
      throw new ErrorCodeException(ErrorCode.ENOENT);
    }
    return dentry;
  }

  /**
   * Checks that the directory which an entry names is empty. Another change may have removed that
   * directory since the entry was read. The request is then planned again, because its name may
   * never have been missing, or need not exist.
   */
  static void requireEmptyDirectory(
      MutationPlanningContext context, InodeId parent, ByteString name, Dentry entry)
      throws ErrorCodeException, CannotPlanYetException {
    Inode directory = context.inode(id(entry.getChild()));
    if (directory == null) {
      if (entry.equals(context.dentry(parent, name))) {
        throw new ErrorCodeException(ErrorCode.ENOENT); // a dangling entry
      }
      throw new RowLockedException();
    }
    if (directory.getEntries() != 0) {
      throw new ErrorCodeException(ErrorCode.ENOTEMPTY);
    }
  }
}
