package io.curvefs.runtime.io;

import java.io.IOException;
import java.nio.file.FileVisitResult;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.SimpleFileVisitor;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Operations on directory trees that other processes may change concurrently. Missing entries are
 * ignored, and symbolic links are not followed.
 */
public final class DirectoryTrees {
  private DirectoryTrees() {}

  private static class IgnoreMissingVisitor extends SimpleFileVisitor<Path> {
    @Override
    public FileVisitResult visitFileFailed(Path file, IOException e) throws IOException {
      if (e instanceof NoSuchFileException) {
        return FileVisitResult.CONTINUE;
      }
      throw e;
    }
  }

  /**
   * Returns the regular files and their lengths. Files created or deleted concurrently may be
   * omitted.
   */
  public static Map<Path, Long> files(Path tree) throws IOException {
    Map<Path, Long> found = new TreeMap<>();
    Files.walkFileTree(
        tree,
        new IgnoreMissingVisitor() {
          @Override
          public FileVisitResult visitFile(Path file, BasicFileAttributes attributes) {
            if (attributes.isRegularFile()) {
              found.put(file, attributes.size());
            }
            return FileVisitResult.CONTINUE;
          }
        });
    return found;
  }

  /** Removes a tree recursively. */
  public static void remove(Path tree) throws IOException {
    if (!Files.exists(tree)) {
      return;
    }
    Files.walkFileTree(
        tree,
        new IgnoreMissingVisitor() {
          @Override
          public FileVisitResult visitFile(Path file, BasicFileAttributes attributes)
              throws IOException {
            Files.deleteIfExists(file);
            return FileVisitResult.CONTINUE;
          }

          @Override
          public FileVisitResult postVisitDirectory(Path visited, @Nullable IOException e)
              throws IOException {
            if (e != null) {
              throw e;
            }
            Files.deleteIfExists(visited);
            return FileVisitResult.CONTINUE;
          }
        });
  }

  public static void empty(Path directory) throws IOException {
    for (Path entry : entries(directory)) {
      remove(entry);
    }
  }

  /** Returns the direct children of a directory. */
  public static List<Path> entries(Path directory) throws IOException {
    try (Stream<Path> entries = Files.list(directory)) {
      return entries.toList();
    } catch (NoSuchFileException e) {
      return List.of();
    }
  }
}
