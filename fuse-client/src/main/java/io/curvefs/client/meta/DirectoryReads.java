package io.curvefs.client.meta;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.curvefs.client.lease.HeldLeases;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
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
final class DirectoryReads {
  /** The number of entries prefetched for a process that iterates slowly over a directory. */
  private static final int SIBLINGS = 256;

  /** How long a listing waits for attributes stored in another Raft group. */
  private static final Duration BESIDE_NAMES_MAX = Duration.ofSeconds(1);

  private final MetaClient meta;
  private final MetadataCache cache;
  private final DirectoryNames names;

  /** Whether responses stay valid for a long time even without a lease. */
  private final boolean keepsAnswers;

  /** Whether only leased attributes prove that an inode is unchanged. */
  private final boolean needsLeases;

  private final Predicate<InodeId> isRemoved;

  /**
   * Creates the reader.
   *
   * @param isRemoved whether this mount removed a directory, which may still be a process's working
   *     directory
   */
  DirectoryReads(
      MetaClient meta, MetaOptions options, MetadataCache cache, Predicate<InodeId> isRemoved) {
    this.meta = meta;
    this.cache = cache;
    this.keepsAnswers = options.keepsAnswers();
    this.needsLeases = options.validatesWholePaths();
    this.isRemoved = isRemoved;
    this.names =
        new DirectoryNames(
            this::listAhead, options.entryTimeout(), options.knownFiles(), System::nanoTime);
  }

  /** Returns the listing cache, which must be notified of this mount's changes. */
  DirectoryNames names() {
    return names;
  }

  /** Whether a response stays valid long enough for prefetched data to be used. */
  private boolean lasts(HeldLeases.@Nullable Question leased) {
    return leased != null || keepsAnswers;
  }

  /** See {@link NamespaceClient#child}. */
  InodeId child(InodeId parent, ByteString name) throws RefusedException {
    MetadataCache.Listing slow = cache.slowlyFollowed(parent, name);
    if (slow != null) {
      listFrom(parent, name, slow);
    }
    MetadataCache.Found known = cache.name(parent, name);
    if (known == null) {
      known = leased(parent, name);
      if (known == null && names.lookUp(parent)) {
        known = cache.name(parent, name);
        known = known != null ? known : names.find(parent, name);
      }
    }
    if (known == null) {
      return ask(parent, name);
    }
    if (known.child() == null) {
      throw new RefusedException(Refusal.ENOENT);
    }
    if (known.listing() != null) {
      askWithSiblings(known.child(), known.listing(), meta.operationMax());
    }
    return known.child();
  }

  /** Returns the lookup result covered by a lease, or null if no lease covers the name. */
  MetadataCache.@Nullable Found leased(InodeId parent, ByteString name) {
    MetadataCache.Found found = cache.leasedName(parent, name);
    return found != null ? found : names.find(parent, name);
  }

  /** See {@link NamespaceClient#versionWithName}. */
  long versionWithName(InodeId parent, ByteString name, Attributes child) {
    MetadataCache.Found found = leased(parent, name);
    return found != null && child.id().equals(found.child())
        ? child.version()
        : cache.versionWithName(parent, name, child.id());
  }

  /**
   * See {@link NamespaceClient#leadsTo}. An inode's version increases when one of its links is
   * removed.
   */
  boolean leadsTo(InodeId parent, ByteString name, InodeId child, long version)
      throws RefusedException {
    MetadataCache.Found found = leased(parent, name);
    if (found != null) {
      return child.equals(found.child());
    }
    Attributes now = needsLeases ? cache.leasedAttributes(child) : cache.lastAttributes(child);
    if (now != null && now.nlink() > 0 && version != 0 && now.version() == version) {
      return true;
    }
    try {
      return ask(parent, name).equals(child);
    } catch (RefusedException e) {
      if (e.refusal() == Refusal.ENOENT || e.refusal() == Refusal.ESTALE) {
        return false;
      }
      throw e;
    }
  }

  /**
   * A version at which an inode had the name that a response shows, or 0. The metaserver reads the
   * name before the inode, and only a lease proves that no rename came in between.
   *
   * @param inResponse the inode, if the response has it
   */
  private long versionAtLookup(
      InodeId child, @Nullable Attributes inResponse, MetaClient.Answer response, long asked) {
    return inResponse != null && (!needsLeases || response.leased(child) != null)
        ? inResponse.version()
        : cache.versionBefore(child, asked);
  }

  /** See {@link NamespaceClient#ask}. */
  InodeId ask(InodeId parent, ByteString name) throws RefusedException {
    long asked = cache.asking();
    MetaClient.Answer answer;
    try {
      answer = meta.lookup(parent, name);
    } catch (RefusedException e) {
      if (e.refusal() == Refusal.ENOENT) {
        cache.heard(parent, name, null, null, null, asked);
      } else if (e.refusal() == Refusal.ESTALE) {
        cache.forget(parent);
      }
      throw e;
    }
    if (lasts(answer.leased(parent))) {
      names.lookedUp(parent);
    }
    if (!answer.reply().hasDentry()) {
      cache.heard(parent, name, null, null, answer.leased(parent), asked);
      throw new RefusedException(Refusal.ENOENT);
    }
    InodeId child = new InodeId(answer.reply().getDentry().getChild());
    Attributes attributes =
        answer.reply().getInodesCount() == 0 ? null : Attributes.of(answer.reply().getInodes(0));
    long version = versionAtLookup(child, attributes, answer, asked);
    cache.heard(parent, name, child, version, null, answer.leased(parent), asked);
    if (attributes != null) {
      cache.answered(attributes, answer.leased(child), asked);
    }
    return child;
  }

  /**
   * Prefetches the next entries of a listing whose names are looked up in order, but so slowly that
   * the cached results have expired.
   */
  private void listFrom(InodeId parent, ByteString name, MetadataCache.Listing listing) {
    try {
      list(parent, before(name), SIBLINGS, listing);
    } catch (RefusedException e) {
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
  private void askWithSiblings(InodeId wanted, MetadataCache.Listing listing, Duration max)
      throws RefusedException {
    if (cache.mayAnswer(wanted)) {
      return;
    }
    List<InodeId> siblings = listing.lackedWith(wanted);
    if (!siblings.isEmpty()) {
      long asked = cache.asking();
      for (MetaClient.Heard heard : meta.inodes(siblings, max)) {
        cache.heard(heard, listing, asked);
      }
    }
  }

  /** See {@link NamespaceClient#listed}. */
  @Nullable Attributes listed(
      InodeId parent, ByteString name, InodeId child, MetadataCache.Listing listing) {
    if (!cache.leadsTo(parent, name, child)) {
      return null;
    }
    Attributes known = cache.listed(child);
    if (known != null) {
      return known;
    }
    try {
      askWithSiblings(child, listing, BESIDE_NAMES_MAX);
    } catch (RefusedException e) {
      return null; // list the entries even if another Raft group is unresponsive
    }
    return cache.listed(child);
  }

  /**
   * Returns a cached page, but only if the stat calls that follow a listing would also hit the
   * cache. Otherwise returns null, because refetching the page also fetches all its attributes,
   * which may have been evicted.
   */
  private NamespaceClient.@Nullable Page known(InodeId directory, ByteString after) {
    NamespaceClient.Page page = names.page(directory, after, cache.lastAttributes(directory));
    return page != null
            && page.entries().stream()
                .allMatch(
                    entry ->
                        cache.knows(
                            directory, entry.getName(), new InodeId(entry.getDentry().getChild())))
        ? page
        : null;
  }

  /** Prefetches a page. */
  private MetaClient.Answer listAhead(InodeId directory, ByteString after, int max)
      throws RefusedException {
    long asked = cache.asking();
    MetaClient.Answer answer = listed(directory, after, max);
    heard(directory, answer, cache.newListingAhead(), asked);
    return answer;
  }

  /**
   * See {@link NamespaceClient#list}.
   *
   * @param max the maximum number of entries
   */
  NamespaceClient.Page list(
      InodeId directory, ByteString after, int max, MetadataCache.Listing listing)
      throws RefusedException {
    NamespaceClient.Page known = known(directory, after);
    if (known != null) {
      cache.touch(listing);
      return known;
    }
    DirectoryNames.Asked page = names.ask(directory, after, false);
    long asked = cache.asking();
    MetaClient.Answer answer = listed(directory, after, max);
    if (lasts(answer.leased(directory))) {
      names.listed(page, answer);
    }
    List<InodeId> elsewhere = heard(directory, answer, listing, asked);
    if (!elsewhere.isEmpty()) {
      listing.lacks(elsewhere);
    }
    cache.touch(listing);
    return page(answer);
  }

  private static NamespaceClient.Page page(MetaClient.Answer answer) {
    return new NamespaceClient.Page(answer.reply().getEntriesList(), answer.reply().getEnd());
  }

  /**
   * Caches the entries and attributes of a page.
   *
   * @param listing see {@link MetadataCache#heard}
   * @return the inodes whose attributes the page lacks
   */
  private List<InodeId> heard(
      InodeId directory,
      MetaClient.Answer page,
      MetadataCache.@Nullable Listing listing,
      long asked) {
    page.reply().getInodesList().forEach(inode -> cache.heard(page.heard(inode), null, asked));
    List<InodeId> elsewhere = new ArrayList<>();
    for (DirectoryEntry entry : page.reply().getEntriesList()) {
      InodeId child = new InodeId(entry.getDentry().getChild());
      Attributes attributes =
          entry.getInode().isEmpty() ? null : EncodedInode.attributes(entry.getInode());
      long version = versionAtLookup(child, attributes, page, asked);
      cache.heard(
          directory, entry.getName(), child, version, listing, page.leased(directory), asked);
      if (attributes != null) {
        cache.heard(new MetaClient.Heard(attributes, page.leased(child)), listing, asked);
      } else {
        elsewhere.add(child);
      }
    }
    return elsewhere;
  }

  /**
   * Fetches a page. Returns an empty page if this mount removed the directory while a process still
   * uses it.
   */
  private MetaClient.Answer listed(InodeId directory, ByteString after, int max)
      throws RefusedException {
    try {
      MetaClient.Answer answer = meta.list(directory, after, max);
      if (answer.reply().getInodes(0).getNlink() > 0) {
        return answer;
      } // otherwise the directory is in the trash
    } catch (RefusedException e) {
      if (e.refusal() != Refusal.ENOENT) {
        throw e;
      }
    }
    cache.forget(directory);
    if (!isRemoved.test(directory)) {
      throw new RefusedException(Refusal.ESTALE);
    }
    return MetaClient.Answer.unleased(ReadReply.newBuilder().setEnd(true).build());
  }

  /** See {@link NamespaceClient#listWhole}. */
  NamespaceClient.WholePage listWhole(InodeId directory, ByteString after) throws RefusedException {
    NamespaceClient.Page page = known(directory, after);
    if (page == null) {
      DirectoryNames.Asked walked = names.ask(directory, after, true);
      long asked = cache.asking();
      MetaClient.Answer answer = meta.list(directory, after, MetaClient.LIST_PAGE);
      heard(directory, answer, null, asked);
      names.listed(walked, answer);
      page = page(answer);
    }
    Map<InodeId, Attributes> known = new HashMap<>();
    List<InodeId> unknown = new ArrayList<>();
    for (DirectoryEntry entry : page.entries()) {
      InodeId child = new InodeId(entry.getDentry().getChild());
      Attributes attributes =
          entry.getInode().isEmpty()
              ? cache.attributes(child)
              : EncodedInode.attributes(entry.getInode());
      if (attributes == null) {
        unknown.add(child);
      } else {
        known.put(child, attributes);
      }
    }
    if (!unknown.isEmpty()) {
      long asked = cache.asking();
      for (MetaClient.Heard heard : meta.inodes(unknown)) {
        cache.heard(heard, null, asked);
        known.put(heard.attributes().id(), heard.attributes());
      }
    }
    List<NamespaceClient.WholeEntry> entries =
        page.entries().stream()
            .map(
                entry ->
                    new NamespaceClient.WholeEntry(
                        entry.getName(), known.get(new InodeId(entry.getDentry().getChild()))))
            .toList();
    return new NamespaceClient.WholePage(entries, page.last());
  }
}
