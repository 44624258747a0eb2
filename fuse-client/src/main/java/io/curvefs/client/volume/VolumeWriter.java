package io.curvefs.client.volume;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.page.Page;
import io.curvefs.client.content.AttributesToCommit;
import io.curvefs.client.content.FileContent;
import io.curvefs.client.content.WriteBuffer;
import io.curvefs.client.meta.Attributes;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.Timestamp;
import io.curvefs.space.VolumeLayout;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Collection;
import java.util.Deque;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * What was written to one file on volumes and is not committed: gathered in memory, brought to its
 * blocks in the background, and committed by a flush. Thread-safe.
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

  private final VolumeStore store;
  private final InodeId inode;
  private final KnownBlocks committed;
  private final BlockCommit commit;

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

  /** The session that has reserved them; null: there are none. As {@link #pending}. */
  private @Nullable SessionId pendingOwner;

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

  /** What is gathered is wanted on its blocks, after what is being sent. */
  @GuardedBy("this")
  private boolean sendAgain;

  /** What was written has waited for so long that it is to be committed. */
  @GuardedBy("this")
  private boolean commitDue;

  @GuardedBy("this")
  private long failures;

  VolumeWriter(VolumeStore store, InodeId inode, KnownBlocks committed) {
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
  synchronized long overlay(long offset, int length, VolumeReader.Overlay over) {
    if (writtenEnd == 0) {
      return stamp;
    }
    over.owner = pendingOwner;
    over.blocks.addAll(pending.within(offset / BLOCK, (offset + length - 1) / BLOCK + 1));
    commit.copyEnds(offset, length, over.bytes);
    if (sending != null) {
      sending.copy(offset, length, over.bytes);
    }
    gathered.copy(offset, length, over.bytes);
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
  synchronized void put(long at, ByteBuffer src, int length, Deque<Page> spare, int blocks) {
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
    if (!sendingInBackground) {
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
      } finally {
        more = sendsAgain(done);
      }
    }
  }

  private synchronized boolean takesCommitDue() {
    boolean due = commitDue;
    commitDue = false;
    return due;
  }

  /**
   * @param may after a failure the next write tries again, or {@link #flushOlderThan}
   */
  private synchronized boolean sendsAgain(boolean may) {
    boolean wanted = (sendAgain || gathered.count() >= SEND_PAGES) && !gathered.isEmpty();
    sendingInBackground = may && (commitDue || wanted);
    sendAgain = false;
    return sendingInBackground;
  }

  @Override
  public synchronized long send() {
    store.buffer().sent(this);
    if (!gathered.isEmpty()) {
      sendAgain |= sendingInBackground;
      sendInBackground();
    }
    return (long) gathered.count() * DirtyPages.PAGE_BYTES;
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
   * @throws IOException what is not committed is lost; but BUSY: nothing has changed
   */
  void writeOut(boolean all) throws IOException {
    lockInSession();
    try {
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
        if (!gathered.isEmpty()) {
          store.buffer().written(this);
        }
        promised = 0;
        sending = pages;
      }
      Collection<Page> memory = pages.memory();
      store.buffer().sending(memory.size());
      WriteOut out = commit.writeOut(pages, from);
      boolean written = false;
      try {
        store.meta().requireLocks(inode); // what is overwritten in place passes no metaserver
        out.run(expected);
        written = true;
      } finally {
        commit.wrote(out, before);
        synchronized (this) {
          sending = null;
          promised += out.promised(); // for what was held back
          if (gathered.isEmpty()) {
            unpromise();
          }
          if (written) {
            out.added().forEach(pending::put);
            pendingOwner = commit.session();
            sentEnd = Math.max(sentEnd, end);
          } else {
            fail();
          }
        }
        store.buffer().arrived(memory.size());
        store.buffer().release(memory);
      }
    } finally {
      order.unlock();
    }
  }

  /** Everything that is not committed is lost; every handle hears of it once. Holds both locks. */
  @GuardedBy("this")
  private void fail() {
    failures++;
    stamp++;
    writtenEnd = 0;
    sentEnd = 0;
    attributes.clear();
    pending.clear();
    pendingOwner = null;
    commit.abandon();
    unpromise();
    store.buffer().sent(this);
    store.buffer().release(gathered.memory());
    gathered = new DirtyPages();
    committed.lost();
    store.listener().lostHere(inode);
  }

  void flush() throws IOException {
    lockInSession();
    try {
      writeOut(true);
      commitWritten();
    } finally {
      order.unlock();
    }
  }

  @GuardedBy("order")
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
    try {
      done = commit.run(written, pool());
      Attributes after = done.after();
      synchronized (this) {
        committed.committed(after, done.added());
        attributes.committed(written.attributes());
        stamp++;
        pending.clear();
        pendingOwner = null;
        sentEnd = 0;
        firstWriteNanos = store.nanoTime().getAsLong();
        commitDue = false;
        writtenEnd = gathered.isEmpty() ? 0 : writtenEnd;
        store.listener().changedHere(inode, after.dataVersion());
        if (done.wasRestored()) {
          store.listener().lostHere(inode); // its pages may be of before
        }
      }
    } finally {
      synchronized (this) {
        committing = false;
        if (done == null) {
          fail();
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
    log.error("inode {}: what was written last could not be committed and is lost", inode);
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
          fail();
        }
      }
    } finally {
      order.unlock();
    }
  }

  /** Commits what has been waiting for too long, in the background. */
  synchronized void flushOlderThan(Duration age) {
    if (writtenEnd != 0 && store.nanoTime().getAsLong() - firstWriteNanos >= age.toNanos()) {
      commitDue = true;
      sendInBackground();
    }
  }

  /** All that is written and not committed. */
  synchronized List<Run> uncommitted() {
    return pending.all();
  }
}
