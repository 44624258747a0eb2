package io.curvefs.client.vfs;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.client.file.AppendPart;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.file.IoAction;
import io.curvefs.client.file.WriteKind;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.quota.QuotaEnforcer;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.RequestScope;
import io.curvefs.client.state.StateRecord;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.slice.ChunkLayout;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Writes, appends and flushes file data, subject to quotas and locks. Thread-safe. */
public final class WriteOperations {
  private static final Logger log = LoggerFactory.getLogger(WriteOperations.class);

  private final NamespaceClient namespace;
  private final MountState state;
  private final OpenFiles files;
  private final PendingDataGate pending;
  private final QuotaEnforcer quotas;
  private final FileLocks locks;

  WriteOperations(
      NamespaceClient namespace,
      MountState state,
      OpenFiles files,
      QuotaEnforcer quotas,
      FileLocks locks) {
    this.namespace = namespace;
    this.state = state;
    this.files = files;
    this.pending = files.pending();
    this.quotas = quotas;
    this.locks = locks;
  }

  /**
   * Writes data and returns the number of bytes written. On a full volume this is a short write, as
   * write(2) specifies; otherwise the file would contain data from a failed write.
   */
  public int write(long handle, long offset, ByteBuffer src) throws IOException {
    return write(handle, offset, src, WriteKind.PLAIN);
  }

  int write(long handle, long offset, ByteBuffer src, WriteKind kind) throws IOException {
    int wanted = src.remaining();
    try {
      writeFully(handle, offset, src, kind);
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOSPC || src.remaining() == wanted) {
        throw e;
      }
    }
    return wanted - src.remaining();
  }

  /**
   * Writes pages of a mapped file, and may flush them. Fails if only a part fits: the kernel treats
   * any byte count as success, so msync(2) would hide the loss.
   */
  public void writePages(long handle, long offset, ByteBuffer src, boolean isOnePage)
      throws IOException {
    omitPadding(handle, offset, src);
    if (!src.hasRemaining()) {
      return;
    }
    FileHandle open = toWrite(handle, offset + src.remaining());
    // The pages may be older than a lost session. SQLite maps its WAL index under a shared lock.
    locks.requireNoneLost(open.data.inode());
    locks.lmdb().beforeWrite(open.data, offset, src);
    IoAction store = () -> open.write(offset, src, WriteKind.MAPPED);
    open.cached
        .mappedWrites()
        .serve(
            offset,
            isOnePage,
            () -> files.pageCache.io().writeBack(open.cached, offset, src, store),
            () -> flushPages(open));
  }

  /** After another host's truncation the kernel's length can be stale, but zeros extend no file. */
  private void omitPadding(long handle, long offset, ByteBuffer pages) throws ErrorCodeException {
    Attributes cached = namespace.lastCached(files.get(handle).data.inode());
    if (cached == null || offset + pages.remaining() <= cached.length()) {
      return; // without a request, because the kernel would not send these pages again
    }
    long inFile;
    try {
      inFile = lastLength(handle) - offset;
    } catch (ErrorCodeException e) {
      return; // the pages are written whole
    }
    while (pages.remaining() > Math.max(0, inFile) && pages.get(pages.limit() - 1) == 0) {
      pages.limit(pages.limit() - 1);
    }
  }

  /** An error in the reply would fail the next msync(2), even if its own flush succeeded. */
  private static void flushPages(FileHandle open) {
    try {
      open.flush();
    } catch (IOException e) {
      log.warn("inode {}: cannot flush mapped pages: {}", open.data.inode(), e.getMessage());
    }
  }

  /** Writes all data, or fails if only part of it fits. */
  public void writeFully(long handle, long offset, ByteBuffer src) throws IOException {
    writeFully(handle, offset, src, WriteKind.PLAIN);
  }

  private void writeFully(long handle, long offset, ByteBuffer src, WriteKind kind)
      throws IOException {
    pending.awaitRequired(files.get(handle).data.inode()); // or its upload would overwrite this
    FileHandle open = toWrite(handle, offset + src.remaining());
    locks.lmdb().beforeWrite(open.data, offset, src);
    open.write(offset, src, kind);
  }

  private FileHandle toWrite(long handle, long end) throws IOException {
    FileHandle open = files.use(handle);
    open.throwIfDataDropped();
    if (end > ChunkLayout.FILE_BYTES_MAX) {
      throw new ErrorCodeException(ErrorCode.EFBIG);
    }
    namespace.locks().requireLocksHeld(open.data.inode());
    quotas.chargeGrowth(open.data, end);
    return open;
  }

  /**
   * Appends data that the commit places, and returns its provisional offset; see {@link
   * FileIo#append}. A resent request does not append its data again. On a full volume, a part may
   * remain in the buffer.
   */
  long append(long handle, ByteBuffer src, AppendPart part) throws IOException {
    FileHandle open = files.get(handle);
    open.data.setAppending(true);
    try {
      return appendOnce(handle, open, src, part);
    } finally {
      open.data.setAppending(false);
    }
  }

  @CanIgnoreReturnValue
  long append(long handle, ByteBuffer src) throws IOException {
    return append(handle, src, AppendPart.WHOLE);
  }

  private long appendOnce(long handle, FileHandle open, ByteBuffer src, AppendPart part)
      throws IOException {
    RequestScope request = state.currentRequest();
    List<StateRecord> notes = request.inherited(RecordKind.APPEND_OFFSET);
    if (!notes.isEmpty()) {
      StateRecord note = notes.get(0);
      open.throwIfDataDropped();
      if (note.get(1) == 0) { // release 0.9 may note the offset before the write
        writeFully(handle, note.get(0), src);
      }
      src.position(src.limit() - (int) note.get(2));
      return note.get(0);
    }
    Attributes known =
        open.data.withUncommitted(() -> namespace.attributesOrLast(open.data.inode()));
    long at = pending.hasOnlyAppends(known) ? pending.show(known).length() : endOf(open.data);
    long end = at + src.remaining();
    try {
      toWrite(handle, end).write(end, () -> open.data.append(at, src, part, open.failuresAtOpen));
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOSPC || src.remaining() == end - at) {
        throw e;
      }
    }
    request.note(RecordKind.APPEND_OFFSET, at, 1, src.remaining());
    return at;
  }

  /** Returns the length with this mount's writes, however old the rest is. */
  long lastLength(long handle) throws ErrorCodeException {
    FileIo file = files.get(handle).data;
    return file.withUncommitted(() -> namespace.lastKnown(file.inode())).length();
  }

  private long endOf(FileIo file) throws ErrorCodeException {
    Attributes known = file.withUncommitted(() -> namespace.attributesOrLast(file.inode()));
    return pending.awaitAll(known)
        ? pending.show(file.withUncommitted(() -> namespace.lastKnown(file.inode()))).length()
        : known.length();
  }

  /**
   * Implements fsync(2). Data written under a lock is also committed, so that it cannot land after
   * later writes of other hosts. Fails if the file has lost data, unless the caller is one of the
   * remaining writers of a log.
   */
  public void flush(long handle) throws IOException {
    FileHandle open = files.use(handle);
    open.cached.mappedWrites().onSynced();
    open.data.onWritesReturned(); // the kernel runs no write during an fsync of the file
    open.flush();
    if (locks.areHeldOn(open.data.inode())) {
      open.data.drain();
    }
    pending.requireNotLost(open.data.inode(), open.isWritable());
    files.remoteChanges.awaitReaders(open.data.inode());
    files.remoteChanges.afterSync(open.data.inode());
  }

  /** Performs the flush that close(2) waits for. */
  public void flushOnClose(long handle) throws IOException {
    FileHandle open = files.use(handle);
    open.flushOnClose();
    if (!open.isReadOnly()) {
      files.remoteChanges.awaitReaders(open.data.inode());
    }
  }
}
