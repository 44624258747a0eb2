package io.curvefs.client.meta;

import io.curvefs.client.lease.LeaseClock;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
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
final class FileOpens {
  private final MetaClient meta;
  private final MetadataCache cache;
  private final OpenCache openable;
  private final Neighbours neighbours = new Neighbours(this::know);

  /** Whether responses stay valid long enough to make prefetching worthwhile. */
  private final boolean asksTogether;

  FileOpens(MetaClient meta, MetaOptions options, MetadataCache cache) {
    this.meta = meta;
    this.cache = cache;
    this.openable = new OpenCache(options.openCache(), options.knownFiles(), LeaseClock::nanos);
    this.asksTogether = options.leases() || options.keepsAnswers();
  }

  /** See {@link NamespaceClient#openKnown}. */
  NamespaceClient.Opened openKnown(InodeId inode) throws RefusedException {
    boolean mayBeKnown = isOpenable(inode);
    if (!mayBeKnown && neighbours.open(inode)) {
      mayBeKnown = isOpenable(inode);
    }
    if (mayBeKnown && meta.hold(inode)) {
      NamespaceClient.Opened known = known(inode);
      if (known != null) {
        return known;
      }
      meta.closed(inode); // the file was changed or removed before the open was recorded
    }
    return open(inode, false);
  }

  private boolean isOpenable(InodeId inode) {
    Attributes last = cache.lastAttributes(inode);
    return last != null && openable.knows(last);
  }

  private NamespaceClient.@Nullable Opened known(InodeId inode) {
    Attributes last = cache.lastAttributes(inode);
    OpenCache.Answer known = last == null ? null : openable.find(last);
    return last == null || known == null
        ? null
        : new NamespaceClient.Opened(last, known.chunks(), known.asked());
  }

  /**
   * Opens a file with one request, bypassing the cache.
   *
   * @param toWrite whether the open is for writing, so that the response will soon be stale
   */
  NamespaceClient.Opened open(InodeId inode, boolean toWrite) throws RefusedException {
    MetaClient.Answer answer;
    long asked = LeaseClock.nanos();
    long askedCache = cache.asking();
    try {
      answer = meta.open(inode, toWrite);
    } catch (RefusedException e) {
      if (e.refusal() == Refusal.ENOENT) {
        cache.forget(inode);
      }
      throw e;
    }
    ReadReply reply = answer.reply();
    Attributes attributes = Attributes.of(reply.getInodes(0));
    cache.put(attributes, answer.leased(inode), askedCache);
    FileChunks chunks =
        FileChunks.newBuilder()
            .addAllChunks(reply.getChunksList())
            .setChunksKnown(reply.getChunksKnown())
            .build();
    boolean isOfUse = openable.put(attributes, chunks, answer.leased(inode), asked);
    if (isOfUse && asksTogether) {
      neighbours.opened();
    }
    return new NamespaceClient.Opened(attributes, chunks, asked);
  }

  private boolean know(Collection<InodeId> inodes) throws RefusedException {
    return ask(inodes, 1, new ArrayList<>());
  }

  /**
   * Fetches files; see {@link NamespaceClient#files}.
   *
   * @param found receives the fetched files
   * @return whether any of them can be opened from the cache
   */
  boolean ask(Collection<InodeId> inodes, int chunks, List<FileChunks> found)
      throws RefusedException {
    long asked = LeaseClock.nanos();
    long askedCache = cache.asking();
    boolean isOfUse = false;
    for (MetaClient.HeardFile heard : meta.files(inodes, chunks)) {
      Attributes attributes = Attributes.of(heard.file().getInode());
      cache.put(attributes, heard.leased(), askedCache);
      isOfUse |= openable.put(attributes, heard.file(), heard.leased(), asked);
      found.add(heard.file());
    }
    return isOfUse;
  }

  /** Invalidates the cached open state of a file. */
  void forget(InodeId file) {
    openable.forget(file);
  }

  void forgetAll() {
    openable.forgetAll();
  }
}
