package io.curvefs.client.file.object;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.cache.page.BufferPage;
import io.curvefs.cache.page.PagePool;
import io.curvefs.client.file.AppendPart;
import io.curvefs.client.file.DirtyMemoryLimiter;
import io.curvefs.client.file.WriteKind;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.CommitExtents;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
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
  private final FileExtentCache chunks;

  ObjectFileWriter(
      ObjectIoContext store,
      InodeId inode,
      UncommittedFileWrites state,
      BlockSink sink,
      FileExtentCache chunks) {
    this.store = store;
    this.inode = inode;
    this.state = state;
    this.sink = sink;
    this.chunks = chunks;
  }

  /**
   * Buffers a write, blocking while the write buffer is full.
   *
   * <p>A write of up to one block's size is accepted entirely or not at all.
   *
   * @param append null for a write at a fixed offset; see {@link
   *     io.curvefs.client.file.FileIo#append}
   * @param failuresSeen see {@link io.curvefs.client.file.FileIo#write}
   */
  void write(
      long offset, ByteBuffer src, WriteKind kind, @Nullable AppendPart append, long failuresSeen)
      throws IOException {
    state.awaitRecovered();
    state.setBasis(new WriteBasis(store.meta().pendingWrites().session(), chunks.knownVersion()));
    long at = offset;
    while (src.hasRemaining()) {
      int within = (int) (at % DirtyBlock.BYTES);
      int length =
          src.remaining() <= DirtyBlock.BYTES ? src.remaining() : DirtyBlock.BYTES - within;
      Deque<BufferPage> pages =
          // Blocks of appends start at any offset, so assume the worst alignment. At the end of a
          // chunk, the data may also reach a third block, or take an earlier part with it to a new
          // one, which needs one more page.
          append != null
              ? store.buffer().acquireFor(PagePool.PAGE_BYTES - 1, length + PagePool.PAGE_BYTES)
              : store.buffer().acquireFor(within, length);
      List<Long> due;
      try {
        due = state.write(at, src, length, kind, append, pages, failuresSeen, this);
      } finally {
        store.buffer().release(pages);
      }
      if (due == null) {
        send(false);
      } else {
        sendBlocks(due);
        at += length;
      }
    }
  }

  /**
   * Uploads dirty blocks. The write has already been accepted, so those that cannot be sent now
   * stay dirty.
   */
  private void sendBlocks(List<Long> starts) {
    try {
      for (long start : starts) {
        sendBlock(start, false);
      }
    } catch (ErrorCodeException e) {
      log.warn("inode {}: cannot upload dirty data yet: {}", inode, e.getMessage());
    }
  }

  /** Seals and uploads a dirty block if it still exists, and returns the bytes sent. */
  @CanIgnoreReturnValue
  private int sendBlock(long start, boolean mayInline) throws ErrorCodeException {
    PendingBlock block = state.seal(start, store.sliceIds().next(), mayInline);
    if (block == null) {
      return 0;
    }
    sink.send(block);
    return block.id().length();
  }

  @Override
  public long send() throws ErrorCodeException {
    // The caller may be the rest of an append, in need of memory.
    return send(state.finishedDirtyBlocks(), false);
  }

  private void send(boolean mayInline) throws ErrorCodeException {
    send(state.awaitDirtyBlocks(), mayInline);
  }

  @CanIgnoreReturnValue
  private long send(List<Long> starts, boolean mayInline) throws ErrorCodeException {
    long sent = 0;
    for (long start : starts) {
      sent += sendBlock(start, mayInline);
    }
    state.untrackIfClean(this);
    return sent;
  }

  /** Drops the data that is not durable. It is called when no further flush will be requested. */
  void abandon() {
    state.abandon(this);
  }

  /** Uploads and commits data that has been dirty for too long or is due for a retry. */
  void flushOlderThan(Duration age) {
    if (state.tryBeginBackgroundFlush(age)) {
      store.flushes().execute(this::flushOld);
    } else if (state.overlay().hasAppended() && !state.isLate()) {
      CommitOrder.Ticket ticket = state.tryBeginEmptyCommit();
      if (ticket != null) {
        store.background().execute(() -> commitNothing(ticket));
      }
    }
  }

  private void commitNothing(CommitOrder.Ticket ticket) {
    CommitExtents.Builder empty = CommitExtents.newBuilder().setInode(inode.value());
    chunks.passGenerationTo(empty::setGeneration);
    try (ticket) {
      state.emptyCommitApplied(store.namespace().content().commit(empty));
    } catch (ErrorCodeException e) {
      log.debug("inode {}: cannot advance the data version: {}", inode, e.getMessage());
    }
  }

  private void flushOld() {
    try {
      // No caller is waiting, so only a log sends its data through Raft, to be merged later.
      makeDurable(store.tails().logs().contains(inode) && store.smallWrites().acceptsLogs());
    } catch (IOException e) {
      log.error("inode {}: {}", inode, e.getMessage());
    } finally {
      state.endBackgroundFlush();
    }
  }

  /** Returns once all earlier writes are durable. */
  void makeDurable() throws IOException {
    withInlineDecision(this::makeDurable);
  }

  /** Returns once all earlier writes are durable, and other mounts see them or wait for them. */
  void flush() throws IOException {
    boolean written = state.takeWrittenSinceFlush();
    withInlineDecision(
        mayInline -> {
          makeDurable(mayInline);
          state.onFlushRequested();
          sink.announce();
        });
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
    if (!state.overlay().fitsInCommit() || !store.smallWrites().isActive()) {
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
