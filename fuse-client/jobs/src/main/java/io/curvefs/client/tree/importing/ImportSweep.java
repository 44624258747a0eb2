package io.curvefs.client.tree.importing;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.caller.MountPoints;
import io.curvefs.client.caller.MountPoints.Access;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.bulk.BatchRemover.NamedInode;
import io.curvefs.client.meta.bulk.DirectoryPager;
import io.curvefs.client.tree.TaskGroup;
import io.curvefs.client.tree.copy.CopyRules;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.TreeProblem;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Carries out {@code --delete} after a complete listing. Removes each file that was imported from
 * the key of its path and was not listed, and the unlisted directories that this empties.
 * Thread-safe.
 */
final class ImportSweep {
  private static final int PAGE = 1024;

  private final ImportContext context;
  private final ImportFilter filter;

  ImportSweep(ImportContext context) throws ErrorCodeException {
    this.context = context;
    try {
      filter = new ImportFilter(context.request);
    } catch (IllegalArgumentException e) {
      throw new ErrorCodeException(ErrorCode.EINVAL, String.valueOf(e.getMessage()));
    }
  }

  void run() throws IOException {
    sweep(context.job.directory(), "");
  }

  /**
   * Sweeps a directory.
   *
   * @param prefix its path with a final slash; empty for the destination
   * @return whether it had entries, and all of them were removed
   */
  @CanIgnoreReturnValue
  private boolean sweep(InodeId id, String prefix) throws IOException {
    long entries = 0;
    AtomicLong removed = new AtomicLong();
    TaskGroup workers = context.job.newGroup();
    DirectoryPager pager = DirectoryPager.endingIfRemoved(after -> list(id, after, prefix));
    while (pager.hasNext()) {
      context.job.checkCancelled();
      ReadReply page = pager.next();
      if (page.getEntriesCount() == 0) {
        break;
      }
      Attributes directory = Attributes.of(page.getInodes(0));
      List<DirectoryEntry> unlisted = new ArrayList<>();
      for (DirectoryEntry entry : page.getEntriesList()) {
        boolean isDirectory = entry.getDentry().getType() == FileType.DIRECTORY;
        if (isDenied(id, entry, isDirectory ? Access.WRITE : Access.ALL)) {
          context.keep(prefix + entry.getName().toStringUtf8(), MountPoints.REASON);
        } else if (isDirectory) {
          workers.run(() -> removed.addAndGet(sweepChild(directory, prefix, entry) ? 1 : 0));
        } else if (!context.listed.contains(entry.getDentry().getChild())) {
          unlisted.add(entry);
        }
      }
      workers.run(() -> removed.addAndGet(removeFiles(directory, prefix, unlisted)));
      entries += page.getEntriesCount();
    }
    workers.join();
    return entries > 0 && removed.get() == entries;
  }

  /** Returns no entries if the directory is in a snapshot, or if the caller may not list it. */
  private ReadReply list(InodeId id, ByteString after, String prefix) throws ErrorCodeException {
    ReadReply page = context.namespace.batches().list(id, after, PAGE);
    if (page.getInodes(0).getExtras().hasSnapshot()) {
      return DirectoryPager.END;
    }
    if (context.job.caller().may(page.getInodes(0), JobCaller.READ | JobCaller.SEARCH)) {
      return page;
    }
    if (context.listed.contains(id.value())) {
      context.skip(prefix, "no permission to list the directory, so nothing is removed from it");
    }
    return DirectoryPager.END;
  }

  private int removeFiles(Attributes directory, String prefix, List<DirectoryEntry> unlisted)
      throws IOException {
    List<NamedInode> gone = new ArrayList<>();
    for (NamedInode file : context.namespace.remover().withInodes(unlisted)) {
      String path = prefix + file.name().toStringUtf8();
      if (context.isImportOf(file.inode(), path) && filter.accepts(path)) {
        gone.add(file);
      }
    }
    return context.remove(directory, prefix, gone);
  }

  private boolean isDenied(InodeId directory, DirectoryEntry entry, Access needed) {
    return context.job.caller().mountPoints().denies(directory, entry.getName(), needed);
  }

  /** Returns whether the subdirectory was removed. */
  private boolean sweepChild(Attributes parent, String prefix, DirectoryEntry entry)
      throws IOException {
    String path = prefix + entry.getName().toStringUtf8();
    InodeId id = new InodeId(entry.getDentry().getChild());
    if (!entry.getName().isValidUtf8()
        || path.length() > CopyRules.PATH_BYTES_MAX
        || !sweep(id, path + "/")
        || isDenied(parent.id(), entry, Access.ALL)
        || context.listed.contains(id.value())) {
      return false;
    }
    Inode inode = context.namespace.remover().inodes(List.of(id)).get(id.value());
    if (inode == null || !context.job.caller().mayUnlink(parent, inode.getUid())) {
      return false;
    }
    if (context.request.getDryRun()) {
      context.wouldRemove.add(id.value());
      context.report(TreeProblem.Kind.WOULD_REMOVE, path + "/", "");
    } else {
      List<NamedInode> emptied = List.of(new NamedInode(entry.getName(), inode));
      try {
        context.namespace.remover().remove(parent.id(), emptied);
      } catch (ErrorCodeException e) {
        if (e.errorCode() != ErrorCode.ENOTEMPTY && e.errorCode() != ErrorCode.ESTALE) {
          throw e;
        }
        return false;
      }
      context.trees.removed(parent.id(), emptied);
    }
    context.job.count(ImportJob.DIRECTORIES_REMOVED, 1);
    return true;
  }
}
