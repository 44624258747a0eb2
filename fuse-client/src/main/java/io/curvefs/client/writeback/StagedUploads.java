package io.curvefs.client.writeback;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.BlockId;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.page.PagedBytes;
import io.curvefs.client.content.StagedUsage;
import io.curvefs.client.data.PendingBlock;
import io.curvefs.client.staging.Journal;
import io.curvefs.flow.ExponentialBackoff;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.proto.Timestamp;
import io.curvefs.time.WallClock;
import io.netty.util.concurrent.DefaultThreadFactory;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.BiFunction;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Brings blocks from the journal to the object store, so many at once: those that somebody waits
 * for, then the oldest. One that fails is tried again for as long as the mount lives. Given up is
 * only what can be read no more, from nowhere: it is set aside, and its file committed with no
 * object there, so that readers get an error instead of zeros. Thread-safe.
 */
final class StagedUploads implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(StagedUploads.class);

  /** What may always be in flight, however small the upload window or the budget. */
  static final long BYTES_MIN = 24L << 20;

  /** The least that a block counts for, which bounds the number of small ones. */
  private static final long CHARGE_BYTES_MIN = BYTES_MIN / 64;

  private static final Duration PAGES_MAX = Duration.ofSeconds(30);
  private static final int SETTLING_THREADS = 4;
  static final Duration PAUSE_MIN = Duration.ofMillis(500);
  private static final long PAUSE_MILLIS_MAX = 8_000;

  /** Attempts to read a block that the disk gives with other bytes. */
  private static final int DAMAGED_READS_MAX = 3;

  /** Attempts to read a block that the disk does not give, about a minute's worth. */
  private static final int FAILED_READS_MAX = 12;

  /** While nothing comes through the log says so again and again. */
  private static final Duration TELL_EVERY = Duration.ofMinutes(1);

  /** For so long {@link #hurry} counts; who waits looks every second or so. */
  private static final Duration HURRY = Duration.ofSeconds(10);

  /** Longest that one close or fsync is held up because uploads lag behind. */
  private static final Duration THROTTLE = Duration.ofSeconds(1);

  private final Journal journal;
  private final ObjectStore objects;
  private final PagePool pool;
  private final long budgetBytes;
  private final Copies copies;
  private final BiFunction<BlockId, List<ByteBuffer>, CompletableFuture<Void>> upload;
  private final WallClock clock;
  private final Duration deadline;
  private final ExponentialBackoff backoffMillis;
  private final ScheduledExecutorService timer;
  private final Thread thread;

  /** Of their own: in the background all threads may be waiting for what is settled here. */
  private final ExecutorService settling =
      Executors.newFixedThreadPool(
          SETTLING_THREADS, new DefaultThreadFactory("writeback-settle", true));

  /**
   * Those that somebody waits for, then the oldest. One that has a new name meanwhile may be here
   * under both; who comes to the old one drops it.
   */
  @GuardedBy("this")
  private final PriorityQueue<Item> waiting =
      new PriorityQueue<>(
          Comparator.comparing((Item item) -> !item.first)
              .thenComparingLong(item -> BlockInJournal.of(item.block).sequence));

  /** Files that somebody waits for, and how many do. */
  @GuardedBy("this")
  private final Map<Owner, Integer> awaited = new HashMap<>();

  /**
   * Those that are waiting, under way, or to be tried again, by sequence number; but for those that
   * the journal cannot read, for which no writer is held up.
   */
  @GuardedBy("this")
  private final TreeMap<Long, PendingBlock> notUploaded = new TreeMap<>();

  @GuardedBy("this")
  private long bytesUnderWay;

  @GuardedBy("this")
  private boolean closed;

  @GuardedBy("this")
  private long failures;

  @GuardedBy("this")
  private long throttled;

  /** Why the last attempt to upload failed; null: it did not. */
  @GuardedBy("this")
  private @Nullable String uploadFailure;

  /**
   * Why the last attempt to commit failed, of files whose did: neither an upload nor the commit of
   * another file says anything about these.
   */
  @GuardedBy("this")
  private final Map<InodeId, String> commitFailures = new LinkedHashMap<>();

  @GuardedBy("this")
  private long toldNanos;

  private volatile long lastUploadNanos = System.nanoTime();

  private volatile long hurriedUntil = System.nanoTime();

  /**
   * A block to upload.
   *
   * @param attempts that failed
   * @param unread how many of them, the last ones, because the journal could not read it
   * @param first somebody waits for its file
   */
  private record Item(Owner owner, PendingBlock block, int attempts, int unread, boolean first) {
    Item asFirst() {
      return new Item(owner, block, attempts, unread, true);
    }
  }

  /** Whose blocks these are; told without a lock. */
  interface Owner {
    /** Whether the block is still to be committed. */
    boolean isWanted(PendingBlock block);

    /**
     * A block is in the object store, or could not be put there yet. May be on a thread of the
     * object store: must not block.
     */
    void uploadedFromJournal(PendingBlock block, boolean good);

    /** The object store has timed out or rejected the block, which is retried. Must not block. */
    default void uploadFailed(PendingBlock block, Throwable cause) {}

    /**
     * A block cannot be read from the journal. Perhaps nobody needs it any more, which would else
     * come out with the commit.
     */
    void lookForFile();
  }

  /** Where else on this host a block may be. */
  @FunctionalInterface
  interface Copies {
    /**
     * @return with a reference for the caller
     */
    PagedBytes read(BlockId id) throws IOException;
  }

  /**
   * @param budgetBytes of the pool that blocks in flight may take
   * @param copies asked for what the journal cannot read; may ask the journal once more
   * @param deadline age of the oldest block from which on writers are held up
   * @param pauseMin before what has failed is tried again; each time it doubles
   * @param timer for pauses; runs nothing that blocks
   */
  StagedUploads(
      Journal journal,
      ObjectStore objects,
      PagePool pool,
      long budgetBytes,
      Copies copies,
      BiFunction<BlockId, List<ByteBuffer>, CompletableFuture<Void>> upload,
      WallClock clock,
      Duration deadline,
      Duration pauseMin,
      ScheduledExecutorService timer) {
    this.journal = journal;
    this.objects = objects;
    this.pool = pool;
    this.budgetBytes = budgetBytes;
    this.copies = copies;
    this.upload = upload;
    this.clock = clock;
    this.deadline = deadline;
    this.backoffMillis = new ExponentialBackoff(pauseMin.toMillis(), PAUSE_MILLIS_MAX);
    this.timer = timer;
    this.thread = new DefaultThreadFactory("writeback-upload", true).newThread(this::run);
    thread.start();
  }

  Journal journal() {
    return journal;
  }

  /** Somebody waits for all of it: for some seconds, files that stay open are committed at once. */
  void hurry() {
    hurriedUntil = System.nanoTime() + HURRY.toNanos();
  }

  /** The block is safe in the journal. */
  void add(Owner owner, PendingBlock block) {
    synchronized (this) {
      notUploaded.put(BlockInJournal.of(block).sequence, block);
    }
    add(new Item(owner, block, 0, 0, false));
  }

  /**
   * Somebody waits for what was written to this file, perhaps with a directory locked: until {@link
   * #putBack} the rest of the journal waits for it.
   */
  synchronized void putFirst(Owner owner) {
    awaited.merge(owner, 1, Integer::sum);
    List<Item> found = waiting.stream().filter(item -> item.owner == owner).toList();
    waiting.removeIf(item -> item.owner == owner);
    found.forEach(item -> waiting.add(item.asFirst()));
  }

  /** One who waited does not any more. */
  synchronized void putBack(Owner owner) {
    awaited.computeIfPresent(owner, (same, count) -> count == 1 ? null : count - 1);
  }

  private synchronized void add(Item item) {
    waiting.add(awaited.containsKey(item.owner) ? item.asFirst() : item);
    notifyAll();
  }

  private void run() {
    try {
      for (Item item = next(); item != null; item = next()) {
        send(item);
      }
    } catch (InterruptedException e) {
      // closed
    }
  }

  private synchronized @Nullable Item next() throws InterruptedException {
    while (!closed && !fits(waiting.peek())) {
      wait();
    }
    if (closed) {
      return null;
    }
    Item item = waiting.remove();
    bytesUnderWay += charge(item);
    return item;
  }

  @GuardedBy("this")
  private boolean fits(@Nullable Item item) {
    // The store's window grows only while more is offered than it sends.
    long bytesMax = Math.max(BYTES_MIN, Math.min(budgetBytes, 2 * objects.uploadWindowBytes()));
    return item != null && bytesUnderWay + charge(item) <= bytesMax;
  }

  private static long charge(Item item) {
    return Math.max(CHARGE_BYTES_MIN, item.block.id.length());
  }

  private void send(Item item) {
    if (!item.owner.isWanted(item.block)) {
      arrived(item);
      settled(item.block);
      return;
    }
    BlockId id = item.block.id;
    PagedBytes content;
    CompletableFuture<Void> put;
    try {
      content = read(id);
    } catch (Journal.UnreadableException e) {
      arrived(item);
      unreadable(item, e);
      return;
    } catch (IOException | RuntimeException e) {
      arrived(item);
      ended(item, e);
      return;
    }
    try {
      put = upload.apply(id, content.buffers());
    } catch (RuntimeException e) {
      put = CompletableFuture.failedFuture(e);
    }
    put.whenComplete(
        (done, problem) -> {
          content.release();
          arrived(item);
          ended(item, problem);
        });
  }

  private PagedBytes read(BlockId id) throws IOException {
    try {
      return PagedBytes.fill(
          pool,
          id.length(),
          PAGES_MAX,
          into -> {
            if (!journal.read(id, 0, id.length(), into)) {
              throw new IOException("block " + id + " is no longer in the journal");
            }
          });
    } catch (Journal.UnreadableException e) {
      try {
        return copies.read(id);
      } catch (IOException none) {
        throw e;
      }
    }
  }

  /** The disk may give it later, or never. */
  private void unreadable(Item item, Journal.UnreadableException why) {
    settled(item.block);
    int readsMax = why.isFinal() ? DAMAGED_READS_MAX : FAILED_READS_MAX;
    if (item.unread + 1 >= readsMax && isSetAside(item.block)) {
      item.owner.uploadedFromJournal(item.block, true);
      return;
    }
    failed(null, String.valueOf(why.getMessage()));
    item.owner.lookForFile();
    again(item, item.unread + 1);
    item.owner.uploadedFromJournal(item.block, false);
  }

  private boolean isSetAside(PendingBlock block) {
    try {
      journal.setAside(block.id);
    } catch (IOException e) {
      log.error("write-back: a damaged block cannot be set aside: {}", e.getMessage());
      return false;
    }
    synchronized (this) {
      uploadFailure = null; // what there is to say of it, the journal says
    }
    return true;
  }

  private synchronized void arrived(Item item) {
    bytesUnderWay -= charge(item);
    notifyAll();
  }

  /** What has its name by now may be another one, and is still to come. */
  private synchronized void settled(PendingBlock block) {
    notUploaded.remove(BlockInJournal.of(block).sequence, block);
    notifyAll();
  }

  /** May be on a thread of the object store: must not block. */
  private void ended(Item item, @Nullable Throwable problem) {
    if (problem == null) {
      settled(item.block);
      succeeded();
    } else {
      failed(null, "uploading block " + item.block.id + ": " + cause(problem).getMessage());
      item.owner.uploadFailed(item.block, cause(problem));
      again(item, 0);
    }
    item.owner.uploadedFromJournal(item.block, problem == null);
  }

  private void again(Item item, int unread) {
    long pause = backoffMillis.delay(item.attempts);
    schedule(() -> add(new Item(item.owner, item.block, item.attempts + 1, unread, false)), pause);
  }

  private synchronized void succeeded() {
    lastUploadNanos = System.nanoTime();
    if (uploadFailure != null) {
      log.info("write-back: uploads to the object store succeed again");
      uploadFailure = null;
    }
  }

  /** A commit did not come through, and will be tried again. */
  void commitFailed(InodeId inode, Throwable problem) {
    failed(inode, "committing inode " + inode + ": " + cause(problem).getMessage());
  }

  private static Throwable cause(Throwable problem) {
    return problem instanceof CompletionException && problem.getCause() != null
        ? problem.getCause()
        : problem;
  }

  /**
   * Counts and notes a failure; the log tells of the first, and then now and again.
   *
   * @param committed the file whose commit has failed; null: an upload has
   */
  private void failed(@Nullable InodeId committed, String told) {
    boolean telling;
    synchronized (this) {
      failures++;
      long now = System.nanoTime();
      telling = !closed && (failure() == null || now - toldNanos > TELL_EVERY.toNanos());
      toldNanos = telling ? now : toldNanos;
      if (committed == null) {
        uploadFailure = told;
      } else {
        commitFailures.put(committed, told);
      }
    }
    if (telling) {
      log.error(
          "write-back: {}. {} bytes are waiting in {} and will be retried",
          told,
          journal.usage().bytes(),
          journal.name());
    }
  }

  @GuardedBy("this")
  private @Nullable String failure() {
    if (uploadFailure != null || commitFailures.isEmpty()) {
      return uploadFailure;
    }
    return commitFailures.values().iterator().next();
  }

  /** Runs what finds out whether commits were carried out; it waits for metaservers alone. */
  void settle(Runnable task) {
    settling.execute(task);
  }

  /** The same after a pause. */
  void settleLater(Runnable task) {
    schedule(() -> settle(task), backoffMillis.first() * 4);
  }

  private void schedule(Runnable task, long millis) {
    try {
      timer.schedule(task, millis, TimeUnit.MILLISECONDS);
    } catch (RejectedExecutionException e) {
      // The mount has ended; the next one goes on.
    }
  }

  /** Blocks of a file up to this one are committed, or not wanted any more. */
  void done(InodeId inode, long upTo) {
    journal.done(inode, upTo, ignored -> {});
    synchronized (this) {
      if (commitFailures.remove(inode) != null) {
        log.info("write-back: the data written to inode {} is now committed or discarded", inode);
      }
      notifyAll();
    }
  }

  /** When the last upload came through; before any, when this was made. Takes no lock. */
  long lastUploadNanos() {
    return lastUploadNanos;
  }

  /** Holds a writer up while uploads lag behind the deadline, for a bounded time. */
  void throttle() {
    long until = System.nanoTime() + THROTTLE.toNanos();
    boolean counted = false;
    while (isBehind()) {
      synchronized (this) {
        if (!counted) {
          throttled++;
          counted = true;
        }
        long left = until - System.nanoTime();
        if (left <= 0 || closed) {
          return;
        }
        try {
          TimeUnit.NANOSECONDS.timedWait(this, left);
        } catch (InterruptedException e) {
          Thread.currentThread().interrupt();
          return;
        }
      }
    }
  }

  /** Whether what was written then should be with the others soon. */
  boolean isLate(Timestamp written) {
    return hurriedUntil - System.nanoTime() > 0
        || age(written).compareTo(deadline.dividedBy(2)) > 0;
  }

  /** By {@link System#nanoTime}, when what was written then is older than the deadline. */
  long lateAt(Timestamp written) {
    return System.nanoTime() + deadline.minus(age(written)).toNanos();
  }

  /** Whether the oldest block that is not uploaded is older than the deadline. */
  private synchronized boolean isBehind() {
    return !notUploaded.isEmpty()
        && age(notUploaded.firstEntry().getValue().changed).compareTo(deadline) > 0;
  }

  private Duration age(@Nullable Timestamp written) {
    if (written == null) {
      return Duration.ZERO;
    }
    Timestamp now = clock.now();
    Duration age =
        Duration.ofSeconds(
            now.getSeconds() - written.getSeconds(), now.getNanos() - written.getNanos());
    return age.isNegative() ? Duration.ZERO : age;
  }

  /**
   * Waits until everything is committed.
   *
   * @return whether it is
   */
  boolean awaitEmpty(Duration bound) throws InterruptedException {
    long until = System.nanoTime() + bound.toNanos();
    while (journal.usage().blocks() > 0) {
      hurry();
      long left = until - System.nanoTime();
      if (left <= 0) {
        return false;
      }
      synchronized (this) {
        TimeUnit.NANOSECONDS.timedWait(this, Math.min(left, THROTTLE.toNanos()));
      }
    }
    return true;
  }

  StagedUsage usage() {
    Journal.Usage usage = journal.usage();
    Duration age = age(usage.oldest());
    synchronized (this) {
      return new StagedUsage(
          usage.files(),
          usage.blocks(),
          usage.bytes(),
          usage.storedBytes(),
          age,
          throttled,
          failures,
          journal.name(),
          failure(),
          usage.damaged());
    }
  }

  /** What is not uploaded by now stays in the journal, which stays the caller's. */
  @Override
  public void close() {
    synchronized (this) {
      closed = true;
      notifyAll();
    }
    try {
      // Not interrupted: that would close the segment it may be reading.
      thread.join(TimeUnit.SECONDS.toMillis(10));
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    settling.shutdownNow();
  }
}
