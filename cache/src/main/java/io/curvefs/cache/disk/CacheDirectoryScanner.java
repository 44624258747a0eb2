package io.curvefs.cache.disk;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.FileContentVersionId;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.disk.DiskCacheIndex.ScannedFile;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFileAttributes;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * Scans a cache directory for files that other processes added or removed. The first scan stats
 * every file and deletes partial files left by a crash. Later scans list only changed
 * subdirectories and stat only new files. No content is read. Thread-safe.
 */
final class CacheDirectoryScanner {
  /** Younger temporary files may belong to another process that is writing them. */
  static final Duration TEMPORARY_AGE_MAX = Duration.ofHours(1);

  static final int SHARDS = 256;

  /** A subdirectory modified this recently may change again without its mtime changing. */
  private static final long SETTLED_MILLIS = 1_000;

  private final CacheDirectory directory;
  private final DiskCacheIndex index;
  private final DiskHangDetector hangDetector;
  private final InstantSource clock;

  /** The last known mtime of each subdirectory. */
  @GuardedBy("this")
  private final Map<Integer, FileTime> shardMtimes = new HashMap<>();

  @GuardedBy("this")
  private boolean complete;

  CacheDirectoryScanner(
      CacheDirectory directory,
      DiskCacheIndex index,
      DiskHangDetector hangDetector,
      InstantSource clock) {
    this.directory = directory;
    this.index = index;
    this.hangDetector = hangDetector;
    this.clock = clock;
  }

  /**
   * Brings the index up to date.
   *
   * @param nowMillis current time according to the directory's file system
   * @throws IOException if the directory cannot be listed; the next scan then starts over
   */
  synchronized void scan(long nowMillis) throws IOException {
    List<ScannedFile> found = new ArrayList<>();
    Set<Integer> scannedShards = new HashSet<>();
    Map<Integer, FileTime> settled = new HashMap<>();
    Instant abandonedBefore = clock.instant().minus(TEMPORARY_AGE_MAX);
    index.beginScan();
    for (int shard = 0; shard < SHARDS; shard++) {
      Path path = directory.pathOf(shard);
      FileTime changedNow = hangDetector.call(() -> changedAt(path));
      if (changedNow.equals(shardMtimes.get(shard))) {
        continue;
      }
      if (Thread.currentThread().isInterrupted()) {
        throw new InterruptedIOException("the scan was cancelled");
      }
      scannedShards.add(shard);
      for (Path file : hangDetector.call(() -> CacheDirectory.filesOf(path))) {
        visit(file, abandonedBefore, found);
      }
      if (changedNow.toMillis() < nowMillis - SETTLED_MILLIS) {
        settled.put(shard, changedNow);
      }
    }
    scanCopies(abandonedBefore, found);
    scannedShards.add(CacheDirectory.COPIES_SHARD);
    if (complete) {
      scannedShards.forEach(index::removeUnseen);
      index.addWrittenByOthers(found);
    } else {
      found.sort(Comparator.comparingLong(ScannedFile::modifiedMillis).reversed());
      index.addPreexisting(found);
    }
    shardMtimes.putAll(settled);
    complete = true;
  }

  private void scanCopies(Instant abandonedBefore, List<ScannedFile> found) throws IOException {
    WholeFileCopyRegistry copies = directory.copies();
    // copies created after this point may be missing from the listing
    List<WholeFileCopy> known = copies.all();
    Set<FileContentVersionId> there = new HashSet<>();
    for (Path path : hangDetector.call(() -> CacheDirectory.filesOf(copies.root()))) {
      String name = path.getFileName().toString();
      FileContentVersionId file = WholeFileCopyRegistry.parseName(name);
      if (file == null) {
        if (name.endsWith(CacheDirectory.TEMPORARY_SUFFIX)
            && changedAt(path).toInstant().isBefore(abandonedBefore)) {
          hangDetector.call(() -> WholeFileCopyRegistry.clear(path));
        }
        continue;
      }
      there.add(file);
      WholeFileCopy before = copies.find(file);
      boolean mayHaveGrown = before == null || before.plainFile() == null;
      if (mayHaveGrown && !hangDetector.call(() -> copies.open(file) != null)) {
        continue; // being deleted
      }
      WholeFileCopy copy = copies.find(file);
      if (!index.markSeen(file) && copy != null) {
        found.add(new ScannedFile(file, copy.isPinned(), changedAt(path).toMillis()));
      }
    }
    known.stream().filter(copy -> !there.contains(copy.file())).forEach(copies::unregister);
  }

  private static FileTime changedAt(Path directory) throws IOException {
    try {
      return Files.getLastModifiedTime(directory, NOFOLLOW_LINKS);
    } catch (NoSuchFileException e) {
      return FileTime.fromMillis(Long.MIN_VALUE);
    }
  }

  private void visit(Path file, Instant abandonedBefore, List<ScannedFile> found)
      throws IOException {
    String name = file.getFileName().toString();
    SliceBlockId id = CacheDirectory.parseBlockName(name);
    boolean isOurs = id != null || name.endsWith(CacheDirectory.TEMPORARY_SUFFIX);
    if (!isOurs || (id != null && index.markSeen(id))) {
      return;
    }
    try {
      PosixFileAttributes is =
          hangDetector.call(
              () -> Files.readAttributes(file, PosixFileAttributes.class, NOFOLLOW_LINKS));
      if (id == null) {
        if (is.lastModifiedTime().toInstant().isBefore(abandonedBefore)) {
          hangDetector.call(() -> Files.deleteIfExists(file));
        }
      } else if (CachedBlockFileFormat.isValidFileLength(id, is.size())) {
        found.add(
            new ScannedFile(id, CacheDirectory.isPinned(is), is.lastModifiedTime().toMillis()));
      } else {
        hangDetector.call(() -> Files.deleteIfExists(file));
      }
    } catch (NoSuchFileException e) {
      // Another process evicted it meanwhile.
    }
  }
}
