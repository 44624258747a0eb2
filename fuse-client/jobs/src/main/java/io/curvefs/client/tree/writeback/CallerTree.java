package io.curvefs.client.tree.writeback;

import static io.curvefs.client.tree.writeback.EntryVersion.bytes;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.caller.MountPoints;
import io.curvefs.client.caller.TreeServices;
import io.curvefs.client.meta.bulk.BatchClient;
import io.curvefs.client.meta.bulk.BatchRemover;
import io.curvefs.client.meta.bulk.DirectoryPager;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.text.CheckpointNames;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.posix.Acl;
import io.curvefs.proto.Create;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.PendingFile;
import io.curvefs.proto.ResumeEvent;
import io.curvefs.proto.SetSecurityAttributes;
import io.curvefs.proto.WritebackResult;
import java.io.IOException;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Reads and renames the entries below a job's directory, with the permissions of its caller.
 * Follows no symbolic links, and bypasses the caches.
 */
record CallerTree(TreeServices mount, TreeJobContext job) {
  /** Leaves room for a suffix within the 255 bytes of a name. */
  private static final int STEM_BYTES_MAX = 226;

  Inode inode(InodeId id) throws ErrorCodeException {
    Inode inode = mount.namespace().remover().inodes(List.of(id)).get(id.value());
    if (inode == null) {
      throw new ErrorCodeException(ErrorCode.ENOENT);
    }
    return inode;
  }

  EntryVersion top() throws ErrorCodeException {
    return new EntryVersion(job.directory(), "", inode(job.directory()));
  }

  void requireDirectory() throws ErrorCodeException {
    if (!top().isDirectory()) {
      throw new ErrorCodeException(
          ErrorCode.ENOTDIR, "not a directory: name the directory that contains it");
    }
  }

  void require(Inode inode, int access) throws ErrorCodeException {
    job.checkCancelled();
    if (!job.caller().may(inode, access)) {
      throw new ErrorCodeException(ErrorCode.EACCES);
    }
  }

  @Nullable EntryVersion find(ByteString path) throws ErrorCodeException {
    return find(FileNameCodec.names(path));
  }

  private @Nullable EntryVersion find(List<ByteString> names) throws ErrorCodeException {
    EntryVersion at = top();
    for (ByteString name : names) {
      at = at == null ? null : child(at, FileNameCodec.of(name));
    }
    return at;
  }

  @Nullable EntryVersion findParent(ByteString path) throws ErrorCodeException {
    List<ByteString> names = FileNameCodec.names(path);
    return find(names.subList(0, names.size() - 1));
  }

  @Nullable EntryVersion child(EntryVersion directory, String name) throws ErrorCodeException {
    if (!directory.isDirectory() || isCovered(directory, bytes(name))) {
      return null;
    }
    require(directory.inode(), JobCaller.SEARCH);
    InodeId id = mount.namespace().fetchChildOrNull(directory.id(), bytes(name));
    return id == null
        ? null
        : new EntryVersion(directory.id(), directory.path() + "/" + name, inode(id));
  }

  private boolean isCovered(EntryVersion directory, ByteString name) {
    return job.caller().mountPoints().denies(directory.id(), name, MountPoints.Access.WRITE);
  }

  void list(EntryVersion directory, Consumer<EntryVersion> visitor) throws IOException {
    NamespaceClient namespace = mount.namespace();
    DirectoryPager pager =
        new DirectoryPager(
            after -> namespace.batches().list(directory.id(), after, BatchClient.ENTRIES));
    while (pager.hasNext()) {
      require(directory.inode(), JobCaller.READ | JobCaller.SEARCH);
      for (BatchRemover.NamedInode entry :
          namespace.remover().withInodes(pager.next().getEntriesList())) {
        if (!isCovered(directory, entry.name())) {
          String path = directory.path() + "/" + FileNameCodec.of(entry.name());
          visitor.accept(new EntryVersion(directory.id(), path, entry.inode()));
        }
      }
    }
  }

  /** Returns the subdirectory for lost entries. A new one admits the same users as its parent. */
  EntryVersion lostDirectory(EntryVersion parent) throws ErrorCodeException {
    String name = CheckpointNames.LOST_DIRECTORY;
    EntryVersion existing = child(parent, name);
    if (existing != null) {
      return existing;
    }
    Inode above = parent.inode();
    JobCaller caller = job.caller();
    require(above, JobCaller.WRITE | JobCaller.SEARCH);
    boolean keepsGroup = caller.mayChangeOwners() || caller.isInGroup(above.getGid());
    Create.Builder create =
        Create.newBuilder()
            .setParent(above.getId())
            .setName(bytes(name))
            .setType(FileType.DIRECTORY)
            .setMode(
                TreeServices.PRIVATE_DIRECTORY_MODE
                    | (above.getMode() & inheritedBits(above, keepsGroup)))
            .setUid(caller.mayChangeOwners() ? above.getUid() : caller.uid())
            .setGid(keepsGroup ? above.getGid() : caller.gid());
    mount.quotas().chargeInode(create);
    InodeId made = mount.namespace().mutator().create(create).id();
    if (!above.getExtras().getAcl().isEmpty()) {
      Acl acl =
          Acl.withFullAccess(above.getExtras().getAcl(), above.getMode() | 0700, above.getUid());
      mount
          .namespace()
          .setAcl(
              SetSecurityAttributes.newBuilder()
                  .setInode(made.value())
                  .setAcl((keepsGroup ? acl : acl.withGroupAsOthers()).bytes()));
    }
    mount.invalidateKernelEntry(parent.id(), bytes(name));
    return new EntryVersion(parent.id(), parent.path() + "/" + name, inode(made));
  }

  private static int inheritedBits(Inode parent, boolean keepsGroup) {
    return keepsGroup && parent.getExtras().getAcl().isEmpty() ? 01777 : 01755;
  }

  /** Renames an entry to NAME.lost or NAME.lost.N in a directory, and returns that name. */
  @CanIgnoreReturnValue
  ByteString renameToLost(EntryVersion entry, InodeId directory) throws ErrorCodeException {
    ByteString free = freeName(directory, entry.name(), ".lost", entry.id());
    move(entry, directory, free);
    return free;
  }

  /** Returns a name with a suffix. If the directory has it, 2 or else the inode id follows. */
  ByteString freeName(InodeId directory, String name, String suffix, InodeId inode)
      throws ErrorCodeException {
    ByteString stem = bytes(name).substring(0, Math.min(bytes(name).size(), STEM_BYTES_MAX));
    ByteString free = stem.concat(bytes(suffix));
    for (long number = 2;
        mount.namespace().fetchChildOrNull(directory, free) != null;
        number = Math.max(number + 1, inode.value())) {
      free = stem.concat(bytes(suffix + "." + Long.toUnsignedString(number)));
    }
    return free;
  }

  /**
   * Renames an entry without replacing another.
   *
   * @throws ErrorCodeException EEXIST also if a save has just replaced the entry
   */
  void move(EntryVersion entry, InodeId directory, ByteString name) throws ErrorCodeException {
    requireMovable(entry, !directory.equals(entry.parent()));
    require(inode(directory), JobCaller.WRITE | JobCaller.SEARCH);
    rename(entry.parent(), bytes(entry.name()), directory, name);
    if (!entry.id().equals(mount.namespace().fetchChildOrNull(directory, name))) {
      rename(directory, name, entry.parent(), bytes(entry.name()));
      throw new ErrorCodeException(ErrorCode.EEXIST);
    }
    mount.invalidateKernelAttributes(entry.id());
  }

  void requireMovable(EntryVersion entry, boolean changesParent) throws ErrorCodeException {
    JobCaller caller = job.caller();
    if (!caller.mayUnlink(inode(entry.parent()), entry.inode().getUid())
        || (changesParent && entry.isDirectory() && !caller.may(entry.inode(), JobCaller.WRITE))) {
      throw new ErrorCodeException(
          ErrorCode.EACCES, "permission denied: you may not rename " + entry.path().substring(1));
    }
  }

  void send(ResumeEvent.Builder event) throws ErrorCodeException {
    job.sendResult(WritebackResult.newBuilder().setResume(event).build());
  }

  void send(PendingFile.Builder file) throws ErrorCodeException {
    job.sendResult(WritebackResult.newBuilder().setFile(file).build());
  }

  PendingFile.Builder describe(PendingUpload upload) {
    return upload.describe(mount.meta().pendingWrites().newMark().getHost());
  }

  private void rename(InodeId source, ByteString from, InodeId target, ByteString to)
      throws ErrorCodeException {
    mount.namespace().mutator().renameNoReplace(source, from, target, to);
    mount.invalidateKernelEntry(source, from);
    mount.invalidateKernelEntry(target, to);
    mount.invalidateKernelAttributes(source);
    mount.invalidateKernelAttributes(target);
  }
}
