package io.curvefs.cache.disk;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;
import static java.nio.file.StandardCopyOption.ATOMIC_MOVE;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.cache.BlockId;
import io.curvefs.cache.WholeFile;
import java.io.IOException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentMap;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * The files that one directory keeps whole ({@link FileCopy}), each in {@code
 * files/<id>_<version>_<length>/}, and which blocks belong into them. A belief, as the index is:
 * other processes add and delete some. Thread-safe.
 */
final class FileCopies {
  private final Path root;
  private final FileCopy.Home home;

  /** A name in a directory that no other thread or process gives to a file. */
  private final UnaryOperator<Path> temporary;

  private final ConcurrentMap<WholeFile, FileCopy> copies = new ConcurrentHashMap<>();
  private final ConcurrentMap<BlockId, FileCopy> byBlock = new ConcurrentHashMap<>();

  /**
   * @param root the directory {@code files/}, which may not be there
   */
  FileCopies(Path root, UUID namespace, NewFile newFile, UnaryOperator<Path> temporary) {
    this.root = root;
    this.home = new FileCopy.Home(root, namespace, newFile, new LongAdder());
    this.temporary = temporary;
  }

  Path root() {
    return root;
  }

  /** Those that are known. */
  List<FileCopy> all() {
    return List.copyOf(copies.values());
  }

  @Nullable FileCopy find(WholeFile file) {
    return copies.get(file);
  }

  /** The copy that the block belongs into, be it there or not; null: none. */
  @Nullable FileCopy expecting(BlockId id) {
    return byBlock.get(id);
  }

  /** The copy that has the block; null: none. */
  @Nullable FileCopy having(BlockId id) {
    FileCopy copy = byBlock.get(id);
    return copy != null && copy.has(id) ? copy : null;
  }

  /** Bytes that are set aside for blocks which are not there. */
  long missingBytes() {
    return home.missing().sum();
  }

  /** Makes an empty copy, unless there is one. Its room is the caller's to see to. */
  FileCopy create(WholeFile file) throws IOException {
    Path directory = root.resolve(file.toString());
    while (true) {
      FileCopy there = open(file);
      if (there != null) {
        return there;
      }
      Path made = temporary.apply(root);
      Files.createDirectories(made, CacheDirectory.OWNER_ONLY_DIRECTORY);
      try {
        FileCopy.prepare(file, made, home.newFile());
        Files.move(made, directory, ATOMIC_MOVE);
      } catch (FileSystemException e) {
        clear(made);
        if (!Files.exists(directory, NOFOLLOW_LINKS)) {
          throw e;
        } // else another process was faster
      }
    }
  }

  /** Learns of a copy that somebody has made; null: there is none. */
  synchronized @Nullable FileCopy open(WholeFile file) throws IOException {
    FileCopy copy = copies.get(file);
    if (copy == null || !copy.look()) {
      copy = FileCopy.find(file, home);
      if (copy == null) {
        return null;
      }
      FileCopy before = copies.put(file, copy);
      if (before != null) {
        before.forgotten();
      }
    }
    for (BlockId id : copy.blocks()) {
      byBlock.put(id, copy);
    }
    return copy;
  }

  /** From now on these blocks, which follow each other from an offset on, belong into the copy. */
  void expect(FileCopy copy, long offset, List<BlockId> blocks) {
    long at = offset;
    for (BlockId id : blocks) {
      copy.expect(id, at);
      byBlock.put(id, copy);
      at += id.length();
    }
  }

  /** Notes that a copy is gone. */
  void forget(FileCopy copy) {
    copies.remove(copy.file(), copy);
    copy.forgotten();
    copy.blocks().forEach(id -> byBlock.remove(id, copy));
  }

  /**
   * Deletes a copy, known or not. Who reads the plain file goes on reading it.
   *
   * @return whether there was one
   */
  boolean delete(WholeFile file) throws IOException {
    FileCopy known = copies.get(file);
    if (known != null) {
      forget(known);
    }
    Path aside = temporary.apply(root);
    try {
      Files.move(root.resolve(file.toString()), aside, ATOMIC_MOVE);
    } catch (NoSuchFileException e) {
      return false;
    }
    return clear(aside);
  }

  /** Ends the pin of a copy, known or not; whether it was pinned. */
  boolean unpin(WholeFile file) throws IOException {
    FileCopy copy = open(file);
    return copy != null && copy.unpin();
  }

  /**
   * Deletes a directory of temporary files.
   *
   * @return whether it was there
   */
  @CanIgnoreReturnValue
  static boolean clear(Path directory) throws IOException {
    for (Path file : CacheDirectory.filesOf(directory)) {
      Files.deleteIfExists(file);
    }
    return Files.deleteIfExists(directory);
  }

  /** The file that a directory is named after; null for any other. */
  static @Nullable WholeFile named(String name) {
    String[] parts = name.split("_", -1);
    try {
      WholeFile file =
          parts.length != 3
              ? null
              : new WholeFile(
                  Long.parseLong(parts[0]), Long.parseLong(parts[1]), Long.parseLong(parts[2]));
      return file != null && file.toString().equals(name) ? file : null; // no leading zeros
    } catch (IllegalArgumentException e) {
      return null;
    }
  }
}
