package io.curvefs.client.vfs;

import io.curvefs.client.file.FileIoProvider;
import io.curvefs.client.file.prefetch.SiblingReadAhead;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.ListingFilter;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.usage.FileSystemUsage;
import io.curvefs.client.pagecache.PageCache;
import io.curvefs.client.pagecache.StaleReadGuard;
import io.curvefs.client.quota.QuotaEnforcer;
import io.curvefs.client.state.MountState;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.WritebackMode;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.time.Duration;

/**
 * Wires together the classes that implement POSIX operations on inode numbers and handles, and
 * controls the state that they share. In all of them, an {@link ErrorCodeException} carries the
 * errno; any other {@link IOException} means EIO. Permission checks are left to the kernel.
 * Thread-safe.
 */
public final class Vfs {
  private final NamespaceClient namespace;
  private final MetaClient meta;
  private final OpenFiles files;
  private final NameResolver paths;
  private final SnapshotCachePolicy snapshots;
  private final AttributeCachePolicy attributePolicy;
  private final AttributeOperations attributes;
  private final EntryOperations entries;
  private final KernelNodes nodes;
  private final HandleOperations handles;
  private final ReadOperations reads;
  private final WriteOperations writes;
  private final OpenDirectories directories;
  private final SparseFileOperations space;
  private final FileCloner clones;
  private final TreeSupport trees;
  private final FileLocks locks;
  private final QuotaEnforcer quotas;
  private final PageCache pageCache;
  private final StaleReadGuard staleReads;
  private final FileRequests requests;
  private final XattrHandler xattrs;
  private final ListingFilter listingFilter;
  private final VfsOptions options;

  /** Creates the file system layer. {@code data} must report to {@code pageCache}. */
  public Vfs(
      NamespaceClient namespace,
      MetaClient meta,
      FileIoProvider data,
      PageCache pageCache,
      ControlXattrs control,
      VfsOptions options) {
    this.namespace = namespace;
    this.meta = meta;
    Scheduler scheduler = meta.scheduler();
    PendingDataGate pending =
        new PendingDataGate(namespace, meta, data.manifests(), options.root());
    WritebackSelector writeback = new WritebackSelector(namespace, meta, options.writeback());
    this.files =
        new OpenFiles(
            namespace, meta, data, pageCache, pending, writeback, options.readAheadBytesMax());
    SiblingReadAhead siblings = data.siblings();
    this.pageCache = pageCache;
    this.quotas = new QuotaEnforcer(namespace, meta, files::find);
    this.staleReads = new StaleReadGuard(namespace, meta.scheduler(), pageCache, pending);
    this.attributes =
        new AttributeOperations(namespace, meta, files, quotas, staleReads, writeback, options);
    this.nodes =
        new KernelNodes(state(), options.root(), KernelNodes.NODES_MAX, scheduler::nanoTime);
    this.snapshots = new SnapshotCachePolicy(namespace, options.root());
    this.attributePolicy =
        new AttributeCachePolicy(
            namespace,
            options.root(),
            pageCache.kernel().skipsOpens(),
            pageCache::isOpen,
            inode -> trees().invalidateKernelAttributes(inode));
    PrivateDirectories privateDirectories =
        new PrivateDirectories(namespace::lastCached, namespace::leasedAttributes);
    namespace.addChangeListener(privateDirectories::onRecall);
    this.paths =
        new NameResolver(
            namespace,
            meta.state(),
            meta.scheduler(),
            attributes::get,
            siblings.directories(),
            nodes,
            snapshots,
            attributePolicy,
            pending.log(),
            writeback,
            privateDirectories);
    this.listingFilter = new ListingFilter(namespace, options.listsSnapshots());
    this.entries =
        new EntryOperations(
            namespace, privateDirectories, files, quotas, listingFilter, writeback, options);
    this.locks = new FileLocks(namespace, meta, files, options.strictLocks());
    this.handles =
        new HandleOperations(
            namespace, meta, files, entries, locks, staleReads, writeback, options);
    ImplicitlyOpenedFiles unopened =
        new ImplicitlyOpenedFiles(files, handles::openImplicitly, scheduler);
    this.reads = new ReadOperations(namespace, files, unopened, siblings, staleReads, options);
    this.writes = new WriteOperations(namespace, meta.state(), files, quotas, locks);
    this.clones = new FileCloner(namespace, meta, files, quotas);
    this.trees =
        new TreeSupport(namespace, meta, files, quotas, listingFilter, entries, clones, nodes);
    this.xattrs =
        new XattrHandler(
            namespace,
            meta,
            files,
            control,
            new AclXattrs(namespace, files, attributes::set),
            options);
    this.options = options;
    this.directories =
        new OpenDirectories(
            namespace,
            meta.state(),
            meta.scheduler(),
            siblings,
            files,
            staleReads,
            listingFilter,
            locks.directories(),
            options.root());
    this.space = new SparseFileOperations(namespace, meta, files, quotas, options);
    this.requests = new FileRequests(this, files, staleReads, namespace);
    VfsHandover handover = new VfsHandover(state(), data, files);
    handover.inheritKernelCache();
    state().register(handover);
    state().register(files.accessTimes);
    // A restored version may be older than a cached one, or have other data on a volume.
    meta.onRestore(this::invalidateCaches);
  }

  public void setOpenListener(OpenListener listener) {
    files.setListener(listener);
  }

  /**
   * Starts the work that notifies the kernel, and invalidates the pages of the files that were
   * being written when the previous worker ended. Call it once, just before requests are served.
   */
  public void resume() {
    staleReads.start();
    files.remoteChanges.start();
    meta.addLeaseListener(attributePolicy::onLeaseEnded);
    if (pageCache.kernel().queuesMappedPages()) {
      meta.mappedFiles().start(handles::flushRecalled, pageCache.mappableFiles());
    }
    files
        .withHandle(saved -> saved.hasWritten() || saved.hasLostData())
        .forEach(pageCache::onWrittenBeforeRestart);
  }

  /**
   * Fails later writes with EROFS. A write in progress flushes its own data, so one flush after
   * this call covers every write that succeeds.
   */
  public void refuseWrites() {
    files.refuseWrites();
  }

  /** Has the kernel send the dirty pages of all mappings, unless they would be refused. Blocks. */
  public void syncMappedPages() {
    if (!files.refusesWrites()) {
      files.pageCache.mappableFiles().forEach(files.pageCache::syncPages);
    }
  }

  /** Returns the state that survives this process. */
  public MountState state() {
    return meta.state();
  }

  public InodeId root() {
    return options.root();
  }

  public WritebackMode writebackMode() {
    return options.writeback();
  }

  public KernelNodes nodes() {
    return nodes;
  }

  public NameResolver paths() {
    return paths;
  }

  public SnapshotCachePolicy snapshots() {
    return snapshots;
  }

  public AttributeCachePolicy attributePolicy() {
    return attributePolicy;
  }

  /** Returns how long the kernel may cache attributes; see {@link AttributeCachePolicy#timeout}. */
  public Duration attributeTimeout(Attributes inode, Duration ordinary) {
    return inode.isRegular()
            && (files.remoteChanges.needsRequests(inode.id())
                || files.extensions.needsRequests(inode.id()))
        ? Duration.ZERO
        : attributePolicy.timeout(inode, ordinary);
  }

  public AttributeOperations attributes() {
    return attributes;
  }

  public AccessTimeTracker accessTimes() {
    return files.accessTimes;
  }

  public EntryOperations entries() {
    return entries;
  }

  public HandleOperations handles() {
    return handles;
  }

  public ReadOperations reads() {
    return reads;
  }

  public PendingDataGate pending() {
    return files.pending();
  }

  public FileRequests requests() {
    return requests;
  }

  public WriteOperations writes() {
    return writes;
  }

  public OpenDirectories directories() {
    return directories;
  }

  public ListingFilter listingFilter() {
    return listingFilter;
  }

  public XattrHandler xattrs() {
    return xattrs;
  }

  public PageCache pageCache() {
    return pageCache;
  }

  public FileLocks locks() {
    return locks;
  }

  public FileCloner clones() {
    return clones;
  }

  public TreeSupport trees() {
    return trees;
  }

  public SparseFileOperations space() {
    return space;
  }

  /** Returns the usage and capacity that apply to a file, or to files created in a directory. */
  public FileSystemUsage usage(InodeId inode) throws ErrorCodeException {
    return quotas.effectiveUsage(inode, namespace.usage(inode));
  }

  /** Invalidates all cached metadata, and treats everything that the kernel has cached as stale. */
  public void invalidateCaches() {
    namespace.invalidateAll();
    pageCache.versions().invalidateAll();
  }

  /** Returns the number of open files with dirty data. */
  public int dirtyFiles() {
    return files.dirtyCount();
  }

  /** Returns the number of open file and directory handles. */
  public int openHandles() {
    return files.count() + directories.count();
  }
}
