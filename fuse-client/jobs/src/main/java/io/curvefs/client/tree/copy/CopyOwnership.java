package io.curvefs.client.tree.copy;

import io.curvefs.client.meta.Attributes;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.posix.AccessTimes;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.runtime.time.HostClock;

/** Decides the owner, group, mode and ACLs of a copied entry. Thread-safe. */
record CopyOwnership(TreeJobContext job, HostClock clock, boolean isArchive) {
  private static final int SETGID = 02000;

  /** Returns the attributes of a new inode, and counts it if it loses its owner or group. */
  Inode ofNew(Inode source, Attributes parent) {
    countIfLost(source, parent);
    Inode inode = AccessTimes.ofCopy(of(source, parent), clock.now());
    if (((inode.getMode() ^ source.getMode()) & 0777) != 0
        || !CopyPermissions.hasSameAcls(source, inode)) {
      job.count(CopyJob.ACCESS_REDUCED, 1);
    } else if (inode.getGid() != source.getGid()
        && !inode.equals(CopyPermissions.forAnotherGroup(inode))) {
      job.count(CopyJob.ACCESS_SHARED, 1);
    }
    return inode;
  }

  void countIfLost(Inode source, Attributes parent) {
    if (job.caller().restrict(source.toBuilder(), job.caller().groupIn(parent))) {
      job.count(CopyJob.OWNERS_LOST, 1);
    }
  }

  Inode of(Inode source, Attributes parent) {
    return permitted(source, parent, job.caller().groupIn(parent));
  }

  /** An existing directory has already inherited from its parent. */
  Inode ofExistingDirectory(Inode source, Attributes existing) {
    return permitted(source, existing, existing.gid());
  }

  private Inode permitted(Inode source, Attributes directory, int defaultGroup) {
    Inode.Builder inode = CopyRules.copiedFields(source).setMode(source.getMode() & 07777);
    if (source.hasExtras()) {
      inode.setExtras(source.getExtras());
    }
    job.caller().restrict(inode, defaultGroup);
    boolean isSharedWithGroup = false;
    if ((directory.mode() & SETGID) != 0 && !job.caller().mayChangeOwners()) {

      isSharedWithGroup = isArchive && source.getExtras().getAcl().isEmpty();
      if (isArchive && inode.getGid() != directory.gid()) {
        inode.setGid(directory.gid()).setMode(inode.getMode() & 01777);
      }
      if (inode.getType() == FileType.DIRECTORY && inode.getGid() == directory.gid()) {
        inode.setMode(inode.getMode() | SETGID);
      }
    }
    return inode.getGid() == source.getGid() || isSharedWithGroup
        ? inode.build()
        : CopyPermissions.forAnotherGroup(inode.build());
  }
}
