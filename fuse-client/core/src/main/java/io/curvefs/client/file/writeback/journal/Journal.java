package io.curvefs.client.file.writeback.journal;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Extent;
import io.curvefs.proto.HeldJournal;
import io.curvefs.proto.JournalBlock;
import io.curvefs.proto.JournalDone;
import io.curvefs.proto.JournalRecord;
import io.curvefs.proto.JournalTimes;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import java.util.random.RandomGenerator;
import java.util.stream.LongStream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A write-back journal, which stores written data in segment files on a local disk until it is
 * committed. The journal is limited in bytes and in blocks, and rejects a block that does not fit.
 * Thread-safe.
 *
 * <p>{@link JournalAppender} appends new records, and {@link JournalRecovery} reads those that an
 * earlier mount left. {@link JournalSegmentLog} removes segments oldest first, so that no block
 * outlives the record that marks it as done. For example, if segment 2 records that a block in
 * segment 1 is committed, removing segment 2 first would make that block reappear after a crash.
 */
public final class Journal implements Closeable {
  private static final Logger log = LoggerFactory.getLogger(Journal.class);

  /** The size limit that follows the free space of the disk; see {@link JournalSizeLimit}. */
  public static final long FOLLOW_DISK = -1;

  private final JournalSegmentStore store;
  private final WallClock clock;
  private final long writerId;
  private final DamagedJournalRanges damaged;
  private final JournalSizeLimit limit;
  private final JournalSegmentLog segments;
  private final JournalAppender appender;

  /** Whether new blocks are accepted. False if the mount does not use write-back. */
  private final boolean acceptsBlocks;

  /** The blocks that are not committed yet. The monitor of this object is the journal's lock. */
  private final JournalState state = new JournalState();

  /** Blocks left by an earlier mount, until the uploader takes them over. */
  @GuardedBy("state")
  private List<StagedBlock> recovered;

  @GuardedBy("state")
  private long nextSequence;

  @GuardedBy("state")
  private long lastAccepted;

  /** The last block of each file that this writer has accepted, until it is done or has failed. */
  @GuardedBy("state")
  private final Map<InodeId, Long> lastOfFile = new HashMap<>();

  @GuardedBy("state")
  private boolean closed;

  private volatile Supplier<JournalLoad> otherJournals = () -> JournalLoad.NONE;
  private volatile boolean lost;
  private final AtomicInteger losses = new AtomicInteger();

  /**
   * Called when a record is durable or has failed. Runs on the journal's thread and must not block.
   */
  @FunctionalInterface
  public interface AppendCallback {
    void done(@Nullable IOException failure);
  }

  /** Thrown for an intact journal that this mount must not use. */
  public static final class IncompatibleException extends IOException {
    private static final long serialVersionUID = 1;

    IncompatibleException(String message) {
      super(message);
    }
  }

  /** Like {@link #open}, with the caller's monotonic clock and generator of the writer id. */
  Journal(
      JournalSegmentStore store,
      UUID fileSystem,
      long bytesMax,
      boolean acceptsBlocks,
      WallClock clock,
      LongSupplier nanoTime,
      RandomGenerator random,
      Scheduler scheduler,
      Runnable progress)
      throws IOException {
    this.store = store;
    this.acceptsBlocks = acceptsBlocks;
    this.clock = clock;
    this.writerId =
        LongStream.generate(random::nextLong).filter(drawn -> drawn != 0).findFirst().orElseThrow();
    this.damaged = new DamagedJournalRanges(store, nanoTime);
    this.limit = new JournalSizeLimit(store, bytesMax);
    this.segments = new JournalSegmentLog(store, fileSystem, limit);
    this.nextSequence =
        new JournalRecovery(store, fileSystem, damaged, segments, state, progress).read();
    this.recovered = state.blocks();
    limit.update(segments.storedBytes());
    this.appender =
        new JournalAppender(
            store.name(), segments, state, limit, nanoTime, scheduler, this::cleanUp);
  }

  /**
   * Recovers the existing segments and starts accepting records.
   *
   * @param store owned by the journal, unless this method throws
   * @param bytesMax the size limit of all segments together, or {@link #FOLLOW_DISK}
   * @param acceptsBlocks whether new blocks are accepted; if false, the existing ones are only
   *     drained
   * @param progress called periodically during recovery
   * @throws IOException with a one-line message for the user if the journal belongs to another file
   *     system, has an unknown version, or its disk has failed completely; damaged ranges alone do
   *     not prevent opening
   */
  public static Journal open(
      JournalSegmentStore store,
      UUID fileSystem,
      long bytesMax,
      boolean acceptsBlocks,
      WallClock clock,
      Scheduler scheduler,
      Runnable progress)
      throws IOException {
    return new Journal(
        store,
        fileSystem,
        bytesMax,
        acceptsBlocks,
        clock,
        scheduler::nanoTime,
        scheduler.random(),
        scheduler,
        progress);
  }

  /**
   * Returns the unfinished blocks of an earlier mount, oldest first. Later calls return an empty
   * list.
   */
  public List<StagedBlock> recovered() {
    synchronized (state) {
      List<StagedBlock> blocks = recovered;
      recovered = List.of();
      return blocks;
    }
  }

  /**
   * Returns the id of this opening of the journal. A block is identified by this id and its
   * sequence number, because another opening may reuse sequence numbers after the disk has lost
   * records.
   */
  public long writerId() {
    return writerId;
  }

  /**
   * Returns the writers whose pending marks this journal can still end: the current writer, and the
   * writers of the blocks that it contains. Other writers are not reported. A copy of a journal, or
   * a journal that has lost blocks, therefore never keeps readers waiting for data that it does not
   * have.
   */
  public HeldJournal held() {
    HeldJournal.Builder held = HeldJournal.newBuilder().setAcceptsWrites(acceptsBlocks);
    if (lost) {
      return held.build();
    }
    held.addWriters(writerId);
    synchronized (state) {
      state.writers().stream().filter(id -> id != 0 && id != writerId).forEach(held::addWriters);
    }
    return held.build();
  }

  /**
   * Returns the sequence number of the last block accepted since opening, durable or not, or 0 if
   * none.
   */
  public long lastAccepted() {
    synchronized (state) {
      return lastAccepted;
    }
  }

  /**
   * Records whether the disk has stopped working. A lost journal accepts no blocks and reports no
   * writers, so its pending marks count as lost on all hosts. It keeps its blocks, in case the disk
   * works again.
   */
  public void setLost(boolean isLost) {
    if (lost == isLost) {
      return;
    }
    lost = isLost;
    if (isLost) {
      losses.incrementAndGet();
      log.error("{}", describeLoss());
    } else {
      log.info("write-back journal {} can be read again", name());
    }
  }

  public boolean isLost() {
    return lost;
  }

  /** Returns how many times the journal has been marked as lost. */
  public int losses() {
    return losses.get();
  }

  String describeLoss() {
    return ("the disk of write-back journal %s has failed, so its %s files are lost unless it works"
            + " again: 'curvefs writeback status DIR' lists them")
        .formatted(name(), usage().files());
  }

  // ---- appending ----

  /**
   * Makes the load of the mount's other journals count against the limits of this one. The supplier
   * is called without this journal's lock.
   */
  void shareLimits(Supplier<JournalLoad> others) {
    otherJournals = others;
  }

  JournalLoad load() {
    return appender.load();
  }

  long queuedBytes() {
    return appender.queuedBytes();
  }

  boolean followsDisk() {
    return limit.followsDisk();
  }

  /**
   * Returns the space that was left for this journal when its disk was last measured. Returns 0 if
   * all journals share a fixed limit.
   */
  long roomBytes() {
    return followsDisk() ? Math.max(0, limit.bytes() - segments.storedBytes() - queuedBytes()) : 0;
  }

  /** Measures the disk again, on the journal's thread. */
  void measureLater() {
    appender.requestBatch();
  }

  boolean accepts(NewBlock block) {
    return acceptsBlocks && !lost && appender.admits(block, otherJournals.get());
  }

  /**
   * Appends a block, which is durable once the completion reports success.
   *
   * @param content the block's data; must not be modified or released before the completion is
   *     called
   * @return the block's sequence number; empty if the block is rejected, in which case the
   *     completion is not called
   */
  public OptionalLong append(NewBlock block, List<ByteBuffer> content, AppendCallback completion) {
    if (!accepts(block)) {
      return OptionalLong.empty();
    }
    // The calling thread computes the checksum, so that the journal's thread only waits for the
    // disk.
    int checksum = JournalFormat.checksum(content);
    JournalLoad others = otherJournals.get();
    synchronized (state) {
      if (!appender.admits(block, others)) {
        return OptionalLong.empty();
      }
      JournalBlock.Builder message =
          block
              .toMessage()
              .setStaged(clock.now())
              .setPrevious(lastOfFile.getOrDefault(block.inode(), 0L))
              .setWriter(writerId);
      JournalRecord record = JournalRecord.newBuilder().setBlock(message).build();
      if (record.getSerializedSize() > JournalFormat.RECORD_BYTES_MAX) {
        return OptionalLong.empty();
      }
      long sequence = nextSequence++;
      StagedBlock staged = StagedBlock.of(record.getBlock(), sequence, block.id().length());
      lastAccepted = sequence;
      lastOfFile.put(block.inode(), sequence);
      AppendCallback callback =
          failure -> {
            if (failure != null) {
              forgetLast(block.inode(), sequence);
            }
            completion.done(failure);
          };
      appender.add(
          new JournalAppender.QueuedRecord(sequence, record, staged, content, checksum, callback));
      return OptionalLong.of(sequence);
    }
  }

  private void forgetLast(InodeId inode, long upTo) {
    synchronized (state) {
      lastOfFile.computeIfPresent(inode, (same, last) -> last <= upTo ? null : last);
    }
  }

  /**
   * Whether the next mount would find the inode's blocks after a crash. If their segments were
   * deleted, the journal accepts no more blocks, but the existing ones can still be read and
   * uploaded.
   */
  public boolean isCrashSafe(InodeId inode) {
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
      exists = false; // the directory was deleted or replaced
    }
    return !exists && isNeeded(segment); // otherwise the journal removed the segment itself
  }

  /** Whether more than half of the journal's space or blocks are used. */
  public boolean isHalfFull() {
    return appender.isHalfFull(otherJournals.get());
  }

  /** Whether blocks arrive faster than the disk writes them. */
  public boolean isSaturated() {
    return queuedBytes() >= JournalAppender.BATCH_BYTES / 2;
  }

  /** Whether {@link #isCrashSafe} has found segments deleted. */
  public boolean isDeleted() {
    return segments.isDeleted();
  }

  /**
   * Records the modification time that the inode's blocks so far give the file.
   *
   * @return a future that fails if the record cannot be made durable or the journal is full
   */
  public CompletableFuture<Void> appendMtime(InodeId inode, long upTo, Timestamp mtime) {
    return append(JournalTimes.newBuilder().setInode(inode.value()).setUpTo(upTo).setMtime(mtime));
  }

  /** Like {@link #appendMtime}, and also lets the next mount keep those blocks without a mark. */
  public CompletableFuture<Void> keepAppends(InodeId inode, long upTo, Timestamp mtime) {
    return append(
        JournalTimes.newBuilder()
            .setInode(inode.value())
            .setUpTo(upTo)
            .setMtime(mtime)
            .setKeepsAppends(true));
  }

  private CompletableFuture<Void> append(JournalTimes.Builder times) {
    synchronized (state) {
      if (!appender.admits(0)) {
        return CompletableFuture.failedFuture(
            new IOException("the journal is full or closed, or its disk is failing"));
      }
      CompletableFuture<Void> durable = new CompletableFuture<>();
      add(
          JournalRecord.newBuilder().setTimes(times),
          failure -> {
            if (failure == null) {
              durable.complete(null);
            } else {
              durable.completeExceptionally(failure);
            }
          });
      return durable;
    }
  }

  /**
   * Records that the inode's blocks up to this sequence number are committed or discarded.
   *
   * @param completion called when the record is durable
   */
  public void done(InodeId inode, long upTo, AppendCallback completion) {
    JournalDone done = JournalDone.newBuilder().setInode(inode.value()).setUpTo(upTo).build();
    synchronized (state) {
      state.done(inode, upTo);
      forgetLast(inode, upTo);
      add(JournalRecord.newBuilder().setDone(done), completion);
    }
  }

  @GuardedBy("state")
  private void add(JournalRecord.Builder record, AppendCallback completion) {
    appender.add(
        new JournalAppender.QueuedRecord(
            nextSequence++,
            record.build(),
            null,
            List.of(),
            JournalFormat.checksum(List.of()),
            completion));
  }

  /** Records, in memory only, that the block is uploaded under a different id. */
  public void rename(long sequence, SliceBlockId id, List<Extent> extents) {
    synchronized (state) {
      state.rename(sequence, id, extents);
    }
  }

  /**
   * Detects a hung disk. The blocked write cannot be cancelled, but queued records fail and no more
   * are accepted until the disk responds again. Call about once a second, from a single thread that
   * must not block.
   */
  public void watchDisk() {
    appender.watchDisk();
  }

  // ---- reading ----

  /** Whether a block is here, and neither committed nor obsolete. */
  public boolean contains(SliceBlockId id) {
    return find(id) != null;
  }

  /**
   * Reads a block's data and verifies its checksum. Fills each buffer and advances its position to
   * its limit.
   *
   * @return false if the block is not, or no longer, in the journal
   * @throws UnreadableException if the read fails or the data is corrupt
   */
  public boolean read(SliceBlockId id, int offset, int length, List<ByteBuffer> into)
      throws UnreadableException {
    JournalState.StoredBlock stored = find(id);
    JournalSegmentStore.Segment segment = stored == null ? null : segments.find(stored.segment());
    if (stored == null || segment == null) {
      return false;
    }
    StoredBlockReader reader = new StoredBlockReader(segment, stored);
    IOException failure = null;
    try {
      if (length == id.length() ? reader.readWhole(into) : reader.readPart(offset, length, into)) {
        return true;
      }
    } catch (IOException e) {
      failure = e;
    }
    if (find(id) == null) {
      return false; // the block was finished and removed in the meantime
    }
    throw new UnreadableException(store.name(), stored, failure);
  }

  private JournalState.@Nullable StoredBlock find(SliceBlockId id) {
    synchronized (state) {
      return state.find(id);
    }
  }

  /**
   * Preserves an unreadable block next to the journal, exactly as it is on disk, with a note for
   * the operator. The block can then be removed from the journal. Idempotent.
   *
   * @throws IOException if the block cannot be set aside now
   */
  public void setAside(SliceBlockId id) throws IOException {
    JournalState.StoredBlock stored = find(id);
    if (stored != null) {
      damaged.setAside(stored);
    }
  }

  /**
   * Preserves blocks that will not be committed next to the journal, with a note for the operator.
   * They can then be removed from the journal.
   *
   * @param ids the blocks of one file, oldest first; those that are not in the journal are ignored
   */
  public void setAsideUnused(List<SliceBlockId> ids, String cause) {
    List<JournalState.StoredBlock> stored =
        ids.stream().map(this::find).filter(Objects::nonNull).toList();
    if (!stored.isEmpty()) {
      damaged.setAsideUnused(stored, cause);
    }
  }

  /**
   * The current content of the journal.
   *
   * @param storedBytes the size of all segments
   * @param oldest when the oldest block was appended; null if there is none
   * @param damaged the note for each range that was set aside
   */
  public record JournalUsage(
      int files,
      int blocks,
      long bytes,
      long storedBytes,
      long storedBytesMax,
      @Nullable Timestamp oldest,
      List<String> damaged) {}

  public JournalUsage usage() {
    synchronized (state) {
      StagedBlock oldest = state.oldest();
      return new JournalUsage(
          state.files(),
          state.count(),
          state.bytes(),
          segments.storedBytes(),
          limit.bytes(),
          oldest == null ? null : oldest.staged(),
          damaged.notes());
    }
  }

  /** Returns the journal's location, for messages. */
  public String name() {
    return store.name();
  }

  // ---- cleanup ----

  /** Removes finished segments. Runs on the writer thread. */
  private void cleanUp() {
    segments.dropFinished(this::isNeeded);
    limit.update(segments.storedBytes());
    damaged.rescanIfDue();
  }

  private boolean isNeeded(long segment) {
    synchronized (state) {
      return state.hasBlocksIn(segment) || damaged.holds(segment);
    }
  }

  /**
   * Writes the accepted records and closes the journal. Unfinished blocks remain for the next
   * mount.
   */
  @Override
  public void close() throws IOException {
    synchronized (state) {
      if (closed) {
        return;
      }
      closed = true;
    }
    try {
      if (appender.shutDown()) {
        segments.stopAppending();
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
