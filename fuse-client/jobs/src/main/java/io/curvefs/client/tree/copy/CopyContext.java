package io.curvefs.client.tree.copy;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.caller.MountPoints;
import io.curvefs.client.caller.MountPoints.Access;
import io.curvefs.client.job.InodeBitmap;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.tree.TaskGroup;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.TreeJobException;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.SetSecurityAttributes;
import io.curvefs.proto.SetXattr;
import io.curvefs.proto.Timestamp;
import io.curvefs.proto.Xattr;
import java.io.IOException;
import java.util.Collection;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/**
 * What the parts of a copy job share: the inodes copied so far, and the checks of the caller's
 * permissions. Thread-safe.
 */
public final class CopyContext {
  private static final Set<ErrorCode> ENTRY_ERRORS =
      EnumSet.of(
          ErrorCode.EACCES,
          ErrorCode.EBUSY,
          ErrorCode.EEXIST,
          ErrorCode.EFBIG,
          ErrorCode.EINVAL,
          ErrorCode.EISDIR,
          ErrorCode.EMLINK,
          ErrorCode.ENAMETOOLONG,
          ErrorCode.ENOTDIR,
          ErrorCode.EPERM);

  final TreeJobContext job;
  final NamespaceClient namespace;
  final MetaClient meta;
  public final Vfs vfs;

  /** For the job's own thread only. */
  final TaskGroup workers;

  private final JobCaller caller;

  private final InodeBitmap copied;

  public CopyContext(TreeJobContext job, Vfs vfs) {
    this.job = job;
    this.namespace = vfs.trees().namespace();
    this.meta = vfs.trees().meta();
    this.vfs = vfs;
    this.caller = job.caller();
    this.copied = InodeBitmap.exact(job::hold);
    this.workers = job.newGroup();
  }

  /**
   * Starts a task, from the job's own thread.
   *
   * @param cleanup runs exactly once: after the task, or at once if the job is cancelled
   */
  void start(TaskGroup.Task task, TaskGroup.Task cleanup) throws IOException {
    AtomicBoolean hasStarted = new AtomicBoolean();
    try {
      workers.run(
          () -> {
            hasStarted.set(true);
            try {
              task.run();
            } catch (IOException | RuntimeException e) {
              job.fail(e); // before the cleanup wakes those who wait for the task
            } finally {
              cleanup.run();
            }
          });
    } catch (IOException e) {
      if (!hasStarted.get()) {
        cleanup.run();
      }
      throw e;
    }
  }

  /**
   * Records an inode that this copy has created or found identical. Returns false if it was known.
   */
  @CanIgnoreReturnValue
  boolean markCopied(InodeId inode) {
    return copied.add(inode.value());
  }

  boolean isCopied(InodeId inode) {
    return copied.contains(inode.value());
  }

  /** Records and counts a new inode. */
  void created(InodeId id, Inode inode) {
    markCopied(id);
    if (inode.getType() == FileType.REGULAR) {
      job.count(CopyJob.FILES, 1);
      job.count(CopyJob.BYTES, inode.getLength());
    } else {
      job.count(inode.getType() == FileType.DIRECTORY ? CopyJob.DIRECTORIES : CopyJob.OTHERS, 1);
    }
  }

  /** Tells the kernel of new entries. */
  public void added(CopyDirectory parent, Collection<ByteString> names) {
    if (!namespace.options().negativeTimeout().isZero()) {
      names.forEach(name -> vfs.trees().invalidateKernelEntry(parent.id, name));
    }
    vfs.trees().invalidateKernelAttributes(parent.id);
  }

  /** Removes an entry that is about to be replaced, if the caller may. */
  void unlink(CopyDirectory parent, ByteString name, Attributes existing)
      throws ErrorCodeException {
    requireWritable(parent, existing);
    vfs.entries().unlink(parent.id, name);
    vfs.trees().invalidateKernelEntry(parent.id, name);
    vfs.trees().invalidateKernelAttributes(existing.id());
  }

  /**
   * Looks up a name without following a symbolic link. Returns null if it does not exist.
   *
   * @throws ErrorCodeException EBUSY for a mount point, unless it is a writable bind mount of the
   *     directory itself
   */
  public @Nullable Attributes find(CopyDirectory parent, ByteString name)
      throws ErrorCodeException {
    requireAccess(parent, JobCaller.SEARCH);
    try {
      Attributes found = vfs.attributes().get(namespace.child(parent.id, name));
      if (caller
          .mountPoints()
          .denies(parent.id, name, found.isDirectory() ? Access.WRITE : Access.ALL)) {
        throw new ErrorCodeException(ErrorCode.EBUSY, MountPoints.REASON);
      }
      return found;
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOENT) {
        throw e;
      }
      return null;
    }
  }

  /**
   * Checks that the caller may create an entry.
   *
   * @param replaced the inode that has the name now, if any
   */
  public void requireWritable(CopyDirectory parent, @Nullable Attributes replaced)
      throws ErrorCodeException {
    requireAccess(parent, JobCaller.WRITE | JobCaller.SEARCH);
    if (replaced == null) {
      return;
    }
    if (replaced.isDirectory()) {
      throw new ErrorCodeException(
          ErrorCode.EISDIR,
          "the destination has a directory of this name: remove it and copy again");
    }
    Attributes directory = parent.attributes();
    if (directory.isSticky() && !caller.owns(directory.uid()) && !caller.owns(replaced.uid())) {
      throw new ErrorCodeException(ErrorCode.EPERM);
    }
  }

  /** A copied directory has its final mode from the start, which its owner could change. */
  private void requireAccess(CopyDirectory directory, int access) throws ErrorCodeException {
    Attributes attributes = directory.attributes();
    if (!caller.may(attributes, access)
        && !(isCopied(directory.id) && caller.owns(attributes.uid()))) {
      throw new ErrorCodeException(ErrorCode.EACCES);
    }
  }

  /**
   * Leaves an identical inode in place of an entry.
   *
   * @param wanted already reduced to what the caller may set
   */
  void keep(Attributes existing, Inode wanted, List<Xattr> xattrs) throws IOException {
    setPermissions(existing, wanted);
    updateXattrs(existing, xattrs);
    markCopied(existing.id());
    job.count(CopyJob.UNCHANGED, 1);
  }

  /** Validates the ACLs and derives the mode from them, or drops them if they are not enforced. */
  Inode resolveAcls(Inode sent) throws ErrorCodeException {
    if (!sent.hasExtras()) {
      return sent;
    }
    if (caller.acls()) {
      return CopyPermissions.withAcls(
          sent, sent.getExtras().getAcl(), sent.getExtras().getDefaultAcl());
    }
    return CopyPermissions.withAcls(sent, ByteString.EMPTY, ByteString.EMPTY);
  }

  /** Whether the caller may change the mode, owner and times of an inode. */
  boolean mayChange(Attributes existing) {
    return existing.uid() == caller.uid()
        || (caller.owns(existing.uid()) && !caller.restrict(inode(existing).toBuilder()));
  }

  /**
   * Gives an existing inode another mode, owner and ACLs, unless it has them.
   *
   * @param wanted already reduced to what the caller may set
   */
  void setPermissions(Attributes existing, Inode wanted) throws IOException {
    if (CopyRules.hasSamePermissions(wanted, inode(existing))) {
      return;
    }
    if (mayChange(existing)) {
      applyPermissions(existing, wanted);
      vfs.trees().invalidateKernelAttributes(existing.id());
    } else if (existing.mode() != wanted.getMode()
        || !CopyPermissions.hasSameAcls(wanted, inode(existing))) {
      throw new ErrorCodeException(
          ErrorCode.EPERM,
          "cannot set the mode or ACL, because the destination belongs to another user");
    }
  }

  /**
   * Sets the mode, owner and ACLs. No step gives access that neither the old nor the new ones give.
   */
  @CanIgnoreReturnValue
  Attributes applyPermissions(Attributes existing, Inode wanted) throws IOException {
    InodeId id = existing.id();
    Attributes now = existing;
    if (!CopyPermissions.hasSameAcls(wanted, inode(now))) {
      Inode closed =
          wanted.toBuilder()
              .clearExtras()
              .setMode(wanted.getMode() & CopyPermissions.OWNER_BITS)
              .build();
      if (!CopyRules.hasSamePermissions(closed, inode(now))) {
        vfs.attributes().set(permissions(id, closed));
      }
      if (now.type() == FileType.REGULAR) {
        vfs.trees().drain(id); // the mode of an open file may be pending
      }
      setAcls(id, wanted);
      now = vfs.attributes().get(id);
    }
    return CopyRules.hasSamePermissions(wanted, inode(now))
        ? now
        : vfs.attributes().set(permissions(id, wanted));
  }

  void setAcls(InodeId id, Inode wanted) throws ErrorCodeException {
    namespace.setAcl(
        SetSecurityAttributes.newBuilder()
            .setInode(id.value())
            .setAcl(CopyPermissions.acl(wanted))
            .setDefaultAcl(wanted.getExtras().getDefaultAcl()));
  }

  /** Whether an inode has these extended attributes, as far as the caller may know. */
  boolean hasXattrs(Attributes existing, List<Xattr> xattrs) throws ErrorCodeException {
    try {
      for (Xattr xattr : xattrs) {
        if (!caller.withOwnerOverride().may(existing, JobCaller.READ)
            || !meta.reads().xattr(existing.id(), xattr.getName()).equals(xattr.getValue())) {
          return false;
        }
      }
      return true;
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENODATA) {
        throw e;
      }
      return false;
    }
  }

  /** Gives an existing inode these extended attributes, unless it has them. Its others stay. */
  void updateXattrs(Attributes existing, List<Xattr> xattrs) throws ErrorCodeException {
    if (hasXattrs(existing, xattrs)) {
      return;
    }
    if (!mayChange(existing)) {
      throw new ErrorCodeException(
          ErrorCode.EPERM,
          "cannot set extended attributes, because the destination belongs to another user");
    }
    setXattrs(existing.id(), xattrs);
    vfs.trees().invalidateKernelAttributes(existing.id());
  }

  void setXattrs(InodeId id, List<Xattr> xattrs) throws ErrorCodeException {
    for (Xattr xattr : xattrs) {
      namespace.setXattr(
          SetXattr.newBuilder()
              .setInode(id.value())
              .setName(xattr.getName())
              .setValue(xattr.getValue()));
    }
  }

  static SetAttributes.Builder permissions(InodeId id, Inode wanted) {
    return SetAttributes.newBuilder()
        .setInode(id.value())
        .setMode(wanted.getMode() & 07777)
        .setUid(wanted.getUid())
        .setGid(wanted.getGid());
  }

  static Inode inode(Attributes attributes) {
    return Inode.newBuilder()
        .setType(attributes.type())
        .setMode(attributes.mode())
        .setUid(attributes.uid())
        .setGid(attributes.gid())
        .setNlink(attributes.nlink())
        .setLength(attributes.length())
        .setAtime(time(attributes.atimeSeconds(), attributes.atimeNanos()))
        .setMtime(time(attributes.mtimeSeconds(), attributes.mtimeNanos()))
        .setRdev(attributes.rdev())
        .setExtras(attributes.extras())
        .setSymlinkTarget(attributes.symlinkTarget())
        .build();
  }

  private static Timestamp time(long seconds, int nanos) {
    return Timestamp.newBuilder().setSeconds(seconds).setNanos(nanos).build();
  }

  public static boolean concernsOneEntry(ErrorCodeException failure) {
    return ENTRY_ERRORS.contains(failure.errorCode());
  }

  /** Reports an entry as skipped, or ends the job if the other entries would fail too. */
  void skipOrFail(ByteString path, ErrorCodeException failure) throws TreeJobException {
    TreeJobException described = new TreeJobException(path, failure);
    if (!concernsOneEntry(failure)) {
      throw described;
    }
    job.skip(path, failure.errorCode(), described.problem().getDetail());
  }
}
