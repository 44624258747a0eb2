package io.curvefs.client.content;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.page.Page;
import io.curvefs.cache.page.PagePool;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayDeque;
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
 * The bytes of all files that are written but not yet in the object store, bounded. When too much
 * of it is gathered without being on its way, the files written to longest ago are sent as they
 * are; what is on its way frees its pages by itself, and writers wait for that when the buffer is
 * full, or when enough is queued to keep the link busy. Thread-safe.
 */
public final class WriteBuffer {
  private static final Logger log = LoggerFactory.getLogger(WriteBuffer.class);

  private static final Duration PATIENCE = Duration.ofSeconds(200);

  /** Sealed data that may always be in flight or queued, however small the upload window. */
  private static final long SENDING_BYTES_MIN = 96L << 20;

  private final PagePool pool;
  private final int pagesMax;
  private final Duration patience;
  private final LongSupplier nanoTime;

  private volatile LongSupplier sendingBytesMax = () -> Long.MAX_VALUE;

  /** When pages of any file last arrived, or this began. */
  @GuardedBy("this")
  private long arrivedAt;

  @GuardedBy("this")
  private int pagesUsed;

  /** Of those used, the ones on their way to the object store. */
  @GuardedBy("this")
  private int pagesSending;

  /** Of those on their way, the ones whose upload has failed at least once. */
  @GuardedBy("this")
  private int pagesFailing;

  /** How often pages have arrived. */
  @GuardedBy("this")
  private long arrivals;

  /** How often an attempt has failed while no other could still free pages. */
  @GuardedBy("this")
  private long stalls;

  /** Writers with something to send, longest ago first. */
  @GuardedBy("this")
  private final Set<Writer> writers = new LinkedHashSet<>();

  /** One file's bytes that are gathered. */
  public interface Writer {
    /**
     * Sends what is gathered on its way, as far as that is possible now.
     *
     * @return bytes sent
     * @throws RefusedException when nothing can be sent now, of other files neither
     */
    long send() throws RefusedException;
  }

  /**
   * @param bytesMax of the pool that writing may take
   */
  public WriteBuffer(PagePool pool, long bytesMax) {
    this(pool, bytesMax, PATIENCE);
  }

  /**
   * @param patience when nothing has moved for so long, nothing will: longer than what is on its
   *     way may take
   */
  public WriteBuffer(PagePool pool, long bytesMax, Duration patience) {
    this(pool, bytesMax, patience, System::nanoTime);
  }

  WriteBuffer(PagePool pool, long bytesMax, Duration patience, LongSupplier nanoTime) {
    this.pool = pool;
    this.pagesMax = Math.toIntExact(bytesMax / PagePool.PAGE_BYTES);
    this.patience = patience;
    this.nanoTime = nanoTime;
    this.arrivedAt = nanoTime.getAsLong();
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

  /** How long is waited for something to move. */
  public Duration patience() {
    return patience;
  }

  /** By {@link System#nanoTime}, until when what waits for its turn may still have it. */
  public synchronized long patientUntil() {
    return arrivedAt + patience.toNanos();
  }

  /** Where the pages come from. */
  public PagePool pool() {
    return pool;
  }

  /**
   * Pages for a write, waiting for some to become free.
   *
   * @throws IOException EIO when none does within the bound, or all that could has {@link #failed}
   */
  public Deque<Page> acquire(int count) throws IOException {
    reserve(count);
    Deque<Page> pages = new ArrayDeque<>(count);
    try {
      while (pages.size() < count) {
        pages.push(pool.acquire(patience));
      }
      return pages;
    } catch (IOException e) {
      release(pages, count);
      throw e;
    }
  }

  private void reserve(int count) throws RefusedException {
    long deadline = nanoTime.getAsLong() + patience.toNanos();
    long stallsBefore;
    synchronized (this) {
      stallsBefore = stalls;
    }
    while (true) {
      long arrivalsBefore;
      synchronized (this) {
        arrivalsBefore = arrivals;
      }
      if (isCrowded()) { // again after each arrival: pages written to a volume wait for a commit
        sendOldest(deadline);
      }
      synchronized (this) {
        while (!hasRoom(count) && arrivals == arrivalsBefore) {
          awaitChange(deadline, stallsBefore);
        }
        if (hasRoom(count)) {
          pagesUsed += count;
          return;
        }
      }
    }
  }

  /** Pages whose upload keeps failing do not hold up other files while memory is left. */
  @GuardedBy("this")
  private boolean hasRoom(int count) {
    long sendingBytes = (long) (pagesSending - pagesFailing) * PagePool.PAGE_BYTES;
    return pagesUsed + count <= pagesMax
        && (sendingBytes < SENDING_BYTES_MIN || sendingBytes < sendingBytesMax.getAsLong());
  }

  @GuardedBy("this")
  private void awaitChange(long deadline, long stallsBefore) throws RefusedException {
    long left = deadline - nanoTime.getAsLong();
    if (left <= 0 || stalls != stallsBefore) {
      throw new RefusedException(
          Refusal.EIO, "the write buffer is full and cannot be flushed: the log has the cause");
    }
    try {
      TimeUnit.NANOSECONDS.timedWait(this, left);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new RefusedException(Refusal.EINTR);
    }
  }

  private synchronized boolean isCrowded() {
    return pagesUsed - pagesSending > pagesMax / 4 * 3;
  }

  /**
   * Begins to send what the least recently written files hold, until enough is on its way. Each of
   * them may wait long for a metaserver: the first that does so in vain is the last.
   */
  private void sendOldest(long deadline) {
    List<Writer> oldestFirst;
    synchronized (this) {
      oldestFirst = List.copyOf(writers);
    }
    long wanted = (long) pagesMax / 4 * PagePool.PAGE_BYTES;
    try {
      for (Writer writer : oldestFirst) {
        if (wanted <= 0 || nanoTime.getAsLong() - deadline >= 0) {
          return;
        }
        wanted -= writer.send();
      }
    } catch (RefusedException e) {
      log.warn("cannot upload dirty data yet: {}", e.getMessage());
      failed(0);
    }
  }

  /** The pages stay, but nothing can be added to them any more. */
  public synchronized void sending(int count) {
    pagesSending += count;
  }

  /** Pages are not on their way any more: the one who held them releases or hands them over. */
  public synchronized void arrived(int count) {
    arrivedAt = nanoTime.getAsLong();
    pagesSending -= count;
    arrivals++;
    notifyAll();
  }

  /**
   * An attempt to flush has timed out or was rejected. Writers that wait for room fail if nothing
   * else is in flight.
   *
   * @param count pages on their way that have failed for the first time; {@link #retried} follows
   */
  public synchronized void failed(int count) {
    pagesFailing += count;
    if (pagesFailing == pagesSending) {
      stalls++;
    }
    notifyAll();
  }

  /** Pages that had {@link #failed} are uploaded or dropped; {@link #arrived} follows. */
  public synchronized void retried(int count) {
    pagesFailing -= count;
  }

  /** Gives pages back that were not needed after all, or are not any more. */
  public void release(Collection<Page> pages) {
    release(pages, pages.size());
  }

  private void release(Collection<Page> pages, int reserved) {
    pages.forEach(pool::release);
    handOver(reserved);
  }

  /** These pages belong to somebody else from now on. */
  public synchronized void handOver(int count) {
    pagesUsed -= count;
    notifyAll();
  }

  /** The writer has something to send, written just now. */
  public synchronized void written(Writer writer) {
    writers.remove(writer);
    writers.add(writer);
  }

  /** The writer has nothing to send any more. */
  public synchronized void sent(Writer writer) {
    writers.remove(writer);
  }

  /** Bytes of memory in use. */
  public synchronized long bytesUsed() {
    return (long) pagesUsed * PagePool.PAGE_BYTES;
  }
}
