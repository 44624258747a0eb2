package io.curvefs.client.meta.namespace;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.DirectoryPage;
import io.curvefs.client.meta.LeasedEntry;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.MetadataCachePolicy;
import io.curvefs.client.meta.OpenedInode;
import io.curvefs.client.meta.bulk.BatchClient;
import io.curvefs.client.meta.bulk.BatchRemover;
import io.curvefs.client.meta.cache.DirectoryListingCache;
import io.curvefs.client.meta.cache.InodeCache;
import io.curvefs.client.meta.cache.ListingState;
import io.curvefs.client.meta.cache.MetadataCache;
import io.curvefs.client.meta.lease.EntryName;
import io.curvefs.client.meta.lease.KernelNameTracker;
import io.curvefs.client.meta.locks.FileAttributeCache;
import io.curvefs.client.meta.locks.LockClient;
import io.curvefs.client.meta.session.FetchedAttributes;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.session.MetadataReader;
import io.curvefs.client.meta.session.MutationChannel;
import io.curvefs.client.meta.session.ReadResponse;
import io.curvefs.client.meta.usage.FileSystemUsage;
import io.curvefs.client.meta.usage.UsageAggregator;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.RemoveXattr;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.SetSecurityAttributes;
import io.curvefs.proto.SetXattr;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Provides the directory entries and attributes of the mounted file system, from the cache where
 * allowed. This mount sees its own changes immediately. Thread-safe.
 */
public final class NamespaceClient implements FileAttributeCache {
  private static final int REMOVED_KEPT = 10_000;

  private final MetaClient meta;
  private final MetaOptions options;
  private final MutationChannel changes;
  private final MetadataCache cache;
  private final InodeCache inodeCache;
  private final CacheRevalidator revalidator;
  private final DirectoryReader directories;
  private final DirectoryListingCache directoryNames;
  private final FileOpener files;
  private final XattrReader xattrs;
  private final OwnChunkChanges ownChunks;
  private final NamespaceMutator mutator;
  private final ContentMutator content;
  private final LockClient locks;
  private final UploadWaiter uploads;
  private final BatchClient batches;
  private final BatchRemover remover;

  /**
   * The last attributes of the FIFOs, devices, symbolic links and directories that this mount has
   * removed, or {@linkplain #keepAfterRemoval keeps} in case another mount removes them. A process
   * may still have one open or use it as its working directory, but the metaservers retain only
   * open regular files.
   */
  private final Cache<InodeId, Attributes> removed;

  public NamespaceClient(MetaClient meta, MetaOptions options) {
    this(
        meta,
        options,
        new MetadataCache(options, meta.leases(), meta.scheduler()::nanoTime, meta.clock()));
    meta.addLeaseListener(cache::endLease);
    addChangeListener(inodeCache::invalidateChunks);
    meta.leases().addReadListener(inodeCache::applyReads);
  }

  /** Uses a cache that the caller has registered as a lease listener. */
  NamespaceClient(MetaClient meta, MetaOptions options, MetadataCache cache) {
    this.meta = meta;
    this.options = options;
    this.changes = new MutationChannel(meta.mutations(), false);
    this.removed = Caffeine.newBuilder().maximumSize(REMOVED_KEPT).build();
    this.cache = cache;
    this.inodeCache = cache.inodes();
    this.directories =
        new DirectoryReader(meta.reads(), cache, inode -> removed.getIfPresent(inode) != null);
    this.revalidator = new CacheRevalidator(meta, cache, options.leases());
    this.directoryNames = cache.directories();
    this.files = new FileOpener(meta.reads(), meta.opens(), cache);
    this.xattrs = new XattrReader(meta.reads(), inodeCache);
    this.ownChunks = new OwnChunkChanges(inodeCache);
    this.locks = new LockClient(meta, this);
    this.uploads = new UploadWaiter(meta, this);
    this.mutator =
        new NamespaceMutator(
            meta, changes, new RemovalRequests(meta, this::attributes), cache, removed);
    this.content = new ContentMutator(changes, inodeCache, ownChunks);
    this.batches = new BatchClient(meta, changes, mutator);
    this.remover = new BatchRemover(meta, batches, mutator);
  }

  private NamespaceClient(NamespaceClient shared, MutationChannel changes) {
    this.changes = changes;
    this.meta = shared.meta;
    this.options = shared.options;
    this.removed = shared.removed;
    this.cache = shared.cache;
    this.inodeCache = shared.inodeCache;
    this.directories = shared.directories;
    this.revalidator = shared.revalidator;
    this.directoryNames = shared.directoryNames;
    this.files = shared.files;
    this.xattrs = shared.xattrs;
    this.ownChunks = shared.ownChunks;
    this.locks = shared.locks;
    this.uploads = shared.uploads;
    this.mutator =
        new NamespaceMutator(
            meta, changes, new RemovalRequests(meta, this::attributes), cache, removed);
    this.content = new ContentMutator(changes, inodeCache, ownChunks);
    this.batches = new BatchClient(meta, changes, mutator);
    this.remover = new BatchRemover(meta, batches, mutator);
  }

  /**
   * Returns a client with the same caches that can change snapshots, and nothing else. Every inode
   * that it creates must have a {@code SnapshotMark}, and its removals bypass the trash.
   */
  public NamespaceClient forSnapshotJob() {
    return new NamespaceClient(this, new MutationChannel(meta.mutations(), true));
  }

  public boolean isForSnapshotJob() {
    return changes.isSnapshotJob();
  }

  public MetaOptions options() {
    return options;
  }

  public MetadataCachePolicy cachePolicy() {
    return cache.policy();
  }

  // ---- directory entries ----

  /**
   * Resolves a name to its inode.
   *
   * @throws ErrorCodeException ENOENT if the name does not exist; ESTALE if the directory no longer
   *     exists
   */
  public InodeId child(InodeId parent, ByteString name) throws ErrorCodeException {
    revalidator.beforeUse(parent);
    return directories.child(parent, name);
  }

  /** Like {@link #child}, but bypasses the cache. */
  public InodeId fetchChild(InodeId parent, ByteString name) throws ErrorCodeException {
    return directories.fetchChild(parent, name);
  }

  /** Like {@link #fetchChild}, but returns null if the name does not exist. */
  public @Nullable InodeId fetchChildOrNull(InodeId parent, ByteString name)
      throws ErrorCodeException {
    try {
      return fetchChild(parent, name);
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOENT) {
        throw e;
      }
      return null;
    }
  }

  /** Whether a lease guarantees that the cached result of {@link #child} is current. */
  public boolean isLeased(InodeId parent, ByteString name) {
    return cache.leasedName(parent, name) != null;
  }

  /**
   * Extends the lease on a name to the kernel's cache, so that the kernel can resolve the name
   * without a lookup. Sends no request.
   *
   * @param listed the entry, if a listing has just found it to be leased
   * @param beforeCheck runs before the lease is checked, unless no pin is possible
   * @return whether it is guaranteed that no other mount changes the name within {@link
   *     KernelNameTracker#LIFETIME_NANOS}
   */
  public boolean pinName(
      InodeId parent,
      ByteString name,
      InodeId child,
      @Nullable LeasedEntry listed,
      Runnable beforeCheck) {
    KernelNameTracker tracker = meta.kernelNames();
    if (listed == null && !inodeCache.staysLeased(child, 0)) {
      tracker.addCandidate(child); // a deadline would make `mayBePinned` true for nothing
      return false;
    }
    return tracker.add(child) && staysLeased(tracker, parent, name, child, listed, beforeCheck);
  }

  /** Like {@link #pinName}; see {@link KernelNameTracker#addPrivate}. */
  public boolean pinPrivateName(
      InodeId parent,
      ByteString name,
      InodeId child,
      @Nullable LeasedEntry listed,
      Runnable beforeCheck) {
    KernelNameTracker tracker = meta.kernelNames();
    return (listed != null || inodeCache.staysLeased(child, 0))
        && tracker.addPrivate(child)
        && staysLeased(tracker, parent, name, child, listed, beforeCheck);
  }

  private boolean staysLeased(
      KernelNameTracker tracker,
      InodeId parent,
      ByteString name,
      InodeId child,
      @Nullable LeasedEntry listed,
      Runnable beforeCheck) {
    if (!tracker.addName(new EntryName(parent, name))) {
      return false;
    }
    beforeCheck.run();
    return (listed != null && listed.staysLeased(KernelNameTracker.LIFETIME_NANOS))
        || cache.staysLeased(parent, name, child, KernelNameTracker.LIFETIME_NANOS);
  }

  /** Like {@link #pinName}, but for all names of an inode. */
  public boolean pinInode(InodeId inode) {
    KernelNameTracker tracker = meta.kernelNames();
    return tracker.add(inode) && inodeCache.staysLeased(inode, KernelNameTracker.LIFETIME_NANOS);
  }

  /** Whether the kernel may reach an inode by a pinned name, and so without a lookup. */
  public boolean mayBePinned(InodeId inode) {
    return meta.kernelNames().millisLeft(inode) > 0;
  }

  /** See {@link KernelNameTracker#pause}. */
  public void pausePinning() {
    meta.kernelNames().pause();
  }

  /**
   * Keeps the attributes of an inode other than a regular file available if another mount removes
   * it. A directory is then listed as empty.
   */
  public void keepAfterRemoval(Attributes inode) {
    removed.put(inode.id(), inode.unlinked());
  }

  @Override
  public @Nullable Attributes leasedAttributes(InodeId inode) {
    return inodeCache.leasedAttributes(inode);
  }

  /** Invalidates a cached entry and its directory's cached listing. */
  public void invalidateName(InodeId parent, ByteString name) {
    directoryNames.invalidate(parent, name);
  }

  /** Returns a counter that changes whenever this mount modifies the directory's entries. */
  public long changeCount(InodeId directory) {
    return directoryNames.changeCount(directory);
  }

  /** Starts an iteration over a directory. */
  public ListingState beginListing() {
    return cache.newListing();
  }

  /**
   * Lists the entries after {@code after}, and caches their attributes for the stat calls that
   * follow.
   *
   * @throws ErrorCodeException ESTALE if another mount has removed the directory; its name may now
   *     refer to another directory
   */
  public DirectoryPage list(InodeId directory, ByteString after, ListingState listing)
      throws ErrorCodeException {
    DirectoryPage leased = cache.leasedPage(directory, after);
    if (leased != null) { // nothing needs revalidating, which would decode the page a second time
      cache.touch(listing);
      return leased;
    }
    revalidator.beforeListing(directory, after);
    return directories.list(directory, after, listing);
  }

  /**
   * Returns the attributes that a listing supplied for an entry, or null if they have expired or
   * this mount has changed them. They remain available for a later lookup.
   */
  public @Nullable Attributes listedAttributes(
      InodeId parent, ByteString name, InodeId child, ListingState listing) {
    return directories.listed(parent, name, child, listing);
  }

  /**
   * A directory entry with its attributes.
   *
   * @param attributes null if the inode has since been deleted
   */
  public record EntryWithAttributes(ByteString name, @Nullable Attributes attributes) {}

  /** One page of a directory with all attributes. */
  public record PageWithAttributes(List<EntryWithAttributes> entries, boolean last) {
    /** The name after which the next page starts, or null if there is no next page. */
    public @Nullable ByteString resumeAfter() {
      return last || entries.isEmpty() ? null : entries.get(entries.size() - 1).name();
    }
  }

  /**
   * Lists the entries after {@code after} with all their attributes, using one request plus one for
   * each other Raft group that stores children. The entries, attributes and page are then cached
   * for the mount's timeouts, so listing the directory needs no request.
   */
  public PageWithAttributes listWithAttributes(InodeId directory, ByteString after)
      throws ErrorCodeException {
    revalidator.beforeListing(directory, after);
    return directories.listWithAttributes(directory, after);
  }

  // ---- attributes ----

  /**
   * Returns an inode's attributes, from the cache if possible.
   *
   * @throws ErrorCodeException ENOENT if the inode no longer exists
   */
  @Override
  public Attributes attributes(InodeId inode) throws ErrorCodeException {
    revalidator.beforeUse(inode);
    Attributes known = inodeCache.attributes(inode);
    return known != null ? known : freshAttributes(inode);
  }

  /** Marks the start of a call, for {@link #hasCurrentAttributes}. */
  public long beginCall() {
    return inodeCache.nextSequence();
  }

  /** Whether the cached attributes have every change that returned before a call began. */
  public boolean hasCurrentAttributes(InodeId inode, long callStart) throws ErrorCodeException {
    if (inodeCache.isCurrent(inode, callStart)) {
      return true;
    }
    revalidator.beforeUse(inode);
    return inodeCache.isCurrent(inode, callStart);
  }

  /** Whether these attributes are leased for longer than the kernel would cache them. */
  public boolean outlastsKernelTimeout(Attributes inode) {
    return inodeCache.staysLeased(inode, KernelNameTracker.LIFETIME_NANOS);
  }

  /** Whether an inode's attributes are cached, and are leased or have not expired. */
  public boolean hasValidAttributes(InodeId inode) {
    return inodeCache.attributes(inode) != null;
  }

  /** Returns an inode's attributes, or the last cached ones if no metaserver responds. */
  public Attributes attributesOrLast(InodeId inode) throws ErrorCodeException {
    return attributesOrLast(inode, meta.reads().operationTimeout());
  }

  /**
   * Returns an inode's attributes, or the last cached ones after a timeout.
   *
   * @param max how long to wait for the metaservers
   */
  public Attributes attributesOrLast(InodeId inode, Duration max) throws ErrorCodeException {
    Attributes known = inodeCache.attributes(inode);
    return known != null ? known : freshAttributesOrLast(inode, max);
  }

  /** Like {@link #attributesOrLast(InodeId, Duration)}, but bypasses the cache. */
  public Attributes freshAttributesOrLast(InodeId inode, Duration max) throws ErrorCodeException {
    Attributes last = inodeCache.lastAttributes(inode);
    if (last != null && !meta.hasSession()) {
      return last;
    }
    try {
      return freshAttributes(inode, last == null ? meta.reads().operationTimeout() : max);
    } catch (ErrorCodeException e) {
      if (last == null || !e.isInDoubt()) {
        throw e;
      }
      return last;
    }
  }

  @Override
  public Attributes freshAttributes(InodeId inode) throws ErrorCodeException {
    return freshAttributes(inode, meta.reads().operationTimeout());
  }

  private Attributes freshAttributes(InodeId inode, Duration max) throws ErrorCodeException {
    long requestSequence = inodeCache.currentSequence();
    List<FetchedAttributes> found = meta.reads().inodes(List.of(inode), max);
    if (found.isEmpty()) {
      inodeCache.invalidate(inode);
      Attributes last = removed.getIfPresent(inode);
      if (last != null) {
        return last;
      }
      throw new ErrorCodeException(ErrorCode.ENOENT);
    }
    FetchedAttributes fetched = found.get(0);
    inodeCache.putRead(fetched.attributes(), fetched.leased(), requestSequence);
    return fetched.attributes();
  }

  @Override
  public void cacheIfNewer(Attributes file) {
    Attributes last = inodeCache.lastAttributes(file.id());
    if (last == null || last.version() < file.version()) {
      inodeCache.put(file);
    }
  }

  /**
   * Returns the last cached attributes regardless of age, and fetches them if there are none. Those
   * of an open file are updated by its opens, and by the notices of other mounts' changes.
   */
  public Attributes lastKnown(InodeId inode) throws ErrorCodeException {
    Attributes last = lastCached(inode);
    return last != null ? last : attributes(inode);
  }

  /** Whether {@link #lastKnown} may return attributes from before a {@link #beginCall}. */
  public boolean mayPredate(InodeId inode, long callStart) {
    return inodeCache.mayPredate(inode, callStart);
  }

  /** Returns the last cached attributes regardless of age, or null if there are none. */
  public @Nullable Attributes lastCached(InodeId inode) {
    return inodeCache.lastAttributes(inode);
  }

  /**
   * Returns the poolset that supplies blocks for a file, or for files created in a directory.
   * Applies only to volumes.
   */
  public String poolSetOf(InodeId inode) throws ErrorCodeException {
    String own = lastKnown(inode).poolSet();
    return own.isEmpty() ? meta.fileSystem().getVolumeStorage().getPoolSet() : own;
  }

  /** Returns the usage of the file system; on volumes, that of the inode's poolset. */
  public FileSystemUsage usage(InodeId inode) throws ErrorCodeException {
    return UsageAggregator.of(meta, meta.fileSystem().hasVolumeStorage() ? poolSetOf(inode) : "");
  }

  public XattrReader xattrs() {
    return xattrs;
  }

  // ---- files ----

  /**
   * Opens a file for reading from cached metadata that is leased or younger than {@code
   * open_cache}. Otherwise sends a request.
   */
  public OpenedInode openCached(InodeId inode) throws ErrorCodeException {
    revalidator.beforeUse(inode);
    return files.openCached(inode);
  }

  /**
   * Opens a file for writing, from the cache only under a lease. On volumes it always sends a
   * request: a writer overwrites blocks in place, so the leader must not move them.
   */
  public OpenedInode openForWriting(InodeId inode, boolean appends) throws ErrorCodeException {
    return meta.fileSystem().hasVolumeStorage()
        ? open(inode)
        : files.openForWriting(inode, appends);
  }

  /** Opens a file with one request, bypassing the cache. */
  public OpenedInode open(InodeId inode) throws ErrorCodeException {
    return files.open(inode, FileOpener.OpenKind.UNLEASED);
  }

  public UploadWaiter uploads() {
    return uploads;
  }

  public void close(InodeId inode) {
    meta.opens().closed(inode);
  }

  /** Like {@link MetadataReader#chunks}, and also caches the attributes in the response. */
  public ReadReply chunks(InodeId inode, int first, int count) throws ErrorCodeException {
    long requestSequence = inodeCache.currentSequence();
    ReadResponse response = meta.reads().fetchChunks(inode, first, count);
    inodeCache.put(
        Attributes.of(response.reply().getInodes(0)), response.leased(inode), requestSequence);
    inodeCache.invalidateChunksIfReplaced(inode, response.reply().getChunksList());
    return response.reply();
  }

  /**
   * Fetches the given inodes with their first chunks in as few requests as possible, skipping those
   * that do not exist, and caches their attributes. The files are not opened, so their extents may
   * be deleted before they are used.
   *
   * @param chunks the number of chunks per file, 1 to 64
   */
  public List<FileChunks> files(Collection<InodeId> inodes, int chunks) throws ErrorCodeException {
    List<FileChunks> found = new ArrayList<>();
    files.fetch(inodes, chunks, found);
    return found;
  }

  /**
   * Like {@link #files} with one chunk, but from the cache where possible. Only the id, length,
   * data version and ctime seconds of each inode are certain to be set.
   */
  public List<FileChunks> filesToPrefetch(Collection<InodeId> inodes) throws ErrorCodeException {
    return files.cachedOrFetched(inodes);
  }

  // ---- mutations ----

  public LockClient locks() {
    return locks;
  }

  public BatchRemover remover() {
    return remover;
  }

  public BatchClient batches() {
    return batches;
  }

  public ContentMutator content() {
    return content;
  }

  public NamespaceMutator mutator() {
    return mutator;
  }

  private static MutateRequest.Builder mutation() {
    return MutateRequest.newBuilder();
  }

  public Attributes setAttributes(SetAttributes.Builder set) throws ErrorCodeException {
    return inodeCache.putMutated(changes.change(new InodeId(set.getInode()), requestTo(set)));
  }

  /**
   * Like {@link #setAttributes(SetAttributes.Builder)}, but the change is not applied a second time
   * if the FUSE request is resent after a restart of the worker.
   */
  public Attributes setAttributesOnce(SetAttributes.Builder set) throws ErrorCodeException {
    return inodeCache.putMutated(changes.changeOnce(new InodeId(set.getInode()), requestTo(set)));
  }

  private MutateRequest.Builder requestTo(SetAttributes.Builder set) throws ErrorCodeException {
    MutateRequest.Builder request =
        set.hasKeep()
            ? mutator.newRemoval(new InodeId(set.getKeep().getTrash().getParent()))
            : mutation();
    return request.setSetAttributes(set);
  }

  /**
   * Whether the current FUSE request is resent, and an earlier worker has applied its mutation. The
   * checks that precede the mutation must then be skipped, because they would see its effect.
   */
  public boolean isAlreadyApplied() {
    return meta.isAlreadyApplied();
  }

  /** Sets ACLs and capabilities. */
  public void setAcl(SetSecurityAttributes.Builder set) throws ErrorCodeException {
    inodeCache.putMutated(
        changes.changeOnce(new InodeId(set.getInode()), mutation().setSetSecurityAttributes(set)));
  }

  public void setXattr(SetXattr.Builder set) throws ErrorCodeException {
    inodeCache.putMutated(
        changes.changeOnce(new InodeId(set.getInode()), mutation().setSetXattr(set)));
  }

  public void removeXattr(InodeId inode, ByteString name) throws ErrorCodeException {
    inodeCache.putMutated(
        changes.changeOnce(
            inode,
            mutation()
                .setRemoveXattr(RemoveXattr.newBuilder().setInode(inode.value()).setName(name))));
  }

  /**
   * Registers a listener for leased inodes that another mount is probably about to change. It must
   * not block.
   */
  public void addChangeListener(Consumer<InodeId> listener) {
    meta.leases().addChangeListener(listener);
  }

  /** See {@link InodeCache#awaitsLease}. */
  public boolean awaitsLease(Attributes file) {
    return inodeCache.awaitsLease(file) && leasedAttributes(file.id()) == null;
  }

  /** See {@link InodeCache#limitTimeoutUntilLeased}. */
  public void limitTimeoutUntilLeased(Duration timeout) {
    inodeCache.limitTimeoutUntilLeased(timeout.toNanos());
  }

  /** Makes the next open of a file, and the next use of its attributes, send a request. */
  public void expire(InodeId file) {
    inodeCache.expire(file);
    inodeCache.invalidateChunks(file);
  }

  /** Invalidates all cached metadata that can be fetched again. */
  public void invalidateAll() {
    cache.invalidateAll();
  }
}
