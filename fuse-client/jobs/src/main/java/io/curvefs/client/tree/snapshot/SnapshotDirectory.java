package io.curvefs.client.tree.snapshot;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.caller.MountPoints.Access;
import io.curvefs.client.caller.TreeServices;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.bulk.BatchClient;
import io.curvefs.client.meta.bulk.BatchRemover.NamedInode;
import io.curvefs.client.meta.bulk.DirectoryPager;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.namespace.SnapshotDirectoryRule;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.remove.RemoveJob;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.posix.Acl;
import io.curvefs.proto.Create;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.RemoveTree;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.SetSecurityAttributes;
import io.curvefs.proto.SetXattr;
import io.curvefs.proto.SnapshotInfo;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * The directory that holds the snapshots of one tree; see {@link SnapshotLayout}. Invariant: a
 * snapshot under its own name is complete, because it is built and removed under a {@link
 * StagingName}. Thread-safe.
 */
public final class SnapshotDirectory {
  /** The job's count of the entries of snapshots that it has removed. */
  public static final String REMOVED = "snapshot_entries_removed";

  public static final Comparator<SnapshotInfo> OLDEST_FIRST =
      Comparator.<SnapshotInfo>comparingLong(info -> info.getTime().getSeconds())
          .thenComparingInt(info -> info.getTime().getNanos())
          .thenComparing(SnapshotInfo::getName, ByteString.unsignedLexicographicalComparator());

  private static final int OWNER_ONLY = 0700;
  private static final int STICKY_AND_ACCESS_BITS = 01777;
  private static final int MODIFY = JobCaller.WRITE | JobCaller.SEARCH;

  private final NamespaceClient namespace;
  private final MetaClient meta;

  /** For changes to the directory itself, which is not part of a snapshot. */
  private final NamespaceClient ordinary;

  private final @Nullable TreeServices kernel;
  private final JobCaller caller;
  private final InodeId id;

  /**
   * Uses a directory that the caller is known to be allowed to search.
   *
   * @param kernel null without a FUSE mount
   */
  public SnapshotDirectory(
      NamespaceClient namespace,
      MetaClient meta,
      @Nullable TreeServices kernel,
      JobCaller caller,
      InodeId id) {
    this.namespace = namespace.forSnapshotJob();
    this.meta = meta;
    this.ordinary = namespace;
    this.kernel = kernel;
    this.caller = caller;
    this.id = id;
  }

  /**
   * Returns the snapshot directory of a tree, or null if there is none.
   *
   * @param source the tree's name in {@code parent}, which need not exist; empty for {@code parent}
   *     itself
   */
  public static @Nullable SnapshotDirectory find(
      NamespaceClient namespace,
      MetaClient meta,
      @Nullable TreeServices kernel,
      JobCaller caller,
      InodeId parent,
      ByteString source)
      throws ErrorCodeException {
    if (!caller.may(namespace.freshAttributes(parent), JobCaller.SEARCH)) {
      throw new ErrorCodeException(ErrorCode.EACCES);
    }
    ByteString name = SnapshotLayout.directoryName(source);
    SnapshotLayout.requireNoMount(caller, parent, name, Access.WRITE);
    Inode found = child(namespace, parent, name);
    if (found == null) {
      return null;
    }
    if (found.getType() != FileType.DIRECTORY) {
      throw new ErrorCodeException(
          ErrorCode.ENOTDIR, name.toStringUtf8() + " is not a directory: rename it");
    }
    if (!caller.may(found, JobCaller.SEARCH)) {
      throw new ErrorCodeException(ErrorCode.EACCES);
    }
    return new SnapshotDirectory(namespace, meta, kernel, caller, new InodeId(found.getId()));
  }

  /**
   * Like {@link #find}, but creates a missing directory. It gets the tree's group, mode and ACL,
   * and the tree's owner unless that would keep the caller from writing to it. The ACL then admits
   * that owner. In a sticky parent, see {@link #requireTrustedOwner}.
   */
  public static SnapshotDirectory findOrCreate(
      NamespaceClient namespace,
      MetaClient meta,
      @Nullable TreeServices kernel,
      JobCaller caller,
      InodeId parent,
      ByteString source)
      throws ErrorCodeException {
    SnapshotDirectory found = find(namespace, meta, kernel, caller, parent, source);
    if (found != null) {
      found.requireTrusted(parent, source);
      return found;
    }
    ByteString name = SnapshotLayout.directoryName(source);
    Attributes above = namespace.freshAttributes(parent);
    if (!caller.may(above, MODIFY)) {
      throw new ErrorCodeException(
          ErrorCode.EACCES,
          "no permission to create the directory "
              + name.toStringUtf8()
              + ": ask the owner of its parent to create it for you");
    }
    Attributes tree = treeOf(namespace, parent, source);
    int owner = caller.may(tree, MODIFY) ? tree.uid() : caller.uid();
    if (above.isSticky() && !isTrustedOwner(owner, above.uid(), tree.uid())) {
      throw new ErrorCodeException(
          ErrorCode.EACCES,
          ("in a sticky directory, the first snapshot needs write access to the tree: ask its owner"
                  + " (uid %s) to create %s for you, or copy the tree with 'curvefs clone'")
              .formatted(Integer.toUnsignedString(tree.uid()), name.toStringUtf8()));
    }
    int mode = (tree.mode() & STICKY_AND_ACCESS_BITS) | OWNER_ONLY;
    Create.Builder create =
        Create.newBuilder()
            .setParent(parent.value())
            .setName(name)
            .setType(FileType.DIRECTORY)
            .setMode(mode)
            .setUid(owner)
            .setGid(tree.gid());
    try {
      long made = namespace.mutator().create(create).id().value();
      mark(namespace, made);
      ByteString acl = tree.extras().getAcl();
      if (create.getUid() != tree.uid() && caller.acls()) {
        Acl shared = Acl.withFullAccess(acl, mode, tree.uid());
        acl = shared.bytes();
        mode |= shared.permissions();
      }
      // Replaces what the directory has inherited from its parent.
      namespace.setAcl(
          SetSecurityAttributes.newBuilder()
              .setInode(made)
              .setAcl(acl)
              .setDefaultAcl(ByteString.EMPTY));
      namespace.setAttributes(
          SetAttributes.newBuilder().setInode(made).setMode(mode).setGid(tree.gid()));
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.EEXIST) {
        throw e;
      }
    }
    invalidate(kernel, parent, name);
    found = find(namespace, meta, kernel, caller, parent, source);
    if (found == null) {
      throw new ErrorCodeException(
          ErrorCode.ENOENT, name.toStringUtf8() + " was just removed: try again");
    }
    found.requireTrusted(parent, source);
    return found;
  }

  private static Attributes treeOf(NamespaceClient namespace, InodeId parent, ByteString source)
      throws ErrorCodeException {
    return namespace.freshAttributes(
        source.isEmpty() ? parent : namespace.fetchChild(parent, source));
  }

  private void requireTrusted(InodeId parent, ByteString source) throws ErrorCodeException {
    Attributes above = ordinary.freshAttributes(parent);
    if (above.isSticky()) {
      int tree = treeOf(ordinary, parent, source).uid();
      requireTrustedOwner(
          source, ordinary.freshAttributes(id).uid(), above.uid(), tree, caller.uid());
    }
  }

  /**
   * Checks the owner of a snapshot directory in a sticky parent. Anyone can take a name there, but
   * only root and the owners of the parent and the tree can replace the tree. All numbers are uids.
   *
   * @param source the tree's name
   */
  public static void requireTrustedOwner(
      ByteString source, int owner, int parent, int tree, int caller) throws ErrorCodeException {
    if (owner != caller && !isTrustedOwner(owner, parent, tree)) {
      throw new ErrorCodeException(
          ErrorCode.EACCES,
          ("%s is in a sticky directory and belongs to uid %s, who does not own the tree and may have"
                  + " put other files there: ask that user or root to rename it, or root to change its owner")
              .formatted(
                  SnapshotLayout.directoryName(source).toStringUtf8(),
                  Integer.toUnsignedString(owner)));
    }
  }

  private static boolean isTrustedOwner(int owner, int parent, int tree) {
    return owner == 0 || owner == parent || owner == tree;
  }

  /**
   * Marks a directory that release 0.4 or a user has created, so that it is hidden even while it is
   * empty. Call it only for a caller who may create or delete a snapshot here.
   *
   * @return false if it stays in listings, because it contains a user's own entries
   */
  @CanIgnoreReturnValue
  boolean hide() throws ErrorCodeException {
    SnapshotDirectoryRule.Kind kind =
        SnapshotDirectoryRule.classify(namespace.batches(), namespace.freshAttributes(id));
    if (kind == SnapshotDirectoryRule.Kind.EMPTY || kind == SnapshotDirectoryRule.Kind.UNMARKED) {
      mark(ordinary, id.value());
    }
    return kind != SnapshotDirectoryRule.Kind.ORDINARY;
  }

  private static void mark(NamespaceClient namespace, long directory) throws ErrorCodeException {
    namespace.setXattr(
        SetXattr.newBuilder().setInode(directory).setName(SnapshotDirectoryRule.MARKER));
  }

  /** Bypasses the cache, which lacks the contents of marks. */
  private static @Nullable Inode child(NamespaceClient namespace, InodeId parent, ByteString name)
      throws ErrorCodeException {
    try {
      InodeId child = namespace.fetchChild(parent, name);
      return namespace.remover().inodes(List.of(child)).get(child.value());
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOENT && e.errorCode() != ErrorCode.ESTALE) {
        throw e;
      }
      return null;
    }
  }

  private static void invalidate(@Nullable TreeServices kernel, InodeId parent, ByteString name) {
    if (kernel != null) {
      kernel.invalidateKernelEntry(parent, name);
      kernel.invalidateKernelAttributes(parent);
    }
  }

  /** Whether a top directory has its own name, so that nothing in it has been deleted so far. */
  public static boolean isPublished(NamespaceClient namespace, Inode top)
      throws ErrorCodeException {
    ByteString name = SnapshotLayout.infoOf(top).getName();
    Inode found = name.isEmpty() ? null : child(namespace, new InodeId(top.getParent()), name);
    return found != null && found.getId() == top.getId();
  }

  /** Lets a removal without a FUSE mount delete the snapshots in its tree, whoever owns them. */
  public static RemoveJob.SnapshotDeleter deleter(NamespaceClient namespace, MetaClient meta) {
    return (job, directory, name) ->
        new SnapshotDirectory(namespace, meta, null, job.caller(), directory).remove(job, name);
  }

  public InodeId id() {
    return id;
  }

  /** Returns the top directory of a published snapshot, or null if there is none of this name. */
  public @Nullable Inode get(ByteString name) throws ErrorCodeException {
    SnapshotLayout.requireValidName(name);
    Inode top = child(namespace, id, name);
    return top != null && SnapshotLayout.infoOf(top).getName().equals(name) ? top : null;
  }

  /** Returns the top directories of the published snapshots, oldest first. */
  public List<Inode> list() throws IOException {
    List<Inode> tops = new ArrayList<>();
    DirectoryPager pager =
        new DirectoryPager(after -> namespace.batches().list(id, after, BatchClient.ENTRIES));
    while (pager.hasNext()) {
      for (NamedInode entry : namespace.remover().withInodes(pager.next().getEntriesList())) {
        if (SnapshotLayout.infoOf(entry.inode()).getName().equals(entry.name())) {
          tops.add(entry.inode());
        }
      }
    }
    tops.sort(Comparator.comparing(SnapshotLayout::infoOf, OLDEST_FIRST));
    return tops;
  }

  /**
   * Checks that the caller may add a snapshot of this name, and reserves a name to build it under.
   */
  public StagingName stage(ByteString name) throws ErrorCodeException {
    SnapshotLayout.requireValidName(name);
    Attributes directory = namespace.freshAttributes(id);
    if (directory.isInSnapshot()) {
      throw new ErrorCodeException(ErrorCode.EROFS, "snapshots are read-only");
    }
    if (!caller.may(directory, MODIFY)) {
      throw notWritable(directory);
    }
    if (child(namespace, id, name) != null) {
      throw new ErrorCodeException(
          ErrorCode.EEXIST,
          "snapshot '"
              + name.toStringUtf8()
              + "' already exists: delete it, or choose another name");
    }
    return StagingName.reserve(namespace, meta.scheduler(), id, SnapshotLayout.STAGING_PREFIX);
  }

  /**
   * Describes a complete tree, and renames it to the name in the description.
   *
   * @throws ErrorCodeException EEXIST if that is taken; ENOENT if the tree was removed as abandoned
   */
  public void publish(StagingName staging, SnapshotInfo info) throws ErrorCodeException {
    InodeId top = namespace.fetchChild(id, staging.name());
    namespace.setAttributes(SetAttributes.newBuilder().setInode(top.value()).setSnapshotInfo(info));
    rename(staging.name(), info.getName());
  }

  private void rename(ByteString from, ByteString to) throws ErrorCodeException {
    try {
      namespace.mutator().renameNoReplace(id, from, id, to);
    } finally {
      invalidate(kernel, id, from);
      invalidate(kernel, id, to);
    }
  }

  /** Removes a job's own unpublished tree, if any, even if the job has failed or was cancelled. */
  public void discard(TreeJobContext job, StagingName staging) throws IOException {
    Inode top = child(namespace, id, staging.name());
    if (top != null && top.getExtras().hasSnapshot()) {
      removeTree(job, staging, () -> false);
    }
  }

  /** Returns why the caller may not delete a snapshot, or null if it may. */
  @Nullable ErrorCodeException deletionDenial(Inode top) throws ErrorCodeException {
    if (!caller.owns(ownerOf(top))) {
      return new ErrorCodeException(
          ErrorCode.EPERM,
          "only its creator, the owner of its top directory and root may delete a snapshot");
    }
    Attributes directory = namespace.freshAttributes(id);
    return caller.mayUnlink(directory, ownerOf(top)) ? null : notWritable(directory);
  }

  /** A snapshot keeps the owner of its tree, but also belongs to its creator. */
  private int ownerOf(Inode top) {
    boolean isCreator =
        top.getExtras().getSnapshot().hasInfo()
            && SnapshotLayout.infoOf(top).getCreator() == caller.uid();
    return isCreator ? caller.uid() : top.getUid();
  }

  private static ErrorCodeException notWritable(Attributes directory) {
    return new ErrorCodeException(
        ErrorCode.EACCES,
        "no permission to write to the "
            + SnapshotLayout.SUFFIX
            + " directory: ask its owner (uid "
            + Integer.toUnsignedString(directory.uid())
            + ") for write access");
  }

  /**
   * Deletes a snapshot, and all abandoned trees.
   *
   * @return false if there was neither a snapshot of this name nor the rest of one
   */
  @CanIgnoreReturnValue
  public boolean delete(TreeJobContext job, ByteString name) throws IOException {
    Inode top = get(name);
    ErrorCodeException denial = top == null ? null : deletionDenial(top);
    if (denial != null) {
      throw denial;
    }
    boolean deleted = top != null && remove(job, name);
    return removeAbandoned(job).contains(name) || deleted;
  }

  /**
   * Removes what interrupted jobs have left, if the caller may remove those entries, and returns
   * the names that those snapshots had.
   */
  @CanIgnoreReturnValue
  public List<ByteString> removeAbandoned(TreeJobContext job) throws IOException {
    List<ByteString> removed = new ArrayList<>();
    for (ByteString name :
        StagingName.abandoned(namespace, meta, id, SnapshotLayout.STAGING_PREFIX)) {
      Inode top = child(namespace, id, name);
      // Inside a snapshot, such a name is just a copy of a user's directory.
      if (top != null
          && top.getExtras().hasSnapshot()
          && !namespace.attributes(id).isInSnapshot()
          && caller.mayUnlink(namespace.freshAttributes(id), ownerOf(top))
          && remove(job, name)) {
        removed.add(SnapshotLayout.infoOf(top).getName());
      }
    }
    return removed;
  }

  /** Returns false if another job has taken the tree first. */
  @CanIgnoreReturnValue
  private boolean remove(TreeJobContext job, ByteString name) throws IOException {
    job.checkCancelled();
    SnapshotLayout.requireNoMount(caller, id, name, Access.ALL);
    try (StagingName staging =
        StagingName.reserve(namespace, meta.scheduler(), id, SnapshotLayout.STAGING_PREFIX)) {
      try {
        rename(name, staging.name());
      } catch (ErrorCodeException e) {
        if (e.errorCode() != ErrorCode.ENOENT) {
          throw e;
        }
        return false;
      }
      removeTree(job, staging, job::isCancelled);
      return true;
    }
  }

  /** Ignores the permissions in the tree, because nobody can change them. */
  private void removeTree(TreeJobContext job, StagingName staging, BooleanSupplier isCancelled)
      throws IOException {
    RemoveTree tree = RemoveTree.newBuilder().setName(staging.name()).build();
    try {
      new TreeJobContext(JobCaller.ROOT, id, job.workers(), job.reservation(), isCancelled)
          .run(new RemoveJob(namespace, tree, (parent, batch) -> onRemoved(job, batch)));
    } finally {
      invalidate(kernel, id, staging.name());
    }
  }

  /** The metaservers wait only for the directories that other mounts have pinned. */
  private void onRemoved(TreeJobContext job, List<NamedInode> batch) {
    job.count(REMOVED, batch.size());
    for (NamedInode entry : batch) {
      if (kernel != null && entry.isDirectory()) {
        kernel.invalidateKernelAttributes(new InodeId(entry.inode().getId()));
      }
    }
  }
}
