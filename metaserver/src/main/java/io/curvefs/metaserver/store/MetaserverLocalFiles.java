package io.curvefs.metaserver.store;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;

/** File operations shared by stores, logs and data directories. */
public final class MetaserverLocalFiles {
  private MetaserverLocalFiles() {}

  /** Fsyncs a file or a directory. */
  public static void force(Path path) throws IOException {
    try (FileChannel channel = FileChannel.open(path, StandardOpenOption.READ)) {
      channel.force(true);
    }
  }

  /** Fsyncs a file and renames it atomically and durably. */
  public static void publish(Path written, Path name) throws IOException {
    force(written);
    Files.move(written, name, StandardCopyOption.ATOMIC_MOVE);
    force(name.resolveSibling("."));
  }

  /** Lists a directory, sorted by name. Empty if the directory does not exist. */
  public static List<Path> list(Path directory) throws IOException {
    if (!Files.exists(directory)) {
      return List.of();
    }
    try (Stream<Path> files = Files.list(directory)) {
      return files.sorted().toList();
    }
  }

  /** Empties a directory that has only files. */
  static void deleteFiles(Path directory) throws IOException {
    for (Path file : list(directory)) {
      Files.delete(file);
    }
  }

  /** Deletes a directory recursively, if it exists. */
  public static void deleteTree(Path tree) throws IOException {
    if (Files.exists(tree)) {
      try (Stream<Path> files = Files.walk(tree)) {
        for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
          Files.delete(file);
        }
      }
    }
  }
}
