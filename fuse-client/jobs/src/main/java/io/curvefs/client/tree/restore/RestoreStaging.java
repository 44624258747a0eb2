package io.curvefs.client.tree.restore;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.TreeServices;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.remove.RemoveJob;
import io.curvefs.client.tree.snapshot.SnapshotLayout;
import io.curvefs.client.tree.snapshot.StagingName;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.RemoveTree;
import io.curvefs.proto.SetXattr;
import java.io.IOException;
import org.jspecify.annotations.Nullable;

/**
 * A private directory in which a restore prepares entries. Closing it removes what is left in it,
 * also after a cancellation. After a crash, the same user's next restore there removes it.
 */
final class RestoreStaging implements AutoCloseable {
  static final String PREFIX = SnapshotLayout.EXCLUDED_PREFIX;

  /** Users can give any directory a staging name, but cannot set this attribute. */
  private static final ByteString MARKER = ByteString.copyFromUtf8("trusted.curvefs.restore");

  private final TreeServices mount;
  private final TreeJobContext job;
  private final InodeId parent;
  private final StagingName reserved;
  private @Nullable InodeId id;

  /** Reserves a name, in a directory that the caller is known to be allowed to change. */
  RestoreStaging(TreeServices mount, TreeJobContext job, InodeId parent) throws ErrorCodeException {
    this.mount = mount;
    this.job = job;
    this.parent = parent;
    this.reserved =
        StagingName.reserve(mount.namespace(), mount.meta().scheduler(), parent, PREFIX);
  }

  static void removeAbandoned(TreeServices mount, TreeJobContext job, InodeId parent)
      throws ErrorCodeException {
    for (ByteString name : StagingName.abandoned(mount.namespace(), mount.meta(), parent, PREFIX)) {
      try (RestoreStaging staging = new RestoreStaging(mount, job, parent)) {
        staging.adopt(name);
      } catch (ErrorCodeException e) {
        if (e.errorCode() != ErrorCode.ENOENT) { // otherwise another job has taken it
          throw e;
        }
      }
    }
  }

  private void adopt(ByteString abandoned) throws ErrorCodeException {
    NamespaceClient namespace = mount.namespace();
    InodeId found = namespace.fetchChild(parent, abandoned);
    if (job.caller().owns(namespace.freshAttributes(found).uid())
        && mount.meta().reads().xattrNames(found).contains(MARKER)) {
      rename(abandoned, reserved.name());
      id = found;
    }
  }

  /** Creates the directory. */
  InodeId create() throws ErrorCodeException {
    InodeId made = mount.makePrivateDirectory(job.caller(), parent, reserved.name());
    id = made;
    mount.namespace().setXattr(SetXattr.newBuilder().setInode(made.value()).setName(MARKER));
    return made;
  }

  /** Gives the directory an ordinary name, under which neither this nor a later job removes it. */
  void keepAs(ByteString name) throws ErrorCodeException {
    requireIntact();
    rename(reserved.name(), name);
  }

  /** Undoes {@link #keepAs}. */
  void release(ByteString name) throws ErrorCodeException {
    if (id != null && id.equals(mount.namespace().fetchChildOrNull(parent, name))) {
      rename(name, reserved.name());
    }
  }

  private void rename(ByteString from, ByteString to) throws ErrorCodeException {
    mount.namespace().mutator().renameNoReplace(parent, from, parent, to);
    mount.invalidateKernelEntry(parent, from);
    mount.invalidateKernelEntry(parent, to);
  }

  /** Fails if another job is removing the directory, because this mount's session had expired. */
  void requireIntact() throws ErrorCodeException {
    if (id == null || !id.equals(mount.namespace().fetchChildOrNull(parent, reserved.name()))) {
      throw new ErrorCodeException(
          ErrorCode.ESTALE, "the temporary directory was removed: run the command again");
    }
  }

  /** A failure is only reported, because it does not affect the restored tree. */
  @Override
  public void close() {
    try (reserved) {
      if (id != null && id.equals(mount.namespace().fetchChildOrNull(parent, reserved.name()))) {
        RemoveTree tree = RemoveTree.newBuilder().setName(reserved.name()).build();
        job.uncancellableStep(RestoreCounts.CLEANUP, job.caller().withOwnerOverride(), parent)
            .run(new RemoveJob(mount.namespace(), tree, mount::removed));
      }
    } catch (IOException e) {
      job.skip(
          ByteString.EMPTY,
          ErrorCode.EIO,
          "cannot remove the temporary directory %s (%s): remove it with 'curvefs remove'"
              .formatted(reserved.name().toStringUtf8(), e.getMessage()));
    }
  }
}
