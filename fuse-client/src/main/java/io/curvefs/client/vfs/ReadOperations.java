package io.curvefs.client.vfs;

import io.curvefs.cache.CachedPlainFile;
import io.curvefs.cache.page.PagedBytesRange;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.file.prefetch.SiblingReadAhead;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/**
 * Reads file data, up to the length that this mount last saw or has written itself. Thread-safe.
 */
public final class ReadOperations {
  /** For shorter reads, a copy is cheaper than a second cache lookup. */
  private static final int BORROWED_BYTES_MIN = 128 << 10;

  private final NamespaceClient namespace;
  private final OpenFiles files;
  private final ImplicitlyOpenedFiles unopened;
  private final SiblingReadAhead siblings;
  private final KernelCacheTracker kernelCache;
  private final VfsOptions options;

  ReadOperations(
      NamespaceClient namespace,
      OpenFiles files,
      ImplicitlyOpenedFiles unopened,
      SiblingReadAhead siblings,
      KernelCacheTracker kernelCache,
      VfsOptions options) {
    this.namespace = namespace;
    this.files = files;
    this.unopened = unopened;
    this.siblings = siblings;
    this.kernelCache = kernelCache;
    this.options = options;
  }

  /**
   * Reads from an open file.
   *
   * @return the number of bytes read into dst; a short read occurs only at the end of the file
   */
  public int read(long handle, long offset, ByteBuffer dst) throws IOException {
    OpenFiles.FileHandle open = files.use(handle);
    if (options.readAheadBytesMax() > 0 && open.markFirstRead()) {
      siblings.onRead(open.data.inode(), open.data::isCold);
    }
    int start = dst.position();
    int count = open.data.read(open.stream, offset, dst, lastKnown(open));
    // The read may have met a truncate or a loss, and taken the missing data for a hole.
    count = (int) Math.min(count, Math.max(0, lastKnown(open).length() - offset));
    dst.position(start + count);
    return count;
  }

  private Attributes lastKnown(OpenFiles.FileHandle open) throws ErrorCodeException {
    return open.data.withUncommitted(() -> namespace.lastKnown(open.data.inode()));
  }

  /**
   * Like {@link #read}, for the kernel's page cache.
   *
   * @throws ErrorCodeException EIO if the kernel might return zeros in place of lost appends; see
   *     {@link StaleLengthGuard}
   */
  public void readPages(long handle, long offset, ByteBuffer dst) throws IOException {
    OpenFiles.FileHandle open = files.get(handle);
    long end = offset + read(handle, offset, dst);
    if (dst.hasRemaining() && open.staleLength().wouldPad(end)) {
      throw FileIo.dataDropped(open.data.inode());
    }
  }

  /** Whether {@link #readPages} would fail at the end of the file. */
  public boolean hasStaleLength(long handle) throws ErrorCodeException {
    OpenFiles.FileHandle open = files.get(handle);
    return open.staleLength().isActive() && open.staleLength().wouldPad(lastKnown(open).length());
  }

  public ReadWriteRaceDetector races(long handle) throws ErrorCodeException {
    return files.get(handle).races();
  }

  /**
   * Like {@link #read}, but without a copy, for a handle that is reading a large file.
   *
   * @return null unless the whole range is cached in memory; the caller then reads it
   */
  public @Nullable PagedBytesRange borrow(long handle, long offset, int length) throws IOException {
    OpenFiles.FileHandle open = files.use(handle);
    if (offset == 0 || length < BORROWED_BYTES_MIN) {
      return null;
    }
    return open.data.borrow(open.stream, offset, length, namespace.lastKnown(open.data.inode()));
  }

  /**
   * Returns a local file with exactly the content of a file that is open for reading, for
   * passthrough reads, or null if there is none. The local file may be removed at any time, but
   * data read from it remains valid.
   */
  public @Nullable CachedPlainFile localCopy(long handle) {
    try {
      FileIo file = files.get(handle).data;
      return file.localCopy(namespace.lastKnown(file.inode()));
    } catch (ErrorCodeException e) {
      return null; // subsequent reads report the error
    }
  }

  /**
   * Reads from a file that the kernel has not opened; see {@link Vfs#setStalePageListener}. Removal
   * by another mount is detected only if it precedes the first read.
   *
   * @return the number of bytes read, as for {@link #read}
   */
  public int readUnopened(InodeId inode, long offset, ByteBuffer dst) throws IOException {
    int room = dst.remaining();
    boolean reachedEnd = true;
    ImplicitlyOpenedFiles.ImplicitHandle use = unopened.begin(inode);
    try {
      kernelCache.recordUnopenedRead(namespace.lastKnown(inode));
      int count = read(use.handle(), offset, dst);
      reachedEnd = count < room || offset + count >= namespace.lastKnown(inode).length();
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
