package io.curvefs.client.file;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.page.BufferPage;
import io.curvefs.cache.page.PagePool;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.Collection;
import java.util.Deque;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Limits the memory used by all files for written data that is not yet in the object store. When
 * too much is dirty but not in flight, the least recently written files are flushed as they are.
 * Pages in flight are freed when their upload completes; writers wait for that when the buffer is
 * full or enough is queued to saturate the link. Thread-safe.
 */
public final class DirtyMemoryLimiter {
  private static final Logger log = LoggerFactory.getLogger(DirtyMemoryLimiter.class);

  /** Sealed data that may always be in flight or queued, however small the upload window. */
  private static final long SENDING_BYTES_MIN = 96L << 20;

  private final PagePool pool;
  private final int pagesMax;
  private final Duration stallTimeout;
  private final LongSupplier nanoTime;

  private volatile LongSupplier sendingBytesMax = () -> Long.MAX_VALUE;

  /** When an upload of any file last completed, or when this buffer was created. */
  @GuardedBy("this")
  private long lastCompletionAt;

  @GuardedBy("this")
  private int pagesUsed;

  /** The used pages that are in flight to the object store. */
  @GuardedBy("this")
  private int pagesSending;

  /** The pages in flight whose upload has failed at least once. */
  @GuardedBy("this")
  private int pagesFailing;

  /** The number of completed uploads. */
  @GuardedBy("this")
  private long completions;

  /** The number of failed attempts at which no other upload could still free pages. */
  @GuardedBy("this")
  private long stalls;

  /** What waiting writers get for the last of the {@link #stalls}. */
  @GuardedBy("this")
  private ErrorCode stallErrorCode = ErrorCode.EIO;

  @GuardedBy("this")
  private String stallCause = "";

  /** The writers with dirty data, least recently written first. */
  @GuardedBy("this")
  private final Set<DirtyFile> writers = new LinkedHashSet<>();

  /** One file's dirty data. */
  public interface DirtyFile {
    /**
     * Starts uploading as much dirty data as is possible now.
     *
     * @return the bytes submitted
     * @throws ErrorCodeException if nothing can be uploaded now, for any file
     */
    long send() throws ErrorCodeException;
  }

  /**
   * @param bytesMax how much of the pool writes may use
   * @param stallTimeout the time without progress after which waits fail; must exceed the longest
   *     time that an upload can take
   */
  public DirtyMemoryLimiter(PagePool pool, long bytesMax, Duration stallTimeout) {
    this(pool, bytesMax, stallTimeout, System::nanoTime);
  }

  public DirtyMemoryLimiter(
      PagePool pool, long bytesMax, Duration stallTimeout, LongSupplier nanoTime) {
    this.pool = pool;
    this.pagesMax = Math.toIntExact(bytesMax / PagePool.PAGE_BYTES);
    this.stallTimeout = stallTimeout;
    this.nanoTime = nanoTime;
    this.lastCompletionAt = nanoTime.getAsLong();
  }

  /**
   * Makes writers wait while twice the upload window is in flight or queued. More would not speed
   * up the upload; it would only take memory and make close slower.
   *
   * @param windowBytes called with this buffer's lock held
   */
  public void followUploadWindow(LongSupplier windowBytes) {
    sendingBytesMax = () -> Math.max(SENDING_BYTES_MIN, 2 * windowBytes.getAsLong());
  }

  /** Returns how long waits last without progress. */
  public Duration stallTimeout() {
    return stallTimeout;
  }

  /**
   * Returns the deadline for queued uploads: the stall timeout after the last completed upload of
   * any file.
   */
  public synchronized long stallDeadline() {
    return lastCompletionAt + stallTimeout.toNanos();
  }

  public PagePool pool() {
    return pool;
  }

  /** Acquires the pages that a write of this range may need; see {@link #acquire}. */
  public Deque<BufferPage> acquireFor(long offset, int length) throws IOException {
    long last = (offset + length - 1) / PagePool.PAGE_BYTES;
    return acquire((int) (last - offset / PagePool.PAGE_BYTES + 1));
  }

  /**
   * Acquires pages for a write, waiting until enough are free.
   *
   * @throws IOException EIO on timeout; the error code of the last failure if every upload that
   *     could free pages has {@link #failed}
   */
  public Deque<BufferPage> acquire(int count) throws IOException {
    if (!tryReserve(count)) {
      reserve(count);
    }
    try {
      return new ArrayDeque<>(Arrays.asList(pool.acquire(count, stallTimeout)));
    } catch (IOException e) {
      handOver(count);
      throw e;
    }
  }

  /** Reserves pages if that needs neither a flush nor a wait. */
  private synchronized boolean tryReserve(int count) {
    if (isAboveDirtyThreshold() || !hasCapacity(count)) {
      return false;
    }
    pagesUsed += count;
    return true;
  }

  private void reserve(int count) throws ErrorCodeException {
    long deadline = nanoTime.getAsLong() + stallTimeout.toNanos();
    long stallsBefore;
    synchronized (this) {
      stallsBefore = stalls;
    }
    while (true) {
      long completionsBefore;
      synchronized (this) {
        completionsBefore = completions;
      }
      // recheck after each completion: pages written to a volume wait for a commit
      if (isAboveDirtyThreshold()) {
        sendOldest(deadline);
      }
      synchronized (this) {
        while (!hasCapacity(count) && completions == completionsBefore) {
          awaitChange(deadline, stallsBefore);
        }
        if (hasCapacity(count)) {
          pagesUsed += count;
          return;
        }
      }
    }
  }

  /** Pages whose upload keeps failing do not hold up other files while memory is left. */
  @GuardedBy("this")
  private boolean hasCapacity(int count) {
    long sendingBytes = (long) (pagesSending - pagesFailing) * PagePool.PAGE_BYTES;
    return pagesUsed + count <= pagesMax
        && (sendingBytes < SENDING_BYTES_MIN || sendingBytes < sendingBytesMax.getAsLong());
  }

  @GuardedBy("this")
  private void awaitChange(long deadline, long stallsBefore) throws ErrorCodeException {
    long left = deadline - nanoTime.getAsLong();
    if (left <= 0 || stalls != stallsBefore) {
      throw ErrorCodeException.forAdmin(
          stalls != stallsBefore ? stallErrorCode : ErrorCode.EIO,
          "the write buffer is full and cannot be flushed: "
              + (stalls != stallsBefore ? stallCause : "the log has the cause"));
    }
    try {
      TimeUnit.NANOSECONDS.timedWait(this, left);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new ErrorCodeException(ErrorCode.EINTR);
    }
  }

  private synchronized boolean isAboveDirtyThreshold() {
    return pagesUsed - pagesSending > pagesMax / 4 * 3;
  }

  /**
   * Starts flushing the least recently written files until enough data is in flight. Each may wait
   * a long time for a metaserver, so this stops at the first failure.
   */
  private void sendOldest(long deadline) {
    List<DirtyFile> oldestFirst;
    synchronized (this) {
      oldestFirst = List.copyOf(writers);
    }
    long wanted = (long) pagesMax / 4 * PagePool.PAGE_BYTES;
    try {
      for (DirtyFile writer : oldestFirst) {
        if (wanted <= 0 || nanoTime.getAsLong() - deadline >= 0) {
          return;
        }
        wanted -= writer.send();
      }
    } catch (ErrorCodeException e) {
      log.warn("cannot upload dirty data yet: {}", e.getMessage());
      failed(0, e);
    }
  }

  /** Marks pages as in flight. They stay allocated, but cannot be written to any more. */
  public synchronized void sending(int count) {
    pagesSending += count;
  }

  /** Marks pages as no longer in flight. Their owner must release them or hand them over. */
  public synchronized void sendCompleted(int count) {
    lastCompletionAt = nanoTime.getAsLong();
    pagesSending -= count;
    completions++;
    notifyAll();
  }

  /**
   * Reports that a flush attempt timed out or was rejected. Writers waiting for space fail if
   * nothing else is in flight.
   *
   * @param count the pages in flight that have failed for the first time; {@link #retried} must
   *     follow
   * @param cause decides the error that those writers get
   */
  public synchronized void failed(int count, Throwable cause) {
    pagesFailing += count;
    if (pagesFailing == pagesSending) {
      stalls++;
      stallErrorCode = DirtyDataRetryPolicy.errorCodeOf(cause);
      stallCause = String.valueOf(cause.getMessage());
    }
    notifyAll();
  }

  /** Pages that had {@link #failed} are uploaded or dropped; {@link #sendCompleted} follows. */
  public synchronized void retried(int count) {
    pagesFailing -= count;
  }

  /** Returns unneeded pages to the pool. */
  public void release(Collection<BufferPage> pages) {
    if (!pages.isEmpty()) {
      pool.release(pages.toArray(BufferPage[]::new));
      handOver(pages.size());
    }
  }

  /** Stops accounting for pages whose ownership has passed to another component. */
  public synchronized void handOver(int count) {
    pagesUsed -= count;
    notifyAll();
  }

  /** Marks the writer as dirty and most recently written. */
  public synchronized void written(DirtyFile writer) {
    writers.remove(writer);
    writers.add(writer);
  }

  /** Marks the writer as having no more dirty data to upload. */
  public synchronized void sent(DirtyFile writer) {
    writers.remove(writer);
  }

  public synchronized long bytesUsed() {
    return (long) pagesUsed * PagePool.PAGE_BYTES;
  }
}
