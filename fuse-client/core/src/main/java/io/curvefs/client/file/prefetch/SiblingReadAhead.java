package io.curvefs.client.file.prefetch;

import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.FileType;
import io.curvefs.runtime.time.PoolSize;
import io.netty.util.concurrent.DefaultThreadFactory;
import java.util.List;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/**
 * Prefetches the next small files while a directory is read file by file in listing order: first
 * their extents in one request, then their blocks. Small directories are also prefetched in other
 * orders, by {@link DirectoryPrefetcher}. Best effort: prefetches that fail or overflow the queue
 * are dropped. Thread-safe, and never blocks its callers.
 */
public final class SiblingReadAhead implements AutoCloseable {
  /** They mostly wait for the metaservers, which may be far away. */
  private static final int THREADS = 16;

  private static final int WAITING_MAX = 512;

  private final NamespaceClient namespace;
  private final Consumer<FileChunks> fetch;
  private final ThreadPoolExecutor threads;
  private final DirectoryPrefetcher directories;

  private final SiblingReadPredictor order =
      new SiblingReadPredictor(SiblingReadPredictor.namesMaxFor(Runtime.getRuntime().maxMemory()));

  /**
   * @param fetch loads a file's blocks into the cache in the background
   */
  public SiblingReadAhead(NamespaceClient namespace, Consumer<FileChunks> fetch) {
    this.namespace = namespace;
    this.fetch = fetch;
    this.threads =
        new ThreadPoolExecutor(
            PoolSize.of(THREADS),
            PoolSize.of(THREADS),
            10,
            TimeUnit.SECONDS,
            new ArrayBlockingQueue<>(WAITING_MAX),
            new DefaultThreadFactory("sibling-ahead", true),
            new ThreadPoolExecutor.DiscardPolicy());
    threads.allowCoreThreadTimeOut(true);
    this.directories = new DirectoryPrefetcher(namespace, fetch, threads, System::nanoTime);
  }

  public DirectoryPrefetcher directories() {
    return directories;
  }

  /**
   * Records that part of a directory was listed.
   *
   * @param first the position of its first entry in the listing, 0 or more
   */
  public void listed(InodeId directory, long first, List<DirectoryEntry> entries) {
    if (first > Integer.MAX_VALUE) {
      return;
    }
    for (DirectoryEntry entry : entries) {
      if (entry.getDentry().getType() == FileType.REGULAR) {
        directories.onName(directory, entry.getName(), new InodeId(entry.getDentry().getChild()));
      }
    }
    long[] inodes =
        entries.stream()
            .map(DirectoryEntry::getDentry)
            .mapToLong(entry -> entry.getType() == FileType.REGULAR ? entry.getChild() : 0)
            .toArray();
    order.listed(directory.value(), (int) first, inodes);
  }

  /**
   * Records the start of a read of a file. Not called for an open alone, because a reopened file
   * may be entirely in the kernel's page cache.
   *
   * @param isCold whether the file's data is in no local cache; asked only if that would start a
   *     prefetch
   */
  public void onRead(InodeId inode, BooleanSupplier isCold) {
    directories.onRead(inode, isCold);
    List<Long> next = order.onRead(inode.value(), this::knownLength);
    if (!next.isEmpty()) {
      directories.onListingOrder(inode);
      threads.execute(() -> fetch(next));
    }
  }

  private long knownLength(long inode) {
    Attributes attributes = namespace.lastCached(new InodeId(inode));
    return attributes == null ? -1 : attributes.length();
  }

  private void fetch(List<Long> inodes) {
    try {
      for (FileChunks file :
          namespace.filesToPrefetch(inodes.stream().map(InodeId::new).toList())) {
        if (file.getInode().getLength() <= SiblingReadPredictor.SMALL_BYTES_MAX) {
          fetch.accept(file);
        }
      }
    } catch (ErrorCodeException e) {
      // An open of these files reports the error.
    }
  }

  @Override
  public void close() {
    threads.shutdownNow();
  }
}
