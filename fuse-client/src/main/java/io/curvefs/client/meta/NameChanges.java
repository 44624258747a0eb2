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

/** Changes what names stand for, and sees to it that this mount knows at once. Thread-safe. */
public final class NameChanges {
  private final MetaClient meta;
  private final MetaChanges changes;
  private final MetadataCache cache;
  private final DirectoryNames names;
  private final FileOpens files;
  private final Cache<InodeId, Attributes> removed;

  /**
   * @param removed takes what was removed here, but for regular files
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

  /** What is known of a name; null: nothing. */
  private MetadataCache.@Nullable Found name(InodeId parent, ByteString name) {
    MetadataCache.Found known = cache.name(parent, name);
    return known != null ? known : names.find(parent, name);
  }

  /**
   * @param child what the name stands for now; null: nothing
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

  /** Changes what a name stands for; what was known of it counts no more when that fails. */
  private MetaChanges.Changed naming(InodeId parent, ByteString name, Naming action)
      throws RefusedException {
    try {
      return action.run();
    } catch (RefusedException e) {
      if (e.refusal() == Refusal.EEXIST
          || e.refusal() == Refusal.ENOENT
          || Unanswered.isNoAnswer(e)) { // it may have been carried out
        cache.changed(parent, name);
        names.forget(parent);
      }
      throw e;
    }
  }

  /**
   * Takes a name from an inode. That may be the end of a file: it must not be opened from memory
   * any more when the metaservers need not be told of those that are.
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

  /** The new file is held open until {@link NamespaceClient#close}. */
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
   * @param lost what a name stood for that was removed or given to another inode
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
   * Renames unless the new name is taken.
   *
   * @throws RefusedException EEXIST if it is; EINVAL when the metaserver is too old to see to that
   */
  public void renameToNew(InodeId parent, ByteString name, InodeId newParent, ByteString newName)
      throws RefusedException {
    rename(parent, name, newParent, newName, mutation()::setRenameToNew);
  }

  /**
   * Has two names change places.
   *
   * @throws RefusedException EINVAL when the metaserver is too old for that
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
      } else { // or two names of one file, of which both stay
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
