package io.curvefs.client.vfs;

import io.curvefs.client.file.FileDataListener;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.table.CacheSpace;
import io.curvefs.client.meta.table.InodeMap;
import io.curvefs.client.meta.table.RecordReader;
import io.curvefs.client.meta.table.RecordWriter;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.concurrent.Stripes;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Tracks which data version of each file the kernel may have cached, separately for its length and
 * its pages. This mount's writes pass through the kernel's caches and do not make them stale;
 * writes by other mounts do. Thread-safe.
 */
public final class KernelCacheTracker implements FileDataListener {
  private static final long NONE = -1;

  /** The size of a record whose two versions are equal. */
  private static final int FILE_BYTES = 20;

  private final InodeMap<CachedVersions> versions;

  private final Stripes<Object> lengthLocks = new Stripes<>(Object::new);
  private final OpenFileLengths lengths = new OpenFileLengths();
  private final PassthroughVersions passthrough = new PassthroughVersions();

  /** With the default heap of at least 768 MiB, this covers 3 GiB of pages. */
  private final ServedPages served = new ServedPages(Runtime.getRuntime().maxMemory() / 24);

  private volatile @Nullable StalePageListener stalePageListener;
  private volatile boolean mayHaveUntrackedPages;
  private volatile Consumer<InodeId> attributeInvalidator = inode -> {};
  private volatile Consumer<Attributes> replyListener = attributes -> {};

  /**
   * Creates a tracker, before the data path, which reports to it.
   *
   * @param filesMax the maximum number of files tracked; the kernel keeps no pages of untracked
   *     files
   */
  public KernelCacheTracker(int filesMax) {
    this.versions =
        new InodeMap<>(
            new CacheSpace(filesMax, FILE_BYTES),
            CachedVersions::encode,
            CachedVersions::decode,
            this::onRemoval);
  }

  /**
   * Registers the listener for stale pages, for a kernel that from now on caches pages without
   * opening files.
   */
  void setStalePageListener(StalePageListener listener) {
    stalePageListener = listener;
  }

  boolean skipsOpens() {
    return stalePageListener != null;
  }

  /** Sets the listener for {@link #recordAttributes}. */
  void setReplyListener(Consumer<Attributes> listener) {
    replyListener = listener;
  }

  /** Makes the kernel request a file's attributes before it next uses them. Does not block. */
  void invalidateAttributes(InodeId inode) {
    attributeInvalidator.accept(inode);
  }

  void setAttributeInvalidator(Consumer<InodeId> invalidator) {
    attributeInvalidator = invalidator;
  }

  /**
   * Records that the kernel may have pages of any file from an earlier worker. An open drops them
   * anyway; without opens, they are dropped when the file is first tracked.
   */
  void assumeUntrackedPages() {
    mayHaveUntrackedPages = true;
  }

  OpenFileLengths lengths() {
    return lengths;
  }

  ServedPages served() {
    return served;
  }

  PassthroughVersions passthrough() {
    return passthrough;
  }

  boolean mayHavePages(InodeId inode) {
    return versionsOf(inode).pages != NONE;
  }

  CachedVersions versionsOf(InodeId inode) {
    return orNothing(versions.get(inode));
  }

  /** Adopts an earlier worker's {@link #versionsOf}. */
  void restore(InodeId inode, CachedVersions cached) {
    versions.update(inode, before -> cached);
  }

  private void onRemoval(InodeId inode, CachedVersions last) {
    if (last.pages != NONE) {
      notifyStale(inode);
    } else if (skipsOpens()) {
      invalidateAttributes(inode); // a read could no longer tell whether the length is stale
    }
  }

  private void notifyStale(InodeId inode) {
    StalePageListener listener = stalePageListener;
    if (listener != null) {
      listener.onStale(inode);
    }
  }

  /**
   * Encodes a version that was returned to the kernel in place of another one. Linux discards a
   * reply's attributes if it has accepted others since it sent the request, so it may have kept the
   * older length. Only an invalidation rules that out.
   */
  private static long unconfirmed(long version) {
    return NONE - 1 - version;
  }

  /**
   * The data versions of the length and the pages that the kernel has cached.
   *
   * @param length may be {@link #unconfirmed}
   */
  record CachedVersions(long length, long pages) {
    static final CachedVersions NOTHING = new CachedVersions(NONE, NONE);

    byte[] encode() {
      RecordWriter out = new RecordWriter().signed(length);
      return (pages == NONE ? out : out.signed(pages - length)).toBytes();
    }

    static CachedVersions decode(byte[] record) {
      RecordReader in = new RecordReader(record);
      long length = in.signed();
      return new CachedVersions(length, in.hasMore() ? length + in.signed() : NONE);
    }
  }

  /** Records attributes that are about to be returned to the kernel. */
  void recordAttributes(Attributes attributes) {
    if (!attributes.isRegular()) {
      return;
    }
    long version = attributes.dataVersion();
    boolean[] stale = {false};
    versions.update(
        attributes.id(),
        s -> {
          CachedVersions before = orNothing(s);
          boolean outdated =
              stalePageListener != null && before.pages != NONE && before.pages != version;
          stale[0] = outdated || (s == null && mayHaveUntrackedPages);
          boolean isCertain = before.length == NONE || before.length == version;
          return new CachedVersions(
              isCertain ? version : unconfirmed(version), outdated ? version : before.pages);
        });
    if (stale[0]) {
      notifyStale(attributes.id());
    }
    replyListener.accept(attributes);
  }

  /** Records that pages of a file are returned to the kernel without an open. */
  void recordUnopenedRead(Attributes attributes) {
    boolean[] isUntracked = {false};
    versions.update(
        attributes.id(),
        s -> {
          CachedVersions before = orNothing(s);
          isUntracked[0] = s == null;
          long version = attributes.dataVersion();
          return before.pages != NONE
              ? null
              : new CachedVersions(s == null ? version : before.length, version);
        });
    if (isUntracked[0] && mayHaveUntrackedPages) {
      notifyStale(attributes.id());
    }
  }

  private static CachedVersions orNothing(@Nullable CachedVersions before) {
    return before == null ? CachedVersions.NOTHING : before;
  }

  @Override
  public void changedLocally(InodeId inode, long dataVersion) {
    lengths.changedLocally(inode, dataVersion);
    served.changedLocally(inode, dataVersion);
    versions.update(
        inode,
        before ->
            before == null
                ? null
                : new CachedVersions(
                    advanced(before.length, dataVersion), advanced(before.pages, dataVersion)));
  }

  private static long advanced(long cached, long version) {
    if (cached == version - 1) {
      return version;
    }
    return cached != NONE && cached == unconfirmed(version - 1) ? unconfirmed(version) : cached;
  }

  @Override
  public void localWritesLost(InodeId inode) {
    versions.remove(inode);
    attributeInvalidator.accept(inode);
  }

  /** Whether this length is the last one that was returned to the kernel. */
  boolean hasLength(Attributes attributes) {
    long cached = versionsOf(attributes.id()).length;
    return cached == attributes.dataVersion() || cached == unconfirmed(attributes.dataVersion());
  }

  /** Returns the version of the kernel's length; negative if it has pages of another version. */
  long versionWithoutPages(InodeId inode) {
    CachedVersions cached = versionsOf(inode);
    long length = cached.length < NONE ? unconfirmed(cached.length) : cached.length;
    return cached.pages == NONE || cached.pages == length ? length : NONE;
  }

  /** Whether the kernel was last given a length or pages of a different data version. */
  boolean hasOtherVersion(Attributes attributes) {
    CachedVersions cached = versionsOf(attributes.id());
    long version = attributes.dataVersion();
    return (cached.pages != NONE && cached.pages != version)
        || (cached.length != NONE
            && cached.length != version
            && cached.length != unconfirmed(version));
  }

  /**
   * Invalidates the kernel's attributes, unless a concurrent open at this version has done so: a
   * second invalidation would make the kernel discard the length that the first opener is fetching.
   */
  void refreshLength(InodeId inode, long version, Runnable invalidate) {
    synchronized (lengthLocks.of(inode)) {
      if (versionsOf(inode).length != version) {
        invalidate.run();
        versions.update(inode, before -> new CachedVersions(version, orNothing(before).pages));
      }
    }
  }

  /** The validity of the kernel's cached length and pages at an open. */
  record CacheValidity(boolean lengthIsCurrent, boolean pagesAreCurrent) {}

  /**
   * Records an open at this version. The kernel drops older pages only when it receives the
   * response, so other opens must not keep pages until {@link #recordFirstUse} is called. Blocks if
   * the kernel may have an older length.
   */
  CacheValidity recordOpen(Attributes attributes) {
    long version = attributes.dataVersion();
    CachedVersions[] found = {CachedVersions.NOTHING};
    versions.update(
        attributes.id(),
        s -> {
          CachedVersions before = orNothing(s);
          found[0] = before;
          return before.pages >= version ? null : new CachedVersions(before.length, NONE);
        });
    long length = found[0].length;
    // A later version may be a truncate, which the length of this open must not undo.
    boolean isSuperseded = length > version || length < unconfirmed(version);
    if (length == version || isSuperseded) {
      lengths.onOpened(attributes, length == version);
    } else {
      lengths.onOpenedWithStaleLength(attributes, found[0].pages >= version);
    }
    return new CacheValidity(found[0].length == version, found[0].pages >= version);
  }

  /**
   * Records the first use of a handle opened at this version, which proves that the kernel has
   * dropped older pages.
   */
  void recordFirstUse(InodeId inode, long version) {
    versions.update(
        inode,
        before ->
            before != null && before.pages == NONE
                ? new CachedVersions(before.length, version)
                : null);
  }

  /** Whether everything the kernel may have cached of a file is at this version or later. */
  boolean isCurrent(Attributes attributes) {
    CachedVersions known = orNothing(versions.get(attributes.id()));
    return known.length >= attributes.dataVersion() && known.pages >= attributes.dataVersion();
  }

  /**
   * Records that the kernel dropped a file's pages and attributes while the file was at this
   * version.
   */
  void recordInvalidation(Attributes attributes) {
    lengths.onPagesDropped(attributes);
    long version = attributes.dataVersion();
    versions.update(attributes.id(), before -> new CachedVersions(version, version));
  }

  /** Treats everything that the kernel has cached as stale. */
  void invalidateAll() {
    versions.clear();
  }
}
