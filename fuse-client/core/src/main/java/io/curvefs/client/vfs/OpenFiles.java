package io.curvefs.client.vfs;

import io.curvefs.client.file.FileIo;
import io.curvefs.client.file.FileIoProvider;
import io.curvefs.client.file.SliceUploader;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.OpenedInode;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.pagecache.CachedHandle;
import io.curvefs.client.pagecache.PageCache;
import io.curvefs.client.state.FileHandleRecord;
import io.curvefs.client.state.MountState;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.concurrent.Stripes;
import java.io.IOException;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Open files and their handles, including those of earlier workers. All handles of a file share one
 * {@link FileIo}. Thread-safe.
 */
final class OpenFiles {
  final PageCache pageCache;
  final RemoteChanges remoteChanges;
  final ExtensionRecalls extensions;
  final AccessTimeTracker accessTimes;
  private final NamespaceClient namespace;
  private final MetaClient meta;
  private final FileIoProvider data;
  private final long readAheadBytesMax;
  private final HandleTable<FileHandle> handles;
  private final MountState state;
  private final PendingDataGate pending;

  private final AtomicLong losses = new AtomicLong();

  private final ReadProgressTracker reads;

  private final Function<InodeId, @Nullable String> paths;

  /** See {@link HandleOperations#setKillDetector}. */
  volatile CallerThreads threads = thread -> false;

  /** Set before the final flush of the mount. */
  private volatile boolean refusesWrites;

  /** A file is present exactly while it has handles. Both change under the lock of its stripe. */
  private final Map<InodeId, SharedFileState> files = new ConcurrentHashMap<>();

  private final Stripes<Object> stripes = new Stripes<>(Object::new);

  /** Who uses a handle. */
  enum HandleOwner {
    READER,
    WRITER,

    /** This process itself, so the handle ends with it. */
    INTERNAL
  }

  OpenFiles(
      NamespaceClient namespace,
      MetaClient meta,
      FileIoProvider data,
      PageCache pageCache,
      PendingDataGate pending,
      WritebackSelector names,
      long readAheadBytesMax) {
    this.paths = inode -> pending.log().pathOf(names.nameOf(inode));
    this.pageCache = pageCache;
    this.reads = new ReadProgressTracker(pageCache.versions()::mayHavePages);
    this.pending = pending;
    this.namespace = namespace;
    this.meta = meta;
    this.data = data;
    this.readAheadBytesMax = readAheadBytesMax;
    this.state = meta.state();
    this.handles = new HandleTable<>(state);
    this.extensions = new ExtensionRecalls(namespace, meta, pageCache);
    this.remoteChanges = new RemoteChanges(namespace, meta, this);
    this.accessTimes = new AccessTimeTracker(namespace, meta, this);
    FileHandleRecord.inherit(state).forEach(this::inherit);
  }

  PendingDataGate pending() {
    return pending;
  }

  /** Restores a handle without a request. The session already counts it as an open of its file. */
  private void inherit(FileHandleRecord saved) {
    SharedFileState shared = acquire(saved.inode(), saved.generation(), saved.isWritable());
    shared.data.inherited(saved.generation());
    // The journal's recovery may already have dropped data.
    if (shared.data.failures() > 0 || mayHaveUsedMissingJournal(saved, shared.data)) {
      saved.markLostData();
    }
    if (saved.hasWritten()) {
      meta.sentNotices().assume(saved.inode());
    }
    if (saved.bypassesJournal()) {
      shared.data.setBypassesJournal(true);
    }
    if (saved.hasLostData()) {
      losses.incrementAndGet();
    }
    handles.inherit(saved.handle(), newHandle(shared, null, saved.generation(), saved));
  }

  /** An upgrade marks journaled data. After a crash, nothing else would reveal its loss. */
  private boolean mayHaveUsedMissingJournal(FileHandleRecord saved, FileIo file) {
    return state.origin() == MountState.Origin.CRASH
        && data.backlog().lacksJournal()
        && saved.hasWritten()
        && !saved.bypassesJournal()
        && !file.isDirty();
  }

  private SharedFileState acquire(InodeId inode, int generation, boolean writable) {
    synchronized (stripes.of(inode)) {
      SharedFileState shared = files.get(inode);
      if (shared == null) {
        shared =
            new SharedFileState(
                data.open(inode), reads.track(inode), new OpenWriters(() -> threads, paths));
        files.put(inode, shared);
      }
      shared.handles++;
      shared.generation = Math.max(shared.generation, generation);
      if (writable && shared.dirty == null) {
        DirtyFileRecord dirty =
            new DirtyFileRecord(
                state,
                inode,
                end -> {
                  pageCache.onDataLost(inode, end);
                  losses.incrementAndGet();
                });
        shared.dirty = dirty;
        shared.data.setDurabilityListener(dirty);
      }
      return shared;
    }
  }

  /** Without attributes, the handle is that of an earlier worker. */
  private FileHandle newHandle(
      SharedFileState file,
      @Nullable Attributes opened,
      int generation,
      @Nullable FileHandleRecord saved) {
    CachedHandle cached;
    synchronized (stripes.of(file.data.inode())) {
      cached = pageCache.open(file.data.inode(), opened, saved);
      if (opened == null && saved != null && cached.isMappable()) {
        file.mappable.add(saved);
        file.data.served().inherit(saved.pagesVersion());
      }
    }
    return new FileHandle(
        file, cached, opened == null, generation, saved, readAheadBytesMax, this::refusesWrites);
  }

  /** Under the stripe's lock, so that a release cannot end the file's registration after it. */
  void allowMapping(FileHandle open) {
    synchronized (stripes.of(open.data.inode())) {
      pageCache.allowMapping(open.cached);
      open.data.served().start(pageCache.versions().versionsOf(open.data.inode()).pages());
      if (open.saved != null) {
        open.saved.advancePagesVersion(open.cached.openedVersion());
        open.file.mappable.add(open.saved);
      }
    }
  }

  /** Tells the next worker that a file's pages include other mounts' changes up to a version. */
  void onPagesCurrent(InodeId inode, long version) {
    SharedFileState file = files.get(inode);
    if (file != null) {
      file.mappable.forEach(saved -> saved.advancePagesVersion(version));
    }
  }

  /** Returns null unless the file is open, and has been opened for writing. */
  @Nullable DirtyFileRecord dirtyRecordOf(InodeId inode) {
    SharedFileState file = files.get(inode);
    return file == null ? null : file.dirty;
  }

  /** See {@link Vfs#refuseWrites}. */
  void refuseWrites() {
    refusesWrites = true;
  }

  boolean refusesWrites() {
    return refusesWrites;
  }

  /** Whether a crash would now lose data of a file that a program has open. */
  boolean hasUndurable() {
    return files.values().stream().anyMatch(file -> file.dirty != null && file.dirty.isDirty());
  }

  /** Returns the files that programs have open and that have not been opened for writing. */
  Set<InodeId> openForReadingOnly() {
    return withHandle(saved -> dirtyRecordOf(saved.inode()) == null);
  }

  boolean isOpenForWriting(InodeId inode) {
    return pageCache.hasWriter(inode);
  }

  /** Increases whenever an open file loses dirty data. Starts above 0 if one has lost some. */
  long losses() {
    return losses.get();
  }

  /** Returns the files with a handle whose record matches. */
  Set<InodeId> withHandle(Predicate<FileHandleRecord> matches) {
    return handles.values().stream()
        .filter(handle -> handle.saved != null && matches.test(handle.saved))
        .map(handle -> handle.data.inode())
        .collect(Collectors.toCollection(LinkedHashSet::new));
  }

  /** Returns the files that programs may be reading without any request. */
  List<InodeId> beingRead() {
    return handles.values().stream()
        .filter(handle -> handle.countsAsRead)
        .map(handle -> handle.data.inode())
        .toList();
  }

  List<FileHandle> writable() {
    return handles.values().stream().filter(FileHandle::isWritable).toList();
  }

  /** Returns the inode of each handle. */
  List<InodeId> inodes() {
    return handles.values().stream().map(handle -> handle.data.inode()).toList();
  }

  boolean contains(long handle) {
    return handles.contains(handle);
  }

  void setListener(OpenListener newListener) {
    reads.setListener(newListener);
  }

  /** Creates a handle for a file that is already registered as open at the metaserver. */
  long add(OpenedInode opened, HandleOwner owner) {
    return add(opened, opened.attributes(), owner);
  }

  /** Creates a handle for which the kernel gets these attributes in place of the opened ones. */
  long add(OpenedInode opened, Attributes attributes, HandleOwner owner) {
    boolean writable = owner == HandleOwner.WRITER;
    SharedFileState shared = acquire(attributes.id(), attributes.generation(), writable);
    FileIo file = shared.data;
    file.opened(opened);
    shared.progress.onOpened(attributes.length());
    long handle = owner == HandleOwner.INTERNAL ? handles.nextInternal() : handles.nextForReply();
    FileHandleRecord saved =
        owner == HandleOwner.INTERNAL
            ? null
            : FileHandleRecord.add(state, file.inode(), handle, attributes.generation(), writable);
    FileHandle added = newHandle(shared, attributes, attributes.generation(), saved);
    if (opened.isVerified() && added.cached.isAt(opened.attributes())) {
      added.cached.onVerified();
    } else if (owner == HandleOwner.READER && shared.dirty == null && !file.isDirty()) {
      // Otherwise this mount's own commits change the version.
      added.cached.onUnverified();
    }
    handles.put(handle, added);
    return handle;
  }

  /**
   * Returns the open file for a handle.
   *
   * @throws ErrorCodeException ESTALE if its inode id denotes a different file since the metadata
   *     was restored from a backup
   */
  FileHandle get(long handle) throws ErrorCodeException {
    FileHandle found = handles.get(handle);
    if (found.generation != found.file.generation) {
      throw new ErrorCodeException(
          ErrorCode.ESTALE,
          "inode "
              + found.data.inode()
              + " is a different file since the metadata was restored from a backup: open it"
              + " again");
    }
    return found;
  }

  /**
   * Like {@link #get}, for a request that proves that the kernel has received the response to the
   * open.
   */
  FileHandle use(long handle) throws ErrorCodeException {
    FileHandle open = get(handle);
    pageCache.versions().recordUse(open.cached);
    if (open.dropsUnknownPages) {
      open.dropsUnknownPages = false;
      open.data.served().onUnknownPagesDropped();
    }
    return open;
  }

  /**
   * Returns the file's I/O object if the file is open in this mount or has uncommitted data,
   * otherwise null.
   */
  @Nullable FileIo find(InodeId inode) {
    return data.find(inode);
  }

  /** See {@link ControlXattrs#SHARE_IMPORTED}. Has no effect unless the file is open. */
  void shareImportedData(InodeId inode) {
    SharedFileState shared = files.get(inode);
    if (shared != null) {
      shared.sharesImportedData = true;
    }
  }

  /** Blocks until the data that this mount wrote to a file is visible to other mounts. */
  void drain(InodeId inode) throws IOException {
    FileIo file = find(inode);
    if (file != null) {
      file.drain();
    }
  }

  /** See {@link FileIo#flush}. */
  void flush(InodeId inode) throws IOException {
    FileIo file = find(inode);
    if (file != null) {
      file.flush();
    }
  }

  /**
   * As {@link #flush}, before a file gets a new name. Also fails while a writer whose data was
   * dropped has the file open.
   */
  void publish(InodeId inode) throws IOException {
    SharedFileState shared = files.get(inode);
    List<FileHandle> writers = shared == null ? List.of() : List.copyOf(shared.writers);
    pageCache.writeBackPages(inode);
    flush(inode);
    for (FileHandle writer : writers) {
      writer.throwIfDataDropped();
    }
  }

  /** See {@link io.curvefs.client.caller.TreeServices#drainAll}. */
  Map<InodeId, String> drainAll() throws IOException {
    Map<InodeId, String> failed = data.flushAll();
    data.awaitVisible();
    return failed;
  }

  @Nullable SliceUploader sliceUploader() {
    return data.sliceUploader();
  }

  /** Runs an action on a file's I/O object, whether or not the file is open. */
  <T> T withContent(InodeId inode, FileIoAction<T> work) throws IOException {
    FileIo file = data.open(inode);
    try {
      return work.on(file);
    } finally {
      data.close(file);
    }
  }

  /** An action on a file's I/O object. */
  @FunctionalInterface
  interface FileIoAction<T> {
    T on(FileIo file) throws IOException;
  }

  /** Whether any file, open or closed, may have uncommitted data. */
  boolean mayHaveUncommitted() {
    return !files.isEmpty()
        || data.backlog().staged().map(usage -> usage.blocks() > 0).orElse(false);
  }

  int dirtyCount() {
    return (int) files.values().stream().filter(shared -> shared.data.isDirty()).count();
  }

  /**
   * Releases a handle, flushing first unless its close has just failed to flush. Data that is still
   * dirty after the last handle is released is dropped.
   */
  void release(long handle) throws IOException {
    FileHandle released = handles.remove(handle);
    if (released.saved != null) {
      released.cached.beforeRelease();
      released.file.mappable.remove(released.saved);
      released.saved.remove();
    }
    InodeId inode = released.data.inode();
    try {
      if (!released.closeFailed && released.data.isDirty()) {
        if (released.saved != null && !released.saved.isWritable()) {
          released.data.makeDurable();
        } else {
          released.data.flush();
        }
      }
    } finally {
      released.file.programs.remove(handle); // after the flush of its mapped pages
      released.file.writers.remove(released);
      SharedFileState shared = released.file;
      boolean last;
      boolean isUnmapped;
      synchronized (stripes.of(inode)) {
        isUnmapped = pageCache.release(released.cached);
        if (isUnmapped) {
          meta.mappedFiles().remove(inode);
          shared.data.served().stop();
        }
        last = --shared.handles == 0;
        if (last) {
          try {
            if (shared.dirty != null) {
              shared.dirty.close();
            }
            data.close(shared.data);
          } finally {
            files.remove(inode); // last, for mayHaveUncommitted
          }
        }
      }
      extensions.onReleased(released);
      remoteChanges.onReleased(released);
      namespace.close(inode);
      if (last) {
        released.progress().onLastClose();
      }
      if (isUnmapped) {
        meta.mappedFiles().update(inode);
      }
    }
  }

  int count() {
    return handles.size();
  }
}
