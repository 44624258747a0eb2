package io.curvefs.client.file.volume;

import io.curvefs.client.file.volume.VolumeBlockCommitter.CommitInput;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.runtime.time.SchedulerLock;
import java.io.IOException;
import java.util.NavigableSet;
import java.util.TreeSet;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Writes the {@link UncommittedVolumeWrites} of one file to blocks and commits them. After a
 * session loss or a device error it rewrites them. Thread-safe.
 */
final class VolumeWriter {
  private static final Logger log = LoggerFactory.getLogger(VolumeWriter.class);

  /** Maximum number of sessions or volumes that one flush may lose before it fails. */
  private static final int ATTEMPTS_MAX = 4;

  private final VolumeIoContext store;
  private final InodeId inode;
  private final BlockMapCache committed;
  private final VolumeReader reader;
  private final VolumeBlockCommitter commit;
  private final UncommittedVolumeWrites writes;

  /**
   * Serializes write-outs, commits and length changes. Fair, so that a flush is not starved by
   * back-to-back write-outs.
   */
  private final SchedulerLock orderingLock;

  /**
   * The ends of the commits that got no response and may still be applied, since the last one that
   * did. Guarded by {@link #orderingLock}.
   */
  private final NavigableSet<Long> unansweredEnds = new TreeSet<>();

  VolumeWriter(
      VolumeIoContext store,
      InodeId inode,
      BlockMapCache committed,
      VolumeReader reader,
      ServedBytes served) {
    this.store = store;
    this.inode = inode;
    this.committed = committed;
    this.reader = reader;
    this.orderingLock = new SchedulerLock(store.scheduler());
    BlockRunMap pending = new BlockRunMap();
    this.commit = new VolumeBlockCommitter(store, inode, committed, pending, served);
    this.writes =
        new UncommittedVolumeWrites(
            store, inode, committed, pending, commit, served, this::runBackgroundWriteOut);
  }

  UncommittedVolumeWrites writes() {
    return writes;
  }

  /** The task that the {@link WriteOutScheduler} starts. */
  private void runBackgroundWriteOut() {
    boolean more = true;
    while (more) {
      boolean done = false;
      try {
        if (writes.takeCommitDue()) {
          flush();
        } else {
          writeOut(false);
        }
        done = true;
      } catch (IOException e) {
        log.error("inode {}: {}", inode, e.getMessage());
        writes.backOff();
        store.buffer().failed(0, e);
      } finally {
        more = writes.shouldContinue(done);
      }
    }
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
    while (writes.isDirty() && !store.meta().hasSession()) {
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
    runWithRetry(() -> writeBuffered(all));
  }

  void flush() throws IOException {
    runWithRetry(
        () -> {
          ConflictBackoff backoff = new ConflictBackoff(inode, store.scheduler());
          do {
            writeBuffered(true);
          } while (!commitWritten(backoff));
        });
  }

  /** See {@link UncommittedVolumeWrites#requireNotOvertaken}. Only the writers get the error. */
  void dropIfOvertaken() throws ErrorCodeException {
    orderingLock.lock();
    try {
      var unused = writes.dropIfOvertaken();
    } finally {
      orderingLock.unlock();
    }
  }

  /** Runs under {@link #orderingLock}. */
  @FunctionalInterface
  private interface OrderedStep {
    void run() throws IOException;
  }

  /**
   * Starts over when the session expires, or when the volume of new blocks fails and another can
   * take them. After any other failure the caller may retry.
   */
  private void runWithRetry(OrderedStep step) throws IOException {
    for (int attempts = 1; ; attempts++) {
      lockInSession();
      try {
        recover();
        writes.requireNotOvertaken();
        step.run();
        return;
      } catch (IOException e) {
        boolean expired =
            e instanceof ErrorCodeException refused
                && refused.errorCode() == ErrorCode.SESSION_EXPIRED;
        boolean canMove =
            commit.blocks().takeLeftFailedVolume() && !(e instanceof ErrorCodeException);
        if (!(expired || canMove) || attempts == ATTEMPTS_MAX) {
          writes.backOff();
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
    BlockMapCache.FileVersion base = writes.inDoubtBase();
    if (base == null) {
      SessionId owner = commit.blocks().session();
      if (owner != null && store.meta().hasEnded(owner)) {
        writes.releaseBlocks();
        writes.redirty();
      }
      return;
    }
    committed.invalidate();
    if (committed.version().equals(base)) {
      unansweredEnds.add(writes.sentEnd());
      writes.redirty(); // based on the same version, only one of the two commits can be applied
    } else if (reader.matchesCommitted(writes.sent())) {
      writes.fixAppendsBefore(writes.sentEnd());
      writes.releaseSent(); // the next commit carries only times and attributes
    } else {
      ErrorCodeException unknown =
          new ErrorCodeException(
              ErrorCode.EIO,
              "a commit got no response, and another mount has changed the file since");
      writes.failed(unknown);
      throw unknown;
    }
  }

  /** Moves the appends to the end of the file, unless a late commit has added them after all. */
  private void placeAppends(long length) throws IOException {
    if (writes.hasMisplacedAppends(length)) {
      for (long end : unansweredEnds.descendingSet()) {
        if (areAppendsCommitted(end)) {
          writes.fixAppendsBefore(end);
          break;
        }
      }
      unansweredEnds.clear();
    }
    if (writes.hasMisplacedAppends(length)) {
      writes.moveAppends(length);
    }
  }

  private boolean areAppendsCommitted(long end) throws IOException {
    for (long at = writes.appendsFrom(); at < end; at += DirtyPages.PAGE_BYTES) {
      int length = (int) Math.min(DirtyPages.PAGE_BYTES, end - at);
      if (!reader.matchesCommitted(writes.copy(at, length))) {
        return false;
      }
    }
    return true;
  }

  private void writeBuffered(boolean all) throws IOException {
    if (!writes.isDirty()) {
      return;
    }
    committed.invalidateIfOutdated();
    BlockMapCache.FileVersion before = committed.version();
    if (committed.takeChangedByOthers()) {
      store.sharedFiles().add(inode);
    }
    placeAppends(before.length());
    if (!writes.hasBuffered()) {
      return;
    }
    ReservedBlockPool from = writes.earmarked.pool();
    UncommittedVolumeWrites.WriteOut batch = writes.beginWriteOut(all);
    int count = batch.pages().count();
    store.buffer().sending(count);
    PageFlusher out = commit.writeOut(batch, from, writes::requireMayOverwrite);
    IOException failure = null;
    boolean written = false;
    try {
      store.meta().requireLocks(inode); // no metaserver can fence an in-place overwrite
      if (store.announcer().announce(inode, batch.pages(), committed, writes)) {
        before = committed.version();
      }
      out.run();
      written = true;
    } catch (IOException e) {
      failure = e;
      throw e;
    } finally {
      commit.recordWriteOut(out, from, before);
      writes.endWriteOut(batch, out, written, failure);
      store.buffer().sendCompleted(count);
    }
  }

  /** Returns false if the appends must first move to a new end of the file. */
  private boolean commitWritten(ConflictBackoff backoff) throws IOException {
    if (!writes.hasDataToCommit()) {
      return true;
    }
    store.meta().awaitSession();
    commit.requireNotCancelled();
    writes.requireNotOvertaken(); // again, because the device may have taken long
    CommitInput written = writes.beginCommit();
    boolean isSettled = false;
    IOException failure = null;
    try {
      VolumeBlockCommitter.CommitResult done =
          commit.run(written, writes.earmarked.pool(), () -> onConflict(backoff));
      if (done != null) {
        writes.onCommitted(written, done);
        unansweredEnds.clear();
      }
      isSettled = true;
      return done != null;
    } catch (IOException e) {
      failure = e;
      throw e;
    } finally {
      writes.endCommit(isSettled, failure);
    }
  }

  private void onConflict(ConflictBackoff backoff) throws ErrorCodeException {
    store.sharedFiles().add(inode);
    backoff.onConflict();
    writes.requireMayOverwrite();
  }

  /**
   * See {@link VolumeBlockCommitter#zeroPastEof}. Must be called between {@link #lockInSession} and
   * {@link #unlock}.
   */
  long zeroPastEof(BlockMapCache.FileVersion now) throws IOException {
    store.meta().requireLocks(inode);
    return commit.zeroPastEof(now, writes.earmarked.pool());
  }

  /** Drops uncommitted data after the last handle is closed. Does not wait for transfers. */
  void close() {
    if (!writes.isDirty()) {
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
      writes.dropIfDirty();
    } finally {
      orderingLock.unlock();
    }
  }
}
