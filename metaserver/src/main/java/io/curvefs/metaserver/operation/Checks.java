package io.curvefs.metaserver.operation;

import com.google.protobuf.ByteString;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.partition.Cuts;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.StagedBlocks;
import io.curvefs.proto.VolumeStorage;
import io.curvefs.space.BlockRange;
import java.util.List;

/** Argument and state checks shared by several operations. */
final class Checks {
  /** NAME_MAX of Linux. */
  private static final int NAME_BYTES_MAX = 255;

  private static final ByteString DOT = ByteString.copyFromUtf8(".");
  private static final ByteString DOT_DOT = ByteString.copyFromUtf8("..");

  private Checks() {}

  /** Validates a directory entry name, which may contain any bytes except '/' and NUL. */
  static void name(ByteString name) throws RefusedException {
    if (name.size() > NAME_BYTES_MAX) {
      throw new RefusedException(Refusal.ENAMETOOLONG);
    }
    boolean dots = name.equals(DOT) || name.equals(DOT_DOT);
    if (name.isEmpty() || dots) {
      throw new RefusedException(Refusal.EINVAL);
    }
    for (int i = 0; i < name.size(); i++) {
      if (name.byteAt(i) == '/' || name.byteAt(i) == 0) {
        throw new RefusedException(Refusal.EINVAL);
      }
    }
  }

  static InodeId id(long value) throws RefusedException {
    if (value <= 0) {
      throw new RefusedException(Refusal.BAD_REQUEST, "not an inode id: " + value);
    }
    return new InodeId(value);
  }

  static Inode inode(Surroundings surroundings, InodeId id)
      throws RefusedException, CannotPlanYetException {
    Inode inode = surroundings.inode(id);
    if (inode == null) {
      throw new RefusedException(Refusal.ENOENT);
    }
    return inode;
  }

  /**
   * Checks that the inode is the file that the client means. Inode IDs are reused after metadata is
   * restored from a backup, and a mount may still hold an ID from before.
   *
   * @param born the creation era of the expected file
   */
  static void same(Inode inode, int born) throws RefusedException {
    if (inode.getBorn() != born) {
      throw new RefusedException(
          Refusal.ENOENT,
          "inode "
              + inode.getId()
              + " refers to a different file since the metadata was restored from a backup");
    }
  }

  /** Requires a regular file whose data is in the object store. */
  static void fileInBucket(Surroundings surroundings, InodeId id)
      throws RefusedException, CannotPlanYetException {
    if (surroundings.volumes() != null) {
      throw new RefusedException(Refusal.EOPNOTSUPP);
    }
    if (inode(surroundings, id).getType() != FileType.REGULAR) {
      throw new RefusedException(Refusal.EINVAL);
    }
  }

  /** Returns the inode, which must be a regular file whose data is on volumes. */
  static Inode fileOnVolumes(Surroundings surroundings, InodeId id)
      throws RefusedException, CannotPlanYetException {
    volumes(surroundings);
    Inode inode = inode(surroundings, id);
    if (inode.getType() != FileType.REGULAR) {
      throw new RefusedException(Refusal.EINVAL);
    }
    return inode;
  }

  /**
   * Requires a closed file, so that its blocks can be moved: a concurrent in-place write would be
   * lost.
   *
   * @throws RefusedException EBUSY if any session may have the file open
   */
  static void closed(Surroundings surroundings, InodeId id) throws RefusedException {
    if (surroundings.mayBeOpen(id)) {
      throw new RefusedException(Refusal.EBUSY, "inode " + id + " may be open");
    }
  }

  /** Requires that the file is below the limit of pending truncations. */
  static void mayCut(Inode inode) throws RowLockedException {
    if (inode.getCutsCount() >= Cuts.MAX) {
      throw new RowLockedException();
    }
  }

  static VolumeStorage volumes(Surroundings surroundings) throws RefusedException {
    VolumeStorage volumes = surroundings.volumes();
    if (volumes == null) {
      throw new RefusedException(
          Refusal.BAD_REQUEST, "files of this file system are in an object store");
    }
    return volumes;
  }

  /** Returns the block range, rejecting one that is not valid on any volume. */
  static BlockRange blocks(long address, int count) throws RefusedException {
    try {
      return new BlockRange(address, count);
    } catch (IllegalArgumentException e) {
      throw new RefusedException(Refusal.BAD_REQUEST, String.valueOf(e.getMessage()));
    }
  }

  /** Validates journal block ranges: each needs a writer and ordered bounds. */
  static void staged(List<StagedBlocks> staged) throws RefusedException {
    for (StagedBlocks blocks : staged) {
      boolean ordered = blocks.getFirst() >= 0 && blocks.getFirst() <= blocks.getLast();
      if (blocks.getWriter() == 0 || blocks.getLast() <= 0 || !ordered) {
        throw new RefusedException(Refusal.BAD_REQUEST, "not blocks of a journal");
      }
    }
  }

  /**
   * Returns the inode, which must be a directory that has not been removed.
   *
   * @throws RefusedException ESTALE if it was removed, so that a client with a cached name repeats
   *     the lookup
   */
  static Inode directory(Surroundings surroundings, InodeId id)
      throws RefusedException, CannotPlanYetException {
    Inode inode = surroundings.inode(id);
    if (inode == null) {
      throw new RefusedException(Refusal.ESTALE);
    }
    if (inode.getType() != FileType.DIRECTORY) {
      throw new RefusedException(Refusal.ENOTDIR);
    }
    if (inode.getNlink() == 0) { // in the trash
      throw new RefusedException(Refusal.ESTALE);
    }
    return inode;
  }

  static Dentry dentry(Surroundings surroundings, InodeId parent, ByteString name)
      throws RefusedException, CannotPlanYetException {
    Dentry dentry = surroundings.dentry(parent, name);
    if (dentry == null) {
      throw new RefusedException(Refusal.ENOENT);
    }
    return dentry;
  }
}
