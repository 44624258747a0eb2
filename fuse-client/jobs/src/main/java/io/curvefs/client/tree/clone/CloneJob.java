package io.curvefs.client.tree.clone;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.caller.TreeServices;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.tree.TreeJob;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.CloneTree;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileType;
import io.curvefs.proto.InodeContents;
import io.curvefs.proto.SetXattr;
import java.io.IOException;
import java.util.List;

/**
 * Clones a file or a tree. Unreadable or concurrently deleted entries are skipped; any other
 * failure ends the job. Until the tree is complete, its top directory is private and has a marker
 * that lets the same user resume.
 */
public final class CloneJob implements TreeJob {
  private final TreeServices mount;
  private final NamespaceClient namespace;
  private final MetaClient meta;
  private final InodeId source;
  private final ByteString name;

  private final boolean isRestore;

  public CloneJob(TreeServices mount, InodeId source, CloneTree request) {
    this(mount, source, request, false);
  }

  private CloneJob(TreeServices mount, InodeId source, CloneTree request, boolean isRestore) {
    this.mount = mount;
    this.namespace = mount.namespace();
    this.meta = mount.meta();
    this.source = source;
    this.name = request.getName();

    this.isRestore = isRestore;
  }

  /** Returns a job that clones a snapshot; see {@link LiveCloneMode#isRestore}. */
  public static CloneJob restoring(TreeServices mount, InodeId snapshot, ByteString name) {
    return new CloneJob(mount, snapshot, CloneTree.newBuilder().setName(name).build(), true);
  }

  @Override
  public void run(TreeJobContext job) throws IOException {
    FileSystem fileSystem = meta.fileSystem();
    if (fileSystem.hasVolumeStorage()) {
      throw new ErrorCodeException(
          ErrorCode.EOPNOTSUPP,
          "'"
              + fileSystem.getName()
              + "' is on volumes, where files cannot share blocks: copy the data with 'cp -a'");
    }
    Attributes parent = namespace.freshAttributes(job.directory());
    if (!job.caller().may(parent, JobCaller.WRITE | JobCaller.SEARCH)) {
      throw new ErrorCodeException(ErrorCode.EACCES);
    }
    if (job.caller().mountPoints().isAtOrBelow(job.directory(), name)) {
      throw new ErrorCodeException(
          ErrorCode.EEXIST); // invalidating the name would detach the mounts
    }
    CloneMode mode = new LiveCloneMode(mount, job, job.caller().groupIn(parent), isRestore);
    job.count(CloneCounts.FOUND, 1);
    List<InodeContents> found = namespace.batches().contents(List.of(source), true);
    try {
      if (!found.isEmpty() && found.get(0).getInode().getType() == FileType.DIRECTORY) {
        cloneTree(job, mode, found.get(0));
      } else {
        CloneDirectory directory = new CloneDirectory(job.directory(), null, false);
        CloneBatch batch = new CloneBatch(mode, job, new HardLinkTable(), directory);
        batch.add(name, source, null);
        batch.run(null);
      }
    } finally {
      mount.invalidateKernelEntry(job.directory(), name);
      mount.invalidateKernelAttributes(job.directory());
    }
  }

  private void cloneTree(TreeJobContext job, CloneMode mode, InodeContents top) throws IOException {
    ByteString marker =
        ByteString.copyFromUtf8(
            "source %s born %s user %s"
                .formatted(source.value(), top.getInode().getGeneration(), job.caller().uid()));
    CloneDirectory copy;
    try {
      InodeId made = mode.makeDirectory(job.directory(), name, top.getInode());
      namespace.setXattr(
          SetXattr.newBuilder()
              .setInode(made.value())
              .setName(CloneTemplate.MARKER)
              .setValue(marker));
      copy = new CloneDirectory(made, ByteString.EMPTY, false);
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.EEXIST) {
        throw e;
      }
      copy = new CloneDirectory(incompleteClone(job, marker), ByteString.EMPTY, true);
    }
    mount.invalidateKernelEntry(job.directory(), name);
    new TreeClone(mode, job, copy.id()).fill(top, copy, 0);
    namespace.removeXattr(copy.id(), CloneTemplate.MARKER);
    mount.invalidateKernelAttributes(copy.id());
  }

  /**
   * Returns the existing destination.
   *
   * @throws ErrorCodeException EEXIST unless it is the caller's incomplete clone of the same source
   */
  private InodeId incompleteClone(TreeJobContext job, ByteString marker) throws ErrorCodeException {
    InodeId existing = namespace.fetchChild(job.directory(), name);
    try {
      if (meta.reads().xattr(existing, CloneTemplate.MARKER).equals(marker)) {
        TreeClone.requireResumable(job, namespace.freshAttributes(existing));
        return existing;
      }
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENODATA) {
        throw e;
      }
    }
    throw new ErrorCodeException(ErrorCode.EEXIST);
  }
}
