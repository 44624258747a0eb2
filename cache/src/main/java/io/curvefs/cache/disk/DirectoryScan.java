package io.curvefs.cache.disk;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.BlockId;
import io.curvefs.cache.WholeFile;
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
final class DirectoryScan {
  /** Younger temporary files may belong to another process that is writing them. */
  static final Duration TEMPORARY_AGE_MAX = Duration.ofHours(1);

  static final int SHARDS = 256;

  /** A subdirectory modified this recently may change again without its mtime changing. */
  private static final long SETTLED_MILLIS = 1_000;

  private final CacheDirectory directory;
  private final DiskIndex index;
  private final HangWatch hangs;
  private final InstantSource clock;

  /** The last known mtime of each subdirectory. */
  @GuardedBy("this")
  private final Map<Integer, FileTime> changed = new HashMap<>();

  @GuardedBy("this")
  private boolean complete;

  DirectoryScan(CacheDirectory directory, DiskIndex index, HangWatch hangs, InstantSource clock) {
    this.directory = directory;
    this.index = index;
    this.hangs = hangs;
    this.clock = clock;
  }

  /**
   * Brings the index up to date.
   *
   * @param nowMillis current time according to the directory's file system
   * @throws IOException if the directory cannot be listed; the next scan then starts over
   */
  synchronized void look(long nowMillis) throws IOException {
    List<DiskIndex.Found> found = new ArrayList<>();
    Set<Integer> lookedAt = new HashSet<>();
    Map<Integer, FileTime> settled = new HashMap<>();
    Instant abandonedBefore = clock.instant().minus(TEMPORARY_AGE_MAX);
    index.beginLook();
    for (int shard = 0; shard < SHARDS; shard++) {
      Path path = directory.pathOf(shard);
      FileTime changedNow = hangs.call(() -> changedAt(path));
      if (changedNow.equals(changed.get(shard))) {
        continue;
      }
      if (Thread.currentThread().isInterrupted()) {
        throw new InterruptedIOException("the scan was cancelled");
      }
      lookedAt.add(shard);
      for (Path file : hangs.call(() -> CacheDirectory.filesOf(path))) {
        visit(file, abandonedBefore, found);
      }
      if (changedNow.toMillis() < nowMillis - SETTLED_MILLIS) {
        settled.put(shard, changedNow);
      }
    }
    lookAtCopies(abandonedBefore, found);
    lookedAt.add(CacheDirectory.COPIES);
    if (complete) {
      lookedAt.forEach(index::forgetUnseen);
      index.addWrittenByOthers(found);
    } else {
      found.sort(Comparator.comparingLong(DiskIndex.Found::modifiedMillis).reversed());
      index.addLeftBehind(found);
    }
    changed.putAll(settled);
    complete = true;
  }

  private void lookAtCopies(Instant abandonedBefore, List<DiskIndex.Found> found)
      throws IOException {
    FileCopies copies = directory.copies();
    // copies created after this point may be missing from the listing
    List<FileCopy> known = copies.all();
    Set<WholeFile> there = new HashSet<>();
    for (Path path : hangs.call(() -> CacheDirectory.filesOf(copies.root()))) {
      String name = path.getFileName().toString();
      WholeFile file = FileCopies.named(name);
      if (file == null) {
        if (name.endsWith(CacheDirectory.TEMPORARY_SUFFIX)
            && changedAt(path).toInstant().isBefore(abandonedBefore)) {
          hangs.call(() -> FileCopies.clear(path));
        }
        continue;
      }
      there.add(file);
      FileCopy before = copies.find(file);
      boolean mayHaveGrown = before == null || before.plain() == null;
      if (mayHaveGrown && !hangs.call(() -> copies.open(file) != null)) {
        continue; // being deleted
      }
      FileCopy copy = copies.find(file);
      if (!index.isSeen(file) && copy != null) {
        found.add(new DiskIndex.Found(file, copy.isPinned(), changedAt(path).toMillis()));
      }
    }
    known.stream().filter(copy -> !there.contains(copy.file())).forEach(copies::forget);
  }

  private static FileTime changedAt(Path directory) throws IOException {
    try {
      return Files.getLastModifiedTime(directory, NOFOLLOW_LINKS);
    } catch (NoSuchFileException e) {
      return FileTime.fromMillis(Long.MIN_VALUE);
    }
  }

  private void visit(Path file, Instant abandonedBefore, List<DiskIndex.Found> found)
      throws IOException {
    String name = file.getFileName().toString();
    BlockId id = CacheDirectory.blockNamed(name);
    boolean isOurs = id != null || name.endsWith(CacheDirectory.TEMPORARY_SUFFIX);
    if (!isOurs || (id != null && index.isSeen(id))) {
      return;
    }
    try {
      PosixFileAttributes is =
          hangs.call(() -> Files.readAttributes(file, PosixFileAttributes.class, NOFOLLOW_LINKS));
      if (id == null) {
        if (is.lastModifiedTime().toInstant().isBefore(abandonedBefore)) {
          hangs.call(() -> Files.deleteIfExists(file));
        }
      } else if (BlockFormat.canBe(id, is.size())) {
        found.add(
            new DiskIndex.Found(id, CacheDirectory.isPinned(is), is.lastModifiedTime().toMillis()));
      } else {
        hangs.call(() -> Files.deleteIfExists(file));
      }
    } catch (NoSuchFileException e) {
      // Another process evicted it meanwhile.
    }
  }
}
