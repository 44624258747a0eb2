package io.curvefs.client.volume;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.page.Page;
import io.curvefs.client.content.AttributesToCommit;
import io.curvefs.client.content.FileContent;
import io.curvefs.client.content.WriteBuffer;
import io.curvefs.client.content.WriteRetry;
import io.curvefs.client.meta.Attributes;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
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
 * What was written to one file on volumes and is not committed: gathered in memory, brought to its
 * blocks in the background, and committed by a flush. The bytes stay in memory until the commit,
 * because reserved blocks end with their session: after that, or a device error, they are written
 * again. Thread-safe.
 *
 * <p>Lock order: {@link #order}, which is held over requests and transfers, before the monitor,
 * which is not.
 */
final class VolumeWriter implements WriteBuffer.Writer {
  private static final Logger log = LoggerFactory.getLogger(VolumeWriter.class);
  private static final int BLOCK = VolumeLayout.BLOCK_BYTES;

  /** Gathered pages that are brought to their blocks without waiting for a flush: 8 MiB. */
  private static final int SEND_PAGES = (8 << 20) / DirtyPages.PAGE_BYTES;

  /** How old the length may be that something is appended to: another mount may have done so. */
  private static final Duration APPENDS_OF_OTHERS = Duration.ofSeconds(1);

  /** Sessions that one flush may lose before it fails. */
  private static final int SESSIONS_MAX = 4;

  private final VolumeStore store;
  private final InodeId inode;
  private final KnownBlocks committed;
  private final BlockCommit commit;
  private final VolumeReader reader;

  /**
   * Of write-outs, commits and changes of the length: one at a time, and in turn, so that who
   * flushes comes between write-outs that follow each other.
   */
  private final ReentrantLock order = new ReentrantLock(true);

  @GuardedBy("this")
  private DirtyPages gathered = new DirtyPages();

  /** What a write-out has under way; its ranges and written bytes do not change. */
  @GuardedBy("this")
  private @Nullable DirtyPages sending;

  /** Blocks promised for what is gathered. */
  @GuardedBy("this")
  private int promised;

  /** Written blocks that are not committed; changed with both locks, read with either. */
  private final Runs pending = new Runs();

  /** The bytes that are on their blocks and not committed. As {@link #pending}. */
  private DirtyPages sent = new DirtyPages();

  /** What the commit of {@link #sent} was based on, if it got no answer. As {@link #pending}. */
  private KnownBlocks.@Nullable Version unanswered;

  @GuardedBy("this")
  private final WriteRetry retry;

  /** End of everything written since the last commit; 0: nothing. */
  @GuardedBy("this")
  private long writtenEnd;

  /** End of what of it is on its blocks; 0: nothing. */
  @GuardedBy("this")
  private long sentEnd;

  /** Where new blocks come from, from the first write to the last close; null: not known yet. */
  private volatile @Nullable SpacePool pool;

  /** Grows with all that may make other bytes of committed ones. */
  @GuardedBy("this")
  private long stamp;

  @GuardedBy("this")
  private Timestamp mtime = Timestamp.getDefaultInstance();

  /** When something was last written, or set that goes with it. */
  @GuardedBy("this")
  private Timestamp changed = Timestamp.getDefaultInstance();

  /** There are some only while something is written and not committed. */
  @GuardedBy("this")
  private final AttributesToCommit attributes = new AttributesToCommit();

  /** What is on its blocks is being committed. */
  @GuardedBy("this")
  private boolean committing;

  @GuardedBy("this")
  private long firstWriteNanos;

  @GuardedBy("this")
  private boolean sendingInBackground;

  /** What was written is to be committed: it is old, or its memory is needed. */
  @GuardedBy("this")
  private boolean commitDue;

  @GuardedBy("this")
  private long failures;

  VolumeWriter(VolumeStore store, InodeId inode, KnownBlocks committed, VolumeReader reader) {
    this.reader = reader;
    this.retry = new WriteRetry(store.nanoTime());
    this.store = store;
    this.inode = inode;
    this.committed = committed;
    this.commit = new BlockCommit(store, inode, committed, pending);
  }

  /**
   * Notes what hides the committed bytes of a range.
   *
   * @return the stamp of the committed bytes when nothing is written; else below 0
   */
  synchronized long overlay(long offset, int length, List<DirtyPages.Copied> over) {
    if (writtenEnd == 0) {
      return stamp;
    }
    commit.copyEnds(offset, length, over);
    sent.copy(offset, length, over);

    if (sending != null) {
      sending.copy(offset, length, over);
    }
    gathered.copy(offset, length, over);
    return -1;
  }

  /** Where a block is that is written and not committed; else a hole. */
  synchronized Run pendingAt(long block) {
    return pending.at(block);
  }

  /** Blocks in the holes among these runs that nothing was written to. */
  synchronized int untouchedIn(List<Run> runs) {
    int blocks = 0;
    for (Run run : runs) {
      for (long block = run.fileBlock(); run.isHole() && block < run.end(); block++) {
        boolean known =
            gathered.touches(block)
                || (sending != null && sending.touches(block))
                || pending.covers(block);
        blocks += known ? 0 : 1;
      }
    }
    return blocks;
  }

  SpacePool pool() throws RefusedException {
    SpacePool known = pool;
    if (known != null) {
      return known;
    }
    SpacePool found = store.pools().of(inode);
    synchronized (this) {
      pool = Objects.requireNonNullElse(pool, found);
      return pool;
    }
  }

  /** What is promised is not needed after all; there is some only where a pool is known. */
  @GuardedBy("this")
  private void unpromise() {
    SpacePool known = pool;
    if (known != null) {
      known.unpromise(promised);
    }
    promised = 0;
  }

  /**
   * Whether the block of the file's end is written to, but not from its beginning: what is behind
   * the end becomes zeros then.
   */
  private synchronized boolean appendsToLastBlock(long length) {
    return length % BLOCK != 0 && gathered.touches(length / BLOCK);
  }

  synchronized boolean hasPromised() {
    return promised > 0;
  }

  /** Takes bytes in, and with them the blocks that were promised for them. */
  synchronized void put(
      long at, ByteBuffer src, int length, Deque<Page> spare, int blocks, long failuresSeen)
      throws RefusedException {
    if (failures > failuresSeen) {
      throw FileContent.dataDropped(inode);
    }
    if (writtenEnd == 0) {
      firstWriteNanos = store.nanoTime().getAsLong();
    }
    gathered.put(at, src, length, spare);
    stamp++;
    promised += blocks;
    writtenEnd = Math.max(writtenEnd, at + length);
    changed = store.clock().now();
    mtime = changed;
    store.buffer().written(this);
    if (gathered.count() >= SEND_PAGES) {
      sendInBackground();
    }
  }

  @GuardedBy("this")
  private void sendInBackground() {
    if (!sendingInBackground && !retry.isPaused()) {
      sendingInBackground = true;
      store.background().execute(this::sendGathered);
    }
  }

  /** On a background thread; {@link #sendingInBackground} is set. */
  private void sendGathered() {
    boolean more = true;
    while (more) {
      boolean done = false;
      try {
        if (takesCommitDue()) {
          flush();
        } else {
          writeOut(false);
        }
        done = true;
      } catch (IOException e) {
        log.error("inode {}: {}", inode, e.getMessage());
        backOff();
        store.buffer().failed(0);
      } finally {
        more = sendsAgain(done);
      }
    }
  }

  private synchronized void backOff() {
    if (writtenEnd != 0) {
      retry.failed();
    }
  }

  private synchronized boolean takesCommitDue() {
    boolean due = commitDue;
    commitDue = false;
    return due;
  }

  /**
   * @param may false after a failure, which {@link #flushOlderThan} retries
   */
  private synchronized boolean sendsAgain(boolean may) {
    sendingInBackground = may && (commitDue || gathered.count() >= SEND_PAGES);
    return sendingInBackground;
  }

  @Override
  public synchronized long send() {
    store.buffer().sent(this);
    if (writtenEnd != 0) {
      commitDue = true; // only a commit frees pages
      sendInBackground();
    }
    return (long) (gathered.count() + sent.count()) * DirtyPages.PAGE_BYTES;
  }

  /**
   * Takes {@link #order} while there is a session: without one, what is written out would be lost.
   * All who wait for a session do so side by side, so that each hears of an outage in time.
   *
   * @throws RefusedException BUSY: there is none; nothing has changed
   */
  void lockInSession() throws RefusedException {
    order.lock();
    while (isDirty() && !store.meta().hasSession()) {
      order.unlock();
      store.meta().awaitSession();
      order.lock();
    }
    try {
      commit.requireWanted();
    } catch (RefusedException e) {
      order.unlock();
      throw e;
    }
  }

  void unlock() {
    order.unlock();
  }

  /**
   * Brings what is gathered to its blocks.
   *
   * @param all also a short end of it that goes to the device at a better time
   */
  void writeOut(boolean all) throws IOException {
    inAnySession(() -> writeGathered(all));
  }

  void flush() throws IOException {
    inAnySession(
        () -> {
          writeGathered(true);
          commitWritten();
        });
  }

  /** Runs under {@link #order}. */
  @FunctionalInterface
  private interface Step {
    void run() throws IOException;
  }

  /** Starts over when the session expires. After any other failure the caller may retry. */
  private void inAnySession(Step step) throws IOException {
    for (int sessions = 1; ; sessions++) {
      lockInSession();
      try {
        recover();
        step.run();
        return;
      } catch (IOException e) {
        boolean expired =
            e instanceof RefusedException refused && refused.refusal() == Refusal.SESSION_EXPIRED;
        if (!expired || sessions == SESSIONS_MAX) {
          backOff();
          throw e;
        }
      } finally {
        order.unlock();
      }
    }
  }

  /**
   * Deals with what was sent before a commit without an answer, or in an expired session. Once the
   * commit may have been applied, nothing is written again: others may have overwritten it since.
   */
  private void recover() throws IOException {
    KnownBlocks.Version base = unanswered;
    if (base == null) {
      SessionId owner = commit.session();
      if (owner != null && store.meta().isOver(owner)) {
        releaseBlocks();
        gatherAgain();
      }
      return;
    }
    committed.forget();
    if (committed.version().equals(base)) {
      gatherAgain(); // based on the same version, only one of the two commits can be applied
    } else if (reader.holds(sent)) {
      releaseSent(); // the next commit brings only times and attributes
    } else {
      RefusedException unknown =
          new RefusedException(
              Refusal.EIO,
              "a commit got no response, and another mount has changed the file since");
      failed(unknown);
      throw unknown;
    }
  }

  private void writeGathered(boolean all) throws IOException {
    synchronized (this) {
      if (gathered.isEmpty()) {
        return;
      }
    }
    committed.requireSeen();
    SpacePool from = pool();
    KnownBlocks.Version before = committed.version();
    if (appendsToLastBlock(before.length())) {
      before = committed.versionWithin(APPENDS_OF_OTHERS);
    }
    DirtyPages pages;
    int expected;
    long end;
    synchronized (this) {
      store.buffer().sent(this);
      pages = gathered;
      expected = promised;
      end = writtenEnd;
      gathered = all ? new DirtyPages() : pages.takeShortTail(WriteOut.PAGES_PER_WRITE);
      promised = 0;
      sending = pages;
    }
    int count = pages.count();
    store.buffer().sending(count);
    WriteOut out = commit.writeOut(pages, from);
    IOException failure = null;
    boolean written = false;
    try {
      store.meta().requireLocks(inode); // what is overwritten in place passes no metaserver
      out.run(expected);
      written = true;
    } catch (IOException e) {
      failure = e;
      throw e;
    } finally {
      commit.wrote(out, before);
      synchronized (this) {
        sending = null;
        store.buffer().release(sent.absorb(pages));
        store.buffer().written(this);
        promised += out.promised(); // for what was held back
        if (gathered.isEmpty()) {
          unpromise();
        }
        if (written) {
          out.added().forEach(pending::put);
          sentEnd = Math.max(sentEnd, end);
        } else {
          failed(failure);
        }
      }
      store.buffer().arrived(count);
    }
  }

  /**
   * A write-out or commit has failed: the bytes stay dirty if a retry may succeed. Holds {@link
   * #order}.
   *
   * @param cause null: a defect
   */
  private synchronized void failed(@Nullable IOException cause) {
    if (cause == null || WriteRetry.isPermanent(cause)) {
      log.error(
          "inode {}: uncommitted data is lost: {}",
          inode,
          cause == null ? "internal error" : cause.getMessage());
      drop();
      return;
    }
    unanswered = commit.unanswered();
    releaseBlocks();
    if (unanswered == null) {
      gatherAgain();
    }
  }

  /** Gives up the blocks that were written and not committed. Holds {@link #order}. */
  private synchronized void releaseBlocks() {
    stamp++;
    pending.clear();
    commit.abandon();
    committed.lost();
  }

  /** What was sent is to be written again. Holds {@link #order}. */
  private synchronized void gatherAgain() {
    store.buffer().release(sent.absorb(gathered));
    gathered = sent;
    sent = new DirtyPages();
    sentEnd = 0;
    unanswered = null;
  }

  /** What was sent is committed, or dropped. Holds {@link #order}. */
  private synchronized void releaseSent() {
    store.buffer().release(sent.memory());
    sent = new DirtyPages();
    unanswered = null;
  }

  /** Drops everything that is not committed; open handles fail from here on. Holds both locks. */
  @GuardedBy("this")
  private void drop() {
    failures++;
    writtenEnd = 0;
    sentEnd = 0;
    attributes.clear();
    retry.reset();
    releaseBlocks();
    releaseSent();
    unpromise();
    store.buffer().sent(this);
    store.buffer().release(gathered.memory());
    gathered = new DirtyPages();
    store.listener().lostHere(inode);
  }

  private void commitWritten() throws IOException {
    synchronized (this) {
      if (sentEnd == 0) {
        return;
      }
    }
    store.meta().awaitSession();
    commit.requireWanted();
    BlockCommit.Written written;
    synchronized (this) {
      committing = true;
      written =
          new BlockCommit.Written(
              pending.all(),
              sentEnd,
              gathered.isEmpty() ? mtime : changed, // by hand it is of all that was written
              changed,
              attributes.get());
    }
    BlockCommit.@Nullable Committed done = null;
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
        if (gathered.isEmpty()) {
          store.buffer().sent(this);
        } else {
          store.buffer().written(this);
        }
        store.buffer().arrived(0); // writers that still wait for room ask for the next commit
        sentEnd = 0;
        firstWriteNanos = store.nanoTime().getAsLong();
        commitDue = false;
        writtenEnd = gathered.isEmpty() ? 0 : writtenEnd;
        store.listener().changedHere(inode, after.dataVersion());
        if (done.wasRestored()) {
          store.listener().lostHere(inode); // its pages may be of before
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

  synchronized boolean takeAlong(SetAttributes.Builder set) {
    if (committing || (gathered.isEmpty() && writtenEnd == 0)) {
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

  /** See {@link BlockCommit#zeroBehindEnd}; between {@link #lockInSession} and {@link #unlock}. */
  long zeroBehindEnd(KnownBlocks.Version now) throws IOException {
    store.meta().requireLocks(inode);
    return commit.zeroBehindEnd(now, pool());
  }

  void changed() {
    synchronized (this) {
      stamp++;
    }
    committed.forget();
  }

  synchronized boolean isDirty() {
    return writtenEnd != 0;
  }

  Attributes withUncommitted(FileContent.AttributeSource source) throws RefusedException {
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

  /** The last handle is gone: what is not committed is lost. Does not wait for transfers. */
  void close() {
    if (!isDirty()) {
      return;
    }
    commit.giveUp();
    log.error("inode {}: the last writes could not be committed and are lost", inode);
    if (order.tryLock()) {
      loseAndUnlock();
    } else {
      store
          .background()
          .execute(
              () -> {
                order.lock();
                loseAndUnlock();
              });
    }
  }

  private void loseAndUnlock() {
    try {
      synchronized (this) {
        if (writtenEnd != 0) {
          drop();
        }
      }
    } finally {
      order.unlock();
    }
  }

  /** Commits in the background what has been waiting for too long, or is due for a retry. */
  synchronized void flushOlderThan(Duration age) {
    boolean old = store.nanoTime().getAsLong() - firstWriteNanos >= age.toNanos();
    if (writtenEnd != 0 && (old || retry.isDue())) {
      commitDue = true;
      sendInBackground();
    }
  }

  /** All that is written and not committed. */
  synchronized List<Run> uncommitted() {
    return pending.all();
  }
}
