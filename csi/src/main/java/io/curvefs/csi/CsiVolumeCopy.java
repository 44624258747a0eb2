package io.curvefs.csi;

import io.curvefs.client.tree.snapshot.SnapshotLayout;
import io.curvefs.csi.proto.Csi.VolumeContentSource;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Quota;
import io.curvefs.proto.SnapshotInfo;
import io.grpc.Status;
import java.io.IOException;

/**
 * Copies a snapshot, or another volume through a temporary snapshot, into a work directory beside a
 * new volume. A retry reuses the steps that are complete.
 */
final class CsiVolumeCopy {
  /** The name of the complete copy in the work directory. */
  static final String TREE = "volume";

  private static final String SNAPSHOT = "source";

  private final CsiSession session;
  private final CsiVolumeHandle source;
  private final boolean needsSnapshot;
  private final String workName;
  private final String workPath;

  CsiVolumeCopy(CsiSession session, CsiVolumeHandle target, VolumeContentSource content)
      throws CsiException {
    this.session = session;
    this.source = sourceOf(content);
    if (!source.fileSystem().equals(target.fileSystem())) {
      throw CsiException.invalid(
          "%s is not in the file system '%s': use a storage class of '%s'"
              .formatted(source, target.fileSystem(), source.fileSystem()));
    }
    this.needsSnapshot = content.hasVolume();
    this.workName =
        SnapshotLayout.EXCLUDED_PREFIX + CsiVolumeHandle.shortened(target.fileName() + source);
    this.workPath = target.parentPath() + "/" + workName;
  }

  static CsiVolumeHandle sourceOf(VolumeContentSource content) throws CsiException {
    return CsiVolumeHandle.parse(
        content.hasSnapshot()
            ? content.getSnapshot().getSnapshotId()
            : content.getVolume().getVolumeId());
  }

  CsiVolumeHandle source() {
    return source;
  }

  /** Returns the work directory, which then contains {@link #TREE}. */
  InodeId build(InodeId parent, Quota quota, CsiCopyRunner.CopyJobs jobs) throws IOException {
    InodeId work = session.ensurePrivateDirectory(parent, workName);
    try {
      if (session.find(workPath + "/" + TREE) == null) {
        Inode top = snapshot(work, jobs);
        requireRoom(SnapshotLayout.infoOf(top), quota);
        jobs.restore(new InodeId(top.getId()), work, TREE);
      }
      return work;
    } catch (IOException e) {
      // Kubernetes never deletes a volume whose creation has failed.
      session.remove(workPath + "/" + SNAPSHOT);
      session.removeIfEmpty(parent, workName);
      throw e;
    }
  }

  private Inode snapshot(InodeId work, CsiCopyRunner.CopyJobs jobs) throws IOException {
    Inode top = session.findSnapshot(source.path()); // a static volume can be a snapshot too
    if (top == null && needsSnapshot) {
      String temporary = workPath + "/" + SNAPSHOT;
      if (session.find(temporary) == null) {
        jobs.snapshot(session.require(source), work, SNAPSHOT);
      }
      top = session.findSnapshot(temporary);
    }
    if (top == null) {
      throw new CsiException(
          Status.Code.NOT_FOUND,
          "there is no snapshot "
              + source
              + ": check the claim's dataSource and the snapshotHandle");
    }
    return top;
  }

  private void requireRoom(SnapshotInfo content, Quota quota) throws CsiException {
    if (quota.getBytesMax() != 0 && content.getBytes() > quota.getBytesMax()) {
      throw new CsiException(
          Status.Code.OUT_OF_RANGE,
          "%s has %s bytes: request at least that much storage"
              .formatted(source, content.getBytes()));
    }
    long inodes = content.getFiles() + content.getDirectories() - 1;
    if (quota.getInodesMax() != 0 && inodes > quota.getInodesMax()) {
      throw new CsiException(
          Status.Code.OUT_OF_RANGE,
          "%s has %s files and directories: use a storage class with more inodes"
              .formatted(source, inodes));
    }
  }

  /**
   * Removes the work directory. The volume must exist, so that a former controller that is still
   * running cannot publish a partly removed copy.
   */
  void cleanUp() throws CsiException {
    try {
      session.remove(workPath);
    } catch (IOException e) {
      // After most other codes, Kubernetes assumes that the volume does not exist.
      throw new CsiException(
          Status.Code.UNAVAILABLE, "cannot remove " + workPath + " yet: " + e.getMessage());
    }
  }
}
