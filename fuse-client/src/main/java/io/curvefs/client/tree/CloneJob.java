package io.curvefs.client.tree;

import com.google.protobuf.ByteString;
import io.curvefs.client.job.JobCaller;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.BatchClient;
import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.CloneTree;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeContents;
import io.curvefs.proto.NewEntry;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.SetXattr;
import java.io.IOException;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Clones a file or a tree. Directories, and the pages of one directory, are cloned in parallel.
 * Unreadable or concurrently deleted entries are skipped; any other failure ends the job. Until the
 * tree is complete, its top directory is private and has a marker that lets the same user resume.
 */
final class CloneJob implements TreeJob {
  private static final int OWNER_ONLY = 0700;

  /** No path within PATH_MAX is deeper. */
  private static final int DEPTH_MAX = 2048;

  private final TreeServices mount;
  private final NamespaceClient namespace;
  private final InodeId source;
  private final ByteString name;
  private final Set<ByteString> mountPoints;

  CloneJob(TreeServices mount, InodeId source, CloneTree request) {
    this.mount = mount;
    this.namespace = mount.namespace();
    this.source = source;
    this.name = request.getName();
    this.mountPoints = Set.copyOf(request.getMountPointsList());
  }

  @Override
  public void run(TreeJobContext job) throws IOException {
    FileSystem fileSystem = namespace.meta().fileSystem();
    if (fileSystem.hasVolumeStorage()) {
      throw new ErrorCodeException(
          ErrorCode.EOPNOTSUPP,
          "'"
              + fileSystem.getName()
              + "' is on volumes, where files cannot share blocks: copy the data with 'cp -a'");
    }
    Attributes parent = namespace.freshAttributes(job.directory());
    if (!job.caller().may(parent, JobCaller.WRITE | JobCaller.SEARCH)) {
      throw new ErrorCodeException(ErrorCode.EACCES);
    }
    int defaultGroup = job.caller().groupIn(parent);
    job.count(CloneCounts.FOUND, 1);
    List<InodeContents> found = namespace.batches().contents(List.of(source), true);
    try {
      if (!found.isEmpty() && found.get(0).getInode().getType() == FileType.DIRECTORY) {
        cloneTree(job, defaultGroup, found.get(0));
      } else {
        CloneDirectory directory = new CloneDirectory(job.directory(), null, false);
        CloneBatch batch = new CloneBatch(mount, job, new HardLinkTable(), defaultGroup, directory);
        batch.add(name, source, null);
        batch.run(null);
      }
    } finally {
      mount.vfs().trees().invalidateKernelEntry(job.directory(), name);
      mount.vfs().trees().invalidateKernelAttributes(job.directory());
    }
  }

  private void cloneTree(TreeJobContext job, int defaultGroup, InodeContents top)
      throws IOException {
    ByteString marker =
        ByteString.copyFromUtf8(
            "source %s born %s user %s"
                .formatted(source.value(), top.getInode().getBorn(), job.caller().uid()));
    CloneDirectory copy;
    try {
      InodeId made = makeDirectory(job, job.directory(), name);
      namespace.setXattr(
          SetXattr.newBuilder()
              .setInode(made.value())
              .setName(CloneTemplate.MARKER)
              .setValue(marker));
      copy = new CloneDirectory(made, ByteString.EMPTY, false);
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.EEXIST) {
        throw e;
      }
      copy = new CloneDirectory(incompleteClone(job, marker), ByteString.EMPTY, true);
    }
    mount.vfs().trees().invalidateKernelEntry(job.directory(), name);
    new TreeWalk(job, defaultGroup, copy.id()).fill(top, copy, 0);
    namespace.removeXattr(copy.id(), CloneTemplate.MARKER);
    mount.vfs().trees().invalidateKernelAttributes(copy.id());
  }

  /**
   * Returns the existing destination.
   *
   * @throws ErrorCodeException EEXIST unless it is the caller's incomplete clone of the same source
   */
  private InodeId incompleteClone(TreeJobContext job, ByteString marker) throws ErrorCodeException {
    InodeId existing = namespace.fetchChild(job.directory(), name);
    try {
      if (namespace.meta().reads().xattr(existing, CloneTemplate.MARKER).equals(marker)) {
        requireResumable(job, existing);
        return existing;
      }
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENODATA) {
        throw e;
      }
    }
    throw new ErrorCodeException(ErrorCode.EEXIST);
  }

  /** Only an owner may fill a directory regardless of its mode, and set its attributes. */
  private void requireResumable(TreeJobContext job, InodeId existing) throws ErrorCodeException {
    Attributes directory = namespace.freshAttributes(existing);
    if (!directory.isDirectory()) {
      throw new ErrorCodeException(ErrorCode.ENOTDIR);
    }
    if (!job.caller().owns(directory.uid())) {
      throw new ErrorCodeException(ErrorCode.EACCES);
    }
  }

  private InodeId makeDirectory(TreeJobContext job, InodeId parent, ByteString entry)
      throws ErrorCodeException {
    CallerIdentity owner = new CallerIdentity(job.caller().uid(), job.caller().gid());
    return mount.vfs().entries().make(owner, parent, entry, FileType.DIRECTORY, OWNER_ONLY, 0).id();
  }

  /** The walk over the source tree. */
  private final class TreeWalk {
    private final TreeJobContext job;
    private final int defaultGroup;
    private final InodeId top;
    private final HardLinkTable hardLinks = new HardLinkTable();

    TreeWalk(TreeJobContext job, int defaultGroup, InodeId top) {
      this.job = job;
      this.defaultGroup = defaultGroup;
      this.top = top;
    }

    /** Clones a directory's entries, and then its attributes. */
    void fill(InodeContents original, CloneDirectory copy, int depth) throws IOException {
      ByteString path = Objects.requireNonNull(copy.path());
      Inode inode = original.getInode();
      CloneTemplate template =
          CloneTemplate.of(ByteString.EMPTY, original, job.caller(), defaultGroup);
      job.count(CloneCounts.DIRECTORIES, 1);
      template.countLosses(job);
      try {
        if (depth > DEPTH_MAX) {
          throw new ErrorCodeException(ErrorCode.ENAMETOOLONG);
        }
        new LargeInodeCloner(mount, job).copyXattrs(template, copy.id());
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
      for (ByteString next = ByteString.EMPTY; next != null; ) {
        ByteString after = next;
        ReadReply page = list(original, after, copy);
        if (after.isEmpty() && page.getEnd() && depth > 0) {
          clonePage(page.getEntriesList(), after, copy, attributes, depth);
          return true;
        }
        pages.run(() -> clonePage(page.getEntriesList(), after, copy, null, depth));
        next = page.getEnd() ? null : page.getEntries(page.getEntriesCount() - 1).getName();
      }
      pages.join();
      return false;
    }

    private ReadReply list(InodeId original, ByteString after, CloneDirectory copy)
        throws ErrorCodeException {
      try {
        return namespace.batches().names(original, after, BatchClient.ENTRIES);
      } catch (ErrorCodeException e) {
        if (e.errorCode() != ErrorCode.ENOENT) {
          throw e;
        }
        job.skip(Objects.requireNonNull(copy.path()), ErrorCode.ENOENT, "");
        return ReadReply.newBuilder().setEnd(true).build();
      }
    }

    private CloneBatch newBatch(CloneDirectory copy) {
      return new CloneBatch(mount, job, hardLinks, defaultGroup, copy);
    }

    private void clonePage(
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
          } else if (!mountPoints.isEmpty() && mountPoints.contains(copy.pathOf(entry.getName()))) {
            job.skip(
                copy.pathOf(entry.getName()),
                ErrorCode.EXDEV,
                "another file system is mounted there");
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
      for (InodeContents original : namespace.batches().contents(names.keySet(), true)) {
        if (original.getInode().getNlink() > 0) {
          ByteString entry =
              Objects.requireNonNull(names.remove(new InodeId(original.getInode().getId())));
          tasks.run(() -> fill(original, subdirectory(parent, entry, earlier.get(entry)), depth));
        }
      }
      names.values().forEach(deleted -> job.skip(parent.pathOf(deleted), ErrorCode.ENOENT, ""));
      tasks.join();
    }

    private CloneDirectory subdirectory(
        CloneDirectory parent, ByteString entry, @Nullable InodeId earlier)
        throws TreeJobException {
      ByteString path = parent.pathOf(entry);
      try {
        if (earlier == null) {
          return new CloneDirectory(makeDirectory(job, parent.id(), entry), path, false);
        }
        requireResumable(job, earlier);
        return new CloneDirectory(earlier, path, true);
      } catch (ErrorCodeException e) {
        throw new TreeJobException(path, e);
      }
    }

    /** Returns what an earlier run left under the names of a page. */
    private Map<ByteString, InodeId> earlierCopies(
        CloneDirectory copy, ByteString after, List<DirectoryEntry> page)
        throws ErrorCodeException {
      Map<ByteString, InodeId> found = new HashMap<>();
      if (!copy.resumed() || page.isEmpty()) {
        return found;
      }
      Comparator<ByteString> order = ByteString.unsignedLexicographicalComparator();
      ByteString last = page.get(page.size() - 1).getName();
      ByteString reached = after;
      for (boolean end = false; !end && order.compare(reached, last) < 0; ) {
        ReadReply listed = namespace.batches().names(copy.id(), reached, BatchClient.ENTRIES);
        for (DirectoryEntry entry : listed.getEntriesList()) {
          reached = entry.getName();
          found.put(reached, new InodeId(entry.getDentry().getChild()));
        }
        end = listed.getEnd();
      }
      return found;
    }
  }
}
