package io.curvefs.client.file.prefetch;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.google.protobuf.ByteString;
import io.curvefs.client.meta.DirectoryPage;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.FileType;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import java.util.function.Predicate;

/**
 * Prefetches small directories that are read in no predictable order. A cold read of code fetches
 * the files of the same {@link PrefetchKind} in its directory, and a read of a prefetched source
 * file fetches those in the subdirectories. The bytecode of a Python package is fetched with that
 * of its subpackages. A shared library is fetched whole, because its page faults are serial. Other
 * files are fetched only after a run of reads in their directory.
 *
 * <p>Invariant: for each kind and {@link #PERIOD}, listings and unread files cost at most {@link
 * PrefetchKind#creditBytes} more than the prefetched files that were read. Thread-safe.
 */
public final class DirectoryPrefetcher {
  static final Duration PERIOD = Duration.ofMinutes(10);

  /** The cost of a listing and the minimum cost of a file, so that credit also bounds requests. */
  static final long REQUEST_BYTES = 64 << 10;

  /** A directory with more files of a kind is not prefetched. */
  static final int FILES_MAX = 256;

  /** The maximum number of subdirectories that are listed because of one read. */
  static final int SUBDIRECTORIES_MAX = 32;

  private static final int TRACKED_FILES_MAX = 16_384;
  private static final int TRACKED_DIRECTORIES_MAX = 2048;
  private static final ByteString PYCACHE = ByteString.copyFromUtf8("__pycache__");
  private static final ByteString PACKAGE_PREFIX = ByteString.copyFromUtf8("__init__.");

  /** Often most of a package's bytecode, and not imported with it. */
  private static final ByteString TESTS = ByteString.copyFromUtf8("tests");

  /** The files of one kind in one directory. */
  private record FileGroup(InodeId directory, PrefetchKind kind) {}

  private static final class TrackedFile {
    final FileGroup group;
    final AtomicBoolean wasRead = new AtomicBoolean();

    /** The credit spent on this file; 0 unless it was prefetched. */
    volatile long cost;

    TrackedFile(FileGroup group) {
      this.group = group;
    }
  }

  private static final class Budget {
    final long creditMax;
    final AtomicLong credit;
    final AtomicBoolean hadColdRead = new AtomicBoolean();

    Budget(PrefetchKind kind) {
      creditMax = kind.creditBytes;
      credit = new AtomicLong(creditMax);
    }

    boolean trySpend(long cost) {
      return credit.getAndUpdate(left -> left >= cost ? left - cost : left) >= cost;
    }

    void earn(long bytes) {
      credit.updateAndGet(left -> Math.min(creditMax, left + bytes));
    }
  }

  private final NamespaceClient namespace;
  private final Consumer<FileChunks> fetch;
  private final Executor background;
  private final Cache<InodeId, TrackedFile> files;
  private final Cache<PrefetchKind, Budget> budgets;

  /** The groups that were listed, each with the subdirectories that are still to be visited. */
  private final Cache<FileGroup, List<InodeId>> visited;

  private final DirectoryRunDetector runs = new DirectoryRunDetector();
  private final LongAdder prefetched = new LongAdder();
  private final LongAdder used = new LongAdder();

  DirectoryPrefetcher(
      NamespaceClient namespace,
      Consumer<FileChunks> fetch,
      Executor background,
      LongSupplier nanoTime) {
    this.namespace = namespace;
    this.fetch = fetch;
    this.background = background;
    this.files = expiring(nanoTime).maximumSize(TRACKED_FILES_MAX).build();
    this.visited = expiring(nanoTime).maximumSize(TRACKED_DIRECTORIES_MAX).build();
    this.budgets = expiring(nanoTime).build();
  }

  private static Caffeine<Object, Object> expiring(LongSupplier nanoTime) {
    return Caffeine.newBuilder()
        .expireAfterWrite(PERIOD)
        .ticker(nanoTime::getAsLong)
        .executor(Runnable::run);
  }

  /** The number of files requested ahead of their first read. */
  public long prefetchedFiles() {
    return prefetched.sum();
  }

  /** The number of prefetched files that were then read. */
  public long usedFiles() {
    return used.sum();
  }

  /** Records a name of a regular file, because an inode knows neither its name nor its parent. */
  public void onName(InodeId directory, ByteString name, InodeId inode) {
    PrefetchKind kind = PrefetchKind.of(name);
    if (kind == PrefetchKind.OTHER) {
      runs.onName(directory, inode);
    } else if (!files.asMap().containsKey(inode)) { // a get would count as a use, which costs more
      files.asMap().putIfAbsent(inode, new TrackedFile(new FileGroup(directory, kind)));
    }
  }

  /** See {@link SiblingReadAhead#onRead}. */
  void onRead(InodeId inode, BooleanSupplier isCold) {
    TrackedFile file = files.getIfPresent(inode);
    if (file == null) {
      onOtherRead(inode, isCold);
      return;
    }
    if (file.wasRead.get() || file.wasRead.getAndSet(true)) {
      return;
    }
    FileGroup group = file.group;
    if (file.cost > 0) {
      used.increment();
      budget(group).earn(2 * file.cost);
      visitSubdirectories(group);
    } else if (isCold.getAsBoolean()) {
      if (group.kind == PrefetchKind.LIBRARY) {
        background.execute(() -> smallFiles(List.of(inode), group.kind).forEach(fetch));
      }
      // A single source file, such as a script, does not predict further reads.
      boolean predictsMore =
          group.kind != PrefetchKind.SOURCE || budget(group).hadColdRead.getAndSet(true);
      if (predictsMore && visited.getIfPresent(group) == null) {
        background.execute(
            () -> {
              prefetch(group, list(group));
              if (group.kind == PrefetchKind.BYTECODE) {
                visitSubdirectories(group);
              }
            });
      }
    }
  }

  private void onOtherRead(InodeId inode, BooleanSupplier isCold) {
    DirectoryRunDetector.Run run = runs.onRead(inode);
    if (run == null) {
      return;
    }
    FileGroup group = new FileGroup(run.directory(), PrefetchKind.OTHER);
    if (visited.getIfPresent(group) == null && isCold.getAsBoolean()) {
      background.execute(
          () ->
              prefetch(
                  group, list(group).stream().filter(id -> !run.files().contains(id)).toList()));
    }
  }

  /** Leaves a file's directory to the prefetching in listing order, which is already active. */
  void onListingOrder(InodeId inode) {
    InodeId directory = runs.directoryOf(inode);
    if (directory != null) {
      visited.put(new FileGroup(directory, PrefetchKind.OTHER), List.of());
    }
  }

  private Budget budget(FileGroup group) {
    return budgets.get(group.kind, Budget::new);
  }

  private List<InodeId> takeSubdirectories(FileGroup group) {
    List<InodeId> subdirectories = visited.asMap().replace(group, List.of());
    return subdirectories == null ? List.of() : subdirectories;
  }

  private void visitSubdirectories(FileGroup group) {
    // A subpackage takes two listings: its own and that of its bytecode.
    int listings = SUBDIRECTORIES_MAX * (group.kind == PrefetchKind.BYTECODE ? 2 : 1);
    visitAll(takeSubdirectories(group), group.kind, new AtomicInteger(listings));
  }

  /**
   * Prefetches directories in parallel, and descends through those without code, such as src/main.
   */
  private void visitAll(List<InodeId> directories, PrefetchKind kind, AtomicInteger listingsLeft) {
    int allowed = Math.max(0, listingsLeft.getAndAdd(-directories.size()));
    for (InodeId directory : directories.subList(0, Math.min(allowed, directories.size()))) {
      FileGroup group = new FileGroup(directory, kind);
      if (visited.getIfPresent(group) == null) {
        background.execute(
            () -> {
              List<InodeId> members = list(group);
              prefetch(group, members);
              if (members.isEmpty()) {
                visitAll(takeSubdirectories(group), kind, listingsLeft);
              }
            });
      }
    }
  }

  /** Returns a group's files, or none if it is large, was listed before, or credit is lacking. */
  private List<InodeId> list(FileGroup group) {
    if (visited.asMap().putIfAbsent(group, List.of()) != null) {
      return List.of();
    }
    if (!budget(group).trySpend(REQUEST_BYTES)) {
      visited.invalidate(group);
      return List.of();
    }
    DirectoryPage page;
    try {
      page = firstPage(group.directory);
    } catch (ErrorCodeException e) {
      return List.of(); // the files are read on demand
    }
    List<InodeId> members = new ArrayList<>();
    boolean isPackage = false;
    for (DirectoryEntry entry : page.entries()) {
      ByteString name = entry.getName();
      if (entry.getDentry().getType() == FileType.REGULAR && PrefetchKind.of(name) == group.kind) {
        members.add(new InodeId(entry.getDentry().getChild()));
        isPackage |= name.startsWith(PACKAGE_PREFIX);
      }
    }
    if (!page.last() || members.size() > FILES_MAX) {
      return List.of();
    }
    List<InodeId> next = List.of();
    if (group.kind == PrefetchKind.SOURCE) {
      next = subdirectories(page, name -> !name.equals(PYCACHE));
    } else if (group.kind == PrefetchKind.BYTECODE) {
      next = isPackage ? subpackages(group) : subdirectories(page, PYCACHE::equals);
    }
    if (next.size() <= SUBDIRECTORIES_MAX) {
      visited.put(group, next);
    }
    return members;
  }

  private DirectoryPage firstPage(InodeId directory) throws ErrorCodeException {
    return namespace.list(directory, ByteString.EMPTY, namespace.beginListing());
  }

  private static List<InodeId> subdirectories(DirectoryPage page, Predicate<ByteString> isWanted) {
    return page.entries().stream()
        .filter(entry -> entry.getDentry().getType() == FileType.DIRECTORY)
        .filter(entry -> entry.getName().byteAt(0) != '.' && isWanted.test(entry.getName()))
        .map(entry -> new InodeId(entry.getDentry().getChild()))
        .toList();
  }

  /** Returns the directories next to a package's __pycache__, or none for another directory. */
  private List<InodeId> subpackages(FileGroup bytecode) {
    try {
      long parent = namespace.lastKnown(bytecode.directory).parent();
      if (parent == 0 || !budget(bytecode).trySpend(REQUEST_BYTES)) {
        return List.of();
      }
      DirectoryPage page = firstPage(new InodeId(parent));
      return subdirectories(page, PYCACHE::equals).contains(bytecode.directory)
          ? subdirectories(page, name -> !name.equals(PYCACHE) && !name.equals(TESTS))
          : List.of();
    } catch (ErrorCodeException e) {
      return List.of(); // the files are read on demand
    }
  }

  private void prefetch(FileGroup group, List<InodeId> members) {
    for (FileChunks chunks : smallFiles(members, group.kind)) {
      TrackedFile file =
          files.get(new InodeId(chunks.getInode().getId()), id -> new TrackedFile(group));
      long cost = Math.max(REQUEST_BYTES, chunks.getInode().getLength());
      if (!file.wasRead.get() && file.cost == 0 && budget(group).trySpend(cost)) {
        file.cost = cost;
        prefetched.increment();
        fetch.accept(chunks);
      }
    }
  }

  /** Fetches the extents of the files that are neither empty nor too long for their kind. */
  private List<FileChunks> smallFiles(List<InodeId> inodes, PrefetchKind kind) {
    if (inodes.isEmpty()) {
      return List.of();
    }
    try {
      return namespace.filesToPrefetch(inodes).stream()
          .filter(file -> file.getChunksCount() > 0 && file.getInode().getLength() <= kind.bytesMax)
          .toList();
    } catch (ErrorCodeException e) {
      return List.of(); // an open of these files reports the error
    }
  }
}
