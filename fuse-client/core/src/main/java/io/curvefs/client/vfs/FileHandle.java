package io.curvefs.client.vfs;

import io.curvefs.client.file.FileIo;
import io.curvefs.client.file.IoAction;
import io.curvefs.client.file.PendingContent;
import io.curvefs.client.file.ReadPatternTracker;
import io.curvefs.client.file.WriteKind;
import io.curvefs.client.pagecache.CachedHandle;
import io.curvefs.client.state.FileHandleRecord;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.runtime.metrics.ServiceTier;
import io.curvefs.runtime.metrics.TierTrace;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/** The state of one open(2) call. */
final class FileHandle {
  final FileIo data;
  final ReadPatternTracker stream;
  final CachedHandle cached;
  private final BooleanSupplier refusesWrites;

  final SharedFileState file;
  final int generation;

  /** Null for an internal handle. */
  final @Nullable FileHandleRecord saved;

  /** Whether an earlier worker dropped dirty data of the file, or died with some. */
  private final boolean inheritsLoss;

  private final AtomicBoolean read = new AtomicBoolean();

  /** The file's {@link FileIo#failures} at the open. */
  final long failuresAtOpen;

  /** The last close(2) has failed, so its caller knows that the data is not durable. */
  volatile boolean closeFailed;

  /** Its open drops the pages without a base, but no request has proved that yet. */
  volatile boolean dropsUnknownPages;

  /** Whether the file's {@code FileWatch} counts this handle as a reader. */
  volatile boolean isWatchedReader;

  /** Whether it is counted in the file's {@code Updaters}. */
  volatile boolean isUpdater;

  /** Whether it keeps the access time current. O_NOATIME does not survive a restart. */
  volatile boolean countsAsRead;

  FileHandle(
      SharedFileState file,
      CachedHandle cached,
      boolean isInherited,
      int generation,
      @Nullable FileHandleRecord saved,
      long readAheadBytesMax,
      BooleanSupplier refusesWrites) {
    this.file = file;
    this.data = file.data;
    this.stream = data.stream(readAheadBytesMax);
    this.generation = generation;
    this.saved = saved;
    this.cached = cached;
    this.refusesWrites = refusesWrites;
    this.isWatchedReader = isInherited && saved != null && saved.mayRead();
    this.isUpdater = isInherited && saved != null && saved.isUpdater();
    this.countsAsRead = isInherited && saved != null && saved.mayRead();
    this.failuresAtOpen = isInherited ? 0 : data.failures();
    this.inheritsLoss = isInherited && saved != null && saved.hasLostData();
    if (saved != null && saved.hasWritten()) {
      file.writers.add(this);
    }
    if (saved != null && saved.isWritable()) {
      file.programs.add(saved);
      data.setWriters(file.programs);
    }
  }

  OpenWriters programs() {
    return file.programs;
  }

  /** Whether a program has opened the handle for writing. */
  boolean isWritable() {
    return saved != null && saved.isWritable();
  }

  /** Whether a program has opened the handle, only for reading. */
  boolean isReadOnly() {
    return saved != null && !saved.isWritable();
  }

  @Nullable PendingContent pendingContent() {
    return file.pendingContent;
  }

  void setPendingContent(@Nullable PendingContent content) {
    file.pendingContent = content;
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

  ReadProgressTracker.FileProgress progress() {
    return file.progress;
  }

  /** Blocks until all written data is durable. */
  void flush() throws IOException {
    throwIfDataDropped();
    data.flush();
    throwIfDataDropped();
  }

  void write(long offset, ByteBuffer src) throws IOException {
    write(offset, src, WriteKind.PLAIN);
  }

  void write(long offset, ByteBuffer src, WriteKind kind) throws IOException {
    write(offset + src.remaining(), () -> data.write(offset, src, kind, failuresAtOpen));
  }

  void write(long end, IoAction write) throws IOException {
    if (refusesWrites.getAsBoolean()) {
      throw new ErrorCodeException(ErrorCode.EROFS, "the mount is shutting down");
    }
    if (!file.writers.contains(this)) {
      if (saved != null) {
        saved.markWritten();
      }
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
    if (refusesWrites.getAsBoolean()) {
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
    if (isReadOnly()) {
      return; // a reader neither waits for the data of writers nor gets their errors
    }
    TierTrace.current().served(ServiceTier.WRITES, 0);
    cached.mappedWrites().onDescriptorClosed();
    try {
      flush();
      closeFailed = false;
    } catch (IOException e) {
      closeFailed = true;
      throw e;
    }
  }
}
