package io.curvefs.metaserver.disks;

import io.curvefs.runtime.io.LocalFiles;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/** Reads directories that a running server may be changing. */
final class Directories {
  private Directories() {}

  /** Returns a directory and everything below it, parents first. */
  static List<Path> walk(Path root) throws IOException {
    List<Path> entries = new ArrayList<>(List.of(root));
    String[] names = root.toFile().list();
    for (String name : names == null ? List.<String>of() : Stream.of(names).sorted().toList()) {
      entries.addAll(walk(root.resolve(name)));
    }
    return entries;
  }

  /** Replaces a directory with a copy of another at one moment, as a kill would leave it. */
  static void copy(Path from, Path to) throws IOException {
    List<String> before;
    do {
      before = sizes(from);
      LocalFiles.deleteTree(to);
      Files.createDirectories(to.getParent());
      for (Path entry : walk(from)) {
        try {
          Files.copy(entry, to.resolve(from.relativize(entry)));
        } catch (NoSuchFileException deleted) {
          // The other entries are still needed, because a temporary file may be in neither list.
        }
      }
    } while (!before.equals(sizes(from)));
  }

  private static List<String> sizes(Path root) throws IOException {
    return walk(root).stream().map(entry -> entry + " " + entry.toFile().length()).toList();
  }
}
