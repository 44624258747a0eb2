package io.curvefs.client.vfs;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.ListingFilter;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.quota.QuotaEnforcer;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Create;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Whiteout;
import java.io.IOException;
import java.util.function.Supplier;

/**
 * Creates, removes, renames and links directory entries. Rename and link first commit the file's
 * written data so that other mounts see it, because many programs replace a file with one that they
 * have not closed yet. Thread-safe.
 */
public final class EntryOperations {
  private static final int SYMLINK_MODE = 0777;

  private final NamespaceClient namespace;
  private final PrivateDirectories privateDirectories;
  private final OpenFiles files;
  private final QuotaEnforcer quotas;
  private final HiddenEntryRemover hidden;
  private final WritebackSelector writeback;
  private final VfsOptions options;

  EntryOperations(
      NamespaceClient namespace,
      PrivateDirectories privateDirectories,
      OpenFiles files,
      QuotaEnforcer quotas,
      ListingFilter filter,
      WritebackSelector writeback,
      VfsOptions options) {
    this.namespace = namespace;
    this.privateDirectories = privateDirectories;
    this.files = files;
    this.quotas = quotas;
    this.hidden = new HiddenEntryRemover(namespace, filter);
    this.writeback = writeback;
    this.options = options;
  }

  /** Creates an inode of any type except a symlink, for mknod(2) and mkdir(2). */
  public Attributes make(
      CallerIdentity caller, InodeId parent, ByteString name, FileType type, int mode, int rdev)
      throws ErrorCodeException {
    Attributes made =
        namespace.mutator().create(prepareCreate(caller, parent, name, type, mode).setRdev(rdev));
    if (made.isDirectory()) {
      privateDirectories.onDirectoryCreated(parent, made.id());
    }
    return made;
  }

  public Attributes symlink(
      CallerIdentity caller, InodeId parent, ByteString name, ByteString target)
      throws ErrorCodeException {
    CallerIdentity unmasked = new CallerIdentity(caller.uid(), caller.gid());
    return namespace
        .mutator()
        .create(
            prepareCreate(unmasked, parent, name, FileType.SYMLINK, SYMLINK_MODE)
                .setSymlinkTarget(target));
  }

  /** Charges a new inode to the quotas, and returns the request that creates it. */
  Create.Builder prepareCreate(
      CallerIdentity caller, InodeId parent, ByteString name, FileType type, int mode)
      throws ErrorCodeException {
    options.requireWritable();
    Create.Builder create =
        Create.newBuilder()
            .setParent(parent.value())
            .setName(name)
            .setType(type)
            .setMode(mode & ~caller.umask())
            .setMasked(mode & caller.umask())
            .setUid(caller.uid())
            .setGid(caller.gid());
    if (!namespace.isAlreadyApplied()) {
      quotas.chargeCreate(create);
    }
    privateDirectories.onAdding(parent);
    return create;
  }

  public void unlink(InodeId parent, ByteString name) throws ErrorCodeException {
    options.requireWritable();
    namespace.mutator().unlink(parent, name);
    privateDirectories.onRemoved();
  }

  public void removeDirectory(InodeId parent, ByteString name) throws ErrorCodeException {
    options.requireWritable();
    namespace.mutator().removeDirectory(parent, name);
    privateDirectories.onRemoved();
  }

  /** rmdir(2), which also removes empty hidden directories; see {@link HiddenEntryRemover}. */
  public void removeDirectory(Supplier<JobCaller> caller, InodeId parent, ByteString name)
      throws IOException {
    hidden.run(caller, parent, name, () -> removeDirectory(parent, name));
  }

  public void rename(InodeId parent, ByteString name, InodeId newParent, ByteString newName)
      throws IOException {
    Runnable onRenamed = prepareRename(parent, name, newParent, newName);
    namespace.mutator().rename(parent, name, newParent, newName);
    onRenamed.run();
  }

  /** rename(2), which also removes the empty hidden directories of a replaced directory. */
  public void rename(
      Supplier<JobCaller> caller,
      InodeId parent,
      ByteString name,
      InodeId newParent,
      ByteString newName)
      throws IOException {
    hidden.run(caller, newParent, newName, () -> rename(parent, name, newParent, newName));
  }

  /** Renames unless the new name exists: renameat2(2) with RENAME_NOREPLACE. */
  public void renameNoReplace(
      InodeId parent, ByteString name, InodeId newParent, ByteString newName) throws IOException {
    Runnable onRenamed = prepareRename(parent, name, newParent, newName);
    namespace.mutator().renameNoReplace(parent, name, newParent, newName);
    onRenamed.run();
  }

  /**
   * renameat2(2) with RENAME_WHITEOUT. The whiteout belongs to the caller, and counts for quotas.
   *
   * @param mayReplace false with RENAME_NOREPLACE
   */
  public void renameWithWhiteout(
      CallerIdentity caller,
      InodeId parent,
      ByteString name,
      InodeId newParent,
      ByteString newName,
      boolean mayReplace)
      throws IOException {
    Create.Builder device = prepareCreate(caller, parent, name, FileType.CHARACTER_DEVICE, 0);
    Whiteout whiteout =
        Whiteout.newBuilder().setUid(device.getUid()).setGid(device.getGid()).build();
    Runnable onRenamed = prepareRename(parent, name, newParent, newName);
    namespace.mutator().renameWithWhiteout(parent, name, newParent, newName, whiteout, mayReplace);
    onRenamed.run();
  }

  /** renameat2(2) with RENAME_EXCHANGE. */
  public void exchange(InodeId parent, ByteString name, InodeId otherParent, ByteString otherName)
      throws IOException {
    Runnable onRenamed = prepareRename(parent, name, otherParent, otherName);
    Runnable onOtherRenamed = prepareRename(otherParent, otherName, parent, name);
    namespace.mutator().exchange(parent, name, otherParent, otherName);
    onRenamed.run();
    onOtherRenamed.run();
  }

  public Attributes link(InodeId inode, InodeId parent, ByteString name) throws IOException {
    options.requireWritable();
    if (!namespace.isAlreadyApplied()) {
      files.publish(inode);
    }
    privateDirectories.onAdding(parent);
    return namespace.mutator().link(inode, parent, name);
  }

  /** Returns the action to run if the rename succeeds. */
  private Runnable prepareRename(
      InodeId parent, ByteString name, InodeId newParent, ByteString newName) throws IOException {
    options.requireWritable();
    if (namespace.isAlreadyApplied()) {
      return () -> {};
    }
    privateDirectories.onRenaming(parent, newParent);
    if (files.mayHaveUncommitted()) {
      files.publish(namespace.child(parent, name));
    }
    if (!parent.equals(newParent)) {
      quotas.chargeMove(parent, name, newParent);
    }
    return writeback.prepareRename(parent, name, newParent, newName);
  }
}
