package io.curvefs.client.file.object;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.page.BufferPage;
import io.curvefs.client.file.DirtyMemoryLimiter;
import io.curvefs.client.file.DirtyRanges;
import io.curvefs.client.file.PageChanges;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SliceId;
import io.curvefs.proto.Extent;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.InlineBlocks;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Buffers one file's writes in {@link DirtyBlock}s and seals them into blocks, which a {@link
 * BlockSink} makes durable. Thread-safe; the file's lock is never held during a request.
 */
final class ObjectFileWriter implements DirtyMemoryLimiter.DirtyFile {
  private static final Logger log = LoggerFactory.getLogger(ObjectFileWriter.class);

  private final ObjectIoContext store;
  private final InodeId inode;
  private final UncommittedFileWrites state;
  private final BlockSink sink;

  ObjectFileWriter(
      ObjectIoContext store, InodeId inode, UncommittedFileWrites state, BlockSink sink) {
    this.store = store;
    this.inode = inode;
    this.state = state;
    this.sink = sink;
  }

  /**
   * Buffers a write, blocking while the write buffer is full.
   *
   * <p>A write of up to one block's size is accepted entirely or not at all.
   *
   * @param changes null unless the data is pages of a mapping
   * @param failuresSeen see {@link io.curvefs.client.file.FileIo#write}
   */
  void write(long offset, ByteBuffer src, @Nullable PageChanges changes, long failuresSeen)
      throws IOException {
    sink.awaitRecovered();
    long at = offset;
    while (src.hasRemaining()) {
      int within = (int) (at % DirtyBlock.BYTES);
      int length =
          src.remaining() <= DirtyBlock.BYTES ? src.remaining() : DirtyBlock.BYTES - within;
      Deque<BufferPage> pages = store.buffer().acquireFor(within, length);
      List<Long> due;
      try {
        due = put(at, src, length, changes, pages, failuresSeen);
      } finally {
        store.buffer().release(pages);
      }
      sendBlocks(due);
      at += length;
    }
  }

  /**
   * Copies the data into the dirty blocks, and returns the numbers of those to upload now, in
   * order.
   */
  private List<Long> put(
      long offset,
      ByteBuffer src,
      int length,
      @Nullable PageChanges changes,
      Deque<BufferPage> pages,
      long failuresSeen)
      throws ErrorCodeException {
    synchronized (state) {
      state.requireNoFailureSince(failuresSeen);
      state.onWrite();
      if (!state.hasUndurable()) {
        state.firstWriteNanos =
            store.scheduler().nanoTime(); // durable data does not count toward the age
      }
      List<Long> due = new ArrayList<>();
      long end = offset + length;
      for (long at = offset; at < end; ) {
        long number = at / DirtyBlock.BYTES;
        int within = (int) (at % DirtyBlock.BYTES);
        int count = (int) Math.min(end - at, DirtyBlock.BYTES - within);
        DirtyBlock window = state.active.getOrCreate(number);
        window.trackChanges(at, count, changes);
        window.put(within, src, count, pages);
        if (window.isReady()) {
          due.addAll(state.active.leadingUpTo(number));
        }
        at += count;
      }
      state.writtenSinceFlush = true;
      state.writtenEnd = Math.max(state.writtenEnd, end);
      state.changed = store.clock().now();
      state.mtime = state.changed;
      store.buffer().written(this);
      return due;
    }
  }

  /**
   * Uploads dirty blocks. The write has already been accepted, so those that cannot be sent now
   * stay dirty.
   */
  private void sendBlocks(List<Long> numbers) {
    try {
      for (long number : numbers) {
        sendBlock(number, false);
      }
    } catch (ErrorCodeException e) {
      log.warn("inode {}: cannot upload dirty data yet: {}", inode, e.getMessage());
    }
  }

  /** Seals and uploads a dirty block if it still exists, and returns the bytes sent. */
  @CanIgnoreReturnValue
  private int sendBlock(long number, boolean mayInline) throws ErrorCodeException {
    SliceId fresh = store.sliceIds().next();
    PendingBlock block;
    synchronized (state) {
      DirtyBlock window = state.active.find(number);
      if (window == null) {
        return 0;
      }
      block = seal(number, window, fresh, mayInline && state.fitsInCommit());
    }
    sink.send(block);
    return block.id.length();
  }

  @Override
  public long send() throws ErrorCodeException {
    return send(false);
  }

  @CanIgnoreReturnValue
  private long send(boolean mayInline) throws ErrorCodeException {
    List<Long> dirty;
    synchronized (state) {
      dirty = state.active.numbers();
    }
    long sent = 0;
    for (long number : dirty) {
      sent += sendBlock(number, mayInline);
    }
    synchronized (state) {
      if (state.active.isEmpty()) {
        store.buffer().sent(this);
      }
    }
    return sent;
  }

  /** Seals a dirty block and queues it to be committed after the earlier ones. */
  @GuardedBy("state")
  private PendingBlock seal(long number, DirtyBlock window, SliceId fresh, boolean inline) {
    state.active.remove(number);
    long windowStart = number * DirtyBlock.BYTES;
    List<DirtyRanges.DirtyRange> ranges = window.ranges();
    int length = window.dirtyBytes();
    long fileEnd = windowStart + ranges.get(ranges.size() - 1).to();
    UncommittedFileWrites.OpenSlice continued =
        window.isDense() && !inline ? sliceEndingAt(windowStart) : null;
    SliceId slice = continued != null ? continued.id() : fresh;
    int sliceOffset = continued != null ? continued.length() : 0;
    int sliceLength = sliceOffset + length;
    state.openSlice =
        window.isFull() ? new UncommittedFileWrites.OpenSlice(slice, sliceLength, fileEnd) : null;

    List<Extent> extents = new ArrayList<>();
    int at = sliceOffset;
    for (DirtyRanges.DirtyRange range : ranges) {
      extents.add(
          Extent.newBuilder()
              .setChunkOffset(ChunkLayout.chunkOffset(windowStart) + range.from())
              .setLength(range.length())
              .setSlice(slice.value())
              .setSliceOffset(at)
              .setSliceLength(sliceLength)
              .build());
      at += range.length();
    }
    SliceBlockId id =
        new SliceBlockId(slice.value(), sliceOffset / ChunkLayout.BLOCK_BYTES, length);
    PendingBlock block =
        new PendingBlock(
            id, ChunkLayout.chunkIndex(windowStart), extents, fileEnd, state.changed, window);
    block.pageChanges = window.pageChanges();
    if (state.active.isEmpty()) { // an explicitly set mtime applies to all data written so far
      block.mtime = state.mtime;
    }
    if (inline) {
      block.inline =
          InlineBlocks.of(
              slice.value(),
              ByteString.copyFrom(window.content().stream().map(ByteString::copyFrom).toList()));
    }
    sink.enqueue(block);
    return block;
  }

  /** Returns the slice that a block at this file offset would continue, within the same chunk. */
  @GuardedBy("state")
  private UncommittedFileWrites.@Nullable OpenSlice sliceEndingAt(long fileOffset) {
    return state.openSlice != null
            && state.openSlice.fileEnd() == fileOffset
            && ChunkLayout.chunkOffset(fileOffset) != 0
        ? state.openSlice
        : null;
  }

  /** Called when no further flush will be requested. Data that is not durable is dropped. */
  void abandon() {
    synchronized (state) {
      sink.abandon();
      if (state.writes() > 0) { // a reader's close must not take the limiter's mount-wide lock
        store.buffer().sent(this);
      }
    }
  }

  /** Uploads and commits data that has been dirty for too long or is due for a retry. */
  void flushOlderThan(Duration age) {
    synchronized (state) {
      boolean young =
          state.writtenEnd == 0
              || store.scheduler().nanoTime() - state.firstWriteNanos < age.toNanos();
      boolean due = state.retry.isDue() || (!young && !state.retry.isPaused());
      if (!state.hasUndurable() || !due || state.flushingOld) {
        return;
      }
      state.flushingOld = true;
    }
    store.background().execute(this::flushOld);
  }

  private void flushOld() {
    try {
      // No caller waits, so the data does not need to pass through Raft.
      makeDurable(false);
    } catch (IOException e) {
      log.error("inode {}: {}", inode, e.getMessage());
    } finally {
      synchronized (state) {
        state.flushingOld = false;
      }
    }
  }

  /** Returns once all earlier writes are durable. */
  void flush() throws IOException {
    boolean written;
    synchronized (state) {
      written = state.writtenSinceFlush;
      state.writtenSinceFlush = false;
    }
    withInlineDecision(this::makeDurable);
    if (written) {
      sink.throttle();
    }
  }

  private void makeDurable(boolean mayInline) throws IOException {
    long writes = state.writes();
    send(mayInline);
    sink.awaitDurable();
    state.onFlushed(writes);
  }

  /** Returns once all earlier writes are committed. */
  void drain() throws IOException {
    withInlineDecision(
        mayInline -> {
          send(mayInline);
          sink.awaitCommitted();
        });
  }

  @FunctionalInterface
  private interface Flush {
    void run(boolean mayInline) throws IOException;
  }

  private void withInlineDecision(Flush flush) throws IOException {
    if (!state.fitsInCommit() || !store.smallWrites().isActive()) {
      flush.run(false);
      return;
    }
    try {
      flush.run(store.smallWrites().beginFlush());
    } finally {
      store.smallWrites().endFlush();
    }
  }
}
