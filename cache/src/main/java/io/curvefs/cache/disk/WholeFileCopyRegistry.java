package io.curvefs.cache.disk;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;
import static java.nio.file.StandardCopyOption.ATOMIC_MOVE;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.cache.FileContentVersionId;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.runtime.io.LocalFiles;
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
 * Tracks the whole-file copies ({@link WholeFileCopy}) of one cache directory, each in {@code
 * files/<id>_<version>_<length>/}, and the blocks that belong to them. Like the index, it may be
 * stale, because other processes add and delete copies. Thread-safe.
 */
final class WholeFileCopyRegistry {
  private final Path root;
  private final WholeFileCopy.CopyContext context;

  /** Generates a path in the given directory that is unique across threads and processes. */
  private final UnaryOperator<Path> temporary;

  private final ConcurrentMap<FileContentVersionId, WholeFileCopy> copies =
      new ConcurrentHashMap<>();
  private final ConcurrentMap<SliceBlockId, WholeFileCopy> byBlock = new ConcurrentHashMap<>();

  /**
   * Creates an empty registry.
   *
   * @param root the directory {@code files/}, which may not exist
   */
  WholeFileCopyRegistry(
      Path root, UUID namespace, DirectFileWriter newFile, UnaryOperator<Path> temporary) {
    this.root = root;
    this.context = new WholeFileCopy.CopyContext(root, namespace, newFile, new LongAdder());
    this.temporary = temporary;
  }

  Path root() {
    return root;
  }

  List<WholeFileCopy> all() {
    return List.copyOf(copies.values());
  }

  @Nullable WholeFileCopy find(FileContentVersionId file) {
    return copies.get(file);
  }

  /**
   * Returns the copy that the block belongs to, whether or not it has been written; null if none.
   */
  @Nullable WholeFileCopy copyExpecting(SliceBlockId id) {
    return byBlock.get(id);
  }

  /** Returns the copy that contains the block; null if none. */
  @Nullable WholeFileCopy copyContaining(SliceBlockId id) {
    WholeFileCopy copy = byBlock.get(id);
    return copy != null && copy.has(id) ? copy : null;
  }

  /** Returns the bytes reserved for blocks that have not been written yet. */
  long missingBytes() {
    return context.missing().sum();
  }

  /** Creates an empty copy unless one exists. The caller must reserve its space. */
  WholeFileCopy create(FileContentVersionId file) throws IOException {
    Path directory = root.resolve(file.toString());
    while (true) {
      WholeFileCopy there = open(file);
      if (there != null) {
        return there;
      }
      Path made = temporary.apply(root);
      Files.createDirectories(made, LocalFiles.OWNER_ONLY_DIRECTORY);
      try {
        WholeFileCopy.prepare(file, made);
        Files.move(made, directory, ATOMIC_MOVE);
      } catch (FileSystemException e) {
        clear(made);
        if (!Files.exists(directory, NOFOLLOW_LINKS)) {
          throw e;
        } // otherwise another process created it first
      }
    }
  }

  /** Loads or refreshes a copy from disk; returns null if there is none. */
  synchronized @Nullable WholeFileCopy open(FileContentVersionId file) throws IOException {
    WholeFileCopy copy = copies.get(file);
    if (copy == null || !copy.refresh()) {
      copy = WholeFileCopy.find(file, context);
      if (copy == null) {
        return null;
      }
      WholeFileCopy before = copies.put(file, copy);
      if (before != null) {
        before.markUnregistered();
      }
    }
    for (SliceBlockId id : copy.blocks()) {
      byBlock.put(id, copy);
    }
    return copy;
  }

  /** Assigns consecutive blocks, starting at {@code offset}, to the copy. */
  void expect(WholeFileCopy copy, long offset, List<SliceBlockId> blocks) {
    long at = offset;
    for (SliceBlockId id : blocks) {
      copy.expect(id, at);
      byBlock.put(id, copy);
      at += id.length();
    }
  }

  /** Unregisters a copy that no longer exists. */
  void unregister(WholeFileCopy copy) {
    copies.remove(copy.file(), copy);
    copy.markUnregistered();
    copy.blocks().forEach(id -> byBlock.remove(id, copy));
  }

  /**
   * Deletes a copy, even an unregistered one. Open descriptors of its plain file remain readable.
   *
   * @return whether it existed
   */
  boolean delete(FileContentVersionId file) throws IOException {
    WholeFileCopy known = copies.get(file);
    if (known != null) {
      unregister(known);
    }
    Path aside = temporary.apply(root);
    try {
      Files.move(root.resolve(file.toString()), aside, ATOMIC_MOVE);
    } catch (NoSuchFileException e) {
      return false;
    }
    return clear(aside);
  }

  /** Unpins a copy, even an unregistered one; returns whether it was pinned. */
  boolean unpin(FileContentVersionId file) throws IOException {
    WholeFileCopy copy = open(file);
    return copy != null && copy.unpin();
  }

  /**
   * Deletes a temporary directory and its files.
   *
   * @return whether it existed
   */
  @CanIgnoreReturnValue
  static boolean clear(Path directory) throws IOException {
    for (Path file : CacheDirectory.filesOf(directory)) {
      Files.deleteIfExists(file);
    }
    return Files.deleteIfExists(directory);
  }

  /** Parses a file id from a directory name; returns null if it is not a copy's name. */
  static @Nullable FileContentVersionId parseName(String name) {
    String[] parts = name.split("_", -1);
    try {
      FileContentVersionId file =
          parts.length != 3
              ? null
              : new FileContentVersionId(
                  Long.parseLong(parts[0]), Long.parseLong(parts[1]), Long.parseLong(parts[2]));
      if (file == null || file.length() / SliceBlockId.BYTES_MAX >= Integer.MAX_VALUE) {
        return null; // the index counts its blocks in an int
      }
      return file.toString().equals(name) ? file : null; // no leading zeros
    } catch (IllegalArgumentException e) {
      return null;
    }
  }
}
