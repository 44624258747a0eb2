package io.curvefs.client.data;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.content.AttributesToCommit;
import io.curvefs.client.content.FileContent;
import io.curvefs.client.content.WriteRetry;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SliceId;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.Timestamp;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * What of one file is written and not committed. Its monitor is the file's lock: who uses the
 * fields holds it, never over a request, and wakes those who wait when something has changed.
 */
public final class WriteState {
  private final FileStore store;
  private final InodeId inode;
  private final ChunkMap chunks;

  @GuardedBy("this")
  public final Gathering active = new Gathering();

  @GuardedBy("this")
  public final PendingBlocks pending = new PendingBlocks();

  /** The slice that the next block may continue; null: none. */
  @GuardedBy("this")
  public @Nullable OpenSlice openSlice;

  @GuardedBy("this")
  public boolean committing;

  /** A flush of what has been waiting for too long is under way. */
  @GuardedBy("this")
  boolean flushingOld;

  /** End of everything written since the last commit; 0: nothing. */
  @GuardedBy("this")
  public long writtenEnd;

  /** When something was last written, or set that goes with it. */
  @GuardedBy("this")
  public Timestamp changed = Timestamp.getDefaultInstance();

  /** What the modification time will be: of the last write, unless it was set by hand since. */
  @GuardedBy("this")
  public Timestamp mtime = Timestamp.getDefaultInstance();

  /** There are some only while something is written and not committed. */
  @GuardedBy("this")
  public final AttributesToCommit attributes = new AttributesToCommit();

  /** When the oldest of what is gathered or goes through was written, at the latest. */
  @GuardedBy("this")
  public long firstWriteNanos;

  /** Whoever flushes next has written, or another handle has. */
  @GuardedBy("this")
  boolean writtenSinceFlush;

  /** A commit is about to be begun in the background. */
  @GuardedBy("this")
  public boolean commitQueued;

  @GuardedBy("this")
  final WriteRetry retry = new WriteRetry(System::nanoTime);

  /** Uploads and commits that have failed and are retried. */
  @GuardedBy("this")
  private long attemptsFailed;

  /** Why the last of them failed. */
  @GuardedBy("this")
  private String attemptFailure = "";

  /** How often dirty data was dropped. */
  @GuardedBy("this")
  private long failures;

  /** Grows whenever what a reader sees of the pending blocks changes. */
  @GuardedBy("this")
  public long generation;

  /** A slice of whole blocks so far, whose last one ends at this place of the file. */
  public record OpenSlice(SliceId id, int length, long fileEnd) {}

  /**
   * What is written and not committed, as attributes show it.
   *
   * @param end where the last of it ends in the file
   * @param mtime what the modification time will be
   * @param changed when the last of it was written or set
   * @param attributes that were set
   */
  public record Uncommitted(
      long end, Timestamp mtime, Timestamp changed, SetAttributes attributes) {}

  public WriteState(FileStore store, InodeId inode, ChunkMap chunks) {
    this.store = store;
    this.inode = inode;
    this.chunks = chunks;
  }

  /** Drops everything that is not durable; the handles that are open now fail from here on. */
  @GuardedBy("this")
  public void fail() {
    failures++;
    pending.awaitingRetry().forEach(block -> store.buffer().release(endUpload(block).pages()));
    pending.dropGoingThrough();
    retry.reset();
    openSlice = null;
    writtenEnd = pending.end();
    active.release(store.buffer());
    attributes.clear();
    chunks.lost();
    generation++;
    notifyAll();
  }

  /** The block is uploaded from memory, or dropped. Its pages become the caller's. */
  @GuardedBy("this")
  Window endUpload(PendingBlock block) {
    Window window = block.requireWindow();
    block.window = null;
    block.awaitsRetry = false;
    store.buffer().retried(block.retried ? window.pages().size() : 0);
    store.buffer().arrived(window.pages().size());
    return window;
  }

  /** The upload or commit of a block has failed. It stays dirty; those who wait for it fail. */
  @GuardedBy("this")
  public void attemptFailed(PendingBlock block, Throwable cause) {
    block.failedAttempt = ++attemptsFailed;
    attemptFailure = String.valueOf(cause.getMessage());
    notifyAll();
  }

  public synchronized long attemptsFailed() {
    return attemptsFailed;
  }

  /**
   * @param before {@link #attemptsFailed} when the caller began to wait
   * @param turn of the last block that it waits for
   */
  @GuardedBy("this")
  public void requireNoFailedAttemptSince(long before, long turn) throws RefusedException {
    if (attemptsFailed > before
        && pending.queue.stream()
            .anyMatch(block -> block.turn <= turn && block.failedAttempt > before)) {
      throw new RefusedException(
          Refusal.EIO, "inode " + inode + " cannot be flushed yet: " + attemptFailure);
    }
  }

  /** Whether something is gathered, or goes through: a failure would lose it. */
  @GuardedBy("this")
  public boolean hasUndurable() {
    return !active.isEmpty() || pending.hasGoingThrough();
  }

  /** Some blocks are not pending any more. */
  @GuardedBy("this")
  public void gone() {
    if (pending.isEmpty() && active.isEmpty()) {
      writtenEnd = 0;
    } else {
      firstWriteNanos = System.nanoTime();
    }
    if (pending.awaitingRetry().isEmpty()) {
      retry.reset();
    }
    generation++;
    notifyAll();
  }

  @GuardedBy("this")
  public void requireNoFailureSince(long failuresBefore) throws RefusedException {
    if (failures > failuresBefore) {
      throw FileContent.dataDropped(inode);
    }
  }

  @GuardedBy("this")
  public void awaitChange(long stuckAt) throws RefusedException {
    if (!changesBefore(stuckAt)) {

      throw new RefusedException(
          Refusal.EIO,
          "writing inode " + inode + " has been stuck for " + store.buffer().patience());
    }
  }

  /** Waits for a change; false when the time is over. */
  @GuardedBy("this")
  public boolean changesBefore(long until) throws RefusedException {
    long left = until - System.nanoTime();
    if (left <= 0) {
      return false;
    }
    try {
      TimeUnit.NANOSECONDS.timedWait(this, left);
      return true;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new RefusedException(Refusal.EINTR);
    }
  }

  /** Until when a wait that begins now is worth while. */
  public long stuckAt() {
    return System.nanoTime() + store.buffer().patience().toNanos();
  }

  /** Whether something is gathered, or sent and not committed. */
  synchronized boolean hasPending() {
    return !active.isEmpty() || !pending.isEmpty();
  }

  /**
   * Where everything written since the last commit ends, and when; null: nothing is uncommitted.
   */
  public synchronized @Nullable Uncommitted uncommitted() {
    return writtenEnd == 0 ? null : new Uncommitted(writtenEnd, mtime, changed, attributes.get());
  }

  /** Whether attributes wait for a commit: others must not overtake them. */
  synchronized boolean hasAttributes() {
    return !attributes.isEmpty();
  }

  /** Of the block that what is written next goes into, or of one before. */
  synchronized long nextTurn() {
    return pending.lastTurn() + 1;
  }

  /** How often dirty data was dropped. */
  public synchronized long failures() {
    return failures;
  }
}
