package io.curvefs.cli.snapshot;

import io.curvefs.cli.support.NioExceptionMessages;
import io.curvefs.client.control.MountTable;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.proto.SnapshotInfo;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.stream.Stream;

/** Names the snapshots that a command misses when it walks a tree, because listings hide them. */
public final class OmittedSnapshots {
  private OmittedSnapshots() {}

  /**
   * Prints each hidden snapshot below a directory on standard error. A failed search is only a
   * warning, and a directory outside CurveFS is not searched.
   *
   * @param tree a real path
   */
  public static void print(Path tree) {
    Map<Path, SnapshotInfo> found = new TreeMap<>();
    try (SnapshotSearch search = new SnapshotSearch(tree, found)) {
      try {
        if (!Files.isDirectory(tree) || MountTable.containing(tree).isEmpty()) {
          return;
        }
        if (!search.search()) {
          search.warn("warning: any snapshots in those directories are left out");
        }
        Map<Path, Boolean> hidden = new HashMap<>();
        for (Path snapshot : found.keySet()) {
          Path directory = Objects.requireNonNull(snapshot.getParent());
          if (!directory.equals(tree) && hidden.computeIfAbsent(directory, one -> !isListed(one))) {
            search.warn(
                "left out the snapshot %s: to include it, run the command again with that path"
                    .formatted(FileNameCodec.of(snapshot)));
          }
        }
      } catch (IOException e) {
        search.warn(
            "warning: cannot search for snapshots, which are left out: "
                + NioExceptionMessages.reason(e));
      }
    }
  }

  /** The mount option list_snapshots shows them. */
  private static boolean isListed(Path directory) {
    try (Stream<Path> entries = Files.list(Objects.requireNonNull(directory.getParent()))) {
      return entries.anyMatch(directory::equals);
    } catch (IOException | UncheckedIOException e) {
      return false;
    }
  }
}
