package io.curvefs.client.vfs;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.cache.CachedPlainFile;
import io.curvefs.cache.page.PagedBytesRange;
import io.curvefs.client.file.PendingContent;
import io.curvefs.client.file.prefetch.SiblingReadAhead;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.pagecache.StaleReadGuard;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Reads file data, up to the length that this mount last saw or has written itself. Thread-safe.
 */
public final class ReadOperations {
  /** For shorter reads, a copy is cheaper than a second cache lookup. */
  static final int BORROWED_BYTES_MIN = 128 << 10;

  private final NamespaceClient namespace;
  private final OpenFiles files;
  private final PendingDataGate pending;
  private final ImplicitlyOpenedFiles unopened;
  private final SiblingReadAhead siblings;
  private final StaleReadGuard staleReads;
  private final VfsOptions options;

  ReadOperations(
      NamespaceClient namespace,
      OpenFiles files,
      ImplicitlyOpenedFiles unopened,
      SiblingReadAhead siblings,
      StaleReadGuard staleReads,
      VfsOptions options) {
    this.namespace = namespace;
    this.files = files;
    this.pending = files.pending();
    this.unopened = unopened;
    this.siblings = siblings;
    this.staleReads = staleReads;
    this.options = options;
  }

  /**
   * Reads from an open file.
   *
   * @return the number of bytes read into dst; a short read occurs only at the end of the file
   * @throws ErrorCodeException ESTALE; see {@link StaleReadGuard}
   */
  public int read(long handle, long offset, ByteBuffer dst) throws IOException {
    return read(handle, offset, dst, false);
  }

  private int read(long handle, long offset, ByteBuffer dst, boolean isForPageCache)
      throws IOException {
    FileHandle open = files.use(handle);
    if (options.readAheadBytesMax() > 0 && open.markFirstRead()) {
      siblings.onRead(open.data.inode(), open.data::isCold);
    }
    int start = dst.position();
    Attributes before = lastKnown(open);
    if (pending.isPending(before)) {
      if (readCachedOrAwait(open, offset, dst, before)) {
        open.progress().onRead(offset, dst.position() - start, before.lengthWithPending());
        return dst.position() - start;
      }
      before = lastKnown(open);
    }
    int count;
    try {
      count =
          isForPageCache
              ? open.data.readPages(open.stream, offset, dst, before)
              : open.data.read(open.stream, offset, dst, before);
    } catch (ErrorCodeException e) {
      throw staleReads.onReadFailed(open.data.inode(), e);
    }
    // The read may have met a truncate or a loss, and taken the missing data for a hole.
    count = (int) Math.min(count, Math.max(0, lastKnown(open).length() - offset));
    dst.position(start + count);
    open.progress().onRead(offset, count, before.length());
    return count;
  }

  /** Returns true after a read from the shared cache, and false after a wait for the upload. */
  private boolean readCachedOrAwait(FileHandle open, long offset, ByteBuffer dst, Attributes known)
      throws ErrorCodeException {
    if (!open.isReadOnly()) {
      awaitUploads(known);
      return false;
    }
    Predicate<PendingContent> read =
        content -> open.data.tryReadPending(open.stream, offset, dst, content);
    PendingContent content = open.pendingContent();
    if (content != null && read.test(content)) {
      return true;
    }
    try {
      content = pending.awaitRequired(known, false, read);
    } catch (ErrorCodeException e) {
      throw staleReads.onReadFailed(known.id(), e);
    }
    open.setPendingContent(content);
    return content != null;
  }

  @CanIgnoreReturnValue
  private boolean awaitUploads(Attributes known) throws ErrorCodeException {
    try {
      return pending.awaitRequired(known);
    } catch (ErrorCodeException e) {
      throw staleReads.onReadFailed(known.id(), e);
    }
  }

  /** Fails if the handle must not read that version. A read may learn of one, so call it after. */
  Attributes lastKnown(FileHandle open) throws ErrorCodeException {
    Attributes known = open.data.withUncommitted(() -> lastCommitted(open.data.inode()));
    staleReads.check(open.cached, known);
    return known;
  }

  private Attributes lastCommitted(InodeId inode) throws ErrorCodeException {
    try {
      return namespace.lastKnown(inode);
    } catch (ErrorCodeException e) {
      throw staleReads.onReadFailed(inode, e);
    }
  }

  /**
   * Like {@link #read}, for the kernel's page cache.
   *
   * @throws ErrorCodeException EIO if the kernel might return zeros in place of lost appends;
   *     EINTR, which followers retry, if it would in place of truncated data
   */
  public void readPages(long handle, long offset, ByteBuffer dst) throws IOException {
    FileHandle open = files.get(handle);
    int count = read(handle, offset, dst, true);
    if (dst.hasRemaining()) {
      files.pageCache.io().onShortRead(open.cached, offset + count);
    }
  }

  /** Whether {@link #readPages} would fail at the end of the file. */
  public boolean hasStaleLength(long handle) throws ErrorCodeException {
    FileHandle open = files.get(handle);
    return open.cached.hasStaleLength(() -> lastKnown(open));
  }

  /**
   * Like {@link #read}, but without a copy, for a handle that is reading a large file.
   *
   * @return null unless the whole range is cached in memory; the caller then reads it
   */
  public @Nullable PagedBytesRange borrow(long handle, long offset, int length) throws IOException {
    FileHandle open = files.use(handle);
    if (offset == 0 || length < BORROWED_BYTES_MIN) {
      return null;
    }
    if (open.data.served().isTracked()) {
      return null; // a read has to record the data
    }
    InodeId inode = open.data.inode();
    PagedBytesRange range;
    try {
      Attributes known = namespace.lastKnown(inode);
      range =
          pending.isPending(known) ? null : open.data.borrow(open.stream, offset, length, known);
      if (range != null) {
        open.progress().onRead(offset, length, known.length());
      }
    } catch (ErrorCodeException e) {
      throw staleReads.onReadFailed(inode, e);
    }
    if (range != null
        && open.cached.isOutdatedBy(null)
        && open.cached.isOutdatedBy(namespace.lastCached(inode))) {
      range.close();
      return null;
    }
    return range;
  }

  /**
   * Returns a local file with exactly the content of a file that is open for reading, for
   * passthrough reads, or null if there is none or this mount could write to the file. The local
   * file may be removed at any time, but data read from it remains valid.
   */
  public @Nullable CachedPlainFile localCopy(long handle) {
    try {
      FileHandle open = files.get(handle);
      Attributes known = lastKnown(open);
      if (!options.readOnly() && !known.isInSnapshot()) {
        return null; // a writer could not open the file while the kernel reads the copy
      }
      CachedPlainFile copy = pending.isPending(known) ? null : open.data.localCopy(known);
      return open.cached.isAt(lastKnown(open)) ? copy : null;
    } catch (ErrorCodeException e) {
      return null; // subsequent reads report the error
    }
  }

  /**
   * Reads from a file that the kernel has not opened. Removal by another mount is detected only if
   * it precedes the first read.
   *
   * @return the number of bytes read, as for {@link #read}
   */
  public int readUnopened(InodeId inode, long offset, ByteBuffer dst) throws IOException {
    int room = dst.remaining();
    boolean reachedEnd = true;
    ImplicitlyOpenedFiles.ImplicitHandle use = unopened.begin(inode);
    try {
      Attributes before = lastCommitted(inode);
      if (awaitUploads(before)) {
        before = lastCommitted(inode);
      }
      staleReads.checkUnopened(before);
      files.pageCache.versions().recordUnopenedRead(before);
      int count = read(use.handle(), offset, dst);
      Attributes after = lastCommitted(inode);
      staleReads.checkUnopened(after);
      reachedEnd = count < room || offset + count >= after.length();
      return count;
    } finally {
      unopened.end(use, reachedEnd);
    }
  }

  /** Closes the files that {@link #readUnopened} has left open. */
  public void closeUnopened() throws IOException {
    unopened.closeIdle();
  }
}
