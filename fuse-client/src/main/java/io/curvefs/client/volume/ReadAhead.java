package io.curvefs.client.volume;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.page.Page;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.readahead.FileRange;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Caches committed data prefetched for sequential readers, for all files of a mount, in segments of
 * the maximum transfer size. A segment is evicted once it has been read, when its file changes,
 * when it stays unused, or under memory pressure. Thread-safe.
 */
final class ReadAhead implements AutoCloseable {
  private static final int PIECE_BYTES = Staging.BYTES_MAX;
  private static final int PIECE_PAGES = PIECE_BYTES / PagePool.PAGE_BYTES;

  /** Read-ahead may use one part in this many of the pool's memory. */
  private static final int SHARE = 4;

  private final PagePool pool;
  private final Executor threads;
  private final LongSupplier nanoTime;
  private final int piecesMax;
  private final PagePool.Reclaimer reclaimer = this::reclaim;

  /** Least recently used first. */
  @GuardedBy("this")
  private final Map<Key, Piece> pieces = new LinkedHashMap<>(16, 0.75f, true);

  /**
   * A file's data between two changes made by this mount.
   *
   * @param reader the file's reader
   * @param stamp the number of changes made by this mount
   */
  record Source(VolumeReader reader, long stamp) {}

  private record Key(VolumeReader reader, long number) {}

  private final class Piece implements VolumeReader.Target {
    final Source source;
    final int bytes;
    final List<Page> pages;

    /** The file version that the data belongs to; negative if the fetch failed. */
    final CompletableFuture<Long> version = new CompletableFuture<>();

    // The remaining fields are guarded by the enclosing instance's monitor.

    int users = 1;
    boolean dropped;
    int served;
    long usedAt = nanoTime.getAsLong();

    Piece(Source source, int bytes, List<Page> pages) {
      this.source = source;
      this.bytes = bytes;
      this.pages = pages;
    }

    @Override
    public void put(int at, ByteBuffer from) {
      int begin = from.position();
      for (int done = 0; done < from.remaining(); ) {
        int within = (at + done) % PagePool.PAGE_BYTES;
        int count = Math.min(PagePool.PAGE_BYTES - within, from.remaining() - done);
        page(at + done).put(within, from, begin + done, count);
        done += count;
      }
    }

    @Override
    public void zeros(int at, int count) {
      for (int i = at; i < at + count; i++) {
        page(i).put(i % PagePool.PAGE_BYTES, (byte) 0);
      }
    }

    void get(int at, ByteBuffer dst, int length) {
      for (int done = 0; done < length; ) {
        int within = (at + done) % PagePool.PAGE_BYTES;
        int count = Math.min(PagePool.PAGE_BYTES - within, length - done);
        dst.put(page(at + done).limit(within + count).position(within));
        done += count;
      }
    }

    private ByteBuffer page(int at) {
      return pages.get(at / PagePool.PAGE_BYTES).buffer();
    }
  }

  /**
   * Creates the cache.
   *
   * @param pool the page pool, of which a quarter may be used
   * @param threads the executor for fetches
   */
  ReadAhead(PagePool pool, Executor threads, LongSupplier nanoTime) {
    this.pool = pool;
    this.threads = threads;
    this.nanoTime = nanoTime;
    this.piecesMax = pool.capacity() / PIECE_PAGES / SHARE;
    pool.onShortage(reclaimer);
  }

  /** Starts fetching the uncached parts of a range, as far as free memory allows. */
  void fetch(Source source, FileRange range, long fileLength) {
    long end = Math.min(fileLength, range.offset() + range.length());
    for (long at = range.offset() / PIECE_BYTES * PIECE_BYTES; at < end; at += PIECE_BYTES) {
      Piece piece = begin(source, at, (int) Math.min(PIECE_BYTES, fileLength - at));
      if (piece != null) {
        long offset = at;
        threads.execute(() -> load(piece, offset));
      }
    }
  }

  private synchronized @Nullable Piece begin(Source source, long offset, int bytes) {
    Key key = new Key(source.reader, offset / PIECE_BYTES);
    Piece known = pieces.get(key);
    if (known != null && known.source.stamp == source.stamp) {
      return null;
    }
    drop(key);
    while (pieces.size() >= piecesMax) {
      if (pieces.isEmpty() || !dropOldest()) {
        return null;
      }
    }
    List<Page> pages = new ArrayList<>(PIECE_PAGES);
    for (int i = 0; i < PagePool.pagesFor(bytes); i++) {
      Page page = pool.tryAcquire();
      if (page == null) {
        pages.forEach(pool::release);
        return null;
      }
      pages.add(page);
    }
    Piece piece = new Piece(source, bytes, pages);
    pieces.put(key, piece);
    return piece;
  }

  private void load(Piece piece, long offset) {
    long version = -1;
    try {
      version = piece.source.reader.readCommitted(offset, piece.bytes, piece).dataVersion();
    } catch (IOException | RuntimeException e) {
      // A later read of this range reports the error.
    } finally {
      piece.version.complete(version);
      release(piece);
    }
  }

  /**
   * Reads prefetched data from the start of a range.
   *
   * @param version the minimum file version of the data
   * @return the number of bytes put into dst; 0 if nothing was prefetched at this offset
   */
  int read(Source source, long version, long offset, ByteBuffer dst, int length) {
    int done = 0;
    while (done < length) {
      int count = readPiece(source, version, offset + done, dst, length - done);
      if (count == 0) {
        break;
      }
      done += count;
    }
    return done;
  }

  private int readPiece(Source source, long version, long offset, ByteBuffer dst, int wanted) {
    Key key = new Key(source.reader, offset / PIECE_BYTES);
    int at = (int) (offset % PIECE_BYTES);
    Piece piece;
    synchronized (this) {
      piece = pieces.get(key);
      if (piece == null || at >= piece.bytes) {
        return 0;
      }
      if (piece.source.stamp != source.stamp) {
        drop(key);
        return 0;
      }
      piece.users++;
    }
    try {
      if (piece.version.join() < version) {
        synchronized (this) {
          drop(key, piece);
        }
        return 0;
      }
      int count = Math.min(wanted, piece.bytes - at);
      piece.get(at, dst, count);
      synchronized (this) {
        piece.served += count;
        piece.usedAt = nanoTime.getAsLong();
        if (piece.served >= piece.bytes) {
          drop(key, piece);
        }
      }
      return count;
    } finally {
      release(piece);
    }
  }

  private synchronized void release(Piece piece) {
    piece.users--;
    freeIfUnused(piece);
  }

  @GuardedBy("this")
  private void freeIfUnused(Piece piece) {
    if (piece.dropped && piece.users == 0) {
      piece.pages.forEach(pool::release);
    }
  }

  @GuardedBy("this")
  private void drop(Key key) {
    Piece piece = pieces.remove(key);
    if (piece != null) {
      piece.dropped = true;
      freeIfUnused(piece);
    }
  }

  @GuardedBy("this")
  private void drop(Key key, Piece piece) {
    if (pieces.get(key) == piece) {
      drop(key);
    }
  }

  @GuardedBy("this")
  private boolean dropOldest() {
    for (Map.Entry<Key, Piece> entry : pieces.entrySet()) {
      if (entry.getValue().users == 0) {
        drop(entry.getKey());
        return true;
      }
    }
    return false;
  }

  /** Evicts all segments of one file. */
  synchronized void drop(VolumeReader reader) {
    dropIf(piece -> piece.source.reader == reader);
  }

  /** Evicts segments that have been unused for the given time. */
  synchronized void dropUnusedFor(long nanos) {
    long now = nanoTime.getAsLong();
    dropIf(piece -> now - piece.usedAt > nanos);
  }

  @GuardedBy("this")
  private void dropIf(Predicate<Piece> unwanted) {
    pieces.entrySet().stream()
        .filter(one -> unwanted.test(one.getValue()))
        .map(Map.Entry::getKey)
        .toList()
        .forEach(this::drop);
  }

  private synchronized void reclaim(int pages) {
    int freed = 0;
    Iterator<Map.Entry<Key, Piece>> oldest = pieces.entrySet().iterator();
    while (freed < pages && oldest.hasNext()) {
      Piece piece = oldest.next().getValue();
      oldest.remove();
      piece.dropped = true;
      freed += piece.users == 0 ? piece.pages.size() : 0;
      freeIfUnused(piece);
    }
  }

  /** Evicts all segments. Those being read are freed when the read finishes. */
  @Override
  public synchronized void close() {
    pool.forget(reclaimer);
    dropIf(piece -> true);
  }
}
