package io.curvefs.client.staging;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.BlockId;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Extent;
import io.curvefs.proto.JournalBlock;
import io.curvefs.proto.JournalDone;
import io.curvefs.proto.JournalRecord;
import io.curvefs.proto.JournalTimes;
import io.curvefs.proto.Timestamp;
import io.curvefs.time.WallClock;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Locale;
import java.util.OptionalLong;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongSupplier;
import java.util.random.RandomGenerator;
import java.util.stream.LongStream;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Written bytes on a local disk until they are committed, in segments. What comes is appended by
 * {@link JournalAppender}, what an earlier mount has left is read by {@link JournalRecovery}, and
 * {@link SegmentLog} removes segments, the oldest first, so that no block outlives the record that
 * says it is done. Bounded in bytes and blocks; what does not fit is not taken. Thread-safe.
 */
public final class Journal implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(Journal.class);

  private static final long SEGMENT_BYTES_MAX = 64 << 20;
  private static final int SEGMENTS_MIN = 8;
  private static final int COPY_BYTES = 64 << 10;

  private final SegmentStore store;
  private final WallClock clock;
  private final long writer;
  private final DamagedRanges damaged;
  private final SegmentLog segments;
  private final JournalAppender appender;

  /** No blocks are taken: the mount does not want it. */
  private final boolean taking;

  /** Its monitor is the journal's lock. */
  private final JournalState state = new JournalState();

  /** Of an earlier mount, until they are taken over. */
  @GuardedBy("state")
  private List<StagedBlock> recovered;

  @GuardedBy("state")
  private long nextSequence;

  @GuardedBy("state")
  private long lastTaken;

  @GuardedBy("state")
  private boolean closed;

  /** Hears that a block is safe, or why not. Must not block; on the journal's thread. */
  @FunctionalInterface
  public interface Completion {
    void done(@Nullable IOException failure);
  }

  /** The disk does not give the bytes of a block back as they were written. */
  public static final class UnreadableException extends IOException {
    private static final long serialVersionUID = 1;

    private UnreadableException(
        String journal, JournalState.Stored stored, @Nullable IOException failure) {
      super(
          String.format(
              Locale.ROOT,
              "block %s of inode %s ('find DIR -inum %s' names the file) %s in write-back journal"
                  + " %s, segment %016x",
              stored.block().id(),
              stored.block().inode(),
              stored.block().inode(),
              failure == null ? "is damaged" : "cannot be read (" + failure.getMessage() + ")",
              journal,
              stored.segment()),
          failure);
    }

    /** The disk answers, and with other bytes: it will not do better later. */
    public boolean isFinal() {
      return getCause() == null;
    }
  }

  /**
   * A block to be put here; its bytes come beside it.
   *
   * @param born {@code Inode.born} of the file; negative: not known
   */
  public record NewBlock(
      InodeId inode,
      BlockId id,
      int chunk,
      List<Extent> extents,
      long fileEnd,
      Timestamp mtime,
      int born) {}

  /** As {@link #open}, by a monotonic clock of the caller's. */
  Journal(
      SegmentStore store,
      UUID fileSystem,
      long bytesMax,
      boolean taking,
      WallClock clock,
      LongSupplier nanoTime,
      RandomGenerator random,
      Runnable progress)
      throws IOException {
    this.store = store;
    this.taking = taking;
    this.clock = clock;
    this.writer =
        LongStream.generate(random::nextLong).filter(drawn -> drawn != 0).findFirst().orElseThrow();
    this.damaged = new DamagedRanges(store, nanoTime);
    this.segments =
        new SegmentLog(store, fileSystem, Math.min(SEGMENT_BYTES_MAX, bytesMax / SEGMENTS_MIN));
    this.nextSequence =
        new JournalRecovery(store, fileSystem, damaged, segments, state).read(progress);
    this.recovered = state.blocks();
    this.appender =
        new JournalAppender(store.name(), segments, state, bytesMax, nanoTime, this::tidy);
    appender.start();
  }

  /**
   * Reads what is there and begins to take more.
   *
   * @param store becomes the journal's, unless this throws
   * @param bytesMax most bytes of all segments
   * @param taking whether new blocks are wanted; if not, what is there is only worked off
   * @param random names this opening among all of all journals
   * @param progress told now and then that reading goes on
   * @throws IOException one line for the user: the journal is not of this file system, or of
   *     another version, or its disk fails altogether. Damage alone does not prevent it
   */
  public static Journal open(
      SegmentStore store,
      UUID fileSystem,
      long bytesMax,
      boolean taking,
      WallClock clock,
      RandomGenerator random,
      Runnable progress)
      throws IOException {
    return new Journal(
        store, fileSystem, bytesMax, taking, clock, System::nanoTime, random, progress);
  }

  /** Blocks of an earlier mount that were not done, oldest first; told once. */
  public List<StagedBlock> recovered() {
    synchronized (state) {
      List<StagedBlock> blocks = recovered;
      recovered = List.of();
      return blocks;
    }
  }

  /**
   * Names this opening of the journal. Its blocks are told by this and their sequence number:
   * another opening may number others alike, when the disk has lost some.
   */
  public long writer() {
    return writer;
  }

  /** Sequence number of the last block that this opening has taken, safe or not; 0: none. */
  public long lastTaken() {
    synchronized (state) {
      return lastTaken;
    }
  }

  // ---- taking ----

  /**
   * Takes a block, to be safe once the completion says so.
   *
   * @param content its bytes; must not change, nor be given back, before the completion
   * @return the block's sequence number; empty when it is not taken and the completion is not
   *     called
   */
  public OptionalLong append(NewBlock block, List<ByteBuffer> content, Completion completion) {
    synchronized (state) {
      if (!taking || !appender.admits(block)) {
        return OptionalLong.empty();
      }
      JournalBlock.Builder told =
          JournalBlock.newBuilder()
              .setInode(block.inode().value())
              .setChunk(block.chunk())
              .addAllExtents(block.extents())
              .setSlice(block.id().slice())
              .setIndex(block.id().index())
              .setFileEnd(block.fileEnd())
              .setMtime(block.mtime())
              .setStaged(clock.now())
              .setWriter(writer);
      if (block.born() >= 0) {
        told.setBorn(block.born());
      }
      JournalRecord record = JournalRecord.newBuilder().setBlock(told).build();
      if (record.getSerializedSize() > JournalFormat.RECORD_BYTES_MAX) {
        return OptionalLong.empty();
      }
      long sequence = nextSequence++;
      StagedBlock staged = StagedBlock.of(record.getBlock(), sequence, block.id().length());
      lastTaken = sequence;
      appender.add(new JournalAppender.Entry(sequence, record, staged, content, completion));
      return OptionalLong.of(sequence);
    }
  }

  /**
   * Whether the next mount would find the inode's blocks after a crash. If their segments were
   * deleted, the journal takes no more blocks; those that it has can still be read and uploaded.
   */
  public boolean protects(InodeId inode) {
    List<Long> holding;
    synchronized (state) {
      holding = state.segmentsOf(inode);
    }
    if (!isDeleted() && !appender.isHanging() && holding.stream().anyMatch(this::isMissing)) {
      if (segments.markDeleted()) {
        log.error(
            "write-back journal {} was deleted while in use. The {} bytes staged in it are uploaded"
                + " now, and writes go through to the object store until the next mount. To keep it"
                + " apart from the cache, use -o writeback_dir=DIR",
            store.name(),
            usage().bytes());
      }
    }
    return holding.isEmpty() || !isDeleted();
  }

  private boolean isMissing(long segment) {
    boolean exists;
    try {
      exists = store.exists(segment);
    } catch (IOException e) {
      exists = false; // its directory is gone, or is another one
    }
    return !exists && isNeeded(segment); // else the journal has removed it itself
  }

  /** Whether {@link #protects} has found segments deleted. */
  public boolean isDeleted() {
    return segments.isDeleted();
  }

  /** Whether half of any of its bounds is used up. */
  public boolean isHalfFull() {
    return appender.isHalfFull();
  }

  /**
   * The inode's blocks so far give the file this modification time.
   *
   * @return fails when that could not be made safe, or there is no room for it
   */
  public CompletableFuture<Void> times(InodeId inode, long upTo, Timestamp mtime) {
    JournalTimes times =
        JournalTimes.newBuilder().setInode(inode.value()).setUpTo(upTo).setMtime(mtime).build();
    synchronized (state) {
      if (!appender.admits(0)) {
        return CompletableFuture.failedFuture(
            new IOException("the journal is full or closed, or its disk is failing"));
      }
      CompletableFuture<Void> safe = new CompletableFuture<>();
      add(
          JournalRecord.newBuilder().setTimes(times),
          failure -> {
            if (failure == null) {
              safe.complete(null);
            } else {
              safe.completeExceptionally(failure);
            }
          });
      return safe;
    }
  }

  /**
   * The inode's blocks up to this one are committed, or not wanted any more.
   *
   * @param completion when that is safe
   */
  public void done(InodeId inode, long upTo, Completion completion) {
    JournalDone done = JournalDone.newBuilder().setInode(inode.value()).setUpTo(upTo).build();
    synchronized (state) {
      state.done(inode, upTo);
      add(JournalRecord.newBuilder().setDone(done), completion);
    }
  }

  @GuardedBy("state")
  private void add(JournalRecord.Builder record, Completion completion) {
    appender.add(
        new JournalAppender.Entry(nextSequence++, record.build(), null, List.of(), completion));
  }

  /** The block is uploaded under another name; this is not noted on disk. */
  public void rename(long sequence, BlockId id, List<Extent> extents) {
    synchronized (state) {
      state.rename(sequence, id, extents);
    }
  }

  /**
   * Notices a disk that does not answer. The thread that waits for it cannot be called back, but
   * what waits behind is told that it is not safe, and nothing more is taken until the disk answers
   * again. Call it every second or so, on one thread that must not block.
   */
  public void watchDisk() {
    appender.watchDisk();
  }

  // ---- giving ----

  /**
   * Bytes of a block, checked. Each buffer is filled, and its position advances to its limit.
   *
   * @return false when the block is not here (any more)
   * @throws UnreadableException when the disk fails, or has changed them
   */
  public boolean read(BlockId id, int offset, int length, List<ByteBuffer> into)
      throws UnreadableException {
    JournalState.Stored stored = find(id);
    SegmentStore.Segment segment = stored == null ? null : segments.find(stored.segment());
    if (stored == null || segment == null) {
      return false;
    }
    IOException failure = null;
    try {
      if (read(segment, stored, offset, length, into)) {
        return true;
      }
    } catch (IOException e) {
      failure = e;
    }
    if (find(id) == null) {
      return false; // done meanwhile, and gone
    }
    throw new UnreadableException(store.name(), stored, failure);
  }

  private JournalState.@Nullable Stored find(BlockId id) {
    synchronized (state) {
      return state.find(id);
    }
  }

  /** False when the bytes are not those that were written. */
  private static boolean read(
      SegmentStore.Segment segment,
      JournalState.Stored stored,
      int offset,
      int length,
      List<ByteBuffer> into)
      throws IOException {
    ByteBuffer piece = ByteBuffer.allocate(Math.min(COPY_BYTES, stored.block().id().length()));
    List<ByteBuffer> dst = into.stream().map(ByteBuffer::duplicate).toList();
    CRC32C crc = new CRC32C();
    int at = 0;
    int next = 0;
    int blockBytes = stored.block().id().length();
    while (at < blockBytes) {
      piece.clear().limit(Math.min(piece.capacity(), blockBytes - at));
      segment.read(stored.contentAt() + at, piece);
      piece.flip();
      crc.update(piece.duplicate());
      int from = Math.max(offset, at);
      int to = Math.min(offset + length, at + piece.limit());
      while (from < to) {
        ByteBuffer out = dst.get(next);
        if (!out.hasRemaining()) {
          next++;
          continue;
        }
        int count = Math.min(out.remaining(), to - from);
        out.put(piece.slice(from - at, count));
        from += count;
      }
      at += piece.limit();
    }
    if ((int) crc.getValue() != stored.contentChecksum()) {
      return false;
    }
    into.forEach(buffer -> buffer.position(buffer.limit()));
    return true;
  }

  /**
   * Keeps a block that cannot be read beside the journal, as the disk has it, with a note for
   * people. It need not stay in the journal for that. Repeatable.
   *
   * @throws IOException when that cannot be done now
   */
  public void setAside(BlockId id) throws IOException {
    JournalState.Stored stored = find(id);
    if (stored != null) {
      damaged.keep(stored);
    }
  }

  /**
   * How much is here.
   *
   * @param storedBytes of all segments
   * @param oldest when the oldest block was staged; null: there is none
   * @param damaged what people are told of each range that was set aside
   */
  public record Usage(
      int files,
      int blocks,
      long bytes,
      long storedBytes,
      @Nullable Timestamp oldest,
      List<String> damaged) {}

  public Usage usage() {
    synchronized (state) {
      StagedBlock oldest = state.oldest();
      return new Usage(
          state.files(),
          state.count(),
          state.bytes(),
          segments.storedBytes(),
          oldest == null ? null : oldest.staged(),
          damaged.notes());
    }
  }

  /** Where the journal is, for people. */
  public String name() {
    return store.name();
  }

  // ---- the end of what is done ----

  /** On the thread that writes. */
  private void tidy() {
    segments.dropFinished(this::isNeeded);
    damaged.lookAgain();
  }

  private boolean isNeeded(long segment) {
    synchronized (state) {
      return state.liveIn(segment) > 0 || damaged.holds(segment);
    }
  }

  /** Writes what has been taken. What is not done by now is there for the next mount. */
  @Override
  public void close() throws IOException {
    synchronized (state) {
      if (closed) {
        return;
      }
      closed = true;
    }
    try {
      if (appender.end()) {
        segments.end();
        segments.dropFinished(this::isNeeded);
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    } finally {
      segments.close();
      store.close();
    }
  }
}
