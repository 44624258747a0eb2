package io.curvefs.metaserver.operation;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Create;
import io.curvefs.proto.Inode;
import java.util.HexFormat;

/**
 * Chooses the partition of a new directory. A small tree stays in one partition, where changes need
 * no transaction. Inodes never move, so whatever may become large or busy is spread at once: the
 * children of the root, of a directory with many subdirectories and of an old directory, and
 * directories with generated names.
 */
final class DirectoryPlacement {
  private static final int SUBDIRECTORIES_MAX = 16;

  private DirectoryPlacement() {}

  static int partition(Create create, Inode parent, MutationPlanningContext context)
      throws ErrorCodeException {
    if (create.getNear() != 0) {
      return OperationChecks.id(create.getNear()).partition();
    }
    InodeId parentId = new InodeId(parent.getId());
    boolean staysWithParent =
        !parentId.equals(InodeId.ROOT)
            && parent.getNlink() - 2 < SUBDIRECTORIES_MAX
            && !looksGenerated(create.getName())
            && context.tryGrowSmallTree(parentId);
    return staysWithParent ? parentId.partition() : context.choosePartition();
  }

  /**
   * Whether a name ends in a digit or is hexadecimal, like ranks, dates and hash prefixes. Only the
   * name tells a few such directories from a small tree while they are still empty.
   */
  private static boolean looksGenerated(ByteString name) {
    byte last = name.byteAt(name.size() - 1);
    return (last >= '0' && last <= '9')
        || name.toStringUtf8().chars().allMatch(HexFormat::isHexDigit);
  }
}
