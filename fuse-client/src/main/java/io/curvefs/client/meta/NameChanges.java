package io.curvefs.client.meta;

import com.github.benmanes.caffeine.cache.Cache;
import com.google.protobuf.ByteString;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Create;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Link;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.RemoveDir;
import io.curvefs.proto.Rename;
import io.curvefs.proto.Unlink;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Creates, links, renames and removes directory entries, and updates this mount's caches
 * immediately. Thread-safe.
 */
public final class NameChanges {
  private final MetaClient meta;
  private final MetaChanges changes;
  private final MetadataCache cache;
  private final DirectoryNames names;
  private final FileOpens files;
  private final Cache<InodeId, Attributes> removed;

  /**
   * Creates the mutator.
   *
   * @param removed receives the inodes that this mount removes, except regular files
   */
  NameChanges(
      MetaClient meta,
      MetadataCache cache,
      DirectoryNames names,
      FileOpens files,
      Cache<InodeId, Attributes> removed) {
    this.meta = meta;
    this.changes = meta.changes();
    this.cache = cache;
    this.names = names;
    this.files = files;
    this.removed = removed;
  }

  /** Returns the cached lookup result, or null on a cache miss. */
  private MetadataCache.@Nullable Found name(InodeId parent, ByteString name) {
    MetadataCache.Found known = cache.name(parent, name);
    return known != null ? known : names.find(parent, name);
  }

  /**
   * Updates the caches after a change to an entry.
   *
   * @param child the entry's new inode, or null if it was removed
   */
  private void changed(
      InodeId parent, ByteString name, @Nullable InodeId child, MetaChanges.Changed changed) {
    cache.changed(parent, name);
    cache.made(parent, name, child, changed.leasedNames(parent));
    names.changed(parent, name, child == null ? null : dentry(changed.reply().getInode()));
    if (!changed.reply().hasParent()) {
      cache.forget(parent);
    }
  }

  private static Dentry dentry(Inode inode) {
    return Dentry.newBuilder().setChild(inode.getId()).setType(inode.getType()).build();
  }

  public Attributes create(Create.Builder create) throws RefusedException {
    InodeId parent = new InodeId(create.getParent());
    return created(
        create,
        naming(
            parent, create.getName(), () -> changes.change(parent, mutation().setCreate(create))));
  }

  @FunctionalInterface
  private interface Naming {
    MetaChanges.Changed run() throws RefusedException;
  }

  /**
   * Runs a mutation of an entry, and invalidates the cached entry if the failure shows that it may
   * be stale.
   */
  private MetaChanges.Changed naming(InodeId parent, ByteString name, Naming action)
      throws RefusedException {
    try {
      return action.run();
    } catch (RefusedException e) {
      if (e.refusal() == Refusal.EEXIST
          || e.refusal() == Refusal.ENOENT
          || Unanswered.isNoAnswer(e)) { // it may have been applied
        cache.changed(parent, name);
        names.forget(parent);
      }
      throw e;
    }
  }

  /**
   * Runs a mutation that removes a link and so may delete a file. The file is evicted from the open
   * cache before the removal ends, because opens from the cache are allowed again after that.
   */
  private MetaChanges.Changed removing(MetadataCache.@Nullable Found lost, Naming action)
      throws RefusedException {
    return meta.removing(
        lost != null && lost.isLeased() ? new MetaClient.Lost(lost.child()) : null,
        () -> {
          MetaChanges.Changed changed = action.run();
          if (lost != null && lost.child() != null) {
            files.forget(lost.child());
          }
          return changed;
        });
  }

  /** Creates a file, which stays open until {@link NamespaceClient#close}. */
  public Attributes createOpen(Create.Builder create) throws RefusedException {
    return created(
        create, meta.createOpen(new InodeId(create.getParent()), mutation().setCreate(create)));
  }

  private Attributes created(Create.Builder create, MetaChanges.Changed changed) {
    InodeId child = new InodeId(changed.reply().getInode().getId());
    changed(new InodeId(create.getParent()), create.getName(), child, changed);
    return cache.made(changed);
  }

  private static MutateRequest.Builder mutation() {
    return MutateRequest.newBuilder();
  }

  /**
   * Expires an inode that has lost a link.
   *
   * @param lost the previous target of the entry that was removed or replaced
   */
  private void forgetRemoved(MetadataCache.@Nullable Found lost) {
    if (lost == null || lost.child() == null) {
      return;
    }
    Attributes last = cache.lastAttributes(lost.child());
    if (last != null && !last.isRegular() && (last.isDirectory() || last.nlink() == 1)) {
      removed.put(last.id(), last.removed());
    }
    cache.expire(lost.child());
  }

  public void unlink(InodeId parent, ByteString name) throws RefusedException {
    MetadataCache.Found known = name(parent, name);
    Unlink.Builder unlink = Unlink.newBuilder().setParent(parent.value()).setName(name);
    MetaChanges.Changed changed =
        naming(
            parent,
            name,
            () -> removing(known, () -> changes.change(parent, mutation().setUnlink(unlink))));
    changed(parent, name, null, changed);
    forgetRemoved(known);
    if (changed.reply().hasParent()) {
      cache.made(changed.reply().getParent(), changed);
    }
    if (changed.reply().hasInode()) {
      cache.made(changed.reply().getInode(), changed);
    }
  }

  public void removeDirectory(InodeId parent, ByteString name) throws RefusedException {
    MetadataCache.Found known = name(parent, name);
    RemoveDir.Builder remove = RemoveDir.newBuilder().setParent(parent.value()).setName(name);
    MetaChanges.Changed changed =
        naming(parent, name, () -> changes.change(parent, mutation().setRemoveDir(remove)));
    changed(parent, name, null, changed);
    forgetRemoved(known);
    if (changed.reply().hasParent()) {
      cache.made(changed.reply().getParent(), changed);
    }
  }

  public Attributes link(InodeId inode, InodeId parent, ByteString name) throws RefusedException {
    Link.Builder link =
        Link.newBuilder().setInode(inode.value()).setParent(parent.value()).setName(name);
    MetaChanges.Changed changed =
        naming(parent, name, () -> changes.change(parent, mutation().setLink(link)));
    changed(parent, name, inode, changed);
    cache.expire(inode);
    return cache.made(changed);
  }

  public void rename(InodeId parent, ByteString name, InodeId newParent, ByteString newName)
      throws RefusedException {
    rename(parent, name, newParent, newName, mutation()::setRename);
  }

  /**
   * Renames an entry unless the new name exists.
   *
   * @throws RefusedException EEXIST if it exists; EINVAL if the metaserver is too old to support
   *     this
   */
  public void renameToNew(InodeId parent, ByteString name, InodeId newParent, ByteString newName)
      throws RefusedException {
    rename(parent, name, newParent, newName, mutation()::setRenameToNew);
  }

  /**
   * Atomically exchanges two entries.
   *
   * @throws RefusedException EINVAL if the metaserver is too old to support this
   */
  public void exchange(InodeId parent, ByteString name, InodeId otherParent, ByteString otherName)
      throws RefusedException {
    rename(parent, name, otherParent, otherName, mutation()::setExchange);
  }

  private void rename(
      InodeId parent,
      ByteString name,
      InodeId newParent,
      ByteString newName,
      Function<Rename.Builder, MutateRequest.Builder> request)
      throws RefusedException {
    MetadataCache.Found moved = name(parent, name);
    MetadataCache.Found replaced = name(newParent, newName);
    Rename.Builder rename =
        Rename.newBuilder()
            .setParent(parent.value())
            .setName(name)
            .setNewParent(newParent.value())
            .setNewName(newName);
    MutateRequest.Builder asked = request.apply(rename);
    MetaChanges.@Nullable Changed changed = null;
    try {
      changed = removing(replaced, () -> changes.change(parent, asked));
      if (!asked.hasExchange()) {
        forgetRemoved(replaced);
      }
    } catch (RefusedException e) {
      boolean isUnknown = e.refusal() == Refusal.BAD_REQUEST && !asked.hasRename();
      throw isUnknown ? new RefusedException(Refusal.EINVAL) : e;
    } finally {
      cache.changed(parent, name);
      cache.changed(newParent, newName);
      cache.forget(parent);
      cache.forget(newParent);
      for (MetadataCache.Found touched : new MetadataCache.Found[] {moved, replaced}) {
        if (touched != null && touched.child() != null) {
          cache.expire(touched.child());
        }
      }
      if (changed != null && changed.reply().getChangedCount() > 0 && !asked.hasExchange()) {
        renamed(parent, name, newParent, newName, changed);
      } else { // also when both names are links to one file, in which case both remain
        names.forget(parent);
        names.forget(newParent);
      }
    }
  }

  private void renamed(
      InodeId parent,
      ByteString name,
      InodeId newParent,
      ByteString newName,
      MetaChanges.Changed changed) {
    cache.made(parent, name, null, changed.leasedNames(parent));
    if (changed.reply().hasInode()) {
      names.renamed(parent, name, newParent, newName, dentry(changed.reply().getInode()));
      Attributes moved = cache.made(changed.reply().getInode(), changed);
      cache.made(newParent, newName, moved.id(), changed.leasedNames(newParent));
    } else {
      names.forget(parent);
      names.forget(newParent);
    }
    if (changed.reply().hasParent()) {
      cache.made(changed.reply().getParent(), changed);
    }
  }
}
