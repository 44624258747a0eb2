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

/** What several operations demand of their arguments. */
final class Checks {
  /** NAME_MAX of Linux. */
  private static final int NAME_BYTES_MAX = 255;

  private static final ByteString DOT = ByteString.copyFromUtf8(".");
  private static final ByteString DOT_DOT = ByteString.copyFromUtf8("..");

  private Checks() {}

  /** A name that a directory may hold: any bytes but '/' and NUL. */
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
   * The file that is meant, where that is said: ids come again when metadata was put back from a
   * copy, and a mount may know one from before.
   *
   * @param born of the file that is meant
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

  /** A file whose bytes are objects. */
  static void fileInBucket(Surroundings surroundings, InodeId id)
      throws RefusedException, CannotPlanYetException {
    if (surroundings.volumes() != null) {
      throw new RefusedException(Refusal.EOPNOTSUPP);
    }
    if (inode(surroundings, id).getType() != FileType.REGULAR) {
      throw new RefusedException(Refusal.EINVAL);
    }
  }

  /** A file whose blocks are on volumes. */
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
   * A file whose blocks may be moved: who writes to them in place would lose what he wrote.
   *
   * @throws RefusedException EBUSY when somebody may have it open
   */
  static void closed(Surroundings surroundings, InodeId id) throws RefusedException {
    if (surroundings.mayBeOpen(id)) {
      throw new RefusedException(Refusal.EBUSY, "inode " + id + " may be open");
    }
  }

  /** A file from which more can be taken than one entry frees. */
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

  /** Blocks that a volume can have. */
  static BlockRange blocks(long address, int count) throws RefusedException {
    try {
      return new BlockRange(address, count);
    } catch (IllegalArgumentException e) {
      throw new RefusedException(Refusal.BAD_REQUEST, String.valueOf(e.getMessage()));
    }
  }

  /** Blocks of journals that have a writer. */
  static void staged(List<StagedBlocks> staged) throws RefusedException {
    for (StagedBlocks blocks : staged) {
      boolean ordered = blocks.getFirst() >= 0 && blocks.getFirst() <= blocks.getLast();
      if (blocks.getWriter() == 0 || blocks.getLast() <= 0 || !ordered) {
        throw new RefusedException(Refusal.BAD_REQUEST, "not blocks of a journal");
      }
    }
  }

  /**
   * A directory that has a name.
   *
   * @throws RefusedException ESTALE when it is gone: whoever knew it by a name looks that up again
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
