package io.curvefs.client.file.object;

import io.curvefs.cache.ReadMode;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.page.PagedBytesRange;
import io.curvefs.cache.readahead.FileRange;
import io.curvefs.cache.readahead.ReadPattern;
import io.curvefs.client.file.PendingContent;
import io.curvefs.client.file.ReadPatternTracker;
import io.curvefs.client.file.cached.CachedBlockReader;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.proto.Extent;
import io.curvefs.runtime.metrics.ServiceTier;
import io.curvefs.runtime.metrics.TierTrace;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.VisibleExtents;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reads one file by overlaying three layers: committed extents, then blocks being uploaded, then
 * dirty data. Another mount's {@link PendingContent} may take the place of the last two.
 * Thread-safe.
 */
final class ObjectFileReader {
  private static final Logger log = LoggerFactory.getLogger(ObjectFileReader.class);

  /**
   * The maximum number of attempts of one read. An object may be missing after a compaction or
   * another mount's truncate; the read then refetches the extents and retries.
   */
  private static final int ATTEMPTS = 4;

  /** The number of small objects that one read fetches in parallel. */
  private static final int PARALLEL_PIECES = 64;

  private static final ByteBuffer ZEROS = ByteBuffer.allocateDirect(128 << 10).asReadOnlyBuffer();

  private final ObjectIoContext store;
  private final InodeId inode;
  private final WriteOverlay overlay;
  private final FileExtentCache chunks;
  private final CachedBlockReader blocks;
  private final @Nullable PendingContent remote;

  /**
   * Whether an ESTALE error was logged. It is logged only once, because the kernel retries a failed
   * read and splits a large one.
   */
  private final AtomicBoolean hasLoggedStale = new AtomicBoolean();

  ObjectFileReader(
      ObjectIoContext store,
      InodeId inode,
      WriteOverlay overlay,
      FileExtentCache chunks,
      CachedBlockReader blocks,
      @Nullable PendingContent remote) {
    this.remote = remote;
    this.blocks = blocks;
    this.store = store;
    this.inode = inode;
    this.overlay = overlay;
    this.chunks = chunks;
  }

  ObjectFileReader with(PendingContent content) {
    return new ObjectFileReader(store, inode, overlay, chunks, blocks, content);
  }

  private SliceBlockId locate(SliceBlockId id) {
    return remote == null ? id : remote.locate(id);
  }

  /**
   * Reads up to the given file length, and returns the number of bytes read.
   *
   * @param withAppends whether uncommitted appends are read at their provisional offsets
   */
  int read(
      ReadPatternTracker stream, long offset, ByteBuffer dst, long fileLength, boolean withAppends)
      throws IOException {
    int length = (int) Math.min(dst.remaining(), Math.max(0, fileLength - offset));
    if (length == 0) {
      return 0;
    }
    CachedBlockReader.Read read =
        blocks.begin(stream, this::forEachBlock, offset, length, fileLength);
    int from = dst.position();
    // Copy the dirty data before fetching the extents. Otherwise data that is sealed or committed
    // between the two steps would be in neither.
    List<DirtyBlocks.DirtyDataCopy> dirty = overlay.copyDirty(offset, length, withAppends);
    for (int attempt = 1; ; attempt++) {
      try {
        readExtents(read, offset, dst.duplicate().limit(from + length), withAppends);
        break;
      } catch (ObjectStoreException e) {
        TierTrace.current().served(ServiceTier.STORE, 0);
        if (e.kind() != ObjectStoreException.Kind.NOT_FOUND) {
          throw e;
        } else if (attempt == ATTEMPTS) {
          throw new ObjectStoreException(
              e.kind(),
              e.getMessage() + ": run 'curvefs fsck' to list the files whose data is missing",
              e);
        }
        chunks.invalidate();
      } catch (ImportedReadException e) {
        TierTrace.current().served(ServiceTier.STORE, 0);
        // The file may have been copied into the file system's own bucket since, and its source
        // removed.
        chunks.invalidate();
        if (attempt == ATTEMPTS || needsSlice(e.slice(), offset, length)) {
          throw reported(e);
        }
      }
    }
    for (DirtyBlocks.DirtyDataCopy part : dirty) {
      dst.put(from + part.offset(), part.bytes(), 0, part.bytes().capacity());
    }
    overlay.overlayDirty(offset, dst, from, length);
    dst.position(from + length);
    return length;
  }

  private boolean needsSlice(long slice, long offset, int length) throws ErrorCodeException {
    long end = offset + length;
    for (long at = offset; at < end; ) {
      int from = ChunkLayout.chunkOffset(at);
      int to = (int) Math.min(ChunkLayout.CHUNK_BYTES, from + (end - at));
      if (VisibleExtents.inRange(extents(ChunkLayout.chunkIndex(at)), from, to).stream()
          .anyMatch(piece -> piece.getSlice() == slice)) {
        return true;
      }
      at += to - from;
    }
    return false;
  }

  /**
   * Returns the error for a failed read of imported data. If the source object was changed or
   * deleted, that is ESTALE, whose cause is logged here because no caller logs it.
   */
  private IOException reported(ImportedReadException failure) {
    if (!failure.isStale()) {
      return failure;
    }
    String message = String.valueOf(failure.getMessage());
    if (!hasLoggedStale.getAndSet(true)) {
      log.error("reading inode {} fails with ESTALE: {}", inode, message);
    }
    return new ErrorCodeException(ErrorCode.ESTALE, message);
  }

  /** See {@link io.curvefs.client.file.FileIo#borrow}. */
  @Nullable PagedBytesRange borrow(
      ReadPatternTracker stream, long offset, int length, long fileLength)
      throws ErrorCodeException {
    int from = ChunkLayout.chunkOffset(offset);
    if (length > fileLength - offset
        || length > ChunkLayout.CHUNK_BYTES - from
        || overlay.uncommitted() != null) {
      return null;
    }
    List<Extent> pieces =
        VisibleExtents.inRange(extents(ChunkLayout.chunkIndex(offset)), from, from + length);
    if (pieces.size() != 1 || pieces.get(0).getLength() != length) {
      return null;
    }
    Extent piece = pieces.get(0);
    SliceBlockId id = ExtentBlocks.at(inode, piece, piece.getSliceOffset());
    int within = piece.getSliceOffset() % ChunkLayout.BLOCK_BYTES;
    PagedBytesRange range =
        within + length > id.length() ? null : store.cache().borrow(id, within, length);
    if (range != null) {
      blocks
          .begin(stream, this::forEachBlock, offset, length, fileLength)
          .onBorrowed(id, ExtentBlocks.rangeOf(offset - from, piece, id));
    }
    return range;
  }

  /** See {@link io.curvefs.client.file.FileIo#isCold}. */
  boolean isCold() {
    try {
      List<Extent> first = VisibleExtents.inRange(extents(0), 0, 1);
      if (first.isEmpty() || overlay.uncommitted() != null) {
        return false;
      }
      SliceBlockId id = ExtentBlocks.at(inode, first.get(0), first.get(0).getSliceOffset());
      return blocks.isCold(id);
    } catch (ErrorCodeException e) {
      return false; // the read itself reports the error
    }
  }

  private void readExtents(
      CachedBlockReader.Read read, long offset, ByteBuffer dst, boolean withAppends)
      throws IOException {
    long at = offset;
    while (dst.hasRemaining()) {
      int chunk = ChunkLayout.chunkIndex(at);
      int from = ChunkLayout.chunkOffset(at);
      int to = Math.min(ChunkLayout.CHUNK_BYTES, from + dst.remaining());
      int done = from;
      List<Extent> pieces = piecesToServe(chunk, from, to, withAppends);
      int requested = 1; // this thread fetches the first piece
      for (int i = 0; i < pieces.size(); i++) {
        while (requested < Math.min(pieces.size(), i + PARALLEL_PIECES)) {
          prefetchIfSmall(pieces.get(requested++));
        }
        Extent piece = pieces.get(i);
        zeros(dst, piece.getChunkOffset() - done);
        readPiece(read, at - from, piece, dst);
        done = piece.getChunkOffset() + piece.getLength();
      }
      zeros(dst, to - done);
      at += to - from;
    }
  }

  /** Returns the visible extents of a range, and records them with their data version. */
  private List<Extent> piecesToServe(int chunk, int from, int to, boolean withAppends)
      throws ErrorCodeException {
    if (remote != null || !overlay.served().isTracked()) {
      return VisibleExtents.inRange(extents(chunk, withAppends), from, to);
    }
    var unused = extents(chunk, withAppends); // a fetch may advance the version
    long version = chunks.version();
    List<Extent> pieces = VisibleExtents.inRange(extents(chunk, withAppends), from, to);
    overlay.served().onServed(chunk, VisibleExtents.withHoles(pieces, from, to), version);
    return pieces;
  }

  /** Starts loading a piece's first block, if the read would load all of it anyway. */
  private void prefetchIfSmall(Extent piece) {
    SliceBlockId id = locate(ExtentBlocks.at(inode, piece, piece.getSliceOffset()));
    if (store.cache().modeFor(id, ReadPattern.RANDOM) == ReadMode.WHOLE
        && !store.cache().isInMemory(id)
        && !overlay.isPending(id)) {
      store.cache().prefetch(id);
    }
  }

  /** Returns a chunk's committed extents, overlaid with those of its pending blocks. */
  private List<Extent> extents(int chunk) throws ErrorCodeException {
    return extents(chunk, true);
  }

  private List<Extent> extents(int chunk, boolean withAppends) throws ErrorCodeException {
    while (true) {
      WriteOverlay.PendingExtents pending = overlay.pendingExtents(chunk, withAppends);
      List<Extent> committed = chunks.extents(chunk);
      if (!overlay.isCurrent(pending)) {
        continue; // a block has moved from pending to committed
      }
      List<Extent> sent = remote == null ? pending.extents() : remote.extents(chunk);
      if (sent.isEmpty()) {
        return committed;
      }
      List<Extent> both = new ArrayList<>(committed);
      both.addAll(sent);
      return both;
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

  private void readPiece(CachedBlockReader.Read read, long chunkStart, Extent piece, ByteBuffer dst)
      throws IOException {
    int done = 0;
    while (done < piece.getLength()) {
      int at = piece.getSliceOffset() + done;
      SliceBlockId id = locate(ExtentBlocks.at(inode, piece, at));
      int within = at % ChunkLayout.BLOCK_BYTES;
      int count = Math.min(piece.getLength() - done, id.length() - within);
      ByteBuffer part = dst.duplicate().limit(dst.position() + count);
      if (!overlay.readPending(id, within, part)) {
        read.copy(id, ExtentBlocks.rangeOf(chunkStart, piece, id), within, part);
      }
      dst.position(dst.position() + count);
      done += count;
    }
  }

  private void forEachBlock(FileRange range, BiConsumer<SliceBlockId, FileRange> block)
      throws ErrorCodeException {
    for (long at = range.offset(); at < range.end(); ) {
      int from = ChunkLayout.chunkOffset(at);
      int to = (int) Math.min(ChunkLayout.CHUNK_BYTES, from + (range.end() - at));
      long chunkStart = at - from;
      ExtentBlocks.within(
          inode,
          extents(ChunkLayout.chunkIndex(at)),
          from,
          to,
          (piece, id) -> block.accept(locate(id), ExtentBlocks.rangeOf(chunkStart, piece, id)));
      at += to - from;
    }
  }
}
