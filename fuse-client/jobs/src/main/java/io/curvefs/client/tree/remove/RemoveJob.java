package io.curvefs.client.tree.remove;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.caller.MountPoints.Access;
import io.curvefs.client.meta.bulk.BatchRemover;
import io.curvefs.client.meta.bulk.BatchRemover.NamedInode;
import io.curvefs.client.meta.bulk.DirectoryPager;
import io.curvefs.client.meta.bulk.PagedTreeWalker;
import io.curvefs.client.meta.bulk.PagedTreeWalker.Cursor;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.tree.TaskGroup;
import io.curvefs.client.tree.TreeJob;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.RemoveTree;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Removes an entry and everything below it, with the permission checks of {@code rm -r}. What
 * cannot be removed is reported and stays, with its ancestors.
 *
 * <p>Workers take pages of directories from one depth-first walker, so memory depends on the depth
 * of the tree but not on its size. Each directory is listed once, onwards from the last name, which
 * never steps over the removed rows. Whoever finishes a directory's last page or subdirectory
 * queues it for removal from its parent. Every batch leaves a valid tree, so an interrupted job
 * needs no cleanup.
 */
public final class RemoveJob implements TreeJob {
  /** The names of the job's counts. Files are all entries except directories. */
  public static final String FILES = "files";

  public static final String DIRECTORIES = "directories";

  /** The length of the regular files that had one link. */
  public static final String BYTES = "bytes";

  private static final String MOUNT_POINT = "is a mount point: unmount it first";
  private static final int PAGE = 1024;

  private final NamespaceClient namespace;
  private final BatchRemover remover;
  private final RemoveTree request;
  private final BiConsumer<InodeId, List<NamedInode>> onRemoved;
  private @Nullable SnapshotDeleter snapshots;

  /** Deletes a snapshot that the job has found. Called from several threads. */
  @FunctionalInterface
  public interface SnapshotDeleter {
    void delete(TreeJobContext job, InodeId directory, ByteString name) throws IOException;
  }

  /**
   * Creates the job.
   *
   * @param onRemoved receives each removed batch with its directory, from several threads
   */
  public RemoveJob(
      NamespaceClient namespace,
      RemoveTree request,
      BiConsumer<InodeId, List<NamedInode>> onRemoved) {
    this.namespace = namespace;
    this.remover = namespace.remover();
    this.request = request;
    this.onRemoved = onRemoved;
  }

  /** Also deletes the snapshots in the tree. By default they stay. */
  public RemoveJob withSnapshots(SnapshotDeleter deleter) {
    snapshots = deleter;
    return this;
  }

  @Override
  public void run(TreeJobContext job) throws IOException {
    ByteString name = request.getName();
    Directory parent = new Directory(null, ByteString.EMPTY, job.directory());
    parent.inode = existing(job.directory());
    if (!job.caller().may(parent.inode, JobCaller.SEARCH)) {
      throw new ErrorCodeException(ErrorCode.EACCES);
    }
    NamedInode top = new NamedInode(name, existing(namespace.fetchChild(job.directory(), name)));
    if (parent.isMountPoint(job, name)) {
      throw new ErrorCodeException(ErrorCode.EBUSY, MOUNT_POINT);
    }
    if (!top.isDirectory()) {
      remove(job, parent, List.of(top));
      return;
    }
    Walk walk = new Walk(job, parent.subdirectory(name, top.id()));
    TaskGroup workers = job.newGroup();
    for (int i = 0; i < job.workers(); i++) {
      workers.run(walk::work);
    }
    workers.join();
  }

  private Inode existing(InodeId id) throws ErrorCodeException {
    Inode inode = remover.inodes(List.of(id)).get(id.value());
    if (inode == null) {
      throw new ErrorCodeException(ErrorCode.ENOENT);
    }
    return inode;
  }

  /** A directory that is being emptied. */
  private static final class Directory {
    final @Nullable Directory parent;
    final ByteString name;
    final InodeId id;

    /** The pages and subdirectories that are not finished. */
    final AtomicInteger pending = new AtomicInteger(1);

    final AtomicBoolean isDenialReported = new AtomicBoolean();

    /** As of the latest page. */
    volatile Inode inode = Inode.getDefaultInstance();

    /** Whether something in it cannot be removed. */
    volatile boolean stays;

    /** Whether another client has removed or moved it. */
    volatile boolean isGone;

    @GuardedBy("this")
    private List<NamedInode> emptied = new ArrayList<>();

    Directory(@Nullable Directory parent, ByteString name, InodeId id) {
      this.parent = parent;
      this.name = name;
      this.id = id;
    }

    boolean isMountPoint(TreeJobContext job, ByteString entry) {
      return job.caller().mountPoints().denies(id, entry, Access.ALL);
    }

    Directory subdirectory(ByteString entry, InodeId child) {
      return new Directory(this, entry, child);
    }

    /** Queues an emptied subdirectory for removal and returns the length of the queue. */
    synchronized int addEmptied(NamedInode subdirectory) {
      emptied.add(subdirectory);
      return emptied.size();
    }

    synchronized List<NamedInode> takeEmptied() {
      List<NamedInode> taken = emptied;
      emptied = new ArrayList<>();
      return taken;
    }

    /** Returns the path of an entry, relative to the job's directory. */
    ByteString pathOf(ByteString entry) {
      ByteString path = entry;
      for (Directory at = this; at.parent != null; at = at.parent) {
        path = FileNameCodec.join(at.name, path);
      }
      return path;
    }
  }

  /** The state that the workers share. */
  private final class Walk {
    private final TreeJobContext job;

    @GuardedBy("this")
    private final PagedTreeWalker<Directory> walker;

    /** The number of pages that are taken and may still add work. */
    @GuardedBy("this")
    private int listing;

    Walk(TreeJobContext job, Directory top) {
      this.job = job;
      this.walker = new PagedTreeWalker<>(top, ByteString.EMPTY);
    }

    void work() throws IOException {
      for (Cursor<Directory> page = take(); page != null; page = take()) {
        List<DirectoryEntry> files;
        try {
          files = list(page);
        } finally {
          endListing();
        }
        removeFiles(job, page.directory(), files);
        finish(job, page.directory());
      }
    }

    private synchronized @Nullable Cursor<Directory> take() throws ErrorCodeException {
      while (!walker.hasNext() && listing > 0) {
        try {
          wait();
        } catch (InterruptedException e) {
          Thread.currentThread().interrupt();
          throw new ErrorCodeException(ErrorCode.EINTR);
        }
      }
      if (!walker.hasNext()) {
        return null;
      }
      listing++;
      return walker.next();
    }

    private synchronized void endListing() {
      listing--;
      notifyAll();
    }

    /** Lists a page, queues its subdirectories and the next page, and returns its other entries. */
    private List<DirectoryEntry> list(Cursor<Directory> page) throws IOException {
      job.checkCancelled();
      Directory directory = page.directory();
      ReadReply reply = listIfAllowed(job, directory, page.after());
      if (reply == null || reply.getEntriesCount() == 0) {
        return List.of();
      }
      List<DirectoryEntry> files = new ArrayList<>();
      List<Directory> subdirectories = new ArrayList<>();
      for (DirectoryEntry entry : reply.getEntriesList()) {
        if (directory.isMountPoint(job, entry.getName())) {
          keep(job, directory, entry.getName(), ErrorCode.EBUSY, MOUNT_POINT);
        } else if (entry.getDentry().getType() == FileType.DIRECTORY) {
          subdirectories.add(
              directory.subdirectory(entry.getName(), new InodeId(entry.getDentry().getChild())));
        } else {
          files.add(entry);
        }
      }
      ByteString resumeAfter = DirectoryPager.resumeAfter(reply);
      directory.pending.addAndGet(subdirectories.size() + (resumeAfter == null ? 0 : 1));
      synchronized (this) {
        walker.listed(page, resumeAfter, subdirectories);
      }
      return files;
    }
  }

  /** Returns a page, or null if the directory is gone or the caller may not see its entries. */
  private @Nullable ReadReply listIfAllowed(
      TreeJobContext job, Directory directory, ByteString after) throws IOException {
    Directory parent = Objects.requireNonNull(directory.parent);
    ReadReply reply;
    try {
      reply = namespace.batches().list(directory.id, after, PAGE);
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOENT) {
        throw e;
      }
      directory.isGone = true;
      return null;
    }
    Inode inode = reply.getInodes(0);
    if (inode.getNlink() == 0 || inode.getParent() != parent.id.value()) {
      directory.isGone = true; // a directory that was moved elsewhere keeps its contents
      return null;
    }
    directory.inode = inode;
    if (inode.getExtras().hasSnapshot() && !namespace.isForSnapshotJob()) {
      if (snapshots != null && !parent.inode.getExtras().hasSnapshot()) {
        snapshots.delete(job, parent.id, directory.name);
        directory.isGone = true;
      } else {
        directory.stays = true;
        keep(
            job,
            parent,
            directory.name,
            ErrorCode.EROFS,
            "snapshots are read-only: use 'curvefs snapshot delete'");
      }
      return null;
    }
    if (reply.getEntriesCount() > 0
        && !job.caller().may(inode, JobCaller.READ | JobCaller.SEARCH)) {
      directory.stays = true;
      keep(job, parent, directory.name, ErrorCode.EACCES, "no permission to list the directory");
      return null;
    }
    return reply;
  }

  /**
   * Removes the files of a page. Those that were renamed or linked from another Raft group need a
   * transaction, so they go into separate batches.
   */
  private void removeFiles(TreeJobContext job, Directory directory, List<DirectoryEntry> files)
      throws IOException {
    List<DirectoryEntry> local = files.stream().filter(file -> !file.getInode().isEmpty()).toList();
    List<DirectoryEntry> remote = files.stream().filter(file -> file.getInode().isEmpty()).toList();
    remove(job, directory, remover.withInodes(local));
    remove(job, directory, remover.withInodes(remote));
  }

  /** Ends a page of a directory, and removes each directory up the tree that this completes. */
  private void finish(TreeJobContext job, Directory listed) throws ErrorCodeException {
    Directory directory = listed;
    while (directory.pending.decrementAndGet() == 0) {
      remove(job, directory, directory.takeEmptied());
      Directory parent = directory.parent;
      if (parent == null) {
        return;
      }
      if (directory.stays && !directory.isGone) {
        parent.stays = true;
      } else if (!directory.isGone) {
        NamedInode emptied = new NamedInode(directory.name, directory.inode);
        if (parent.addEmptied(emptied) >= remover.batchSize(emptied)) {
          remove(job, parent, parent.takeEmptied());
        }
      }
      directory = parent;
    }
  }

  /** Removes those of the entries that the caller may remove. */
  private void remove(TreeJobContext job, Directory directory, List<NamedInode> entries)
      throws ErrorCodeException {
    if (entries.isEmpty()) {
      return;
    }
    Inode inode = directory.inode;
    if (!job.caller().may(inode, JobCaller.WRITE | JobCaller.SEARCH)) {
      if (!directory.isDenialReported.getAndSet(true)) {
        keep(
            job,
            directory,
            entries.get(0).name(),
            ErrorCode.EACCES,
            "no permission to remove entries from its directory");
      }
      return;
    }
    List<NamedInode> allowed = new ArrayList<>(entries.size());
    for (NamedInode entry : entries) {
      if (job.caller().mayUnlink(inode, entry.inode().getUid())) {
        allowed.add(entry);
      } else {
        keep(
            job,
            directory,
            entry.name(),
            ErrorCode.EPERM,
            "belongs to another user, in a directory with the sticky bit");
      }
    }
    for (int from = 0; from < allowed.size(); ) {
      int to = Math.min(allowed.size(), from + remover.batchSize(allowed.get(from)));
      removeBatch(job, directory, allowed.subList(from, to));
      from = to;
    }
  }

  private void removeBatch(TreeJobContext job, Directory directory, List<NamedInode> batch)
      throws ErrorCodeException {
    job.checkCancelled();
    try {
      remover.remove(directory.id, batch);
    } catch (ErrorCodeException e) {
      if (e.errorCode() == ErrorCode.ESTALE) {
        directory.isGone = true;
      } else if (e.errorCode() != ErrorCode.ENOTEMPTY) {
        throw e;
      } else if (batch.size() == 1) {
        keep(
            job,
            directory,
            batch.get(0).name(),
            ErrorCode.ENOTEMPTY,
            "entries were added during the removal: run the command again");
      } else {
        for (NamedInode entry : batch) {
          removeBatch(job, directory, List.of(entry));
        }
      }
      return;
    }
    onRemoved.accept(directory.id, batch);
    job.count(batch.get(0).isDirectory() ? DIRECTORIES : FILES, batch.size());
    job.count(
        BYTES,
        batch.stream()
            .map(NamedInode::inode)
            .filter(file -> file.getType() == FileType.REGULAR && file.getNlink() == 1)
            .mapToLong(Inode::getLength)
            .sum());
  }

  private static void keep(
      TreeJobContext job, Directory directory, ByteString entry, ErrorCode errno, String detail) {
    directory.stays = true;
    job.skip(directory.pathOf(entry), errno, detail);
  }
}
