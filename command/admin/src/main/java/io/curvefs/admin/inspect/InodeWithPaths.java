package io.curvefs.admin.inspect;

import io.curvefs.admin.support.JsonObject;
import io.curvefs.client.inspect.InodePathResolver;
import io.curvefs.client.inspect.TaskProgressListener;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.proto.Inode;
import java.io.IOException;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Map;

/**
 * An inode with its paths, for command output.
 *
 * @param paths see {@link InodePathResolver#of(Collection)}
 */
public record InodeWithPaths(Inode inode, List<String> paths) {
  /** Returns the given inodes that still exist, sorted by path. */
  public static List<InodeWithPaths> all(
      UncachedMetadataReader reads, Collection<Long> ids, TaskProgressListener progress)
      throws IOException {
    List<Inode> inodes = reads.inodes(ids);
    Map<Long, List<String>> paths = new InodePathResolver(reads, progress).of(inodes);
    return inodes.stream()
        .map(inode -> new InodeWithPaths(inode, paths.getOrDefault(inode.getId(), List.of())))
        .sorted(Comparator.comparing(InodeWithPaths::toString))
        .toList();
  }

  public long id() {
    return inode.getId();
  }

  public JsonObject toJson() {
    return new JsonObject()
        .with("inode", id())
        .with("paths", paths)
        .with(
            "state", inode.hasTrashed() ? "trashed" : inode.getNlink() == 0 ? "removed" : "named");
  }

  /** Formats the inode for a terminal. */
  @Override
  public String toString() {
    String names =
        paths.isEmpty() ? "inode " + id() : TerminalEscaper.escape(String.join(", ", paths));
    if (inode.hasTrashed()) {
      return names + " (in the trash)";
    }
    return inode.getNlink() == 0 ? names + " (deleted, but still open)" : names;
  }
}
