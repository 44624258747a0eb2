package io.curvefs.client.trash;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.meta.bulk.DirectoryPager;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReadReply;
import java.io.IOException;
import java.util.List;
import java.util.Map;

/**
 * Visits the existing directories of a tree that may have entries in the trash, with the permission
 * checks of find(1). Bypasses the caches. Not thread-safe.
 *
 * <p>The walk advances a {@link TrashDirectoryFilter} in proportion to its own work, and is pruned
 * once the filter is complete. So its cost follows the smaller of the tree and the trash.
 */
final class TrashDirectoryWalk {
  private static final int NAMES_PER_PAGE = 1024;

  /** A step is a directory or a page of names. This many cost as much as a step of the filter. */
  private static final int STEPS_PER_FILTER_STEP = 8;

  /** The link count of a directory without subdirectories. */
  private static final int LEAF_LINKS = 2;

  private final NamespaceClient namespace;
  private final TrashScope scope;
  private final TrashDirectoryFilter filter;
  private final Order order;
  private final DirectoryVisitor visitor;
  private long steps;

  enum Order {
    PARENTS_FIRST,

    /** The walk does not enter the directories that its visitor restores. */
    PARENTS_LAST
  }

  @FunctionalInterface
  interface DirectoryVisitor {
    void visit(Inode directory, ByteString path) throws IOException;
  }

  TrashDirectoryWalk(
      NamespaceClient namespace,
      TrashScope scope,
      TrashDirectoryFilter filter,
      Order order,
      DirectoryVisitor visitor) {
    this.namespace = namespace;
    this.scope = scope;
    this.filter = filter;
    this.order = order;
    this.visitor = visitor;
  }

  void walk(Inode directory, ByteString path) throws IOException {
    // Nothing in a snapshot is ever moved to the trash.
    if (!scope.caller().may(directory, JobCaller.SEARCH) || directory.getExtras().hasSnapshot()) {
      return;
    }
    step();
    InodeId id = new InodeId(directory.getId());
    if (order == Order.PARENTS_FIRST && filter.mayHaveEntries(id)) {
      visitor.visit(directory, path);
    }
    if (directory.getNlink() != LEAF_LINKS
        && scope.caller().may(directory, JobCaller.READ | JobCaller.SEARCH)) {
      walkSubdirectories(id, path);
    }
    if (order == Order.PARENTS_LAST && filter.mayHaveEntries(id)) {
      visitor.visit(directory, path);
    }
  }

  private void walkSubdirectories(InodeId directory, ByteString path) throws IOException {
    DirectoryPager pager = new DirectoryPager(after -> names(directory, after));
    while (pager.hasNext() && filter.mayHaveEntriesInSubdirectories(directory)) {
      List<DirectoryEntry> wanted =
          pager.next().getEntriesList().stream().filter(this::isWanted).toList();
      Map<Long, Inode> inodes =
          namespace.remover().inodes(wanted.stream().map(TrashDirectoryWalk::idOf).toList());
      for (DirectoryEntry entry : wanted) {
        Inode child = inodes.get(entry.getDentry().getChild());
        ByteString below = path.concat(TrashEntry.SLASH).concat(entry.getName());
        if (child != null
            && child.getNlink() > 0
            && isWanted(entry)
            && !scope.isMountPoint(below)) {
          walk(child, below);
        }
      }
    }
  }

  private boolean isWanted(DirectoryEntry entry) {
    return entry.getDentry().getType() == FileType.DIRECTORY
        && (filter.mayHaveEntries(idOf(entry))
            || filter.mayHaveEntriesInSubdirectories(idOf(entry)));
  }

  private static InodeId idOf(DirectoryEntry entry) {
    return new InodeId(entry.getDentry().getChild());
  }

  private void step() throws ErrorCodeException {
    scope.cancellation().check();
    if (++steps % STEPS_PER_FILTER_STEP == 0) {
      filter.advance();
    }
  }

  /** A directory that has been removed counts as empty. */
  private ReadReply names(InodeId directory, ByteString after) throws ErrorCodeException {
    step();
    try {
      return namespace.batches().names(directory, after, NAMES_PER_PAGE);
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOENT && e.errorCode() != ErrorCode.ESTALE) {
        throw e;
      }
      return DirectoryPager.END;
    }
  }
}
