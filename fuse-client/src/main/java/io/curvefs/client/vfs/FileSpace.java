package io.curvefs.client.vfs;

import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.SetAttributes;
import io.curvefs.slice.Layout;
import java.io.IOException;

/** Which parts of open files take space: fallocate(2). Thread-safe. */
public final class FileSpace {
  /** Tries to make a file longer that other mounts change all the time. */
  private static final int ALLOCATIONS_MAX = 100;

  private final NamespaceClient namespace;
  private final OpenFiles files;
  private final SeenVersions seen;
  private final VfsOptions options;

  FileSpace(NamespaceClient namespace, OpenFiles files, SeenVersions seen, VfsOptions options) {
    this.namespace = namespace;
    this.files = files;
    this.seen = seen;
    this.options = options;
  }

  /**
   * posix_fallocate(3), and fallocate(2) without a mode or with FALLOC_FL_KEEP_SIZE.
   *
   * @throws RefusedException EOPNOTSUPP where space would have to be set aside
   */
  public void allocate(long handle, long offset, long length, boolean keepLength)
      throws IOException {
    OpenFiles.FileHandle open = files.use(handle);
    options.requireWritable();
    requireRange(offset, length);
    if (!open.data.hasRoomForAll()) {
      throw new RefusedException(Refusal.EOPNOTSUPP);
    }
    InodeId inode = open.data.inode();
    if (keepLength
        || open.data.withUncommitted(() -> namespace.attributes(inode)).length()
            >= offset + length) {
      return;
    }
    SetAttributes.Builder set =
        SetAttributes.newBuilder().setInode(inode.value()).setLength(offset + length);
    for (int tries = 0; ; tries++) {
      try {
        Attributes after = open.data.setAttributes(set, () -> lengthened(set));
        if (set.hasBasedOn()) {
          seen.changedHere(inode, after.dataVersion());
          open.data.changed();
        }
        return;
      } catch (RefusedException e) {
        if (e.refusal() != Refusal.CHANGED || tries == ALLOCATIONS_MAX) {
          throw e;
        }
      }
    }
  }

  /** Changes one version only: another mount may make the file longer meanwhile. */
  private Attributes lengthened(SetAttributes.Builder set) throws RefusedException {
    Attributes now = namespace.freshAttributes(new InodeId(set.getInode()));
    if (now.length() >= set.getLength()) {
      set.clearBasedOn();
      return now;
    }
    return namespace.setAttributes(set.setBasedOn(now.dataVersion()));
  }

  private static void requireRange(long offset, long length) throws RefusedException {
    if (offset < 0 || length <= 0) {
      throw new RefusedException(Refusal.EINVAL);
    }
    if (offset > Layout.FILE_BYTES_MAX - length) {
      throw new RefusedException(Refusal.EFBIG);
    }
  }

  /** fallocate(2) with FALLOC_FL_PUNCH_HOLE and FALLOC_FL_KEEP_SIZE. */
  public void punchHole(long handle, long offset, long length) throws IOException {
    OpenFiles.FileHandle open = files.use(handle);
    options.requireWritable();
    open.reportFailure();
    requireRange(offset, length);
    open.data
        .punchHole(offset, length)
        .ifPresent(after -> seen.changedHere(after.id(), after.dataVersion()));
  }
}
