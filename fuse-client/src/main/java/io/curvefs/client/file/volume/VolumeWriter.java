package io.curvefs.client.file.volume;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.page.BufferPage;
import io.curvefs.client.file.AttributesToCommit;
import io.curvefs.client.file.DirtyDataRetryPolicy;
import io.curvefs.client.file.DirtyMemoryLimiter;
import io.curvefs.client.file.DurabilityListener;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.file.volume.VolumeBlockCommitter.CommitInput;
import io.curvefs.client.meta.Attributes;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.Timestamp;
import io.curvefs.space.VolumeLayout;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Deque;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Holds the uncommitted data of one file on volumes: buffers it in memory, writes it to blocks in
 * the background, and commits it on flush. The data stays in memory until the commit, because
 * reservations end with their session; after a session loss or a device error it is rewritten.
 * Thread-safe.
 *
 * <p>Lock order: {@link #orderingLock}, which is held during requests and transfers, before the
 * monitor, which is not.
 */
final class VolumeWriter implements DirtyMemoryLimiter.DirtyFile {
  private static final Logger log = LoggerFactory.getLogger(VolumeWriter.class);
  private static final int BLOCK = VolumeLayout.BLOCK_BYTES;

  /** Number of dirty pages that triggers a background write-out: 8 MiB. */
  private static final int SEND_PAGES = (8 << 20) / DirtyPages.PAGE_BYTES;

  /**
   * Maximum age of the cached length when appending, because another mount may have appended too.
   */
  private static final Duration APPEND_LENGTH_MAX_AGE = Duration.ofSeconds(1);

  /** Maximum number of sessions that one flush may lose before it fails. */
  private static final int SESSIONS_MAX = 4;

  private final VolumeIoContext store;
  private final InodeId inode;
  private final BlockMapCache committed;
  private final VolumeBlockCommitter commit;
  private final VolumeReader reader;

  /**
   * Serializes write-outs, commits and length changes. Fair, so that a flush is not starved by
   * back-to-back write-outs.
   */
  private final ReentrantLock orderingLock = new ReentrantLock(true);

  @GuardedBy("this")
  private DirtyPages buffered = new DirtyPages();

  /** Pages of the write-out in flight. Their dirty ranges and data do not change. */
  @GuardedBy("this")
  private @Nullable DirtyPages sending;

  /** Number of blocks earmarked for the buffered pages. */
  @GuardedBy("this")
  private int earmarked;

  /** Written but uncommitted blocks. Modified under both locks, read under either. */
  private final BlockRunMap pending = new BlockRunMap();

  /** Data that is written to its blocks but not committed. Guarded like {@link #pending}. */
  private DirtyPages sent = new DirtyPages();

  /**
   * The base version of the commit of {@link #sent}, if its outcome is unknown. Guarded like {@link
   * #pending}.
   */
  private BlockMapCache.@Nullable FileVersion inDoubtBase;

  @GuardedBy("this")
  private final DirtyDataRetryPolicy retry;

  /** End offset of all data written since the last commit; 0 if there is none. */
  @GuardedBy("this")
  private long writtenEnd;

  /** End offset of the part of that data already written to blocks; 0 if there is none. */
  @GuardedBy("this")
  private long sentEnd;

  /**
   * The pool for new blocks, fixed from the first write to the last close; null until it is known.
   */
  private volatile @Nullable ReservedBlockPool pool;

  /** Incremented whenever the committed data may change; invalidates read-ahead. */
  @GuardedBy("this")
  private long stamp;

  @GuardedBy("this")
  private Timestamp mtime = Timestamp.getDefaultInstance();

  /** Time of the last write or accompanying attribute change. */
  @GuardedBy("this")
  private Timestamp changed = Timestamp.getDefaultInstance();

  /** Deferred attribute changes; non-empty only while there is uncommitted data. */
  @GuardedBy("this")
  private final AttributesToCommit attributes = new AttributesToCommit();

  /** Whether a commit of the written blocks is in progress. */
  @GuardedBy("this")
  private boolean committing;

  @GuardedBy("this")
  private long firstWriteNanos;

  @GuardedBy("this")
  private boolean sendingInBackground;

  /** Whether a commit is due because the data is old or its memory is needed. */
  @GuardedBy("this")
  private boolean commitDue;

  @GuardedBy("this")
  private long failures;

  @GuardedBy("this")
  private DurabilityListener durability = DurabilityListener.NONE;

  VolumeWriter(VolumeIoContext store, InodeId inode, BlockMapCache committed, VolumeReader reader) {
    this.reader = reader;
    this.retry = new DirtyDataRetryPolicy(store.nanoTime());
    this.store = store;
    this.inode = inode;
    this.committed = committed;
    this.commit = new VolumeBlockCommitter(store, inode, committed, pending);
  }

  /**
   * Copies the uncommitted data that overlays a range.
   *
   * @return the stamp of the committed data if the file is clean, otherwise a negative value
   */
  synchronized long overlay(long offset, int length, List<DirtyPages.CopiedRange> overlay) {
    if (writtenEnd == 0) {
      return stamp;
    }
    commit.copyTailWrites(offset, length, overlay);
    sent.copy(offset, length, overlay);

    if (sending != null) {
      sending.copy(offset, length, overlay);
    }
    buffered.copy(offset, length, overlay);
    return -1;
  }

  /** Returns the location of a written but uncommitted block, or a hole if there is none. */
  synchronized BlockRun pendingAt(long block) {
    return pending.at(block);
  }

  /** Counts the blocks in the holes among these runs that have not been written. */
  synchronized int countUnwrittenHoleBlocks(List<BlockRun> runs) {
    int blocks = 0;
    for (BlockRun run : runs) {
      for (long block = run.fileBlock(); run.isHole() && block < run.end(); block++) {
        boolean known =
            buffered.touches(block)
                || (sending != null && sending.touches(block))
                || pending.covers(block);
        blocks += known ? 0 : 1;
      }
    }
    return blocks;
  }

  ReservedBlockPool pool() throws ErrorCodeException {
    ReservedBlockPool known = pool;
    if (known != null) {
      return known;
    }
    ReservedBlockPool found = store.pools().of(inode);
    synchronized (this) {
      pool = Objects.requireNonNullElse(pool, found);
      return pool;
    }
  }

  /** Releases the earmarked blocks. There can be some only if the pool is known. */
  @GuardedBy("this")
  private void unearmark() {
    ReservedBlockPool known = pool;
    if (known != null) {
      known.unearmark(earmarked);
    }
    earmarked = 0;
  }

  /**
   * Whether the file's partly filled last block is dirty, in which case the write-out zeroes it
   * past the end of the file.
   */
  private synchronized boolean appendsToLastBlock(long length) {
    return length % BLOCK != 0 && buffered.touches(length / BLOCK);
  }

  synchronized void setDurabilityListener(DurabilityListener listener) {
    durability = listener;
  }

  synchronized boolean hasEarmarkedBlocks() {
    return earmarked > 0;
  }

  /** Buffers data and takes over the blocks earmarked for it. */
  synchronized void put(
      long at, ByteBuffer src, int length, Deque<BufferPage> spare, int blocks, long failuresSeen)
      throws ErrorCodeException {
    if (failures > failuresSeen) {
      throw FileIo.dataDropped(inode);
    }
    if (writtenEnd == 0) {
      firstWriteNanos = store.nanoTime().getAsLong();
    }
    durability.onWritten();
    buffered.put(at, src, length, spare);
    stamp++;
    earmarked += blocks;
    writtenEnd = Math.max(writtenEnd, at + length);
    changed = store.clock().now();
    mtime = changed;
    store.buffer().written(this);
    if (buffered.count() >= SEND_PAGES) {
      sendInBackground();
    }
  }

  @GuardedBy("this")
  private void sendInBackground() {
    if (!sendingInBackground && !retry.isPaused()) {
      sendingInBackground = true;
      store.background().execute(this::runBackgroundWriteOut);
    }
  }

  /** Runs on a background thread while {@link #sendingInBackground} is set. */
  private void runBackgroundWriteOut() {
    boolean more = true;
    while (more) {
      boolean done = false;
      try {
        if (takeCommitDue()) {
          flush();
        } else {
          writeOut(false);
        }
        done = true;
      } catch (IOException e) {
        log.error("inode {}: {}", inode, e.getMessage());
        backOff();
        store.buffer().failed(0, ErrorCode.EIO);
      } finally {
        more = shouldContinue(done);
      }
    }
  }

  private synchronized void backOff() {
    if (writtenEnd != 0) {
      retry.failed();
    }
  }

  private synchronized boolean takeCommitDue() {
    boolean due = commitDue;
    commitDue = false;
    return due;
  }

  /**
   * Returns whether the background write-out continues.
   *
   * @param may false after a failure, which {@link #flushOlderThan} retries
   */
  private synchronized boolean shouldContinue(boolean may) {
    sendingInBackground = may && (commitDue || buffered.count() >= SEND_PAGES);
    return sendingInBackground;
  }

  @Override
  public synchronized long send() {
    store.buffer().sent(this);
    if (writtenEnd != 0) {
      commitDue = true; // only a commit frees pages
      sendInBackground();
    }
    return (long) (buffered.count() + sent.count()) * DirtyPages.PAGE_BYTES;
  }

  /**
   * Acquires {@link #orderingLock} once there is a session, without which written blocks would be
   * lost. Callers wait for the session concurrently, outside the lock, so that each detects an
   * outage within its timeout.
   *
   * @throws ErrorCodeException BUSY if there is no session; nothing has changed
   */
  void lockInSession() throws ErrorCodeException {
    orderingLock.lock();
    while (isDirty() && !store.meta().hasSession()) {
      orderingLock.unlock();
      store.meta().awaitSession();
      orderingLock.lock();
    }
    try {
      commit.requireNotCancelled();
    } catch (ErrorCodeException e) {
      orderingLock.unlock();
      throw e;
    }
  }

  void unlock() {
    orderingLock.unlock();
  }

  /**
   * Writes the buffered pages to their blocks.
   *
   * @param all whether to include a short tail that would otherwise be held back for a larger
   *     transfer
   */
  void writeOut(boolean all) throws IOException {
    runWithSessionRetry(() -> writeBuffered(all));
  }

  void flush() throws IOException {
    runWithSessionRetry(
        () -> {
          writeBuffered(true);
          commitWritten();
        });
  }

  /** Runs under {@link #orderingLock}. */
  @FunctionalInterface
  private interface OrderedStep {
    void run() throws IOException;
  }

  /** Starts over when the session expires. After any other failure the caller may retry. */
  private void runWithSessionRetry(OrderedStep step) throws IOException {
    for (int sessions = 1; ; sessions++) {
      lockInSession();
      try {
        recover();
        step.run();
        return;
      } catch (IOException e) {
        boolean expired =
            e instanceof ErrorCodeException refused
                && refused.errorCode() == ErrorCode.SESSION_EXPIRED;
        if (!expired || sessions == SESSIONS_MAX) {
          backOff();
          throw e;
        }
      } finally {
        orderingLock.unlock();
      }
    }
  }

  /**
   * Recovers data that was written before an in-doubt commit or in an expired session. If the
   * commit may have been applied, nothing is rewritten, because other mounts may have overwritten
   * the data since.
   */
  private void recover() throws IOException {
    BlockMapCache.FileVersion base = inDoubtBase;
    if (base == null) {
      SessionId owner = commit.session();
      if (owner != null && store.meta().hasEnded(owner)) {
        releaseBlocks();
        redirty();
      }
      return;
    }
    committed.invalidate();
    if (committed.version().equals(base)) {
      redirty(); // based on the same version, only one of the two commits can be applied
    } else if (reader.matchesCommitted(sent)) {
      releaseSent(); // the next commit carries only times and attributes
    } else {
      ErrorCodeException unknown =
          new ErrorCodeException(
              ErrorCode.EIO,
              "a commit got no response, and another mount has changed the file since");
      failed(unknown);
      throw unknown;
    }
  }

  private void writeBuffered(boolean all) throws IOException {
    synchronized (this) {
      if (buffered.isEmpty()) {
        return;
      }
    }
    committed.invalidateIfOutdated();
    ReservedBlockPool from = pool();
    BlockMapCache.FileVersion before = committed.version();
    if (appendsToLastBlock(before.length())) {
      before = committed.versionWithin(APPEND_LENGTH_MAX_AGE);
    }
    DirtyPages pages;
    int expected;
    long end;
    synchronized (this) {
      store.buffer().sent(this);
      pages = buffered;
      expected = earmarked;
      end = writtenEnd;
      buffered = all ? new DirtyPages() : pages.takeShortTail(PageFlusher.PAGES_PER_WRITE);
      earmarked = 0;
      sending = pages;
    }
    int count = pages.count();
    store.buffer().sending(count);
    PageFlusher out = commit.writeOut(pages, from);
    IOException failure = null;
    boolean written = false;
    try {
      store.meta().requireLocks(inode); // no metaserver can fence an in-place overwrite
      out.run(expected);
      written = true;
    } catch (IOException e) {
      failure = e;
      throw e;
    } finally {
      commit.recordWriteOut(out, before);
      synchronized (this) {
        sending = null;
        store.buffer().release(sent.mergeNewer(pages));
        store.buffer().written(this);
        earmarked += out.earmarked(); // for the tail that was held back
        if (buffered.isEmpty()) {
          unearmark();
        }
        if (written) {
          out.added().forEach(pending::put);
          sentEnd = Math.max(sentEnd, end);
        } else {
          failed(failure);
        }
      }
      store.buffer().sendCompleted(count);
    }
  }

  /**
   * Handles a failed write-out or commit. The data stays dirty if a retry may succeed. The caller
   * holds {@link #orderingLock}.
   *
   * @param cause the error, or null after an internal error
   */
  private synchronized void failed(@Nullable IOException cause) {
    if (cause == null || DirtyDataRetryPolicy.isPermanent(cause)) {
      log.error(
          "inode {}: uncommitted data is lost: {}",
          inode,
          cause == null ? "internal error" : cause.getMessage());
      drop();
      return;
    }
    inDoubtBase = commit.inDoubtBase();
    releaseBlocks();
    if (inDoubtBase == null) {
      redirty();
    }
  }

  /** Abandons the written but uncommitted blocks. The caller holds {@link #orderingLock}. */
  private synchronized void releaseBlocks() {
    stamp++;
    pending.clear();
    commit.abandon();
    committed.onWritesLost();
  }

  /**
   * Marks the written-out pages dirty again so that they are rewritten. The caller holds {@link
   * #orderingLock}.
   */
  private synchronized void redirty() {
    store.buffer().release(sent.mergeNewer(buffered));
    buffered = sent;
    sent = new DirtyPages();
    sentEnd = 0;
    inDoubtBase = null;
  }

  /**
   * Frees the written-out pages once they are committed or dropped. The caller holds {@link
   * #orderingLock}.
   */
  private synchronized void releaseSent() {
    store.buffer().release(sent.memory());
    sent = new DirtyPages();
    inDoubtBase = null;
  }

  /** Drops all uncommitted data; open handles fail from now on. The caller holds both locks. */
  @GuardedBy("this")
  private void drop() {
    failures++;
    durability.onDropped();
    writtenEnd = 0;
    sentEnd = 0;
    attributes.clear();
    retry.reset();
    releaseBlocks();
    releaseSent();
    unearmark();
    store.buffer().sent(this);
    store.buffer().release(buffered.memory());
    buffered = new DirtyPages();
    store.listener().localWritesLost(inode);
  }

  private void commitWritten() throws IOException {
    synchronized (this) {
      if (sentEnd == 0) {
        return;
      }
    }
    store.meta().awaitSession();
    commit.requireNotCancelled();
    CommitInput written;
    synchronized (this) {
      committing = true;
      written =
          new CommitInput(
              pending.all(),
              sentEnd,
              // an explicitly set mtime applies only once all data is committed
              buffered.isEmpty() ? mtime : changed,
              changed,
              attributes.get());
    }
    VolumeBlockCommitter.@Nullable CommitResult done = null;
    IOException failure = null;
    try {
      done = commit.run(written, pool());
      Attributes after = done.after();
      synchronized (this) {
        committed.committed(after, done.added());
        attributes.committed(written.attributes());
        stamp++;
        pending.clear();
        releaseSent();
        retry.reset();
        if (buffered.isEmpty()) {
          store.buffer().sent(this);
        } else {
          store.buffer().written(this);
        }
        // makes writers still waiting for memory request the next commit
        store.buffer().sendCompleted(0);
        sentEnd = 0;
        firstWriteNanos = store.nanoTime().getAsLong();
        commitDue = false;
        if (buffered.isEmpty()) {
          writtenEnd = 0;
          durability.onDurable();
        }
        store.listener().changedLocally(inode, after.dataVersion());
        if (done.wasRestored()) {
          store.listener().localWritesLost(inode); // the kernel's pages may predate the rewrite
        }
      }
    } catch (IOException e) {
      failure = e;
      throw e;
    } finally {
      synchronized (this) {
        committing = false;
        if (done == null) {
          failed(failure);
        }
      }
    }
  }

  synchronized boolean deferAttributes(SetAttributes.Builder set) {
    if (committing || (buffered.isEmpty() && writtenEnd == 0)) {
      return false;
    }
    changed = store.clock().now();
    mtime = set.hasMtime() ? set.getMtime() : mtime;
    attributes.add(set.build());
    return true;
  }

  synchronized boolean hasAttributes() {
    return !attributes.isEmpty();
  }

  /**
   * See {@link VolumeBlockCommitter#zeroPastEof}. Must be called between {@link #lockInSession} and
   * {@link #unlock}.
   */
  long zeroPastEof(BlockMapCache.FileVersion now) throws IOException {
    store.meta().requireLocks(inode);
    return commit.zeroPastEof(now, pool());
  }

  void changed() {
    synchronized (this) {
      stamp++;
    }
    committed.invalidate();
  }

  synchronized boolean isDirty() {
    return writtenEnd != 0;
  }

  Attributes withUncommitted(FileIo.AttributeSource source) throws ErrorCodeException {
    long end;
    Timestamp modified;
    Timestamp lastChange;
    SetAttributes set;
    synchronized (this) {
      end = writtenEnd;
      modified = mtime;
      lastChange = changed;
      set = attributes.get();
    }
    Attributes last = source.get();
    return end == 0
        ? last
        : last.withUncommitted(Math.max(last.length(), end), modified, lastChange, set);
  }

  synchronized long failures() {
    return failures;
  }

  /** Drops uncommitted data after the last handle is closed. Does not wait for transfers. */
  void close() {
    if (!isDirty()) {
      return;
    }
    commit.cancel();
    log.error("inode {}: the last writes could not be committed and are lost", inode);
    if (orderingLock.tryLock()) {
      dropAndUnlock();
    } else {
      store
          .background()
          .execute(
              () -> {
                orderingLock.lock();
                dropAndUnlock();
              });
    }
  }

  private void dropAndUnlock() {
    try {
      synchronized (this) {
        if (writtenEnd != 0) {
          drop();
        }
      }
    } finally {
      orderingLock.unlock();
    }
  }

  /** Starts a background commit if the dirty data has reached the given age or a retry is due. */
  synchronized void flushOlderThan(Duration age) {
    boolean old = store.nanoTime().getAsLong() - firstWriteNanos >= age.toNanos();
    if (writtenEnd != 0 && (old || retry.isDue())) {
      commitDue = true;
      sendInBackground();
    }
  }

  /** Returns all written but uncommitted blocks. */
  synchronized List<BlockRun> uncommitted() {
    return pending.all();
  }
}
