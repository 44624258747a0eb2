package io.curvefs.client.meta.namespace;

import com.github.benmanes.caffeine.cache.Cache;
import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.bulk.BatchNamespace;
import io.curvefs.client.meta.bulk.BatchRemover;
import io.curvefs.client.meta.cache.DirectoryListingCache;
import io.curvefs.client.meta.cache.InodeCache;
import io.curvefs.client.meta.cache.LookupResult;
import io.curvefs.client.meta.cache.MetadataCache;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.session.MutationChannel;
import io.curvefs.client.meta.session.MutationResult;
import io.curvefs.client.meta.session.MutationScopes;
import io.curvefs.client.meta.session.MutationSender.MutationCall;
import io.curvefs.client.meta.session.OpenFileClient;
import io.curvefs.client.meta.trash.TrashClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Create;
import io.curvefs.proto.CreateBatch;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Link;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.RemoveDir;
import io.curvefs.proto.Rename;
import io.curvefs.proto.Unlink;
import io.curvefs.proto.Whiteout;
import io.curvefs.slice.FormatVersion;
import java.util.List;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Creates, links, renames and removes directory entries, and updates this mount's caches
 * immediately. Thread-safe.
 */
public final class NamespaceMutator implements BatchNamespace {

  private final MetaClient meta;
  private final MutationChannel changes;
  private final RemovalRequests removals;
  private final InodeCache inodeCache;
  private final boolean opensNeedLease;
  private final DirectoryListingCache names;
  private final Cache<InodeId, Attributes> removed;

  /**
   * @param removed receives the inodes that this mount removes, except regular files
   */
  NamespaceMutator(
      MetaClient meta,
      MutationChannel changes,
      RemovalRequests removals,
      MetadataCache cache,
      Cache<InodeId, Attributes> removed) {
    this.opensNeedLease = !cache.policy().cachesUnleasedOpens();
    this.meta = meta;
    this.changes = changes;
    this.removals = removals;
    this.inodeCache = cache.inodes();
    this.names = cache.directories();
    this.removed = removed;
  }

  /**
   * Updates the caches after a change to an entry.
   *
   * @param child the entry's new inode, or null if it was removed
   */
  private void changed(
      InodeId parent, ByteString name, @Nullable InodeId child, MutationResult changed) {
    names.changed(parent, name, child == null ? null : dentry(changed.reply().getInode()), changed);
    if (!changed.reply().hasParent()) {
      inodeCache.invalidate(parent);
    }
  }

  private static Dentry dentry(Inode inode) {
    return Dentry.newBuilder().setChild(inode.getId()).setType(inode.getType()).build();
  }

  public Attributes create(Create.Builder create) throws ErrorCodeException {
    InodeId parent = new InodeId(create.getParent());
    return created(
        create,
        mutateEntry(
            parent,
            create.getName(),
            () -> changes.changeOnce(parent, mutation().setCreate(create))));
  }

  /** The new entries are not cached, because they would evict metadata that is in use. */
  @Override
  public void created(CreateBatch batch, @Nullable MutationResult changed) {
    InodeId parent = new InodeId(batch.getParent());
    names.invalidate(parent);
    if (changed != null && changed.reply().hasParent()) {
      inodeCache.putMutated(changed.reply().getParent(), changed);
    } else {
      inodeCache.expire(parent);
    }
  }

  /**
   * Runs a mutation of an entry, and invalidates the cached entry if the failure shows that it may
   * be stale.
   */
  private MutationResult mutateEntry(InodeId parent, ByteString name, MutationCall action)
      throws ErrorCodeException {
    try {
      return action.run();
    } catch (ErrorCodeException e) {
      if (e.errorCode() == ErrorCode.EEXIST
          || e.errorCode() == ErrorCode.ENOENT
          || e.isInDoubt()) { // it may have been applied
        names.invalidate(parent, name);
      }
      throw e;
    }
  }

  /**
   * Runs a mutation that removes a link and so may delete a file. The file's cached chunks are
   * dropped before the removal ends, because opens from the cache are allowed again after that.
   */
  private MutationResult removing(
      @Nullable LookupResult previous, InodeId parent, MutateRequest.Builder request)
      throws ErrorCodeException {
    return meta.opens()
        .removing(
            previous != null && previous.isLeased()
                ? new OpenFileClient.RemovalTarget(previous.child())
                : null,
            // Only a lease makes the leader ask about the cached opens outside the scope.
            opensNeedLease ? MutationScopes.of(request) : null,
            () -> {
              MutationResult changed = changes.changeOnce(parent, request);
              if (previous != null && previous.child() != null) {
                inodeCache.invalidateChunks(previous.child());
              }
              return changed;
            });
  }

  /** Creates a file, which stays open until {@link NamespaceClient#close}. */
  public Attributes createOpen(Create.Builder create) throws ErrorCodeException {
    return created(
        create,
        meta.opens().createOpen(new InodeId(create.getParent()), mutation().setCreate(create)));
  }

  private Attributes created(Create.Builder create, MutationResult changed) {
    InodeId child = new InodeId(changed.reply().getInode().getId());
    changed(new InodeId(create.getParent()), create.getName(), child, changed);
    if (create.getType() == FileType.DIRECTORY && changed.stamp() != null) {
      names.created(child, changed);
    }
    return inodeCache.putMutated(changed);
  }

  private static MutateRequest.Builder mutation() {
    return MutateRequest.newBuilder();
  }

  /**
   * Expires an inode that has lost a link.
   *
   * @param previous the previous target of the entry that was removed or replaced
   */
  private void expireRemoved(@Nullable LookupResult previous) {
    if (previous == null || previous.child() == null) {
      return;
    }
    Attributes last = inodeCache.lastAttributes(previous.child());
    if (last != null && !last.isRegular() && (last.isDirectory() || last.nlink() == 1)) {
      removed.put(last.id(), last.unlinked());
    }
    inodeCache.expire(previous.child());
  }

  /** Sets the {@link MutationScopes scope} of a request that removes a name, if that is cached. */
  private void declareScope(MutateRequest.Builder request, InodeId parent, ByteString name) {
    InodeId last = names.lastChild(parent, name);
    if (last != null) {
      addToScope(request, parent, last);
    }
  }

  private static void addToScope(
      MutateRequest.Builder request, InodeId parent, @Nullable InodeId last) {
    request.getScopeBuilder().addInodes(parent.value());
    if (last != null) {
      request.getScopeBuilder().addInodes(last.value());
    }
  }

  public void unlink(InodeId parent, ByteString name) throws ErrorCodeException {
    Unlink.Builder unlink = Unlink.newBuilder().setParent(parent.value()).setName(name);
    MutateRequest.Builder request = removals.in(parent).setUnlink(unlink);
    LookupResult known = names.find(parent, name);
    declareScope(request, parent, name);
    MutationResult changed = mutateEntry(parent, name, () -> removing(known, parent, request));
    changed(parent, name, null, changed);
    expireRemoved(known);
    inodeCache.putMutatedParent(changed);
    if (changed.reply().hasInode()) {
      inodeCache.putMutated(changed.reply().getInode(), changed);
    }
  }

  public void removeDirectory(InodeId parent, ByteString name) throws ErrorCodeException {
    LookupResult known = names.find(parent, name);
    RemoveDir.Builder remove = RemoveDir.newBuilder().setParent(parent.value()).setName(name);
    MutateRequest.Builder request = mutation().setRemoveDir(remove);
    declareScope(request, parent, name);
    MutationResult changed = mutateEntry(parent, name, () -> changes.changeOnce(parent, request));
    changed(parent, name, null, changed);
    expireRemoved(known);
    inodeCache.putMutatedParent(changed);
  }

  @Override
  public MutateRequest.Builder newRemoval(InodeId parent) throws ErrorCodeException {
    return removals.in(parent);
  }

  @Override
  public MutationResult removeEntries(
      InodeId parent, List<BatchRemover.NamedInode> entries, MutationCall batch)
      throws ErrorCodeException {
    MutationResult changed =
        meta.opens()
            .removing(
                null,
                null,
                () -> {
                  try {
                    return batch.run();
                  } finally {
                    for (BatchRemover.NamedInode entry : entries) {
                      inodeCache.expire(entry.id());
                      inodeCache.invalidateChunks(entry.id());
                    }
                    names.invalidate(parent);
                    inodeCache.expire(parent);
                  }
                });
    for (BatchRemover.NamedInode entry : entries) {
      Inode inode = entry.inode();
      if (inode.getType() != FileType.REGULAR && (entry.isDirectory() || inode.getNlink() == 1)) {
        removed.put(entry.id(), Attributes.of(inode).unlinked());
      }
    }
    return changed;
  }

  /**
   * Runs {@link TrashClient#restore} and updates the caches, also if it fails: it may have been
   * applied.
   */
  public void restore(InodeId parent, List<InodeId> inodes) throws ErrorCodeException {
    try {
      new TrashClient(meta).restore(parent, inodes);
      removed.invalidateAll(inodes);
    } finally {
      for (InodeId inode : inodes) {
        inodeCache.expire(inode);
        names.invalidate(inode);
      }
      names.invalidate(parent);
      inodeCache.expire(parent);
    }
  }

  @Override
  public void swapped(InodeId parent, ByteString name) {
    InodeId last = names.lastChild(parent, name);
    if (last != null) {
      inodeCache.expire(last);
    }
    names.invalidate(parent, name);
    inodeCache.expire(parent);
  }

  public Attributes link(InodeId inode, InodeId parent, ByteString name) throws ErrorCodeException {
    Link.Builder link =
        Link.newBuilder().setInode(inode.value()).setParent(parent.value()).setName(name);
    MutationResult changed =
        mutateEntry(parent, name, () -> changes.changeOnce(parent, mutation().setLink(link)));
    changed(parent, name, inode, changed);
    inodeCache.expire(inode);
    return inodeCache.putMutated(changed);
  }

  public void rename(InodeId parent, ByteString name, InodeId newParent, ByteString newName)
      throws ErrorCodeException {
    rename(parent, name, newParent, newName, removals.in(newParent)::setRename);
  }

  /**
   * Renames an entry unless the new name exists.
   *
   * @throws ErrorCodeException EEXIST if it exists
   */
  public void renameNoReplace(
      InodeId parent, ByteString name, InodeId newParent, ByteString newName)
      throws ErrorCodeException {
    rename(parent, name, newParent, newName, mutation()::setRenameToNew);
  }

  /**
   * Renames an entry, and atomically puts a whiteout under its old name.
   *
   * @throws ErrorCodeException EINVAL before format version 13, as without RENAME_WHITEOUT
   */
  public void renameWithWhiteout(
      InodeId parent,
      ByteString name,
      InodeId newParent,
      ByteString newName,
      Whiteout whiteout,
      boolean mayReplace)
      throws ErrorCodeException {
    if (meta.routing().getFormatVersion() <= FormatVersion.PREVIOUS) {
      throw new ErrorCodeException(
          ErrorCode.EINVAL,
          "RENAME_WHITEOUT needs format version 13: see 'curvefs cluster format-version'");
    }
    MutateRequest.Builder replacing = removals.in(newParent);
    rename(
        parent,
        name,
        newParent,
        newName,
        rename ->
            mayReplace
                ? replacing.setRename(rename.setWhiteout(whiteout))
                : mutation().setRenameToNew(rename.setWhiteout(whiteout)));
  }

  /** Atomically exchanges two entries. */
  public void exchange(InodeId parent, ByteString name, InodeId otherParent, ByteString otherName)
      throws ErrorCodeException {
    rename(parent, name, otherParent, otherName, mutation()::setExchange);
  }

  private void rename(
      InodeId parent,
      ByteString name,
      InodeId newParent,
      ByteString newName,
      Function<Rename.Builder, MutateRequest.Builder> request)
      throws ErrorCodeException {
    LookupResult moved = names.find(parent, name);
    LookupResult replaced = names.find(newParent, newName);
    Rename.Builder rename =
        Rename.newBuilder()
            .setParent(parent.value())
            .setName(name)
            .setNewParent(newParent.value())
            .setNewName(newName);
    MutateRequest.Builder mutation = request.apply(rename);
    declareScope(mutation, parent, name);
    if (mutation.hasScope()) {
      addToScope(mutation, newParent, names.lastChild(newParent, newName));
    }
    MutationResult changed = null;
    try {
      changed = removing(replaced, parent, mutation);
      if (!mutation.hasExchange()) {
        expireRemoved(replaced);
      }
    } finally {
      inodeCache.invalidate(parent);
      inodeCache.invalidate(newParent);
      for (LookupResult touched : new LookupResult[] {moved, replaced}) {
        if (touched != null && touched.child() != null) {
          inodeCache.expire(touched.child());
        }
      }
      boolean freesName = !mutation.hasExchange() && !rename.hasWhiteout();
      if (changed != null && changed.reply().getChangedCount() > 0 && freesName) {
        renamed(parent, name, newParent, newName, changed);
      } else { // also when both names are links to one file, in which case both remain
        names.invalidate(parent, name);
        names.invalidate(newParent, newName);
      }
    }
  }

  private void renamed(
      InodeId parent,
      ByteString name,
      InodeId newParent,
      ByteString newName,
      MutationResult changed) {
    if (changed.reply().hasInode()) {
      Inode moved = changed.reply().getInode();
      names.renamed(parent, name, newParent, newName, dentry(moved), changed);
      inodeCache.putMutated(moved, changed);
    } else {
      names.invalidate(newParent, newName);
      names.changed(parent, name, null, changed);
    }
    inodeCache.putMutatedParent(changed);
  }
}
