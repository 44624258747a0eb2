package io.curvefs.client.staging;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.proto.JournalBatch;
import io.curvefs.proto.JournalCopy;
import io.curvefs.proto.JournalRecord;
import io.netty.util.concurrent.DefaultThreadFactory;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Appends records to the journal: a single thread writes and forces as many at once as have come
 * meanwhile. Knows when the disk is to be given nothing: it is full, fails or hangs. Thread-safe.
 */
final class JournalAppender {
  private static final Logger log = LoggerFactory.getLogger(JournalAppender.class);

  /** Blocks cost memory too, about 2 KiB each with their file. */
  private static final int BLOCKS_MAX = 32_768;

  /** Of all blocks, about 100 bytes each; of written files most blocks have one. */
  private static final int EXTENTS_MAX = 262_144;

  /** Most content that is written before one force. */
  private static final long BATCH_BYTES = 32 << 20;

  /** What is reckoned for a block's record; few are longer. */
  private static final int RECORD_BYTES = 4 << 10;

  /** After a failure of the disk nothing is taken for so long. */
  private static final Duration PAUSE = Duration.ofSeconds(10);

  /** A disk that takes longer for what is written at once does not answer. */
  private static final Duration ANSWER_MAX = Duration.ofSeconds(5);

  /** Pause before records of blocks that are done are tried again. */
  private static final Duration RETRY = Duration.ofSeconds(1);

  private static final Duration CLOSE_MAX = Duration.ofSeconds(30);

  private final String name;
  private final SegmentLog segments;
  private final long bytesMax;
  private final LongSupplier nanoTime;
  private final Runnable afterBatch;
  private final Thread thread;

  /** Its monitor is the journal's lock. */
  private final JournalState state;

  @GuardedBy("state")
  private final Deque<Entry> queue = new ArrayDeque<>();

  @GuardedBy("state")
  private int queuedBlocks;

  @GuardedBy("state")
  private long queuedExtents;

  @GuardedBy("state")
  private long queuedBytes;

  /** The disk has failed, and what was lost is being told of: nothing is taken. */
  @GuardedBy("state")
  private boolean failed;

  /** Nothing is taken until then; it begins when all that was lost is told of. */
  @GuardedBy("state")
  private boolean paused;

  @GuardedBy("state")
  private long pausedUntil;

  /** The thread is busy with a batch, since then. */
  @GuardedBy("state")
  private boolean writing;

  @GuardedBy("state")
  private long writingSince;

  /** The disk does not answer: nothing is taken. Only {@link #watchDisk} changes it. */
  @GuardedBy("state")
  private boolean hanging;

  /** Nothing is taken any more: the disk fails for good. */
  @GuardedBy("state")
  private boolean refusing;

  @GuardedBy("state")
  private boolean closed;

  /** Of the thread. */
  private boolean failing;

  /**
   * A record, and who hears that it is safe.
   *
   * @param block null: a record about others
   */
  record Entry(
      long sequence,
      JournalRecord record,
      @Nullable StagedBlock block,
      List<ByteBuffer> content,
      Journal.Completion completion) {
    /** A block's record is written twice. */
    long bytes() {
      long recordBytes = (long) JournalFormat.FRAME_BYTES + record.getSerializedSize();
      return block == null ? recordBytes : 2 * recordBytes + block.id().length();
    }
  }

  /**
   * @param name of the journal, for people
   * @param segments this thread's from now on
   * @param bytesMax most bytes of all segments
   * @param afterBatch runs on the thread when records were written, or could not be
   */
  JournalAppender(
      String name,
      SegmentLog segments,
      JournalState state,
      long bytesMax,
      LongSupplier nanoTime,
      Runnable afterBatch) {
    this.name = name;
    this.segments = segments;
    this.state = state;
    this.bytesMax = bytesMax;
    this.nanoTime = nanoTime;
    this.afterBatch = afterBatch;
    this.thread = new DefaultThreadFactory("writeback-journal", true).newThread(this::run);
  }

  void start() {
    thread.start();
  }

  /** Whether a block may be added. Who holds the state's monitor can rely on it. */
  boolean admits(Journal.NewBlock block) {
    synchronized (state) {
      return state.count() + queuedBlocks < BLOCKS_MAX
          && state.extents() + queuedExtents + block.extents().size() <= EXTENTS_MAX
          && admits(block.id().length());
    }
  }

  /** Whether a record may be added, with content of so many bytes. */
  boolean admits(int contentBytes) {
    synchronized (state) {
      if (paused && nanoTime.getAsLong() - pausedUntil >= 0) {
        paused = false;
      }
      return !closed
          && !refusing
          && !segments.isDeleted()
          && !failed
          && !paused
          && !hanging
          && segments.storedBytes() + queuedBytes + contentBytes + RECORD_BYTES <= bytesMax;
    }
  }

  /** Whether the disk does not answer. */
  boolean isHanging() {
    synchronized (state) {
      return hanging;
    }
  }

  /** Whether half of any of its bounds is used up. */
  boolean isHalfFull() {
    synchronized (state) {
      return state.count() > BLOCKS_MAX / 2
          || state.extents() > EXTENTS_MAX / 2
          || segments.storedBytes() > bytesMax / 2;
    }
  }

  void add(Entry entry) {
    synchronized (state) {
      queue.add(entry);
      count(entry, 1);
      state.notifyAll();
    }
  }

  /** An entry begins (1) or ceases (-1) to wait for the disk. */
  @GuardedBy("state")
  private void count(Entry entry, int sign) {
    queuedBytes += sign * entry.bytes();
    if (entry.block != null) {
      queuedBlocks += sign;
      queuedExtents += (long) sign * entry.block.extents().size();
    }
  }

  // ---- the thread ----

  private void run() {
    try {
      for (List<Entry> batch = take(); !batch.isEmpty(); batch = take()) {
        IOException failure = write(batch);
        if (failure != null) {
          failed(batch, failure);
        }
        afterBatch.run();
      }
    } catch (InterruptedException e) {
      // The thread ends.
    }
  }

  /** Empty: closed, and nothing is left. */
  private List<Entry> take() throws InterruptedException {
    synchronized (state) {
      writing = false;
      while (queue.isEmpty() && !closed) {
        state.wait();
      }
      List<Entry> batch = new ArrayList<>();
      long bytes = 0;
      while (!queue.isEmpty() && bytes < BATCH_BYTES) {
        Entry entry = queue.remove();
        bytes += entry.bytes();
        batch.add(entry);
      }
      writing = !batch.isEmpty();
      writingSince = nanoTime.getAsLong();
      return batch;
    }
  }

  /**
   * Appends and forces.
   *
   * @return why that failed; the batch is then what is not safe
   */
  private @Nullable IOException write(List<Entry> batch) {
    List<JournalState.@Nullable Stored> stored = new ArrayList<>();
    int from = 0;
    try {
      for (int to = 0; to < batch.size(); to++) {
        Entry entry = batch.get(to);
        if (!segments.hasRoom(entry.bytes())) {
          settle(batch.subList(from, to), stored);
          from = to;
          segments.rotate();
        }
        stored.add(put(entry));
      }
      settle(batch.subList(from, batch.size()), stored);
      failing = false;
      return null;
    } catch (IOException e) {
      batch.subList(0, from).clear();
      return e;
    }
  }

  private JournalState.@Nullable Stored put(Entry entry) throws IOException {
    int checksum = JournalFormat.checksum(entry.content);
    long contentAt = segments.append(entry.sequence, entry.record, entry.content, checksum);
    StagedBlock block = entry.block;
    return block == null
        ? null
        : new JournalState.Stored(block, segments.number(), contentAt, checksum);
  }

  /** Makes safe what was appended, and says so. */
  private void settle(List<Entry> written, List<JournalState.@Nullable Stored> stored)
      throws IOException {
    if (written.isEmpty()) {
      return;
    }
    long from = segments.force();
    segments.appendUnforced(again(from, written, stored));
    synchronized (state) {
      for (int i = 0; i < written.size(); i++) {
        count(written.get(i), -1);
        JournalState.Stored block = stored.get(i);
        if (block != null) {
          state.add(block);
        } else if (written.get(i).record.hasTimes()) {
          state.times(written.get(i).record.getTimes());
        }
      }
    }
    stored.clear();
    written.forEach(entry -> tell(entry, null));
  }

  /** The record that follows what was forced at once. */
  private static JournalRecord again(
      long from, List<Entry> written, List<JournalState.@Nullable Stored> stored) {
    JournalBatch.Builder batch = JournalBatch.newBuilder().setFrom(from);
    for (int i = 0; i < written.size(); i++) {
      JournalState.Stored block = stored.get(i);
      if (block != null) {
        batch.addBlocks(
            JournalCopy.newBuilder()
                .setSequence(block.block().sequence())
                .setBlock(written.get(i).record.getBlock())
                .setContentAt(block.contentAt())
                .setContentBytes(block.block().id().length())
                .setContentChecksum(block.contentChecksum()));
      }
    }
    JournalRecord record = JournalRecord.newBuilder().setBatch(batch).build();
    return record.getSerializedSize() <= JournalFormat.RECORD_BYTES_MAX
        ? record
        : JournalRecord.newBuilder()
            .setBatch(JournalBatch.newBuilder().setFrom(Long.MAX_VALUE)) // tells of nothing
            .build();
  }

  /** Whatever is wrong with who listens: the journal goes on. */
  private static void tell(Entry entry, @Nullable IOException failure) {
    try {
      entry.completion.done(failure);
    } catch (RuntimeException e) {
      log.error("a listener to the write-back journal failed", e);
    }
  }

  /**
   * The disk fails, or is full: nothing that waits here is safe, and nothing more is taken for a
   * while. What says that blocks are done is tried again.
   */
  private void failed(List<Entry> batch, IOException failure) {
    if (!failing) {
      log.error(
          "write-back journal {} cannot be written; writes go through to the object store: {}",
          name,
          String.valueOf(failure.getMessage()));
    }
    failing = true;
    List<Entry> lost = new ArrayList<>();
    List<Entry> kept = new ArrayList<>();
    synchronized (state) {
      failed = true;
      batch.addAll(queue);
      queue.clear();
      batch.forEach(entry -> count(entry, -1));
    }
    for (Entry entry : batch) {
      if (entry.record.hasDone() && !segments.isDead()) {
        kept.add(entry);
      } else {
        lost.add(entry);
      }
    }
    boolean repaired = segments.repair();
    // Nothing is taken before: who has not heard yet would put a block behind one that is lost.
    lost.forEach(entry -> tell(entry, failure));
    boolean again;
    synchronized (state) {
      failed = false;
      refusing |= !repaired;
      paused = true;
      pausedUntil = nanoTime.getAsLong() + PAUSE.toNanos();
      again = repaired && !closed;
      if (again) {
        kept.forEach(this::add);
        pauseOfThread();
      }
    }
    if (!again) {
      kept.forEach(entry -> tell(entry, failure));
    }
  }

  /** See {@link Journal#watchDisk}. */
  void watchDisk() {
    List<Entry> waiting;
    synchronized (state) {
      boolean late = writing && nanoTime.getAsLong() - writingSince > ANSWER_MAX.toNanos();
      if (late == hanging) {
        return;
      }
      hanging = late;
      if (!late) {
        log.info("write-back journal {} is responding again", name);
        return;
      }
      waiting = takeBack();
    }
    log.error(
        "write-back journal {} has not responded for {} s; until it does, writes go"
            + " through to the object store. Check its disk, or choose another with -o"
            + " writeback_dir=DIR",
        name,
        ANSWER_MAX.toSeconds());
    IOException failure = new IOException("the disk is not responding");
    waiting.forEach(entry -> tell(entry, failure));
  }

  /** Empties the queue but for records of blocks that are done: nobody waits for those. */
  @GuardedBy("state")
  private List<Entry> takeBack() {
    List<Entry> waiting = queue.stream().filter(entry -> !entry.record.hasDone()).toList();
    queue.removeIf(entry -> !entry.record.hasDone());
    waiting.forEach(entry -> count(entry, -1));
    return waiting;
  }

  /** Does not spin on a disk that fails all the time. */
  @GuardedBy("state")
  private void pauseOfThread() {
    long until = System.nanoTime() + RETRY.toNanos();
    long left = RETRY.toNanos();
    try {
      while (left > 0 && !closed) {
        TimeUnit.NANOSECONDS.timedWait(state, left);
        left = until - System.nanoTime();
      }
    } catch (InterruptedException e) {
      thread.interrupt();
    }
  }

  /**
   * Writes what has been taken, and takes nothing more.
   *
   * @return whether the thread has ended, so that the segments are the caller's
   */
  boolean end() throws InterruptedException {
    synchronized (state) {
      closed = true;
      state.notifyAll();
    }
    thread.join(CLOSE_MAX.toMillis());
    return !thread.isAlive();
  }
}
