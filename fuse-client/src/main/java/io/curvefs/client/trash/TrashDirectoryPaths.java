package io.curvefs.client.trash;

import com.google.protobuf.ByteString;
import io.curvefs.client.job.JobCaller;
import io.curvefs.client.meta.bulk.BatchClient;
import io.curvefs.client.meta.bulk.DirectoryPager;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReadReply;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Finds the paths of the directories that have entries in the trash. Reads their ancestors in
 * batches, then descends from the start directory with the permission checks of find(1), so it
 * lists no directory outside that tree. Bypasses the caches. Not thread-safe.
 */
final class TrashDirectoryPaths {
  private static final int INODES_PER_READ = 1000;

  private final NamespaceClient namespace;
  private final TrashScope scope;

  /** The wanted directories and their ancestors, by parent and id. */
  private final Map<Long, Map<Long, Inode>> children = new HashMap<>();

  private final Map<InodeId, ByteString> paths = new HashMap<>();
  private final Set<InodeId> removed = new HashSet<>();

  private TrashDirectoryPaths(NamespaceClient namespace, TrashScope scope) {
    this.namespace = namespace;
    this.scope = scope;
  }

  /** Searches for the wanted directories at or below {@code start}. */
  static TrashDirectoryPaths find(
      NamespaceClient namespace,
      TrashScope scope,
      List<InodeId> wanted,
      Inode start,
      ByteString startPath)
      throws ErrorCodeException {
    TrashDirectoryPaths search = new TrashDirectoryPaths(namespace, scope);
    search.readWithAncestors(wanted);
    search.descend(start, startPath);
    return search;
  }

  /** Returns null unless the caller can find the directory and may search it. */
  @Nullable ByteString pathOf(InodeId directory) {
    return paths.get(directory);
  }

  /** Whether a directory is in the trash itself. */
  boolean isRemoved(InodeId directory) {
    return removed.contains(directory);
  }

  private void readWithAncestors(List<InodeId> wanted) throws ErrorCodeException {
    List<InodeId> queue = new ArrayList<>(wanted);
    Set<InodeId> queued = new HashSet<>(wanted);
    for (int from = 0; from < queue.size(); ) {
      scope.cancellation().check();
      int to = Math.min(queue.size(), from + INODES_PER_READ);
      for (Inode directory : namespace.remover().inodes(queue.subList(from, to)).values()) {
        if (directory.getNlink() == 0) {
          removed.add(new InodeId(directory.getId()));
        } else if (directory.getId() != InodeId.ROOT.value()) {
          children
              .computeIfAbsent(directory.getParent(), parent -> new HashMap<>())
              .put(directory.getId(), directory);
          InodeId parent = new InodeId(directory.getParent());
          if (queued.add(parent)) {
            queue.add(parent);
          }
        }
      }
      from = to;
    }
  }

  private void descend(Inode directory, ByteString path) throws ErrorCodeException {
    if (!scope.caller().may(directory, JobCaller.SEARCH)) {
      return;
    }
    InodeId id = new InodeId(directory.getId());
    paths.put(id, path);
    Map<Long, Inode> wanted = children.remove(directory.getId());
    if (wanted == null || !scope.caller().may(directory, JobCaller.READ | JobCaller.SEARCH)) {
      return;
    }
    DirectoryPager pager = new DirectoryPager(after -> names(id, after));
    while (pager.hasNext() && !wanted.isEmpty()) {
      for (DirectoryEntry entry : pager.next().getEntriesList()) {
        Inode child = wanted.remove(entry.getDentry().getChild());
        if (child != null) {
          ByteString below = path.concat(TrashEntry.SLASH).concat(entry.getName());
          if (!scope.isMountPoint(below)) {
            descend(child, below);
          }
        }
      }
    }
  }

  /** A directory that has been removed counts as empty. */
  private ReadReply names(InodeId directory, ByteString after) throws ErrorCodeException {
    scope.cancellation().check();
    try {
      return namespace.batches().names(directory, after, BatchClient.ENTRIES);
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOENT && e.errorCode() != ErrorCode.ESTALE) {
        throw e;
      }
      return DirectoryPager.END;
    }
  }
}
