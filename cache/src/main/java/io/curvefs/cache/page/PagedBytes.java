package io.curvefs.cache.page;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.runtime.io.ChecksummedBuffers;
import io.curvefs.runtime.io.UnitChecksums;
import io.curvefs.runtime.metrics.ServiceTier;
import io.curvefs.runtime.metrics.TierTrace;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;

/**
 * Immutable, reference-counted data stored in pages. Created with one reference; releasing the last
 * one returns the pages to the pool. Thread-safe. Reading requires a reference, and throws {@link
 * IllegalStateException} after the pages have been freed.
 */
public final class PagedBytes {
  /** Writes the content once, before it is published. */
  @FunctionalInterface
  public interface PageFiller {
    /**
     * Fills each buffer from its position to its limit and advances its position to the limit.
     *
     * @throws IOException if the data cannot be read; the pages are then released
     */
    void fill(List<ByteBuffer> into) throws IOException;
  }

  /** All content starts at a multiple of this, as O_DIRECT requires. */
  private static final int ALIGNMENT = 4096;

  private final PagePool pool;
  private final BufferPage[] pages;

  /** One per page, the last one limited to its data. Accessed only by absolute index. */
  private final ByteBuffer[] contents;

  private final int length;
  private final AtomicInteger references = new AtomicInteger(1);

  /** From the download or upload of the content, if any. Set before it is published. */
  private @Nullable UnitChecksums checksums;

  /** The tier that loaded the content. Set before it is published. */
  private ServiceTier origin = ServiceTier.MEMORY;

  /** How many of the loaded bytes readers have not consumed yet. */
  private final AtomicInteger unreadBytes;

  /** The content in whose page this one lies, and to which it holds a reference; usually null. */
  private final @Nullable PagedBytes pageOwner;

  /** The offset in the first page from which no content uses it. */
  private final AtomicInteger unusedFrom;

  private PagedBytes(PagePool pool, BufferPage[] pages, int length) {
    this.pool = pool;
    this.pages = pages;
    this.length = length;
    this.unreadBytes = new AtomicInteger();
    this.pageOwner = null;
    this.unusedFrom = new AtomicInteger(aligned(length));
    this.contents = new ByteBuffer[pages.length];
    for (int i = 0; i < pages.length; i++) {
      int held = Math.min(PagePool.PAGE_BYTES, length - i * PagePool.PAGE_BYTES);
      contents[i] = pages[i].buffer().limit(held);
    }
  }

  private PagedBytes(PagedBytes original, PagedBytes pageOwner, int offset) {
    this.pool = pageOwner.pool;
    this.pages = pageOwner.pages;
    this.length = original.length;
    this.checksums = original.checksums;
    this.origin = original.origin;
    this.unreadBytes = original.unreadBytes;
    this.pageOwner = pageOwner;
    this.unusedFrom = new AtomicInteger(PagePool.PAGE_BYTES);
    this.contents = new ByteBuffer[] {pages[0].buffer().slice(offset, length)};
    original.copyTo(0, contents[0].duplicate(), length);
  }

  private static int aligned(int bytes) {
    return (bytes + ALIGNMENT - 1) / ALIGNMENT * ALIGNMENT;
  }

  /**
   * Copies other content into the unused rest of this content's page. The copy has one reference,
   * and keeps the page allocated until it is released. The caller needs no reference to this.
   *
   * @return null if the other content does not fit, or if this one has been freed
   */
  public @Nullable PagedBytes packCopyOf(PagedBytes other) {
    int bytes = aligned(other.length);
    int offsetMax = PagePool.PAGE_BYTES - bytes;
    int offset = unusedFrom.getAndUpdate(from -> from > offsetMax ? from : from + bytes);
    return offset <= offsetMax && tryRetain() ? new PagedBytes(other, this, offset) : null;
  }

  /**
   * Allocates and fills new content of {@code length} bytes.
   *
   * @param length 1 or more
   * @param waitMax how long to wait for pages
   * @throws IOException if the filler fails or leaves a buffer unfilled
   * @throws PagesExhaustedException if the pages did not become free in time
   */
  public static PagedBytes fill(PagePool pool, int length, Duration waitMax, PageFiller filler)
      throws IOException {
    if (length < 1) {
      throw new IllegalArgumentException("no content of " + length + " bytes");
    }
    BufferPage[] pages = pool.acquire(PagePool.pagesFor(length), waitMax);
    try {
      PagedBytes content = new PagedBytes(pool, pages, length);
      List<ByteBuffer> into = new ArrayList<>(pages.length);
      for (ByteBuffer part : content.contents) {
        into.add(part.duplicate());
      }
      ChecksummedBuffers filled = ChecksummedBuffers.copyOf(into);
      filler.fill(filled);
      content.checksums = filled.knownChecksums();
      for (ByteBuffer part : into) {
        if (part.hasRemaining()) {
          throw new IOException("only part of " + length + " bytes was read");
        }
      }
      return content;
    } catch (Throwable e) {
      pool.release(pages);
      throw e;
    }
  }

  /**
   * Wraps pages that are already filled, and takes ownership of them.
   *
   * @param pages pages of one pool, all full except the last, exactly as many as {@code length}
   *     needs
   */
  public static PagedBytes adopt(List<BufferPage> pages, int length) {
    if (length < 1 || pages.size() != PagePool.pagesFor(length)) {
      throw new IllegalArgumentException(length + " bytes in " + pages.size() + " pages");
    }
    PagePool pool = pages.get(0).pool;
    return new PagedBytes(pool, pages.toArray(BufferPage[]::new), length);
  }

  /** Like {@link #adopt(List, int)}, for content whose checksums may be known. */
  public static PagedBytes adopt(
      List<BufferPage> pages, int length, @Nullable UnitChecksums checksums) {
    PagedBytes content = adopt(pages, length);
    content.checksums = checksums;
    return content;
  }

  /** Records the tier that has loaded the content. Call this before publishing it. */
  public void setOrigin(ServiceTier tier) {
    origin = tier;
    unreadBytes.set(length);
  }

  /**
   * Charges a read to the tier that loaded the content, until its length has been read, and to
   * memory afterwards. Otherwise all prefetched data would appear to come from memory.
   *
   * @param waited whether the reader waited for the load, which is always charged to that tier
   */
  public void traceRead(int bytes, boolean waited) {
    boolean isUnread = unreadBytes.get() > 0 && unreadBytes.getAndAdd(-bytes) > 0;
    TierTrace.current().served(waited || isUnread ? origin : ServiceTier.MEMORY, bytes);
  }

  /** Bytes of content, 1 or more. */
  public int length() {
    return length;
  }

  /** Returns the size of the pages that the content keeps allocated, even if it shares one. */
  public int heldBytes() {
    return pages.length * PagePool.PAGE_BYTES;
  }

  /** Returns new read-only views of the content, in order. They must not be used after release. */
  public List<ByteBuffer> buffers() {
    return new ChecksummedBuffers(buffers(0, length), checksums);
  }

  /** Returns new read-only views of a range, each starting at position 0. */
  List<ByteBuffer> buffers(int offset, int count) {
    Objects.checkFromIndexSize(offset, count, length);
    checkHeld();
    List<ByteBuffer> parts = new ArrayList<>(PagePool.pagesFor(count) + 1);
    for (int from = offset; from < offset + count; ) {
      int start = from % PagePool.PAGE_BYTES;
      int some = Math.min(PagePool.PAGE_BYTES - start, offset + count - from);
      parts.add(contents[from / PagePool.PAGE_BYTES].slice(start, some).asReadOnlyBuffer());
      from += some;
    }
    return parts;
  }

  /**
   * Copies {@code length} bytes from {@code offset} to {@code dst}, whose position advances by as
   * much.
   *
   * @throws IndexOutOfBoundsException if the content or {@code dst} has fewer bytes
   */
  public void copyTo(int offset, ByteBuffer dst, int length) {
    Objects.checkFromIndexSize(offset, length, this.length);
    Objects.checkFromIndexSize(0, length, dst.remaining());
    checkHeld();
    int from = offset;
    int end = offset + length;
    while (from < end) {
      int start = from % PagePool.PAGE_BYTES;
      int count = Math.min(PagePool.PAGE_BYTES - start, end - from);
      dst.put(dst.position(), contents[from / PagePool.PAGE_BYTES], start, count);
      dst.position(dst.position() + count);
      from += count;
    }
  }

  /**
   * Adds a reference. The caller must already hold one.
   *
   * @return this
   * @throws IllegalStateException if the content has been freed
   */
  @CanIgnoreReturnValue
  public PagedBytes retain() {
    if (!tryRetain()) {
      throw new IllegalStateException("content used after its release");
    }
    return this;
  }

  /** Adds a reference unless the content has been freed. For callers that hold no reference. */
  public boolean tryRetain() {
    return references.getAndUpdate(held -> held > 0 ? held + 1 : held) > 0;
  }

  /**
   * Releases one reference.
   *
   * @return whether the pages are now free
   * @throws IllegalStateException if no reference was left
   */
  @CanIgnoreReturnValue
  public boolean release() {
    int left = references.decrementAndGet();
    if (left < 0) {
      throw new IllegalStateException("content released too often");
    }
    if (left > 0) {
      return false;
    }
    if (pageOwner != null) {
      return pageOwner.release();
    }
    pool.release(pages);
    return true;
  }

  private void checkHeld() {
    if (references.get() <= 0) {
      throw new IllegalStateException("content used after its release");
    }
  }
}
