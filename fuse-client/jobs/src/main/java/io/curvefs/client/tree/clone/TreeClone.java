package io.curvefs.client.tree.clone;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.caller.MountPoints.Access;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.bulk.BatchClient;
import io.curvefs.client.meta.bulk.DirectoryPager;
import io.curvefs.client.tree.TaskGroup;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.TreeJobException;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeContents;
import io.curvefs.proto.NewEntry;
import io.curvefs.proto.ReadReply;
import java.io.IOException;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * Walks a tree and clones its entries. Directories, and the pages of one directory, are cloned in
 * parallel. Thread-safe.
 */
public final class TreeClone {
  /** No path within PATH_MAX is deeper. */
  private static final int DEPTH_MAX = 2048;

  private final CloneMode mode;
  private final TreeJobContext job;
  private final InodeId top;

  private final HardLinkTable hardLinks = new HardLinkTable();

  /**
   * Prepares the walk.
   *
   * @param top the top directory of the copy
   */
  public TreeClone(CloneMode mode, TreeJobContext job, InodeId top) {
    this.mode = mode;
    this.job = job;
    this.top = top;
  }

  /** Clones a directory's entries, and then its attributes. */
  public void fill(InodeContents original, CloneDirectory copy, int depth) throws IOException {
    ByteString path = Objects.requireNonNull(copy.path());
    Inode inode = original.getInode();
    CloneTemplate template = mode.template(ByteString.EMPTY, original);
    job.count(CloneCounts.DIRECTORIES, 1);
    template.countLosses(job);
    try {
      if (depth > DEPTH_MAX) {
        throw new ErrorCodeException(ErrorCode.ENAMETOOLONG);
      }
      new LargeInodeCloner(mode).copyXattrs(template, copy.id());
      int access = JobCaller.READ | (inode.getEntries() > 0 ? JobCaller.SEARCH : 0);
      if (!job.caller().may(inode, access)) {
        job.skip(path, ErrorCode.EACCES, "");
      } else if (inode.getEntries() > 0) {
        job.count(CloneCounts.FOUND, inode.getEntries());
        if (cloneEntries(new InodeId(inode.getId()), copy, template.entry(), depth)) {
          return;
        }
      }
      newBatch(copy).run(template.entry());
    } catch (ErrorCodeException e) {
      throw new TreeJobException(path, e);
    }
  }

  /**
   * Clones all entries of a directory.
   *
   * @return whether the attributes were set too, which saves a request if there is only one page
   */
  private boolean cloneEntries(
      InodeId original, CloneDirectory copy, NewEntry attributes, int depth) throws IOException {
    TaskGroup pages = job.newGroup();
    DirectoryPager pager = new DirectoryPager(after -> list(original, after, copy));
    while (pager.hasNext()) {
      ByteString after = pager.position();
      ReadReply page = pager.next();
      if (after.isEmpty() && !pager.hasNext() && depth > 0) {
        clonePage(original, page.getEntriesList(), after, copy, attributes, depth);
        return true;
      }
      pages.run(() -> clonePage(original, page.getEntriesList(), after, copy, null, depth));
    }
    pages.join();
    return false;
  }

  private ReadReply list(InodeId original, ByteString after, CloneDirectory copy)
      throws ErrorCodeException {
    try {
      return mode.source().names(original, after, BatchClient.ENTRIES);
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOENT) {
        throw e;
      }
      job.skip(Objects.requireNonNull(copy.path()), ErrorCode.ENOENT, "");
      return DirectoryPager.END;
    }
  }

  private CloneBatch newBatch(CloneDirectory copy) {
    return new CloneBatch(mode, job, hardLinks, copy);
  }

  /**
   * Clones some entries of a directory, with their subtrees.
   *
   * @param after the name that precedes the entries
   * @param attributes if not null, the directory gets these attributes afterwards
   */
  public void clonePage(
      InodeId original,
      List<DirectoryEntry> entries,
      ByteString after,
      CloneDirectory copy,
      @Nullable NewEntry attributes,
      int depth)
      throws IOException {
    try {
      Map<ByteString, InodeId> earlier = earlierCopies(copy, after, entries);
      CloneBatch files = newBatch(copy);
      Map<InodeId, ByteString> directories = new HashMap<>();
      for (DirectoryEntry entry : entries) {
        InodeId child = new InodeId(entry.getDentry().getChild());
        if (child.equals(top)) { // through a bind mount or a concurrent rename
          throw new ErrorCodeException(ErrorCode.EINVAL, "the destination is inside the source");
        } else if (job.caller().mountPoints().denies(original, entry.getName(), Access.READ)) {
          mode.covered(copy.pathOf(entry.getName()), entry.getDentry());
        } else if (entry.getDentry().getType() == FileType.DIRECTORY) {
          directories.put(child, entry.getName());
        } else {
          files.add(entry.getName(), child, earlier.get(entry.getName()));
        }
      }
      cloneDirectories(directories, copy, earlier, depth + 1);
      files.run(attributes);
    } catch (ErrorCodeException e) {
      throw new TreeJobException(Objects.requireNonNull(copy.path()), e);
    }
  }

  private void cloneDirectories(
      Map<InodeId, ByteString> names,
      CloneDirectory parent,
      Map<ByteString, InodeId> earlier,
      int depth)
      throws IOException {
    TaskGroup tasks = job.newGroup();
    for (InodeContents original : mode.source().contents(names.keySet(), true)) {
      if (original.getInode().getNlink() > 0) {
        ByteString entry =
            Objects.requireNonNull(names.remove(new InodeId(original.getInode().getId())));
        if (!mode.omits(entry, original.getInode())) {
          InodeId existing = earlier.get(entry);
          tasks.run(() -> fill(original, subdirectory(parent, entry, original, existing), depth));
        }
      }
    }
    names.values().forEach(deleted -> job.skip(parent.pathOf(deleted), ErrorCode.ENOENT, ""));
    tasks.join();
  }

  private CloneDirectory subdirectory(
      CloneDirectory parent, ByteString entry, InodeContents original, @Nullable InodeId earlier)
      throws TreeJobException {
    ByteString path = parent.pathOf(entry);
    try {
      if (earlier == null) {
        return new CloneDirectory(
            mode.makeDirectory(parent.id(), entry, original.getInode()), path, false);
      }
      requireResumable(job, mode.destination().freshAttributes(earlier));
      return new CloneDirectory(earlier, path, true);
    } catch (ErrorCodeException e) {
      throw new TreeJobException(path, e);
    }
  }

  /** Only an owner may fill a directory regardless of its mode, and set its attributes. */
  static void requireResumable(TreeJobContext job, Attributes directory) throws ErrorCodeException {
    if (!directory.isDirectory()) {
      throw new ErrorCodeException(ErrorCode.ENOTDIR);
    }
    if (!job.caller().owns(directory.uid())) {
      throw new ErrorCodeException(ErrorCode.EACCES);
    }
  }

  /** Returns what an earlier run left under the names of a page. */
  private Map<ByteString, InodeId> earlierCopies(
      CloneDirectory copy, ByteString after, List<DirectoryEntry> page) throws ErrorCodeException {
    Map<ByteString, InodeId> found = new HashMap<>();
    if (!copy.resumed() || page.isEmpty()) {
      return found;
    }
    Comparator<ByteString> order = ByteString.unsignedLexicographicalComparator();
    ByteString last = page.get(page.size() - 1).getName();
    DirectoryPager pager =
        new DirectoryPager(
            after,
            name -> mode.destination().batches().names(copy.id(), name, BatchClient.ENTRIES));
    while (pager.hasNext() && order.compare(pager.position(), last) < 0) {
      for (DirectoryEntry entry : pager.next().getEntriesList()) {
        found.put(entry.getName(), new InodeId(entry.getDentry().getChild()));
      }
    }
    return found;
  }
}
