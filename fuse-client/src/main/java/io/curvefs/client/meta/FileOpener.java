package io.curvefs.client.meta;

import io.curvefs.client.meta.MetadataCache.FirstChunks;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.ReadReply;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;

/**
 * Opens files, serving read-only opens from the cache where allowed. When many files are opened one
 * by one, it prefetches adjacent inodes while the cache has room for them. Thread-safe.
 */
final class FileOpener {
  private final MetadataReader reads;
  private final OpenFileClient opens;
  private final MetadataCache cache;
  private final InodePrefetcher prefetcher = new InodePrefetcher(this::prefetch);

  /** Whether responses stay valid long enough to make prefetching worthwhile. */
  private final boolean prefetches;

  FileOpener(MetadataReader reads, OpenFileClient opens, MetaOptions options, MetadataCache cache) {
    this.reads = reads;
    this.opens = opens;
    this.cache = cache;
    this.prefetches = options.leases() || options.hasLongTimeouts();
  }

  /** See {@link NamespaceClient#openCached}. */
  OpenedInode openCached(InodeId inode) throws ErrorCodeException {
    boolean mayBeKnown = cache.canOpen(inode);
    if (!mayBeKnown && cache.hasRoom() && prefetcher.prefetchOnMiss(inode)) {
      mayBeKnown = cache.canOpen(inode);
    }
    if (mayBeKnown && opens.openLocally(inode)) {
      OpenedInode known = cache.open(inode);
      if (known != null) {
        return known;
      }
      opens.closed(inode); // the file was changed or removed before the open was recorded
    }
    return open(inode, false);
  }

  /**
   * Opens a file with one request, bypassing the cache.
   *
   * @param toWrite whether the open is for writing, so that the response will soon be stale
   */
  OpenedInode open(InodeId inode, boolean toWrite) throws ErrorCodeException {
    ReadResponse answer;
    long sentAt = reads.scheduler().bootNanos();
    long requestSequence = cache.currentSequence();
    try {
      answer = opens.open(inode, toWrite);
    } catch (ErrorCodeException e) {
      if (e.errorCode() == ErrorCode.ENOENT) {
        cache.invalidate(inode);
      }
      throw e;
    }
    ReadReply reply = answer.reply();
    Attributes attributes = Attributes.of(reply.getInodes(0));
    FileChunks chunks = MetadataCache.chunksOf(reply);
    cache.putFile(
        attributes, new FirstChunks(chunks, sentAt), answer.leased(inode), requestSequence);
    if (prefetches && cache.mayCacheChunks(answer.leased(inode)) && cache.hasRoom()) {
      prefetcher.countOpen();
    }
    return new OpenedInode(attributes, chunks, sentAt);
  }

  private boolean prefetch(Collection<InodeId> inodes) throws ErrorCodeException {
    return fetch(inodes, 1, new ArrayList<>());
  }

  /**
   * Fetches files; see {@link NamespaceClient#files}.
   *
   * @param found receives the fetched files
   * @return whether any of them can be opened from the cache
   */
  boolean fetch(Collection<InodeId> inodes, int chunks, List<FileChunks> found)
      throws ErrorCodeException {
    long sentAt = reads.scheduler().bootNanos();
    long requestSequence = cache.currentSequence();
    boolean isCacheable = false;
    for (MetadataReader.FetchedFile heard : reads.files(inodes, chunks)) {
      Attributes attributes = Attributes.of(heard.file().getInode());
      cache.putFile(
          attributes, new FirstChunks(heard.file(), sentAt), heard.leased(), requestSequence);
      isCacheable |= cache.mayCacheChunks(heard.leased());
      found.add(heard.file());
    }
    return isCacheable;
  }
}
