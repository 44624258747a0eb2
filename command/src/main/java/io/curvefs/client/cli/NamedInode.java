package io.curvefs.client.cli;

import io.curvefs.client.inspect.InodePaths;
import io.curvefs.client.inspect.InodeReads;
import io.curvefs.client.inspect.WorkProgress;
import io.curvefs.client.text.Printable;
import io.curvefs.proto.Inode;
import java.io.IOException;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Map;

/**
 * An inode with its paths, for command output.
 *
 * @param paths see {@link InodePaths#of(Collection)}
 */
record NamedInode(Inode inode, List<String> paths) {
  /** Returns the given inodes that still exist, sorted by path. */
  static List<NamedInode> all(InodeReads reads, Collection<Long> ids, WorkProgress progress)
      throws IOException {
    List<Inode> inodes = reads.inodes(ids);
    Map<Long, List<String>> paths = new InodePaths(reads, progress).of(inodes);
    return inodes.stream()
        .map(inode -> new NamedInode(inode, paths.getOrDefault(inode.getId(), List.of())))
        .sorted(Comparator.comparing(NamedInode::toString))
        .toList();
  }

  long id() {
    return inode.getId();
  }

  /** Returns the inode as JSON. */
  JsonObject described() {
    return new JsonObject()
        .with("inode", id())
        .with("paths", paths)
        .with(
            "state", inode.hasTrashed() ? "trashed" : inode.getNlink() == 0 ? "removed" : "named");
  }

  /** Formats the inode for a terminal. */
  @Override
  public String toString() {
    String names = paths.isEmpty() ? "inode " + id() : Printable.of(String.join(", ", paths));
    if (inode.hasTrashed()) {
      return names + " (in the trash)";
    }
    return inode.getNlink() == 0 ? names + " (deleted, but still open)" : names;
  }
}
