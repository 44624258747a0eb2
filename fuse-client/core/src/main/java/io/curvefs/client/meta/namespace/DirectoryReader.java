package io.curvefs.client.meta.namespace;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.DirectoryPage;
import io.curvefs.client.meta.InodeDecoder;
import io.curvefs.client.meta.MetadataCachePolicy;
import io.curvefs.client.meta.cache.DirectoryListingCache;
import io.curvefs.client.meta.cache.DirectoryListingCache.DirectoryRead;
import io.curvefs.client.meta.cache.InodeCache;
import io.curvefs.client.meta.cache.ListingState;
import io.curvefs.client.meta.cache.LookupResult;
import io.curvefs.client.meta.cache.MetadataCache;
import io.curvefs.client.meta.lease.MetadataReadLeaseTracker;
import io.curvefs.client.meta.namespace.SharedPageRequests.FetchedPage;
import io.curvefs.client.meta.session.FetchedAttributes;
import io.curvefs.client.meta.session.MetadataReader;
import io.curvefs.client.meta.session.ReadResponse;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.ReadReply;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Looks up names and lists directories, from the cache where allowed. Batches requests when names
 * are accessed sequentially. Thread-safe.
 */
final class DirectoryReader {
  /** The number of entries prefetched for a process that iterates slowly over a directory. */
  private static final int PREFETCH_ENTRIES = 256;

  /** How long a listing waits for attributes stored in another Raft group. */
  private static final Duration REMOTE_ATTRIBUTES_TIMEOUT = Duration.ofSeconds(1);

  private static final int NAMES_ONLY_DIRECTORIES_MAX = 256;

  private final SharedPageRequests sharedPages;
  private final Cache<InodeId, NamesOnlyPages> namesOnly;

  private final MetadataReader reads;
  private final MetadataCache cache;
  private final InodeCache inodeCache;
  private final DirectoryListingCache names;
  private final MetadataCachePolicy policy;
  private final Predicate<InodeId> isRemoved;

  /**
   * @param isRemoved whether this mount removed a directory, which may still be a process's working
   *     directory
   */
  DirectoryReader(MetadataReader reads, MetadataCache cache, Predicate<InodeId> isRemoved) {
    this.reads = reads;
    this.namesOnly =
        Caffeine.newBuilder()
            .maximumSize(NAMES_ONLY_DIRECTORIES_MAX)
            .expireAfterAccess(Duration.ofMinutes(10))
            .ticker(reads.scheduler()::nanoTime)
            .executor(Runnable::run)
            .build();
    this.sharedPages = new SharedPageRequests(reads.scheduler());
    this.cache = cache;
    this.inodeCache = cache.inodes();
    this.policy = cache.policy();
    this.isRemoved = isRemoved;
    this.names = cache.directories();
  }

  /** Whether a response stays valid long enough for prefetched data to be used. */
  private boolean staysValid(MetadataReadLeaseTracker.@Nullable LeaseStamp leased) {
    return leased != null || policy.prefetchesUnleased();
  }

  /** See {@link NamespaceClient#child}. */
  InodeId child(InodeId parent, ByteString name) throws ErrorCodeException {
    ListingState slow = cache.slowListingOf(parent, name);
    if (slow != null) {
      listFrom(parent, name, slow);
    }
    LookupResult known = cache.resolve(parent, name);
    if (known == null
        && (refetchWithAttributes(parent, name)
            || names.prefetchOnMiss(parent, this::prefetchPage))) {
      known = cache.resolve(parent, name);
    }
    if (known == null) {
      return fetchChild(parent, name);
    }
    if (known.child() == null) {
      throw new ErrorCodeException(ErrorCode.ENOENT);
    }
    if (!cache.hasRoom()
        && known.child().partition() == parent.partition()
        && inodeCache.lastAttributes(known.child()) == null) {
      return fetchChild(parent, name); // the inode was evicted, and a lookup returns all of it
    }
    if (known.listing() != null) {
      fetchWithSiblings(known.child(), known.listing(), reads.operationTimeout());
    }
    return known.child();
  }

  /**
   * See {@link NamespaceClient#fetchChild}. A full cache does not prefetch files, so the lookup
   * then also asks for the chunks that an open needs.
   */
  InodeId fetchChild(InodeId parent, ByteString name) throws ErrorCodeException {
    boolean hasRoom = cache.hasRoom();
    long sentAt = reads.scheduler().bootNanos();
    long requestSequence = inodeCache.currentSequence();
    try (DirectoryRead read = names.beginLookup(parent)) {
      ReadResponse answer;
      try {
        answer = reads.lookup(parent, name, policy.cachesOpens() && !hasRoom);
      } catch (ErrorCodeException e) {
        if (e.errorCode() == ErrorCode.ENOENT) {
          ReadResponse absent = ReadResponse.unleased(ReadReply.getDefaultInstance());
          cache.putLookup(read, name, absent, requestSequence, sentAt);
        } else if (e.errorCode() == ErrorCode.ESTALE) {
          inodeCache.invalidate(parent);
        }
        throw e;
      }
      boolean exists = answer.reply().hasDentry();
      if (staysValid(answer.leased(parent)) && (hasRoom || !exists)) {
        read.countLookup();
      }
      cache.putLookup(read, name, answer, requestSequence, sentAt);
      if (!exists) {
        throw new ErrorCodeException(ErrorCode.ENOENT);
      }
      return new InodeId(answer.reply().getDentry().getChild());
    }
  }

  /**
   * Prefetches the next entries of a listing whose names are looked up in order, but so slowly that
   * the cached results have expired.
   */
  private void listFrom(InodeId parent, ByteString name, ListingState listing) {
    try {
      if (cache.page(parent, before(name)) == null) {
        addToListing(fetchPage(parent, before(name), PREFETCH_ENTRIES, listing, false), listing);
      }
    } catch (ErrorCodeException e) {
      // The individual lookup that follows reports the error.
    }
  }

  /**
   * Returns a name that sorts just before the given one, so that a listing after it starts with the
   * given name.
   */
  private static ByteString before(ByteString name) {
    int last = name.size() - 1;
    byte[] end = {(byte) (name.byteAt(last) - 1), (byte) 0xff};
    return name.substring(0, last).concat(UnsafeByteOperations.unsafeWrap(end));
  }

  /**
   * Fetches the attributes that a listing lacked in one batch, when the first of them is needed.
   */
  private void fetchWithSiblings(InodeId wanted, ListingState listing, Duration max)
      throws ErrorCodeException {
    if (inodeCache.canServeAttributes(wanted)) {
      return;
    }
    List<InodeId> siblings = listing.takeBatchWith(wanted);
    if (!siblings.isEmpty()) {
      long requestSequence = inodeCache.currentSequence();
      for (FetchedAttributes heard : reads.inodes(siblings, max)) {
        inodeCache.putFetched(heard, listing, requestSequence);
      }
    }
  }

  /** See {@link NamespaceClient#listedAttributes}. */
  @Nullable Attributes listed(
      InodeId parent, ByteString name, InodeId child, ListingState listing) {
    if (!cache.resolvesTo(parent, name, child)) {
      return null;
    }
    Attributes known = inodeCache.peekAttributes(child);
    if (known != null) {
      return known;
    }
    try {
      fetchWithSiblings(child, listing, REMOTE_ATTRIBUTES_TIMEOUT);
    } catch (ErrorCodeException e) {
      return null; // list the entries even if another Raft group is unresponsive
    }
    return inodeCache.peekAttributes(child);
  }

  private void prefetchPage(InodeId directory, ByteString after, int max)
      throws ErrorCodeException {
    long requestSequence = inodeCache.currentSequence();
    try (DirectoryRead read = names.beginPage(directory, after, false)) {
      ReadResponse answer = listed(directory, after, max, false);
      cache.putPage(read, answer, cache.newPrefetchListing(), true, requestSequence);
    }
  }

  /** See {@link NamespaceClient#list}. */
  DirectoryPage list(InodeId directory, ByteString after, ListingState listing)
      throws ErrorCodeException {
    DirectoryPage known = cache.page(directory, after);
    if (known != null) {
      cache.touch(listing);
      return known;
    }
    NamesOnlyPages earlier = namesOnly.getIfPresent(directory);
    // If names are current, a listing serves no lookups unless it is leased.
    boolean optional = policy.areNamesCurrent() && (earlier == null || !earlier.needsAttributes());
    FetchedPage fetched =
        sharedPages.get(
            directory,
            after,
            listing,
            names.changeCount(directory),
            () -> fetchPage(directory, after, MetadataReader.LIST_PAGE, listing, optional));
    if (fetched.extendsRange()) {
      // The cached listing becomes complete only if its pages are requested in order.
      listing.setSharesAfter(fetched.cachedAt());
    }
    addToListing(fetched, listing);
    return fetched.page();
  }

  private void addToListing(FetchedPage fetched, ListingState listing) {
    if (!fetched.remoteInodes().isEmpty()) {
      listing.addMissing(fetched.remoteInodes());
    }
    cache.touch(listing);
  }

  /** Fetches a page, and caches its entries if they have attributes. */
  private FetchedPage fetchPage(
      InodeId directory,
      ByteString after,
      int max,
      ListingState listing,
      boolean attributesOptional)
      throws ErrorCodeException {
    long requestSequence = inodeCache.currentSequence();
    try (DirectoryRead read = names.beginPage(directory, after, false)) {
      ReadResponse answer = listed(directory, after, max, attributesOptional);
      ReadReply reply = answer.reply();
      if (reply.getNamesOnly() && reply.getEntriesCount() > 0) {
        inodeCache.putFetched(answer.fetched(reply.getInodes(0)), null, requestSequence);
        ByteString last = reply.getEntries(reply.getEntriesCount() - 1).getName();
        namesOnly.get(directory, id -> new NamesOnlyPages()).add(after, last);
        return new FetchedPage(page(answer), List.of(), true, false, reads.scheduler().nanoTime());
      }
      boolean extendsRange = staysValid(answer.leased(directory));
      List<InodeId> remote = cache.putPage(read, answer, listing, extendsRange, requestSequence);
      return new FetchedPage(
          page(answer), remote, false, extendsRange, reads.scheduler().nanoTime());
    }
  }

  /**
   * Handles a lookup miss after a listing without attributes.
   *
   * @return whether the name may now be cached
   */
  private boolean refetchWithAttributes(InodeId parent, ByteString name) {
    NamesOnlyPages pages = namesOnly.getIfPresent(parent);
    ByteString after = pages == null ? null : pages.onMiss(name);
    if (after == null) {
      return false;
    }
    try {
      ListingState listing = cache.newListing();
      FetchedPage fetched = fetchPage(parent, after, MetadataReader.LIST_PAGE, listing, false);
      addToListing(fetched, listing);
      for (InodeId remote : fetched.remoteInodes()) {
        fetchWithSiblings(remote, listing, REMOTE_ATTRIBUTES_TIMEOUT);
      }
      return true;
    } catch (ErrorCodeException e) {
      return false; // the individual lookup that follows reports the error
    }
  }

  private static DirectoryPage page(ReadResponse answer) {
    return new DirectoryPage(answer.reply().getEntriesList(), answer.reply().getEnd());
  }

  /**
   * Fetches a page. Returns an empty page if this mount removed the directory while a process still
   * uses it.
   */
  private ReadResponse listed(
      InodeId directory, ByteString after, int max, boolean attributesOptional)
      throws ErrorCodeException {
    try {
      ReadResponse answer = reads.list(directory, after, max, attributesOptional);
      if (answer.reply().getInodes(0).getNlink() > 0) {
        return answer;
      } // otherwise the directory is in the trash
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOENT) {
        throw e;
      }
    }
    inodeCache.invalidate(directory);
    if (!isRemoved.test(directory)) {
      throw new ErrorCodeException(ErrorCode.ESTALE);
    }
    return ReadResponse.unleased(ReadReply.newBuilder().setEnd(true).build());
  }

  /** See {@link NamespaceClient#listWithAttributes}. */
  NamespaceClient.PageWithAttributes listWithAttributes(InodeId directory, ByteString after)
      throws ErrorCodeException {
    DirectoryPage page = cache.page(directory, after);
    if (page == null) {
      long requestSequence = inodeCache.currentSequence();
      try (DirectoryRead read = names.beginPage(directory, after, true)) {
        ReadResponse answer = reads.list(directory, after, MetadataReader.LIST_PAGE, false);
        cache.putPage(read, answer, null, true, requestSequence);
        page = page(answer);
      }
    }
    Map<InodeId, Attributes> known = new HashMap<>();
    List<InodeId> unknown = new ArrayList<>();
    for (DirectoryEntry entry : page.entries()) {
      InodeId child = new InodeId(entry.getDentry().getChild());
      Attributes attributes =
          entry.getInode().isEmpty()
              ? inodeCache.attributes(child)
              : InodeDecoder.attributes(entry.getInode());
      if (attributes == null) {
        unknown.add(child);
      } else {
        known.put(child, attributes);
      }
    }
    if (!unknown.isEmpty()) {
      long requestSequence = inodeCache.currentSequence();
      for (FetchedAttributes heard : reads.inodes(unknown)) {
        inodeCache.putFetched(heard, null, requestSequence);
        known.put(heard.attributes().id(), heard.attributes());
      }
    }
    List<NamespaceClient.EntryWithAttributes> entries =
        page.entries().stream()
            .map(
                entry ->
                    new NamespaceClient.EntryWithAttributes(
                        entry.getName(), known.get(new InodeId(entry.getDentry().getChild()))))
            .toList();
    return new NamespaceClient.PageWithAttributes(entries, page.last());
  }
}
