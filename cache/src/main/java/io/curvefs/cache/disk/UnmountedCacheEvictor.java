package io.curvefs.cache.disk;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;

import io.curvefs.cache.DiskCacheEntryId;
import io.curvefs.cache.FileContentVersionId;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.disk.CacheDirectory.DeleteOutcome;
import java.io.IOException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.regex.Pattern;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * When the disk is short of space, evicts the data of the other file systems in a cache directory
 * that no process has mounted, and that nobody else would evict. Not thread-safe.
 *
 * <p>It deletes only unpinned blocks and whole-file copies, in the way that a second mount of their
 * file system would. A mount that it overlooks therefore suffers only misses.
 */
final class UnmountedCacheEvictor {
  private static final Logger log = LoggerFactory.getLogger(UnmountedCacheEvictor.class);
  private static final Pattern NAMESPACE =
      Pattern.compile("[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}");

  private final Path root;
  private final CacheDirectoryLimits limits;
  private final DiskHangDetector hangDetector;

  /** By namespace, so that what cannot be evicted is listed only once. */
  private final Map<String, Progress> progress = new HashMap<>();

  private long bytesWanted;
  private long filesWanted;

  /** Valid until a mount comes or goes, which changes the mtime of {@code mounts/}. */
  private static final class Progress {
    final FileTime mountsChanged;
    int shard;

    Progress(FileTime mountsChanged) {
      this.mountsChanged = mountsChanged;
    }
  }

  /**
   * @param root the directory of this mount's namespace
   */
  UnmountedCacheEvictor(Path root, CacheDirectoryLimits limits, DiskHangDetector hangDetector) {
    this.root = root;
    this.limits = limits;
    this.hangDetector = hangDetector;
  }

  /**
   * Frees the space that this mount lacks for its next writes.
   *
   * @param nowMillis current time according to the directory's file system
   */
  void makeRoom(long nowMillis) throws IOException {
    List<String> others =
        CacheDirectoryScanner.namesIn(root.resolve(".."), hangDetector).stream()
            .filter(name -> NAMESPACE.matcher(name).matches() && !root.endsWith(name))
            .toList();
    progress.keySet().retainAll(others);
    if (others.isEmpty()) {
      return;
    }
    bytesWanted = limits.bytesLacking();
    filesWanted = limits.inodesLacking();
    for (String name : others) {
      try {
        if (wantsMore()) {
          evictNamespace(name, nowMillis);
        }
      } catch (FileSystemException e) {
        log.debug("cannot evict from {}", root.resolveSibling(name), e); // this cache still works
      }
    }
  }

  private boolean wantsMore() {
    return (bytesWanted > 0 || filesWanted > 0) && !Thread.currentThread().isInterrupted();
  }

  private void evictNamespace(String name, long nowMillis) throws IOException {
    CacheDirectory other = new CacheDirectory(root.resolveSibling(name), UUID.fromString(name));
    Path mounts = other.root().resolve("mounts");
    if (!isOwnDirectory(other.root())
        || !isOwnDirectory(other.root().resolve("blocks"))
        || !isOwnDirectory(mounts)
        || hangDetector.call(() -> other.heartbeatFile().isInUse(nowMillis))) {
      return;
    }
    FileTime changed = hangDetector.call(() -> Files.getLastModifiedTime(mounts));
    Progress at = progress.get(name);
    if (at == null || !at.mountsChanged.equals(changed)) {
      at = new Progress(changed);
      progress.put(name, at);
      log.info(
          "the cache disk is short of space: evicting unpinned data from {}, whose file system is"
              + " not mounted; remove that directory if the file system was deleted",
          other.root());
    }
    while (at.shard <= CacheDirectory.COPIES_SHARD && evictShard(other, at.shard)) {
      at.shard++;
    }
  }

  /** Returns whether it reached the end of the shard. */
  private boolean evictShard(CacheDirectory other, int shard) throws IOException {
    boolean hasCopies = shard == CacheDirectory.COPIES_SHARD;
    Path directory = hasCopies ? other.copies().root() : other.pathOf(shard);
    if (!isOwnDirectory(directory)) {
      return true;
    }
    for (String name : CacheDirectoryScanner.namesIn(directory, hangDetector)) {
      if (!wantsMore()) {
        return false;
      }
      DiskCacheEntryId unit =
          hasCopies ? WholeFileCopyRegistry.parseName(name) : CacheDirectory.parseBlockName(name);
      if (unit != null
          && CacheDirectory.shardOf(unit) == shard
          && hangDetector.call(() -> evict(other, unit, directory.resolve(name)))) {
        bytesWanted -= DiskCacheIndex.chargedBytes(unit);
        filesWanted -= DiskCacheIndex.weight(unit);
      }
    }
    return true;
  }

  private static boolean evict(CacheDirectory other, DiskCacheEntryId unit, Path path)
      throws IOException {
    boolean isCached =
        unit instanceof SliceBlockId id
            ? Files.isRegularFile(path, NOFOLLOW_LINKS) && other.has(id)
            : WholeFileCopy.hasOnlyOwnFiles(path)
                && other.copies().open((FileContentVersionId) unit) != null; // finds its pin
    return isCached && other.deleteUnpinned(unit) == DeleteOutcome.DELETED;
  }

  /** Returns whether a path is a directory of this cache's user and disk, and not a link. */
  private boolean isOwnDirectory(Path path) throws IOException {
    String identity = "unix:isDirectory,uid,dev";
    try {
      return hangDetector.call(
          () ->
              Files.readAttributes(path, identity, NOFOLLOW_LINKS)
                  .equals(Files.readAttributes(root, identity, NOFOLLOW_LINKS)));
    } catch (NoSuchFileException e) {
      return false;
    }
  }
}
