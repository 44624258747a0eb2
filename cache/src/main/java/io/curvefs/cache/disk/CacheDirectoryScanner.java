package io.curvefs.cache.disk;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.DiskCacheEntryId;
import io.curvefs.cache.FileContentVersionId;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.disk.ParallelAgeMerge.DatedEntry;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFileAttributes;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Scans a cache directory for files that other processes added or removed. No content is read, and
 * the index is locked for a few files at a time. Thread-safe.
 *
 * <p>The first scan lists all names, which give the directory's size. It then stats every file for
 * its pin and age, and deletes partial files left by a crash. Both steps use several threads. Later
 * scans list only changed subdirectories and stat only new files.
 */
final class CacheDirectoryScanner {
  /** Younger temporary files may belong to another process that is writing them. */
  static final Duration TEMPORARY_AGE_MAX = Duration.ofHours(1);

  static final int SHARDS = 256;

  /** A subdirectory modified this recently may change again without its mtime changing. */
  private static final long SETTLED_MILLIS = 1_000;

  /** Names that are read as one disk operation. A whole listing may take longer than a hang. */
  private static final int NAMES_PER_OPERATION = 256;

  /** For each directory, because a cold scan mostly waits for its disk. */
  private static final int THREADS_MAX =
      Math.max(1, Math.min(64, Runtime.getRuntime().availableProcessors() / 2));

  private final CacheDirectory directory;
  private final DiskCacheIndex index;
  private final DiskHangDetector hangDetector;
  private final InitialListing listing;
  private final InstantSource clock;
  private final long startMillis;

  /** The last known mtime of each subdirectory. */
  private final Map<Integer, FileTime> shardMtimes = new ConcurrentHashMap<>();

  @GuardedBy("this")
  private boolean complete;

  /** Where the next rescan continues. */
  @GuardedBy("this")
  private int nextShard;

  /** Names that rescans have listed beyond their limit, because a subdirectory is listed whole. */
  @GuardedBy("this")
  private long excessNames;

  private record ScannedFile(boolean pinned, long modifiedMillis) {}

  CacheDirectoryScanner(
      CacheDirectory directory,
      DiskCacheIndex index,
      DiskHangDetector hangDetector,
      InitialListing listing,
      InstantSource clock) {
    this.directory = directory;
    this.index = index;
    this.hangDetector = hangDetector;
    this.listing = listing;
    this.clock = clock;
    this.startMillis = clock.millis();
  }

  /**
   * Brings the index up to date.
   *
   * @param nowMillis current time according to the directory's file system
   * @param namesMax how many names a rescan lists on average; the next one continues from there
   * @return whether the whole directory was covered
   * @throws IOException if the directory cannot be listed
   */
  @CanIgnoreReturnValue
  synchronized boolean scan(long nowMillis, int namesMax) throws IOException {
    index.beginScan();
    if (!complete) {
      scanFirst(nowMillis);
      complete = true;
      return true;
    }
    long budget = namesMax - excessNames;
    int shardsLeft = SHARDS + 1;
    for (; shardsLeft > 0 && budget > 0; shardsLeft--) {
      int shard = nextShard;
      nextShard = (shard + 1) % (SHARDS + 1);
      budget -= rescan(shard, nowMillis);
    }
    excessNames = Math.max(0, -budget);
    return shardsLeft == 0;
  }

  @GuardedBy("this")
  private void scanFirst(long nowMillis) throws IOException {
    long lastUseMillis = hangDetector.call(() -> directory.lastUseMillis(startMillis));
    List<Path> temporaries = Collections.synchronizedList(new ArrayList<>());
    Map<Integer, List<DiskIndexEntry>> listed = new ConcurrentHashMap<>();
    Function<List<DiskCacheEntryId>, List<DiskIndexEntry>> add =
        ids -> {
          listing.recordListed(ids.size());
          return index.addPreexisting(ids, lastUseMillis);
        };
    // Copies come first, because readers cannot find the blocks of an unlisted copy.
    List<DiskIndexEntry> copies = new ArrayList<>();
    try {
      listCopies(id -> copies.addAll(add.apply(List.of(id))), temporaries);
      ParallelShardPass.run(
          THREADS_MAX,
          shard -> {
            FileTime changed = changedAt(directory.pathOf(shard));
            List<DiskCacheEntryId> ids = new ArrayList<>();
            listBlocks(shard, ids::add, temporaries);
            List<DiskIndexEntry> entries = new ArrayList<>(ids.size());
            DiskCacheIndex.inBatches(ids, batch -> entries.addAll(add.apply(batch)));
            listed.put(shard, entries);
            recordListed(shard, changed, nowMillis);
            return entries.size();
          });
      index.assumeReuseOf(copies.size() + listed.values().stream().mapToInt(List::size).sum());
    } finally {
      listing.end();
    }
    deleteAbandoned(temporaries);
    Map<Integer, List<DatedEntry>> evictable = new ConcurrentSkipListMap<>();
    evictable.put(CacheDirectory.COPIES_SHARD, readPinsAndAges(copies));
    ParallelShardPass.run(
        THREADS_MAX,
        shard -> {
          List<DiskIndexEntry> entries = Objects.requireNonNull(listed.remove(shard));
          evictable.put(shard, readPinsAndAges(entries));
          return entries.size();
        });
    orderByAge(List.copyOf(evictable.values()));
  }

  /** Returns the evictable entries, newest first. */
  private List<DatedEntry> readPinsAndAges(List<DiskIndexEntry> entries) throws IOException {
    List<DatedEntry> evictable = new ArrayList<>(entries.size());
    for (DiskIndexEntry entry : entries) {
      ScannedFile file = inspect(entry.id());
      if (file == null) {
        index.remove(entry.id());
      } else if (file.pinned()) {
        index.markPinned(entry.id());
      } else {
        evictable.add(new DatedEntry(entry, file.modifiedMillis()));
      }
    }
    evictable.sort(ParallelAgeMerge.NEWEST_FIRST);
    return evictable;
  }

  /** Orders the files by mtime, which approximates the unknown access time. */
  private void orderByAge(List<List<DatedEntry>> shards) throws IOException {
    int age = 0;
    for (List<DiskIndexEntry> batch : ParallelAgeMerge.batches(shards, THREADS_MAX)) {
      requireNotCancelled();
      index.reorderPreexisting(batch, age);
      age += batch.size();
    }
  }

  /** Returns the number of files listed. */
  @GuardedBy("this")
  private int rescan(int shard, long nowMillis) throws IOException {
    List<DiskCacheEntryId> ids = new ArrayList<>();
    List<Path> temporaries = new ArrayList<>();
    if (shard == CacheDirectory.COPIES_SHARD) {
      listCopies(ids::add, temporaries);
      updateIndex(shard, ids);
    } else {
      FileTime changed = changedAt(directory.pathOf(shard));
      if (changed.equals(shardMtimes.get(shard))) {
        return 0;
      }
      listBlocks(shard, ids::add, temporaries);
      updateIndex(shard, ids);
      recordListed(shard, changed, nowMillis);
    }
    deleteAbandoned(temporaries);
    return ids.size();
  }

  private void updateIndex(int shard, List<DiskCacheEntryId> listed) throws IOException {
    for (DiskCacheEntryId id : listed) {
      ScannedFile file = index.markSeen(id) ? null : inspect(id);
      if (file != null) {
        index.addWrittenByOthers(id);
        if (file.pinned()) {
          index.markPinned(id);
        }
      }
    }
    index.removeUnseen(shard);
  }

  private void recordListed(int shard, FileTime changed, long nowMillis) {
    if (changed.toMillis() < nowMillis - SETTLED_MILLIS) {
      shardMtimes.put(shard, changed);
    }
  }

  private void listBlocks(int shard, Consumer<DiskCacheEntryId> found, List<Path> temporaries)
      throws IOException {
    for (String name : namesIn(directory.pathOf(shard), hangDetector)) {
      SliceBlockId id = CacheDirectory.parseBlockName(name);
      if (id != null) {
        found.accept(id);
      } else if (isTemporary(name)) {
        temporaries.add(directory.pathOf(shard).resolve(name));
      }
    }
  }

  private void listCopies(Consumer<DiskCacheEntryId> found, List<Path> temporaries)
      throws IOException {
    WholeFileCopyRegistry copies = directory.copies();
    // copies created after this point may be missing from the listing
    List<WholeFileCopy> known = copies.all();
    Set<FileContentVersionId> there = new HashSet<>();
    for (String name : namesIn(copies.root(), hangDetector)) {
      requireNotCancelled();
      FileContentVersionId file = WholeFileCopyRegistry.parseName(name);
      if (file != null) {
        there.add(file);
        WholeFileCopy before = copies.find(file);
        boolean mayHaveGrown = before == null || before.plainFile() == null;
        if (!mayHaveGrown || hangDetector.call(() -> copies.open(file) != null)) {
          found.accept(file);
        } // otherwise it is being deleted
      } else if (isTemporary(name)) {
        temporaries.add(copies.root().resolve(name));
      }
    }
    known.stream().filter(copy -> !there.contains(copy.file())).forEach(copies::unregister);
  }

  /** Our names are ASCII. Others may not convert back to a path. */
  private static boolean isTemporary(String name) {
    return name.endsWith(CacheDirectory.TEMPORARY_SUFFIX) && name.chars().allMatch(c -> c < 0x80);
  }

  /** Lists a directory of any size; returns an empty list if it does not exist. */
  @SuppressWarnings("StreamResourceLeak") // the lambda returns the stream to the try statement
  static List<String> namesIn(Path path, DiskHangDetector hangDetector) throws IOException {
    List<String> names = new ArrayList<>();
    try (DirectoryStream<Path> stream = hangDetector.call(() -> Files.newDirectoryStream(path))) {
      Iterator<Path> files = stream.iterator();
      do {
        requireNotCancelled();
      } while (hangDetector.call(() -> readNames(files, names)));
      return names;
    } catch (DirectoryIteratorException e) {
      throw e.getCause();
    } catch (NoSuchFileException e) {
      return names;
    }
  }

  /** Returns whether more names follow. */
  private static boolean readNames(Iterator<Path> files, List<String> names) {
    for (int i = 0; i < NAMES_PER_OPERATION && files.hasNext(); i++) {
      names.add(files.next().getFileName().toString());
    }
    return files.hasNext();
  }

  /** Returns null if the file is gone, or was partial and has been deleted. */
  private @Nullable ScannedFile inspect(DiskCacheEntryId unit) throws IOException {
    requireNotCancelled();
    if (!(unit instanceof SliceBlockId id)) {
      WholeFileCopy copy = directory.copies().find((FileContentVersionId) unit);
      return copy == null
          ? null
          : new ScannedFile(
              hangDetector.call(copy::isPinned), changedAt(copy.directory()).toMillis());
    }
    Path file = directory.pathOf(id);
    try {
      PosixFileAttributes is =
          hangDetector.call(
              () -> Files.readAttributes(file, PosixFileAttributes.class, NOFOLLOW_LINKS));
      if (CachedBlockFileFormat.isValidFileLength(id, is.size())) {
        return new ScannedFile(CacheDirectory.isPinned(is), is.lastModifiedTime().toMillis());
      }
      hangDetector.call(() -> Files.deleteIfExists(file));
    } catch (NoSuchFileException e) {
      // It was evicted meanwhile.
    }
    return null;
  }

  private void deleteAbandoned(List<Path> temporaries) throws IOException {
    Instant abandonedBefore = clock.instant().minus(TEMPORARY_AGE_MAX);
    for (Path path : temporaries) {
      if (changedAt(path).toInstant().isBefore(abandonedBefore)) {
        boolean isCopy = path.startsWith(directory.copies().root());
        hangDetector.call(
            () -> isCopy ? WholeFileCopyRegistry.clear(path) : Files.deleteIfExists(path));
      }
    }
  }

  private FileTime changedAt(Path path) throws IOException {
    try {
      return hangDetector.call(() -> Files.getLastModifiedTime(path, NOFOLLOW_LINKS));
    } catch (NoSuchFileException e) {
      return FileTime.fromMillis(Long.MIN_VALUE);
    }
  }

  private static void requireNotCancelled() throws InterruptedIOException {
    if (Thread.currentThread().isInterrupted()) {
      throw new InterruptedIOException("the scan was cancelled");
    }
  }
}
