package io.curvefs.client.mount;

import io.curvefs.client.file.writeback.journal.JournalSegmentDirectory;
import io.curvefs.runtime.io.LocalFiles;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.UUID;
import java.util.stream.Stream;

/**
 * Records where mounts of a file system at a mount point kept their write-back journals, so that
 * the next mount finds them regardless of its options. Each record is a symbolic link in a fixed
 * directory. Each mount uses its own instance.
 */
final class JournalRegistry {
  private final Path links;
  private final String fileSystemUuid;

  /** The name prefix of all links for this file system and mount point. */
  private final String prefix;

  /**
   * Creates the registry.
   *
   * @param links the directory of all links; created if missing
   */
  JournalRegistry(Path links, String fileSystemUuid, Path mountPoint) {
    this.links = links;
    this.fileSystemUuid = fileSystemUuid;
    this.prefix = fileSystemUuid + "." + hash(mountPoint) + ".";
  }

  private static UUID hash(Path path) {
    return UUID.nameUUIDFromBytes(path.toString().getBytes(StandardCharsets.UTF_8));
  }

  /**
   * Durably registers a journal, and removes it from any other mount point. Call while holding the
   * journal's lock and before writing to it.
   */
  void register(Path journal) throws IOException {
    for (Map.Entry<Path, Path> link : journals(fileSystemUuid + ".").entrySet()) {
      if (link.getValue().equals(journal) && !isOurs(link.getKey())) {
        Files.deleteIfExists(link.getKey());
      }
    }
    if (registered().contains(journal)) {
      return;
    }
    JournalSegmentDirectory.createDurably(links);
    try {
      Files.createSymbolicLink(links.resolve(prefix + hash(journal)), journal);
    } catch (FileAlreadyExistsException e) {
      return; // created by a mount that is starting concurrently
    }
    LocalFiles.force(links);
  }

  List<Path> registered() throws IOException {
    return List.copyOf(journals(prefix).values());
  }

  /** Returns the journals whose link names have the given prefix, keyed by link. */
  private Map<Path, Path> journals(String namePrefix) throws IOException {
    try (Stream<Path> all = Files.list(links)) {
      Map<Path, Path> journals = new TreeMap<>();
      for (Path link : all.filter(link -> hasPrefix(link, namePrefix)).toList()) {
        journals.put(link, Files.readSymbolicLink(link));
      }
      return journals;
    } catch (NoSuchFileException e) {
      return Map.of();
    }
  }

  private boolean isOurs(Path link) {
    return hasPrefix(link, prefix);
  }

  /**
   * Matches a link by prefix. Also accepts links from older versions, which registered one journal
   * per mount point without a journal suffix.
   */
  private static boolean hasPrefix(Path link, String namePrefix) {
    return (link.getFileName() + ".").startsWith(namePrefix);
  }

  /** Unregisters a journal that is empty and not in use. */
  void unregister(Path journal) throws IOException {
    for (Map.Entry<Path, Path> link : journals(prefix).entrySet()) {
      if (link.getValue().equals(journal)) {
        Files.deleteIfExists(link.getKey());
      }
    }
  }
}
