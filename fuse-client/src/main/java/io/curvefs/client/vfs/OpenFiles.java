package io.curvefs.client.vfs;

import io.curvefs.client.file.DirtyRanges.DirtyRange;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.file.FileIoProvider;
import io.curvefs.client.file.PageChanges;
import io.curvefs.client.file.ReadPatternTracker;
import io.curvefs.client.file.SliceUploader;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.OpenedInode;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MappedFileClient;
import io.curvefs.client.state.MountState;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.concurrent.Stripes;
import io.curvefs.runtime.metrics.ServiceTier;
import io.curvefs.runtime.metrics.TierTrace;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.ReadWriteLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Open files and their handles, including those of earlier workers. All handles of a file share one
 * {@link FileIo}. Thread-safe.
 */
final class OpenFiles {
  private static final Logger log = LoggerFactory.getLogger(OpenFiles.class);

  private final NamespaceClient namespace;
  private final FileIoProvider data;
  private final KernelCacheTracker kernelCache;
  private final long readAheadBytesMax;
  private final HandleTable<FileHandle> handles;
  private final MountState state;
  private final PendingDataGate pending;

  /** Files whose pages in the kernel may differ from their data because of a restart. */
  private final Set<InodeId> writtenBeforeRestart = new HashSet<>();

  private final AtomicLong losses = new AtomicLong();

  private final ReadProgressTracker reads;

  private volatile Consumer<InodeId> pageWriteBack = inode -> {};

  /** Null if munmap(2) waits for the write-back of its pages. */
  private volatile @Nullable Consumer<InodeId> pageSync;

  /** Set before the final flush of the mount. */
  private volatile boolean refusesWrites;

  /** A file is present exactly while it has handles. Both change under the lock of its stripe. */
  private final Stripes<Map<InodeId, SharedFileState>> stripes = new Stripes<>(HashMap::new);

  private static final class SharedFileState {
    final FileIo data;
    int handles;

    /** Handles that have written to the file. */
    final Set<FileHandle> writers = ConcurrentHashMap.newKeySet();

    /** Handles whose version may have been outdated at their open; see {@link StaleReadGuard}. */
    final Set<FileHandle> unverified = ConcurrentHashMap.newKeySet();

    /**
     * Generation of the file most recently opened with this inode id; see {@link
     * Attributes#generation}.
     */
    volatile int generation;

    /** Held shared by writes, and exclusively while holes are filled with zeros. */
    final ReadWriteLock writing = new ReentrantReadWriteLock();

    /** Null until the file is opened for writing. Set under the lock of its stripe. */
    volatile @Nullable DirtyFileRecord dirty;

    /** See {@link ControlXattrs#SHARE_IMPORTED}. A new worker forgets it, and copies the data. */
    volatile boolean sharesImportedData;

    final StaleLengthGuard staleLength = new StaleLengthGuard();
    final ReadWriteRaceDetector races = new ReadWriteRaceDetector();

    /** Handles that allow a shared, writable mapping. The kernel does not report mmap(2). */
    final Set<FileHandle> mappable = ConcurrentHashMap.newKeySet();

    final MappedWriteCommitter mappedWrites;
    final ReadProgressTracker.FileProgress progress;

    SharedFileState(FileIo data, ReadProgressTracker.FileProgress progress, LongSupplier nanoTime) {
      this.progress = progress;
      this.data = data;
      this.mappedWrites = new MappedWriteCommitter(nanoTime);
    }
  }

  /** Who uses a handle. */
  enum HandleOwner {
    READER,
    WRITER,

    /** This process itself, so the handle ends with it. */
    INTERNAL
  }

  @FunctionalInterface
  interface IoAction {
    void run() throws IOException;
  }

  /** The state of one open(2) call. */
  final class FileHandle {
    final FileIo data;
    final ReadPatternTracker stream;

    /** The file's data version at open. Unknown for an inherited handle, which counts as used. */
    final long version;

    /** The file's length at that version. */
    final long length;

    private final SharedFileState file;
    private final int generation;

    /** Null for an internal handle. */
    private final @Nullable FileHandleRecord saved;

    /** Whether an earlier worker dropped dirty data of the file, or died with some. */
    private final boolean inheritsLoss;

    private final AtomicBoolean used = new AtomicBoolean();
    private final AtomicBoolean read = new AtomicBoolean();

    private volatile boolean hasWritten;

    /** The file's {@link FileIo#failures} at the open. */
    private final long failuresAtOpen;

    /** The last close(2) has failed, so its caller knows that the data is not durable. */
    private volatile boolean closeFailed;

    private FileHandle(
        SharedFileState file,
        ReadPatternTracker stream,
        Attributes opened,
        @Nullable FileHandleRecord saved) {
      this.file = file;
      this.data = file.data;
      this.stream = stream;
      this.version = opened.dataVersion();
      this.length = opened.length();
      this.generation = opened.generation();
      this.failuresAtOpen = data.failures();
      this.saved = saved;
      this.inheritsLoss = false;
    }

    /** Creates a handle that an earlier worker has opened. */
    private FileHandle(SharedFileState file, ReadPatternTracker stream, FileHandleRecord saved) {
      this.file = file;
      this.data = file.data;
      this.stream = stream;
      this.version = 0;
      this.length = 0;
      this.generation = saved.generation();
      this.failuresAtOpen = 0;
      this.saved = saved;
      this.inheritsLoss = saved.hasLostData();
      used.set(true);
      this.hasWritten = saved.hasWritten();
    }

    /** Whether a program has opened the handle for writing. */
    boolean isWritable() {
      return saved != null && saved.isWritable();
    }

    /** Whether some of the written data may be neither committed nor marked after the release. */
    boolean hasFailed() {
      return closeFailed || inheritsLoss || data.failures() > failuresAtOpen;
    }

    /** Applies to all handles of the file, until it is opened for writing again. */
    void setBypassesJournal(boolean bypasses) {
      data.setBypassesJournal(bypasses);
      if (bypasses && saved != null) {
        saved.markBypassesJournal();
      }
    }

    boolean isUnverified() {
      return file.unverified.contains(this);
    }

    /** Records attributes that were requested from the metaserver after the open. */
    void onRevalidated(Attributes fetched) {
      if (fetched.dataVersion() == version) {
        file.unverified.remove(this);
      }
    }

    /** Whether these attributes may show a change that preceded the open. */
    boolean isOutdatedBy(Attributes now) {
      return now.dataVersion() != version && isUnverified();
    }

    boolean sharesImportedData() {
      return file.sharesImportedData;
    }

    /** Returns true exactly once, for the first read. */
    boolean markFirstRead() {
      return !read.get() && read.compareAndSet(false, true);
    }

    /**
     * Fails if dirty data of the file was dropped since the open. The error is sticky: processes
     * share a handle, and a child's close must not consume it.
     */
    void throwIfDataDropped() throws ErrorCodeException {
      if (inheritsLoss || data.failures() > failuresAtOpen) {
        throw FileIo.dataDropped(data.inode());
      }
    }

    StaleLengthGuard staleLength() {
      return file.staleLength;
    }

    ReadProgressTracker.FileProgress progress() {
      return file.progress;
    }

    ReadWriteRaceDetector races() {
      return file.races;
    }

    /** See {@link ServedPages#add}. */
    void allowMapping(long dataVersion) {
      synchronized (stripes.of(data.inode())) {
        file.mappable.add(this);
        kernelCache.served().add(data.inode(), dataVersion);
      }
    }

    /** Returns null unless the file may be mapped. */
    ServedPages.@Nullable ServedFile served() throws ErrorCodeException {
      ServedPages.ServedFile served = kernelCache.served().find(data.inode());
      if (served != null && served.version() == ServedPages.UNKNOWN_VERSION) {
        served.setVersionIfUnknown(namespace.lastKnown(data.inode()).dataVersion());
      }
      return served;
    }

    MappedWriteCommitter mappedWrites() {
      return file.mappedWrites;
    }

    void onAppended(long kernelLength, long length) {
      if (saved != null) {
        file.staleLength.onAppended(saved, kernelLength, length);
      }
    }

    /** Blocks until all written data is durable. */
    void flush() throws IOException {
      flush(data::flush);
    }

    void write(long offset, ByteBuffer src) throws IOException {
      long end = offset + src.remaining();
      try {
        write(end, () -> data.write(offset, src, failuresAtOpen));
      } finally {
        kernelCache.served().forget(data.inode(), offset, end);
      }
    }

    /** Writes pages of a mapping; only their changes if another mount writes to the file too. */
    void writePages(long offset, ByteBuffer pages) throws IOException {
      ServedPages.ServedFile served = served();
      if (served == null) {
        write(offset, pages);
        return;
      }
      PageChanges changes = served.changes(offset, pages);
      write(
          offset + pages.remaining(),
          () -> {
            if (!served.isShared()) {
              data.writePages(pages.slice(), changes, failuresAtOpen);
              return;
            }
            for (DirtyRange range : changes.ranges().all()) {
              ByteBuffer part = pages.slice(pages.position() + range.from(), range.length());
              data.write(offset + range.from(), part, failuresAtOpen);
            }
          });
      served.record(offset, pages);
    }

    private void write(long end, IoAction write) throws IOException {
      if (refusesWrites) {
        throw new ErrorCodeException(ErrorCode.EROFS, "the mount is shutting down");
      }
      if (!hasWritten) {
        if (saved != null) {
          saved.markWritten();
        }
        hasWritten = true;
        file.writers.add(this);
      }
      DirtyFileRecord dirty = file.dirty;
      if (dirty != null) {
        dirty.beforeWrite(end);
      }
      file.writing.readLock().lock();
      try {
        write.run();
      } finally {
        file.writing.readLock().unlock();
      }
      closeFailed = false;
      if (refusesWrites) {
        flush(); // the final flush may have missed this write
      }
    }

    /** Runs an action while all other writes of this mount to the file are blocked. */
    void runExclusively(IoAction work) throws IOException {
      file.writing.writeLock().lock();
      try {
        work.run();
      } finally {
        file.writing.writeLock().unlock();
      }
    }

    /** Flushes for close(2), including the close of a duplicate descriptor in another process. */
    void flushOnClose() throws IOException {
      if (saved != null && !saved.isWritable()) {
        return; // a reader neither waits for the data of writers nor gets their errors
      }
      TierTrace.current().served(ServiceTier.WRITES, 0);
      file.mappedWrites.onDescriptorClosed();
      try {
        flush(data::flush);
        closeFailed = false;
      } catch (IOException e) {
        closeFailed = true;
        throw e;
      }
    }

    private void flush(IoAction flush) throws IOException {
      throwIfDataDropped();
      flush.run();
      throwIfDataDropped();
    }
  }

  OpenFiles(
      NamespaceClient namespace,
      FileIoProvider data,
      KernelCacheTracker kernelCache,
      PendingDataGate pending,
      long readAheadBytesMax) {
    this.kernelCache = kernelCache;
    this.reads = new ReadProgressTracker(kernelCache::mayHavePages);
    this.pending = pending;
    this.namespace = namespace;
    this.data = data;
    this.readAheadBytesMax = readAheadBytesMax;
    this.state = namespace.state();
    this.handles = new HandleTable<>(state);
    FileHandleRecord.inherit(state).forEach(this::inherit);
  }

  PendingDataGate pending() {
    return pending;
  }

  /** Restores a handle without a request. The session already counts it as an open of its file. */
  private void inherit(FileHandleRecord saved) {
    SharedFileState shared = acquire(saved.inode(), saved.generation(), saved.isWritable());
    shared.data.inherited(saved.generation());
    shared.staleLength.inherit(saved);
    if (shared.data.failures() > 0) { // the journal's recovery has already dropped data
      saved.markLostData();
    }
    if (saved.bypassesJournal()) {
      shared.data.setBypassesJournal(true);
    }
    FileHandle handle = new FileHandle(shared, shared.data.stream(readAheadBytesMax), saved);
    if (saved.hasWritten()) {
      shared.writers.add(handle);
    }
    if (saved.isWritable()) { // the record has neither fact, so both are assumed
      handle.allowMapping(ServedPages.UNKNOWN_VERSION);
      shared.mappedWrites.onDescriptorClosed();
    }
    if (saved.hasWritten() || saved.hasLostData()) {
      writtenBeforeRestart.add(saved.inode());
    }
    if (saved.hasLostData()) {
      losses.incrementAndGet();
    }
    handles.inherit(saved.handle(), handle);
  }

  private SharedFileState acquire(InodeId inode, int generation, boolean writable) {
    Map<InodeId, SharedFileState> files = stripes.of(inode);
    synchronized (files) {
      SharedFileState shared =
          files.computeIfAbsent(
              inode,
              id ->
                  new SharedFileState(
                      data.open(id), reads.track(id), namespace.meta().scheduler()::nanoTime));
      shared.handles++;
      kernelCache.lengths().add(inode);
      shared.generation = Math.max(shared.generation, generation);
      if (writable && shared.dirty == null) {
        DirtyFileRecord dirty =
            new DirtyFileRecord(
                state,
                inode,
                end -> {
                  shared.staleLength.onDataLost(end);
                  losses.incrementAndGet();
                });
        shared.dirty = dirty;
        shared.races.enable();
        shared.data.setDurabilityListener(dirty);
      }
      return shared;
    }
  }

  void onTruncated(InodeId inode) {
    Map<InodeId, SharedFileState> files = stripes.of(inode);
    synchronized (files) {
      SharedFileState file = files.get(inode);
      if (file != null) {
        DirtyFileRecord dirty = file.dirty;
        if (dirty != null) {
          dirty.onTruncated();
        }
        file.staleLength.onTruncated();
        file.unverified.clear();
      }
    }
  }

  /** Lets all handles of a file read its later versions, which the holder of a lock expects. */
  void onLocked(InodeId inode) {
    Map<InodeId, SharedFileState> files = stripes.of(inode);
    synchronized (files) {
      SharedFileState file = files.get(inode);
      if (file != null) {
        file.unverified.clear();
      }
    }
  }

  /** Returns a copy of the file's {@linkplain FileHandle#isUnverified unverified} handles. */
  List<FileHandle> unverifiedHandles(InodeId inode) {
    Map<InodeId, SharedFileState> files = stripes.of(inode);
    synchronized (files) {
      SharedFileState file = files.get(inode);
      return file == null ? List.of() : List.copyOf(file.unverified);
    }
  }

  /** See {@link Vfs#resume}. */
  void resume(StalePageListener pages) {
    writtenBeforeRestart.forEach(kernelCache::localWritesLost);
    writtenBeforeRestart.forEach(pages::onStale);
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
    return allFiles().stream().anyMatch(file -> file.dirty != null && file.dirty.isDirty());
  }

  private List<SharedFileState> allFiles() {
    List<SharedFileState> all = new ArrayList<>();
    for (Map<InodeId, SharedFileState> files : stripes) {
      synchronized (files) {
        all.addAll(files.values());
      }
    }
    return all;
  }

  /** Returns the files that programs have open and that have not been opened for writing. */
  Set<InodeId> openForReadingOnly() {
    return handles.values().stream()
        .filter(handle -> handle.saved != null && handle.file.dirty == null)
        .map(handle -> handle.data.inode())
        .collect(Collectors.toSet());
  }

  boolean isOpenForWriting(InodeId inode) {
    Map<InodeId, SharedFileState> files = stripes.of(inode);
    synchronized (files) {
      SharedFileState file = files.get(inode);
      return file != null && file.staleLength.hasWriter();
    }
  }

  /** Increases whenever an open file loses dirty data. Starts above 0 if one has lost some. */
  long losses() {
    return losses.get();
  }

  /** Returns the files with a handle that was open when dirty data was lost. */
  Set<InodeId> withLostData() {
    return handles.values().stream()
        .filter(handle -> handle.saved != null && handle.saved.hasLostData())
        .map(handle -> handle.data.inode())
        .collect(Collectors.toSet());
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
    if (saved != null) {
      shared.staleLength.onOpened(saved);
    }
    FileHandle added = new FileHandle(shared, file.stream(readAheadBytesMax), attributes, saved);
    if (opened.isVerified() && added.version == opened.attributes().dataVersion()) {
      shared.unverified.removeIf(earlier -> earlier.version == added.version);
    } else if (owner == HandleOwner.READER && shared.dirty == null && !file.isDirty()) {
      shared.unverified.add(added); // otherwise this mount's own commits change the version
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
              + " is a different file since the metadata was restored from a backup: open it again");
    }
    return found;
  }

  /**
   * Like {@link #get}, for a request that proves that the kernel has received the response to the
   * open.
   */
  FileHandle use(long handle) throws ErrorCodeException {
    FileHandle open = get(handle);
    if (!open.used.get() && open.used.compareAndSet(false, true)) {
      kernelCache.recordFirstUse(open.data.inode(), open.version);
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
    Map<InodeId, SharedFileState> files = stripes.of(inode);
    synchronized (files) {
      SharedFileState shared = files.get(inode);
      if (shared != null) {
        shared.sharesImportedData = true;
      }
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

  /** See {@link Vfs#setPageWriteBack}. */
  void setPageWriteBack(Consumer<InodeId> writeBack) {
    pageWriteBack = writeBack;
  }

  /** See {@link Vfs#setPageSync}. */
  void setPageSync(Consumer<InodeId> sync) {
    pageSync = sync;
    namespace.meta().mappedFiles().start(this::flushRecalled, mappableFiles());
  }

  boolean needsPageSync() {
    return pageSync != null;
  }

  /**
   * See {@link HandleOperations#registerIfMappable}. The registration lasts until the release of
   * the last mappable handle, because the kernel may write back through any of them.
   */
  void registerIfMappable(long handle) throws ErrorCodeException {
    if (!needsPageSync()) {
      return;
    }
    FileHandle open = get(handle);
    InodeId inode = open.data.inode();
    MappedFileClient mapped = namespace.meta().mappedFiles();
    if (open.file.mappable.contains(open)) {
      mapped.add(inode);
      mapped.update(inode);
    }
  }

  private void flushRecalled(InodeId inode) {
    syncPages(inode);
    FileIo file = find(inode);
    try {
      if (file != null) {
        file.flush();
      }
    } catch (IOException e) {
      log.warn("inode {}: cannot flush mapped pages for another mount: {}", inode, e.getMessage());
    }
  }

  /** Whether the kernel may have dirty pages of a file, which only a mapping causes. */
  boolean mayBeMapped(InodeId inode) {
    Map<InodeId, SharedFileState> files = stripes.of(inode);
    synchronized (files) {
      SharedFileState file = files.get(inode);
      return file != null && !file.mappable.isEmpty();
    }
  }

  /** Returns the files that {@link #mayBeMapped}. */
  List<InodeId> mappableFiles() {
    return allFiles().stream()
        .filter(file -> !file.mappable.isEmpty())
        .map(file -> file.data.inode())
        .toList();
  }

  /**
   * Blocks until the kernel has sent what was written through the mappings of a file. Not for a
   * request that holds the kernel's lock of the file.
   */
  void syncPages(InodeId inode) {
    if (mayBeMapped(inode)) {
      Objects.requireNonNullElse(pageSync, pageWriteBack).accept(inode);
    }
  }

  /** As {@link #syncPages}, for any request. Old kernels omit the pages that they have queued. */
  void writeBackPages(InodeId inode) {
    if (mayBeMapped(inode)) {
      pageWriteBack.accept(inode);
    }
  }

  /**
   * As {@link #flush}, before a file gets a new name. Also fails while a writer whose data was
   * dropped has the file open.
   */
  void publish(InodeId inode) throws IOException {
    SharedFileState shared;
    Map<InodeId, SharedFileState> files = stripes.of(inode);
    synchronized (files) {
      shared = files.get(inode);
    }
    List<FileHandle> writers = shared == null ? List.of() : List.copyOf(shared.writers);
    writeBackPages(inode);
    flush(inode);
    for (FileHandle writer : writers) {
      writer.throwIfDataDropped();
    }
  }

  /** See {@link io.curvefs.client.job.TreeServices#drainAll}. */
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
    for (Map<InodeId, SharedFileState> files : stripes) {
      synchronized (files) {
        if (!files.isEmpty()) {
          return true;
        }
      }
    }
    return data.backlog().staged().map(usage -> usage.blocks() > 0).orElse(false);
  }

  int dirtyCount() {
    return (int) allFiles().stream().filter(shared -> shared.data.isDirty()).count();
  }

  /**
   * Releases a handle, flushing first unless its close has just failed to flush. Data that is still
   * dirty after the last handle is released is dropped.
   */
  void release(long handle) throws IOException {
    FileHandle released = handles.remove(handle);
    if (released.saved != null) {
      released.file.staleLength.onReleased(released.saved);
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
      released.file.writers.remove(released);
      released.file.unverified.remove(released);
      boolean last = false;
      boolean isUnmapped = false;
      Map<InodeId, SharedFileState> files = stripes.of(inode);
      synchronized (files) {
        SharedFileState shared = files.get(inode);
        if (released.file.mappable.remove(released) && released.file.mappable.isEmpty()) {
          kernelCache.served().remove(inode);
          namespace.meta().mappedFiles().remove(inode);
          isUnmapped = true;
        }
        if (shared != null && --shared.handles == 0) {
          files.remove(inode);
          kernelCache.lengths().remove(inode);
          if (shared.dirty != null) {
            shared.dirty.close();
          }
          data.close(shared.data);
          last = true;
        }
      }
      namespace.close(inode);
      if (last) {
        released.progress().onLastClose();
      }
      if (isUnmapped) {
        namespace.meta().mappedFiles().update(inode);
      }
    }
  }

  int count() {
    return handles.size();
  }
}
