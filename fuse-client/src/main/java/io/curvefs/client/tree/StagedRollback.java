package io.curvefs.client.tree;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.BatchClient;
import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.client.meta.NamespaceMutator;
import io.curvefs.client.tree.RollbackPlan.DirectoryChanges;
import io.curvefs.client.tree.RollbackPlan.EntryChange;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.CreateBatch;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.SetXattr;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Carries out a {@link RollbackPlan}, which has checked the permissions and quotas. Each changed
 * directory has a counterpart in the staging directory, from which entries are renamed into it.
 */
final class StagedRollback {
  private final TreeServices mount;
  private final NamespaceClient namespace;
  private final List<DirectoryChanges> directories;
  private final Map<InodeId, InodeId> counterparts = new ConcurrentHashMap<>();

  StagedRollback(TreeServices mount, List<DirectoryChanges> directories) {
    this.mount = mount;
    this.namespace = mount.namespace();
    this.directories = directories;
  }

  /**
   * Clones all replacements into the job's directory.
   *
   * @param defaultGroup see {@link io.curvefs.client.job.JobCaller#groupIn}
   */
  void prepare(TreeJobContext job, int defaultGroup) throws IOException {
    TreeClone clone =
        new TreeClone(new LiveCloneMode(mount, job, defaultGroup), job, job.directory(), Set.of());
    TaskGroup tasks = job.newGroup();
    for (DirectoryChanges directory : directories) {
      tasks.run(() -> prepare(job, clone, directory));
    }
    tasks.join();
  }

  private void prepare(TreeJobContext job, TreeClone clone, DirectoryChanges directory)
      throws IOException {
    ByteString name = ByteString.copyFromUtf8(Long.toString(directory.id().value()));
    InodeId counterpart = RestoreStaging.makeDirectory(mount, job, job.directory(), name);
    counterparts.put(directory.id(), counterpart);
    CloneDirectory copy = new CloneDirectory(counterpart, directory.path(), false);
    List<EntryChange> entries = directory.entries();
    TaskGroup pages = job.newGroup();
    for (int from = 0; from < entries.size(); from += BatchClient.ENTRIES) {
      List<DirectoryEntry> page = new ArrayList<>();
      for (EntryChange entry :
          entries.subList(from, Math.min(entries.size(), from + BatchClient.ENTRIES))) {
        if (entry.saved() != null) {
          page.add(
              DirectoryEntry.newBuilder().setName(entry.name()).setDentry(entry.saved()).build());
        }
      }
      pages.run(() -> clone.clonePage(page, ByteString.EMPTY, copy, null, 0));
    }
    pages.join();
  }

  /** Changes the live tree. */
  void apply(TreeJobContext job) throws IOException {
    TaskGroup tasks = job.newGroup();
    // Permissions come first, so that private files do not return to a directory that is now open.
    for (DirectoryChanges directory : directories) {
      if (directory.attributesDiffer()) {
        tasks.run(() -> restoreAttributes(job, directory));
      }
    }
    tasks.join();
    for (DirectoryChanges directory : directories) {
      tasks.run(() -> restoreEntries(job, directory));
    }
    tasks.join();
  }

  private void restoreAttributes(TreeJobContext job, DirectoryChanges directory)
      throws IOException {
    InodeId id = directory.id();
    InodeComparison reader = new InodeComparison(namespace.meta().reads(), job);
    Map<ByteString, ByteString> xattrs = reader.xattrs(directory.saved());
    for (ByteString name : reader.xattrs(directory.current()).keySet()) {
      if (!xattrs.containsKey(name)) {
        namespace.removeXattr(id, name);
      }
    }
    for (Map.Entry<ByteString, ByteString> xattr : xattrs.entrySet()) {
      namespace.setXattr(
          SetXattr.newBuilder()
              .setInode(id.value())
              .setName(xattr.getKey())
              .setValue(xattr.getValue()));
    }
    CloneTemplate template =
        CloneTemplate.of(
            ByteString.EMPTY,
            directory.saved(),
            job.caller(),
            directory.current().getInode().getGid());
    template.countLosses(job);
    namespace
        .batches()
        .create(
            CreateBatch.newBuilder()
                .setParent(id.value())
                .setDirectory(template.entry().toBuilder().clearXattrs())
                .build());
    mount.vfs().trees().invalidateKernelAttributes(id);
    job.count(RestoreCounts.APPLIED, 1);
  }

  /**
   * The directory's mtime advances, which tells programs that cache its listing to read it again.
   */
  private void restoreEntries(TreeJobContext job, DirectoryChanges directory) throws IOException {
    InodeId live = directory.id();
    InodeId staged = Objects.requireNonNull(counterparts.get(live));
    for (EntryChange entry : directory.entries()) {
      try {
        change(live, staged, entry);
      } catch (ErrorCodeException e) {
        if (entry.saved() != null || e.errorCode() != ErrorCode.ENOENT) {
          throw new TreeJobException(
              new CloneDirectory(live, directory.path(), false).pathOf(entry.name()), e);
        }
      } finally {
        mount.vfs().trees().invalidateKernelEntry(live, entry.name());
      }
      job.count(RestoreCounts.APPLIED, 1);
    }
    mount.vfs().trees().invalidateKernelAttributes(live);
  }

  /** Sends one atomic request. A directory that has to go ends up in the staging directory. */
  private void change(InodeId live, InodeId staged, EntryChange entry) throws ErrorCodeException {
    NamespaceMutator mutator = namespace.mutator();
    ByteString name = entry.name();
    Dentry saved = entry.saved();
    boolean isDirectory = entry.current() == FileType.DIRECTORY;
    if (saved == null && isDirectory) {
      mutator.renameNoReplace(live, name, staged, name);
    } else if (saved == null) {
      mutator.unlink(live, name);
    } else if (entry.current() == null) {
      mutator.renameNoReplace(staged, name, live, name);
    } else if (isDirectory || saved.getType() == FileType.DIRECTORY) {
      mutator.exchange(staged, name, live, name);
    } else {
      mutator.rename(staged, name, live, name);
    }
  }
}
