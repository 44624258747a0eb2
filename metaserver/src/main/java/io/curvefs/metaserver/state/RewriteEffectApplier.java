package io.curvefs.metaserver.state;

import io.curvefs.id.InodeId;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.KeepContent;
import io.curvefs.proto.MarkPending;
import io.curvefs.proto.QueuedUpload;
import io.curvefs.proto.Rewrite;
import io.curvefs.proto.Trashed;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Keeps the content of a file that is overwritten in place, as a new inode in the trash.
 *
 * <p>Invariant: while the file has a name, the kept inode either has {@code Trashed.rewriting}, or
 * its removal is dated no earlier than the pending marks of the content that replaces it. The trash
 * therefore holds it like a file that a rename has replaced.
 */
record RewriteEffectApplier(
    WriteSet rows, int fileSystem, InodeRowUpdater inodes, ChunkTable chunks, TrashTable trash) {
  /** Bounds the work of one entry. A file that was written sequentially has one for each 64 MiB. */
  static final int EXTENTS_MAX = 65_536;

  /** The right to truncate a program must not yield a setuid copy of it. */
  private static final int PERMISSIONS = 0777;

  /** A file with marks is incomplete, so the content that it has replaced stays instead. */
  void beforeTruncation(long id, KeepContent keep, int session) throws StalePlanException {
    Inode.Builder file = inodes.existing(id);
    Rewrite.Builder rewrite = file.getExtras().getRewrite().toBuilder();
    boolean isMarked = file.getPendingCount() > 0;
    if (file.getNlink() == 0 || (file.getLength() == 0 && !isMarked && !rewrite.getOpen())) {
      return;
    }
    Trashed now = keep.getTrash();
    if (!isMarked || rewrite.getIndex() == 0) {
      rewrite.setSince(now.getTime());
    }
    Inode.Builder earlier = kept(file);
    if (!isMarked && file.getLength() > 0) {
      if (earlier != null) {
        trash.setRewriting(earlier, false);
      }
      rewrite.setKept(moveToTrash(file, keep) ? keep.getInode() : 0);
    } else if (earlier != null) {
      trash.renew(earlier, now.getTime(), now.getRewriting());
    }
    file.getExtrasBuilder()
        .setRewrite(
            rewrite.setIndex(inodes.logIndex()).setOpen(now.getRewriting()).setSession(session));
    inodes.writeKeepingCtime(file);
  }

  /** A removed file stays newer than its former content, because a restore takes the newest. */
  void afterMark(MarkPending mark) throws StalePlanException {
    Inode.Builder file = inodes.existing(mark.getInode());
    Inode.Builder kept = file.getExtras().getRewrite().getOpen() ? kept(file) : null;
    if (kept != null && file.getNlink() > 0) {
      trash.renew(kept, mark.getWrite().getAge().getTime(), true);
    }
  }

  /** Does nothing if the file was truncated again. */
  void close(long id, long index) throws StalePlanException {
    Inode.Builder file = inodes.existing(id);
    if (file.getExtras().getRewrite().getIndex() == index) {
      file.getExtrasBuilder().getRewriteBuilder().clearOpen();
      inodes.writeKeepingCtime(file);
      Inode.Builder kept = kept(file);
      if (kept != null) {
        trash.setRewriting(kept, false);
      }
    }
  }

  /** Returns a file's former content, unless that was restored or purged. */
  private Inode.@Nullable Builder kept(Inode.Builder file) {
    long id = file.getExtras().getRewrite().getKept();
    Inode kept = id == 0 ? null : inodes.namespace().inode(new InodeId(id));
    return kept != null && kept.getTrashed().getSuccessor() == file.getId()
        ? kept.toBuilder()
        : null;
  }

  private boolean moveToTrash(Inode.Builder file, KeepContent keep) throws StalePlanException {
    List<NamespaceRows.IndexedChunk> content = chunks.all(file, EXTENTS_MAX);
    if (content == null) {
      return false;
    }
    Inode.Builder copy =
        withAttributesOf(file).setId(keep.getInode()).setGeneration(keep.getGeneration());
    inodes.insert(List.of(copy.build()));
    for (NamespaceRows.IndexedChunk chunk : content) {
      chunks.move(file, copy, chunk);
    }
    InlineBlockRows.copy(
        rows,
        fileSystem,
        file.getId(),
        content,
        QueuedUpload.newBuilder().setInode(copy.getId()).setLogIndex(inodes.logIndex()));
    for (RowView.Row xattr :
        rows.scan(RowKeys.xattrs(fileSystem, file.getId()), null, NamespaceRows.XATTRS_MAX)) {
      rows.put(RowKeys.xattr(fileSystem, copy.getId(), RowKeys.nameOf(xattr.key())), xattr.value());
    }
    trash.add(copy, keep.getTrash().toBuilder().setSuccessor(file.getId()).build());
    return true;
  }

  private static Inode.Builder withAttributesOf(Inode.Builder file) {
    return Inode.newBuilder()
        .setType(FileType.REGULAR)
        .setMode(file.getMode() & PERMISSIONS)
        .setUid(file.getUid())
        .setGid(file.getGid())
        .setLength(file.getLength())
        .setAtime(file.getAtime())
        .setMtime(file.getMtime())
        .setBirthNanos(file.getBirthNanos())
        .setDataVersion(file.getDataVersion())
        .setExtras(
            file.getExtras().toBuilder()
                .clearRewrite()
                .clearLinks()
                .clearCapability()
                .clearPreallocated()
                .clearUnwritten());
  }
}
