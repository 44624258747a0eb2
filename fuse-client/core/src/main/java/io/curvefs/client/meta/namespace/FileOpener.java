package io.curvefs.client.meta.namespace;

import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.OpenedInode;
import io.curvefs.client.meta.cache.InodeCache;
import io.curvefs.client.meta.cache.InodeCache.FirstChunks;
import io.curvefs.client.meta.cache.MetadataCache;
import io.curvefs.client.meta.session.MetadataReader;
import io.curvefs.client.meta.session.OpenFileClient;
import io.curvefs.client.meta.session.ReadResponse;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReadReply;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Opens files, from the cache where allowed. When many files are opened one by one, it prefetches
 * adjacent inodes while the cache has room for them. Thread-safe.
 */
final class FileOpener {
  private final MetadataReader reads;
  private final OpenFileClient opens;
  private final MetadataCache cache;
  private final InodeCache inodeCache;
  private final InodePrefetcher prefetcher;

  FileOpener(MetadataReader reads, OpenFileClient opens, MetadataCache cache) {
    this.reads = reads;
    this.opens = opens;
    this.cache = cache;
    this.inodeCache = cache.inodes();
    this.prefetcher =
        new InodePrefetcher(
            reads.scheduler(), this::prefetch, inodeCache::leasedFilesWithoutChunks);
  }

  /** See {@link NamespaceClient#openCached}. */
  OpenedInode openCached(InodeId inode) throws ErrorCodeException {
    boolean mayBeKnown = inodeCache.canOpen(inode);
    if (!mayBeKnown && cache.hasRoom()) {
      prefetcher.prefetchOnMiss(inode);
      mayBeKnown = inodeCache.canOpen(inode); // also if another thread's batch has just arrived
    }
    OpenedInode known = mayBeKnown ? openLocally(inode, false) : null;
    if (known != null) {
      return known;
    }
    return open(inode, OpenKind.READ);
  }

  /**
   * See {@link NamespaceClient#openForWriting}. It takes no lease that the mount does not hold
   * already, because a commit recalls its sender too if an inode has several holders.
   */
  OpenedInode openForWriting(InodeId inode, boolean appends) throws ErrorCodeException {
    if (inodeCache.leasedAttributes(inode) == null) {
      return open(inode, appends ? OpenKind.UNLEASED_APPEND : OpenKind.UNLEASED);
    }
    OpenedInode known = inodeCache.canOpen(inode) ? openLocally(inode, true) : null;
    return known != null ? known : open(inode, OpenKind.WRITE);
  }

  /** Returns null unless the file is now open. */
  private @Nullable OpenedInode openLocally(InodeId inode, boolean needsLease)
      throws ErrorCodeException {
    if (!opens.openLocally(inode)) {
      return null;
    }
    OpenedInode known = inodeCache.open(inode);
    if (known != null && (known.isVerified() || !needsLease)) {
      return known;
    }
    opens.closed(inode); // the file was changed or removed before the open was recorded
    return null;
  }

  enum OpenKind {
    /** Asks for a lease. */
    READ,

    /** Asks for a lease, but does not predict that adjacent files will be read. */
    WRITE,
    UNLEASED,
    UNLEASED_APPEND
  }

  /** Opens a file with one request, bypassing the cache. */
  OpenedInode open(InodeId inode, OpenKind kind) throws ErrorCodeException {
    ReadResponse answer;
    long sentAt = reads.scheduler().bootNanos();
    long requestSequence = inodeCache.currentSequence();
    try {
      answer =
          opens.open(
              inode,
              kind == OpenKind.READ || kind == OpenKind.WRITE,
              kind == OpenKind.UNLEASED_APPEND);
    } catch (ErrorCodeException e) {
      if (e.errorCode() == ErrorCode.ENOENT) {
        inodeCache.invalidate(inode);
      }
      throw e;
    }
    ReadReply reply = answer.reply();
    Attributes attributes = Attributes.of(reply.getInodes(0));
    FileChunks chunks = InodeCache.chunksOf(reply);
    inodeCache.putFile(
        attributes, new FirstChunks(chunks, sentAt), answer.leased(inode), requestSequence);
    if (kind != OpenKind.WRITE
        && cache.policy().prefetches()
        && inodeCache.mayCacheChunks(answer.leased(inode))
        && cache.hasRoom()) {
      prefetcher.countOpen();
    }
    return new OpenedInode(attributes, chunks, sentAt);
  }

  private boolean prefetch(Collection<InodeId> inodes) throws ErrorCodeException {
    return fetch(inodes, 1, new ArrayList<>());
  }

  /** See {@link NamespaceClient#filesToPrefetch}. */
  List<FileChunks> cachedOrFetched(Collection<InodeId> inodes) throws ErrorCodeException {
    List<FileChunks> found = new ArrayList<>();
    List<InodeId> missing = new ArrayList<>();
    for (InodeId inode : inodes) {
      OpenedInode known = inodeCache.open(inode);
      if (known == null) {
        missing.add(inode);
      } else {
        Inode.Builder file =
            Inode.newBuilder()
                .setId(inode.value())
                .setLength(known.attributes().length())
                .setDataVersion(known.attributes().dataVersion());
        file.getCtimeBuilder().setSeconds(known.attributes().ctimeSeconds());
        found.add(known.chunks().toBuilder().setInode(file).build());
      }
    }
    fetch(missing, 1, found);
    return found;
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
    long requestSequence = inodeCache.currentSequence();
    boolean isCacheable = false;
    for (MetadataReader.FetchedFile heard : reads.files(inodes, chunks)) {
      Attributes attributes = Attributes.of(heard.file().getInode());
      inodeCache.putFile(
          attributes, new FirstChunks(heard.file(), sentAt), heard.leased(), requestSequence);
      isCacheable |= inodeCache.mayCacheChunks(heard.leased());
      found.add(heard.file());
    }
    return isCacheable;
  }
}
