package io.curvefs.client.tree.restore;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.TreeServices;
import io.curvefs.client.meta.bulk.BatchClient;
import io.curvefs.client.meta.bulk.BatchWriter;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.tree.TaskGroup;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.TreeJobException;
import io.curvefs.client.tree.clone.CloneDirectory;
import io.curvefs.client.tree.clone.CloneTemplate;
import io.curvefs.client.tree.clone.LiveCloneMode;
import io.curvefs.client.tree.clone.TreeClone;
import io.curvefs.client.tree.diff.InodeComparison;
import io.curvefs.client.tree.diff.TreeDiff;
import io.curvefs.client.tree.restore.RollbackPlan.DirectoryChanges;
import io.curvefs.client.tree.restore.RollbackPlan.EntryChange;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Create;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.PathChange;
import io.curvefs.proto.Rename;
import io.curvefs.proto.SetXattr;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BiConsumer;

/**
 * Carries out a {@link RollbackPlan}, which has checked the permissions and quotas. Each changed
 * directory has a counterpart in the staging directory, with which it swaps entries. Nothing is
 * deleted: the counterparts end up with all that was replaced.
 */
final class StagedRollback {
  /** So many names change in one transaction, although each may need reads from other groups. */
  private static final int ATOMIC_NAMES_MAX = 32;

  private static final int BATCH_NAMES = 128;

  private final TreeServices mount;
  private final NamespaceClient namespace;
  private final MetaClient meta;
  private final List<DirectoryChanges> directories;
  private final Map<InodeId, InodeId> counterparts = new ConcurrentHashMap<>();

  StagedRollback(TreeServices mount, List<DirectoryChanges> directories) {
    this.mount = mount;
    this.namespace = mount.namespace();
    this.meta = mount.meta();
    this.directories = directories;
  }

  /**
   * Clones all replacements into the job's directory.
   *
   * @param defaultGroup see {@link io.curvefs.client.caller.JobCaller#groupIn}
   */
  void prepare(TreeJobContext job, int defaultGroup) throws IOException {
    TreeClone clone =
        new TreeClone(new LiveCloneMode(mount, job, defaultGroup, true), job, job.directory());
    TaskGroup tasks = job.newGroup();
    for (DirectoryChanges directory : directories) {
      tasks.run(() -> prepare(job, clone, directory));
    }
    tasks.join();
  }

  private void prepare(TreeJobContext job, TreeClone clone, DirectoryChanges directory)
      throws IOException {
    // The restored files are then in their directory's Raft group, like any new file.
    Create.Builder create =
        Create.newBuilder()
            .setNear(directory.id().value())
            .setParent(job.directory().value())
            .setName(counterpartName(directory))
            .setType(FileType.DIRECTORY)
            .setMode(TreeServices.PRIVATE_DIRECTORY_MODE)
            .setUid(job.caller().uid())
            .setGid(job.caller().gid());
    mount.quotas().chargeInode(create);
    InodeId counterpart = namespace.mutator().create(create).id();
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
      InodeId saved = new InodeId(directory.saved().getInode().getId());
      pages.run(() -> clone.clonePage(saved, page, ByteString.EMPTY, copy, null, 0));
    }
    pages.join();
  }

  private static ByteString counterpartName(DirectoryChanges directory) {
    return ByteString.copyFromUtf8(Long.toString(directory.id().value()));
  }

  private InodeId counterpart(DirectoryChanges directory) {
    return Objects.requireNonNull(counterparts.get(directory.id()));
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
    if (directories.stream().mapToLong(one -> one.entries().size()).sum() <= ATOMIC_NAMES_MAX) {
      swap(job, directories.stream().flatMap(one -> batch(one, 0).stream()).toList());
      return;
    }
    for (DirectoryChanges directory : directories) {
      tasks.run(() -> restoreEntries(job, directory));
    }
    tasks.join();
  }

  private void restoreAttributes(TreeJobContext job, DirectoryChanges directory)
      throws IOException {
    InodeId id = directory.id();
    InodeComparison reader = new InodeComparison(meta.reads(), job);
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
    new BatchWriter(id, namespace.batches()::create)
        .setAttributes(template.entry().toBuilder().clearXattrs().build());
    mount.invalidateKernelAttributes(id);
    job.count(RestoreCounts.APPLIED, 1);
  }

  private void restoreEntries(TreeJobContext job, DirectoryChanges directory) throws IOException {
    try {
      for (int from = 0; from < directory.entries().size(); from += BATCH_NAMES) {
        swap(job, batch(directory, from));
      }
    } catch (ErrorCodeException e) {
      throw new TreeJobException(directory.path(), e);
    }
  }

  private List<Rename> batch(DirectoryChanges directory, int from) {
    Rename.Builder pair =
        Rename.newBuilder()
            .setParent(directory.id().value())
            .setNewParent(counterpart(directory).value());
    List<EntryChange> entries = directory.entries();
    return entries.subList(from, Math.min(entries.size(), from + BATCH_NAMES)).stream()
        .map(entry -> pair.setName(entry.name()).setNewName(entry.name()).build())
        .toList();
  }

  /** A directory's mtime advances, which tells programs that cache its listing to read it again. */
  private void swap(TreeJobContext job, List<Rename> pairs) throws ErrorCodeException {
    if (pairs.isEmpty()) {
      return;
    }
    try {
      namespace.batches().swap(pairs);
    } catch (ErrorCodeException e) {
      throw e.errorCode() == ErrorCode.ESTALE
          ? new ErrorCodeException(ErrorCode.ESTALE, "another program has removed a directory")
          : e;
    } finally {

      pairs.forEach(
          pair -> mount.invalidateKernelEntry(new InodeId(pair.getParent()), pair.getName()));
      pairs.stream()
          .map(pair -> new InodeId(pair.getParent()))
          .distinct()
          .forEach(mount::invalidateKernelAttributes);
    }
    job.count(RestoreCounts.APPLIED, pairs.size());
  }

  /**
   * Finds the replaced entries that a snapshot lacks, or has in another state.
   *
   * @param unsaved receives the path in the tree and the path in the staging directory, from
   *     several threads
   */
  void findUnsaved(TreeJobContext job, InodeId snapshot, BiConsumer<ByteString, ByteString> unsaved)
      throws IOException {
    TaskGroup tasks = job.newGroup();
    for (DirectoryChanges directory : directories) {
      CloneDirectory live = new CloneDirectory(directory.id(), directory.path(), false);
      CloneDirectory staged =
          new CloneDirectory(counterpart(directory), counterpartName(directory), false);
      TreeDiff.Visitor visitor =
          new TreeDiff.Visitor() {
            @Override
            public boolean ignoresRemoved() {
              return true;
            }

            @Override
            public void visit(TreeDiff.PathPair pair) {
              if (pair.parent() != null && pair.change() != PathChange.Kind.UNCHANGED) {
                unsaved.accept(live.pathOf(pair.path()), staged.pathOf(pair.path()));
              }
            }
          };
      tasks.run(
          () ->
              new TreeDiff(mount, job, visitor)
                  .run(resolve(snapshot, directory.path()), staged.id()));
    }
    tasks.join();
  }

  private InodeId resolve(InodeId top, ByteString path) throws ErrorCodeException {
    InodeId found = top;
    for (ByteString name : FileNameCodec.names(path)) {
      found = namespace.fetchChild(found, name);
    }
    return found;
  }
}
