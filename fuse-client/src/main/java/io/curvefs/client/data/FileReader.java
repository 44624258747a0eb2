package io.curvefs.client.data;

import io.curvefs.cache.BlockId;
import io.curvefs.cache.page.PagedBytes;
import io.curvefs.cache.page.PagedRange;
import io.curvefs.cache.readahead.FileRange;
import io.curvefs.cache.readahead.ReadStreams;
import io.curvefs.client.content.ReadStream;
import io.curvefs.error.RefusedException;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.proto.Extent;
import io.curvefs.slice.Layout;
import io.curvefs.slice.Overlay;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Reads one file by overlaying three layers: committed extents, then blocks being uploaded, then
 * dirty data. Thread-safe.
 */
final class FileReader {
  /** Blocks up to this size are always fetched whole. */
  private static final int SMALL_BLOCK_BYTES = 256 << 10;

  /**
   * A read refetches the extents and retries if an object is missing after a compaction or another
   * mount's truncate.
   */
  private static final int ATTEMPTS = 4;

  private static final ByteBuffer ZEROS = ByteBuffer.allocateDirect(128 << 10).asReadOnlyBuffer();

  private final FileStore store;
  private final WriteState state;
  private final ChunkMap chunks;
  private final FileReadAhead readAhead;

  /** One read, with the read-ahead advice from its stream. */
  private record Read(ReadStream stream, long fileLength, ReadStreams.Advice advice) {}

  FileReader(FileStore store, WriteState state, ChunkMap chunks, FileReadAhead readAhead) {
    this.readAhead = readAhead;
    this.store = store;
    this.state = state;
    this.chunks = chunks;
  }

  int read(ReadStream stream, long offset, ByteBuffer dst, long fileLength) throws IOException {
    int length = (int) Math.min(dst.remaining(), Math.max(0, fileLength - offset));
    if (length == 0) {
      return 0;
    }
    Read read = new Read(stream, fileLength, readAhead(stream, offset, length, fileLength));
    int from = dst.position();
    List<Gathering.Gathered> gathered;
    // copy before fetching the extents: dirty data may move into them concurrently
    synchronized (state) {
      gathered = state.active.copy(offset, length);
    }
    for (int attempt = 1; ; attempt++) {
      try {
        readSent(read, offset, dst.duplicate().limit(from + length));
        break;
      } catch (ObjectStoreException e) {
        if (e.kind() != ObjectStoreException.Kind.NOT_FOUND || attempt == ATTEMPTS) {
          throw e;
        }
        chunks.forget();
      }
    }
    for (Gathering.Gathered part : gathered) {
      dst.put(from + part.at(), part.bytes(), 0, part.bytes().capacity());
    }
    synchronized (state) {
      state.active.overlay(offset, dst, from, length);
    }
    dst.position(from + length);
    return length;
  }

  /** See {@link io.curvefs.client.content.FileContent#borrow}. */
  @Nullable PagedRange borrow(ReadStream stream, long offset, int length, long fileLength)
      throws RefusedException {
    int from = Layout.chunkOffset(offset);
    if (length > fileLength - offset
        || length > Layout.CHUNK_BYTES - from
        || state.uncommitted() != null) {
      return null;
    }
    List<Extent> pieces =
        Overlay.of(extents(Layout.chunkIndex(offset))).pieces(from, from + length);
    if (pieces.size() != 1 || pieces.get(0).getLength() != length) {
      return null;
    }
    Extent piece = pieces.get(0);
    BlockId id = Blocks.at(piece, piece.getSliceOffset());
    int within = piece.getSliceOffset() % Layout.BLOCK_BYTES;
    PagedRange range =
        within + length > id.length() ? null : store.cache().borrow(id, within, length);
    if (range != null && readAhead(stream, offset, length, fileLength).sequential()) {
      readAhead.hold(id, Blocks.rangeOf(offset - from, piece, id), stream);
    }
    return range;
  }

  /** Records a read and starts the prefetches that follow from it. */
  private ReadStreams.Advice readAhead(
      ReadStream stream, long offset, int length, long fileLength) {
    ReadStreams.Advice advice = stream.onRead(offset, length, fileLength, readAhead.limits(stream));
    for (FileRange range : advice.ahead()) {
      prefetch(stream, range, advice.goesOn());
    }
    return advice;
  }

  private void readSent(Read read, long offset, ByteBuffer dst) throws IOException {
    long at = offset;
    while (dst.hasRemaining()) {
      int chunk = Layout.chunkIndex(at);
      int from = Layout.chunkOffset(at);
      int to = Math.min(Layout.CHUNK_BYTES, from + dst.remaining());
      int done = from;
      for (Extent piece : Overlay.of(extents(chunk)).pieces(from, to)) {
        zeros(dst, piece.getChunkOffset() - done);
        readPiece(read, at - from, piece, dst);
        done = piece.getChunkOffset() + piece.getLength();
      }
      zeros(dst, to - done);
      at += to - from;
    }
  }

  /** Returns a chunk's committed extents, overlaid with those of its pending blocks. */
  private List<Extent> extents(int chunk) throws RefusedException {
    while (true) {
      long before;
      List<Extent> sent;
      synchronized (state) {
        before = state.generation;
        sent = state.pending.extents(chunk);
      }
      List<Extent> committed = chunks.extents(chunk);
      synchronized (state) {
        if (state.generation != before) {
          continue; // a block has moved from pending to committed
        }
      }
      if (sent.isEmpty()) {
        return committed;
      }
      List<Extent> both = new ArrayList<>(committed);
      both.addAll(sent);
      return both;
    }
  }

  /**
   * Fills dst from a block that is being uploaded. Returns false if the block is not pending in
   * memory.
   */
  private boolean readPending(BlockId id, int offset, ByteBuffer dst) {
    synchronized (state) {
      PendingBlock block = state.pending.find(id);
      return block != null && block.read(offset, dst);
    }
  }

  private static void zeros(ByteBuffer dst, int count) {
    int left = count;
    while (left > 0) {
      int some = Math.min(left, ZEROS.capacity());
      dst.put(ZEROS.duplicate().limit(some));
      left -= some;
    }
  }

  private void readPiece(Read read, long chunkStart, Extent piece, ByteBuffer dst)
      throws IOException {
    int done = 0;
    while (done < piece.getLength()) {
      int at = piece.getSliceOffset() + done;
      BlockId id = Blocks.at(piece, at);
      int within = at % Layout.BLOCK_BYTES;
      int count = Math.min(piece.getLength() - done, id.length() - within);
      ByteBuffer part = dst.duplicate().limit(dst.position() + count);
      if (!readPending(id, within, part)) {
        if (id.length() <= SMALL_BLOCK_BYTES) {
          readSmall(id, within, part);
        } else if (read.advice.sequential() && isWorthWhole(id, read.advice.goesOn())) {
          readAhead.hold(id, Blocks.rangeOf(chunkStart, piece, id), read.stream);
          readSequential(read, id, within, part);
        } else {
          store.cache().readRange(id, within, part);
        }
      }
      dst.position(dst.position() + count);
      done += count;
    }
  }

  private void readSequential(Read read, BlockId id, int within, ByteBuffer dst)
      throws IOException {
    if (read.advice.goesOn() && !store.cache().isInMemory(id) && readAhead.isNewStall(id)) {
      for (FileRange range : read.stream.stalled(read.fileLength, readAhead.limits(read.stream))) {
        prefetch(read.stream, range, true);
      }
    }
    store.cache().readSequential(id, within, dst);
  }

  private void readSmall(BlockId id, int within, ByteBuffer dst) throws IOException {
    PagedBytes content = store.cache().read(id, dst.remaining());
    try {
      content.copyTo(within, dst, dst.remaining());
    } finally {
      content.release();
    }
  }

  /**
   * Returns whether to fetch the whole block. A block on a local disk is as cheap to read in
   * ranges, and a short sequential run may be a single record.
   */
  private boolean isWorthWhole(BlockId id, boolean goesOn) {
    return goesOn || !store.cache().isOnDisk(id);
  }

  /**
   * Prefetches a range. Only committed blocks matter, since those being uploaded are already in
   * memory.
   */
  private void prefetch(ReadStream stream, FileRange range, boolean goesOn) {
    try {
      long at = range.offset();
      long end = range.offset() + range.length();
      while (at < end) {
        int from = Layout.chunkOffset(at);
        int to = (int) Math.min(Layout.CHUNK_BYTES, from + (end - at));
        long chunkStart = at - from;
        Blocks.within(
            extents(Layout.chunkIndex(at)),
            from,
            to,
            (piece, id) -> {
              if (isWorthWhole(id, goesOn)) {
                readAhead.hold(id, Blocks.rangeOf(chunkStart, piece, id), stream);
                store.cache().prefetch(id);
              }
            });
        at += to - from;
      }
    } catch (RefusedException e) {
      // The read itself will report the error.
    }
  }
}
