package io.curvefs.client.meta;

import io.curvefs.client.meta.lease.LeaseClock;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.StatusException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.ReadReply;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Opens files, serving read-only opens from the cache where allowed. When many files are opened one
 * by one, it prefetches adjacent inodes. Thread-safe.
 */
final class FileOpener {
  private final MetaClient meta;
  private final MetadataCache cache;
  private final OpenCache openCache;
  private final InodePrefetcher prefetcher = new InodePrefetcher(this::prefetch);

  /** Whether responses stay valid long enough to make prefetching worthwhile. */
  private final boolean prefetches;

  FileOpener(MetaClient meta, MetaOptions options, MetadataCache cache) {
    this.meta = meta;
    this.cache = cache;
    this.openCache = new OpenCache(options.openCache(), options.knownFiles(), LeaseClock::nanos);
    this.prefetches = options.leases() || options.hasLongTimeouts();
  }

  /** See {@link NamespaceClient#openCached}. */
  NamespaceClient.OpenedInode openCached(InodeId inode) throws StatusException {
    boolean mayBeKnown = isOpenable(inode);
    if (!mayBeKnown && prefetcher.prefetchOnMiss(inode)) {
      mayBeKnown = isOpenable(inode);
    }
    if (mayBeKnown && meta.openLocally(inode)) {
      NamespaceClient.OpenedInode known = cachedOpen(inode);
      if (known != null) {
        return known;
      }
      meta.closed(inode); // the file was changed or removed before the open was recorded
    }
    return open(inode, false);
  }

  private boolean isOpenable(InodeId inode) {
    Attributes last = cache.lastAttributes(inode);
    return last != null && openCache.contains(last);
  }

  private NamespaceClient.@Nullable OpenedInode cachedOpen(InodeId inode) {
    Attributes last = cache.lastAttributes(inode);
    OpenCache.CachedChunks known = last == null ? null : openCache.find(last);
    return last == null || known == null
        ? null
        : new NamespaceClient.OpenedInode(last, known.chunks(), known.requestedAt());
  }

  /**
   * Opens a file with one request, bypassing the cache.
   *
   * @param toWrite whether the open is for writing, so that the response will soon be stale
   */
  NamespaceClient.OpenedInode open(InodeId inode, boolean toWrite) throws StatusException {
    MetaClient.ReadResponse answer;
    long sentAt = LeaseClock.nanos();
    long requestSequence = cache.currentSequence();
    try {
      answer = meta.open(inode, toWrite);
    } catch (StatusException e) {
      if (e.errorCode() == ErrorCode.ENOENT) {
        cache.invalidate(inode);
      }
      throw e;
    }
    ReadReply reply = answer.reply();
    Attributes attributes = Attributes.of(reply.getInodes(0));
    cache.put(attributes, answer.leased(inode), requestSequence);
    FileChunks chunks =
        FileChunks.newBuilder()
            .addAllChunks(reply.getChunksList())
            .setChunksKnown(reply.getChunksKnown())
            .build();
    boolean isCacheable = openCache.put(attributes, chunks, answer.leased(inode), sentAt);
    if (isCacheable && prefetches) {
      prefetcher.countOpen();
    }
    return new NamespaceClient.OpenedInode(attributes, chunks, sentAt);
  }

  private boolean prefetch(Collection<InodeId> inodes) throws StatusException {
    return fetch(inodes, 1, new ArrayList<>());
  }

  /**
   * Fetches files; see {@link NamespaceClient#files}.
   *
   * @param found receives the fetched files
   * @return whether any of them can be opened from the cache
   */
  boolean fetch(Collection<InodeId> inodes, int chunks, List<FileChunks> found)
      throws StatusException {
    long sentAt = LeaseClock.nanos();
    long requestSequence = cache.currentSequence();
    boolean isCacheable = false;
    for (MetaClient.FetchedFile heard : meta.files(inodes, chunks)) {
      Attributes attributes = Attributes.of(heard.file().getInode());
      cache.put(attributes, heard.leased(), requestSequence);
      isCacheable |= openCache.put(attributes, heard.file(), heard.leased(), sentAt);
      found.add(heard.file());
    }
    return isCacheable;
  }

  /** Invalidates the cached open state of a file. */
  void invalidate(InodeId file) {
    openCache.invalidate(file);
  }

  void invalidateAll() {
    openCache.invalidateAll();
  }
}
