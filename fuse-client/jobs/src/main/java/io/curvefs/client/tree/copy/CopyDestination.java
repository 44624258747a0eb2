package io.curvefs.client.tree.copy;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.job.MemoryAllowance;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.CopyTree;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.Xattr;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Resolves and creates the directories of a copy. An archive may list its entries in any order, so
 * the most recently used directories stay open. A directory gets its times when it is closed, and
 * gets them back if it has to be opened again. Not thread-safe.
 */
final class CopyDestination {
  static final int OPEN_MAX = 4096;

  private static final int INCLUDED_BYTES = 128 << 10;

  private final CopyContext copy;
  private final CopyTree request;
  private final CopyBatcher batches;
  private final CopyOwnership ownership;

  /** By the names that lead to them, least recently used first. */
  private final Map<List<ByteString>, CopyDirectory> open = new LinkedHashMap<>(16, 0.75f, true);

  private final MemoryAllowance memory;
  private long openBytes;

  CopyDestination(
      CopyContext copy, CopyTree request, CopyBatcher batches, CopyOwnership ownership) {
    this.copy = copy;
    this.request = request;
    this.batches = batches;
    this.ownership = ownership;
    this.memory = copy.job.reservation().allowance(INCLUDED_BYTES);
  }

  /**
   * Returns a directory below the destination.
   *
   * @param create whether to create missing directories
   * @throws ErrorCodeException ENOTDIR if any of the names is not a directory
   */
  CopyDirectory open(List<ByteString> names, boolean create) throws IOException {
    CopyDirectory directory = open.get(names);
    if (directory != null) {
      return directory;
    }
    if (names.isEmpty()) {
      Attributes root = copy.namespace.attributes(copy.job.directory());
      CopyDirectory.requireDirectory(ByteString.copyFromUtf8("."), root);
      return add(names, ByteString.EMPTY, root, false);
    }
    return openChild(names, create, null);
  }

  private CopyDirectory openChild(List<ByteString> names, boolean create, @Nullable Inode source)
      throws IOException {
    CopyDirectory parent = open(names.subList(0, names.size() - 1), create);
    ByteString name = names.get(names.size() - 1);
    ByteString path = parent.pathOf(name);
    batches.await(parent, name);
    Attributes existing = parent.isNew && create ? null : copy.find(parent, name);
    if (existing == null) {
      if (!create) {
        throw new ErrorCodeException(ErrorCode.ENOENT);
      }
      try {
        return add(names, path, make(parent, name, source), true);
      } catch (ErrorCodeException e) {
        existing = e.errorCode() == ErrorCode.EEXIST ? copy.find(parent, name) : null;
        if (existing == null) {
          throw e;
        }
      }
    }
    CopyDirectory.requireDirectory(path, existing);
    return add(names, path, existing, false);
  }

  private CopyDirectory add(
      List<ByteString> names, ByteString path, Attributes attributes, boolean isNew) {
    CopyDirectory directory = new CopyDirectory(copy.namespace, path, attributes, isNew);
    if (!isNew && copy.isCopied(directory.id)) {
      directory.times = CopyContext.inode(attributes);
    }
    if (open.put(List.copyOf(names), directory) == null) {
      openBytes += heapOf(names, directory);
    }
    return directory;
  }

  private static long heapOf(List<ByteString> names, CopyDirectory directory) {
    return 1024 + 64L * names.size() + 2L * directory.path().size();
  }

  /**
   * Creates a directory.
   *
   * @param source null for a directory that the archive has not listed
   */
  private Attributes make(CopyDirectory parent, ByteString name, @Nullable Inode source)
      throws IOException {
    copy.requireWritable(parent, null);
    JobCaller caller = copy.job.caller();
    Inode inode =
        source != null
            ? ownership.ofNew(source, parent.attributes())
            : Inode.newBuilder()
                .setType(FileType.DIRECTORY)
                .setMode(request.getDirectoryMode() & 0777)
                .setUid(caller.uid())
                .setGid(caller.gid())
                .build();
    parent.isModified = true;
    CallerIdentity owner = new CallerIdentity(inode.getUid(), inode.getGid());
    boolean needsAcls =
        inode.hasExtras()
            && (CopyPermissions.hasAcls(inode)
                || !parent.attributes().extras().getDefaultAcl().isEmpty());
    int mode = needsAcls ? inode.getMode() & CopyPermissions.OWNER_BITS : inode.getMode();
    Attributes made = copy.vfs.entries().make(owner, parent.id, name, FileType.DIRECTORY, mode, 0);
    copy.created(made.id(), inode);
    copy.added(parent, List.of(name));
    if (source != null && !CopyRules.hasSamePermissions(inode, CopyContext.inode(made))) {
      // It has ACLs, or the parent has the setgid bit or a default ACL.
      made = copy.applyPermissions(made, inode);
      copy.vfs.trees().invalidateKernelAttributes(made.id());
    }
    return made;
  }

  /** Copies a directory's own entry. A destination that existed keeps its attributes. */
  void copyDirectory(List<ByteString> names, Inode source, List<Xattr> xattrs) throws IOException {
    boolean isKnown = names.isEmpty() || open.containsKey(names);
    CopyDirectory directory = isKnown ? open(names, true) : openChild(names, true, source);
    directory.times = source;
    if (!isKnown && directory.isNew) {
      copy.setXattrs(directory.id, xattrs);
      return;
    }
    Attributes existing = directory.attributes();
    Inode wanted = ownership.ofExistingDirectory(source, existing);
    if (names.isEmpty() && !request.getNewDestination()) {
      if (existing.mode() == wanted.getMode()) { // an earlier run may have made it read-only
        copy.markCopied(directory.id);
      }
      return;
    }
    copy.markCopied(directory.id);
    copy.setPermissions(existing, wanted);
    directory.refresh();
    copy.updateXattrs(existing, xattrs);
  }

  /** Closes the least recently used directories if too many are open for the budget. */
  void trim() throws IOException {
    while (open.size() > OPEN_MAX || !memory.tryResize(openBytes)) {
      closeOldest(open.size() - Math.min(open.size(), OPEN_MAX) * 3 / 4);
    }
  }

  /** Waits for all entries, and closes all directories. */
  void finish() throws IOException {
    closeOldest(open.size());
  }

  private void closeOldest(int count) throws IOException {
    List<CopyDirectory> closing = new ArrayList<>();
    Iterator<Map.Entry<List<ByteString>, CopyDirectory>> each = open.entrySet().iterator();
    while (closing.size() < count) {
      Map.Entry<List<ByteString>, CopyDirectory> oldest = each.next();
      CopyDirectory directory = oldest.getValue();
      openBytes -= heapOf(oldest.getKey(), directory);
      each.remove();
      closing.add(directory);
      batches.submit(directory);
    }
    for (CopyDirectory directory : closing) {
      copy.workers.run(() -> close(directory));
    }
    copy.workers.join();
  }

  private void close(CopyDirectory directory) throws IOException {
    directory.inFlight.values().forEach(CompletableFuture::join);
    Inode times = directory.times;
    if (times == null) {
      return;
    }
    InodeId id = directory.id;
    try {
      Attributes now = directory.attributes();
      boolean isSet =
          !directory.isModified && CopyContext.inode(now).getMtime().equals(times.getMtime());
      if (!isSet && copy.mayChange(now)) {
        copy.vfs
            .attributes()
            .set(
                SetAttributes.newBuilder()
                    .setInode(id.value())
                    .setAtime(times.getAtime())
                    .setMtime(times.getMtime()));
        copy.vfs.trees().invalidateKernelAttributes(id);
      }
    } catch (ErrorCodeException e) {
      copy.skipOrFail(directory.path(), e);
    }
  }
}
