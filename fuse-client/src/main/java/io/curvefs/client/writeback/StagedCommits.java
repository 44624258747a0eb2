package io.curvefs.client.writeback;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.BlockId;
import io.curvefs.client.content.FileContent;
import io.curvefs.client.data.BlockPlace;
import io.curvefs.client.data.ChunkMap;
import io.curvefs.client.data.CommitPolicy;
import io.curvefs.client.data.FileCommits;
import io.curvefs.client.data.FileStore;
import io.curvefs.client.data.PendingBlock;
import io.curvefs.client.data.Window;
import io.curvefs.client.data.WriteState;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.staging.Journal;
import io.curvefs.client.staging.StagedBlock;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.SetAttributes;
import java.io.IOException;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The write-back journal in front of the bucket, for one file. A block that the journal takes is
 * durable once that says so, is uploaded from there, and committed late: with all that was written
 * until the file was closed. What it does not take goes through to the bucket. When it is unknown
 * whether a commit from the journal was carried out, that is found out before the next.
 * Write-through uploads and all commit requests are delegated to a {@link FileCommits}, for which
 * this is the policy. Thread-safe; the file's lock is never held over a request.
 */
final class StagedCommits implements BlockPlace, CommitPolicy, StagedUploads.Owner {
  private static final Logger log = LoggerFactory.getLogger(StagedCommits.class);

  /**
   * Number of uploaded blocks at which a file that is still being written is committed, making part
   * of it visible.
   */
  private static final int OPEN_BLOCKS = 1_000;

  final FileStore store;
  final InodeId inode;
  final WriteState state;
  final FileCommits bucket;
  private final ChunkMap chunks;
  private final StagedUploads uploads;
  private final Journal journal;
  private final OrderedChanges changes;
  private final Consumer<InodeId> drained;

  /** The same blocks as {@link WriteState#pending}. */
  @GuardedBy("state")
  final BlocksInJournal staged;

  /**
   * Whether a commit of journaled blocks is in doubt. Nothing else is committed until it is
   * resolved.
   */
  @GuardedBy("state")
  boolean unsure;

  /**
   * Whether blocks left by an earlier mount are unresolved. They may have been committed and then
   * truncated, so nothing of the file is served until then.
   */
  @GuardedBy("state")
  private boolean recovering;

  /** The last turn for which a commit was sent, and which other mounts may therefore see. */
  @GuardedBy("state")
  private long seenTurn;

  /**
   * Whether the file was extended ahead of its pending data, so that other mounts see zeros there.
   */
  @GuardedBy("state")
  private boolean lengthened;

  /**
   * Creates the uploader for one file.
   *
   * @param drained notified when the file may have nothing left to commit
   */
  StagedCommits(
      FileStore store,
      InodeId inode,
      ChunkMap chunks,
      WriteState state,
      StagedUploads uploads,
      Consumer<InodeId> drained) {
    this.store = store;
    this.inode = inode;
    this.chunks = chunks;
    this.state = state;
    this.bucket = new FileCommits(store, inode, chunks, state, this);
    this.uploads = uploads;
    this.journal = uploads.journal();
    this.drained = drained;
    this.staged = new BlocksInJournal(state.pending);
    this.changes = new OrderedChanges(this, journal);
  }

  // ---- appending to the journal, or bypassing it ----

  @Override
  public void take(PendingBlock block) {
    synchronized (state) {
      stage(block, block.requireWindow());
      bucket.take(block);
    }
  }

  /** Appends the block to the journal, if the journal accepts it. */
  @GuardedBy("state")
  private void stage(PendingBlock block, Window window) {
    BlockInJournal.of(block).writer = journal.writer();
    OptionalLong sequence =
        staged.mayGoOn()
            ? journal.append(
                new Journal.NewBlock(
                    inode,
                    block.id,
                    block.chunk,
                    block.extents,
                    block.fileEnd,
                    block.mtime,
                    chunks.born()),
                window.content(),
                failure -> journaled(block, failure))
            : OptionalLong.empty();
    BlockInJournal.of(block).mark = sequence.orElse(journal.lastTaken());
    if (sequence.isPresent()) {
      BlockInJournal.of(block).sequence = sequence.getAsLong();
      store.buffer().sending(window.pages().size());
    }
  }

  /** Handles the completion of an append. Runs on the journal's thread and must not block. */
  private void journaled(PendingBlock block, @Nullable IOException failure) {
    Window window;
    boolean wanted;
    boolean fromMemory;
    boolean first;
    synchronized (state) {
      window = block.requireWindow();
      wanted = state.pending.contains(block);
      first = staged.hasNoneBefore(BlockInJournal.of(block).sequence);
      fromMemory = failure != null && wanted && !BlockInJournal.of(block).dispatched;
      if (failure == null || !wanted) {
        block.window = null;
      }
      if (failure == null) {
        BlockInJournal.of(block).safe = true;
      } else {
        BlockInJournal.of(block).sequence = 0; // fall back to uploading from memory
        BlockInJournal.of(block).dispatched |= fromMemory;
      }
      state.generation++;
      state.notifyAll();
    }
    store.buffer().arrived(window.pages().size());
    if (failure == null || !wanted) {
      bucket.keepOrRelease(block, window, wanted);
    }
    if (failure == null && wanted) {
      uploads.add(this, block);
    } else if (failure == null && first) {
      uploads.done(inode, BlockInJournal.of(block).sequence);
    } else if (fromMemory) {
      bucket.send(block);
    }
  }

  /** Uploads a block from memory, unless it is in the journal. */
  @Override
  public void send(PendingBlock block) {
    boolean fromMemory;
    synchronized (state) {
      fromMemory = block.goesThrough() && !BlockInJournal.of(block).dispatched;
      BlockInJournal.of(block).dispatched |= fromMemory;
    }
    if (fromMemory) {
      bucket.send(block);
    }
  }

  @Override
  public void throttle() {
    uploads.throttle();
  }

  @Override
  public void awaitDurable() throws IOException {
    changes.sendAttributes(); // overlaps with the journal write
    long failuresBefore = state.failures();
    long stuckAt = state.stuckAt();
    boolean goesThrough;
    synchronized (state) {
      long last = state.pending.lastTurn();
      while (staged.hasUnsafe(last)) {
        state.awaitChange(stuckAt);
      }
      state.requireNoFailureSince(failuresBefore);
      goesThrough = state.pending.hasGoingThrough(last);
    }
    if (goesThrough || !journal.protects(inode)) {
      awaitCommitted();
    }
  }

  // ---- from the journal to the bucket ----

  @Override
  public boolean isWanted(PendingBlock block) {
    synchronized (state) {
      return state.pending.contains(block);
    }
  }

  @Override
  public void uploadedFromJournal(PendingBlock block, boolean good) {
    boolean unwanted;
    boolean commitDue;
    synchronized (state) {
      boolean wanted = state.pending.contains(block);
      block.uploaded |= good;
      if (good) {
        block.failedAttempt = 0;
      }
      unwanted = good && !wanted && BlockInJournal.of(block).unwanted;
      // A failed block holds up the blocks after it, but not those before it.
      BlockInJournal.of(block).uploadFailed = !good;
      commitDue = good ? bucket.isCommitDue() : bucket.isCommitDue(1);
      state.notifyAll();
    }
    if (unwanted) {
      delete(List.of(block.id));
    }
    if (commitDue) {
      bucket.begin();
    }
  }

  @Override
  public void uploadFailed(PendingBlock block, Throwable cause) {
    synchronized (state) {
      state.attemptFailed(block, cause);
    }
  }

  @Override
  public void lookForFile() {
    store.background().execute(this::vanishIfGone);
  }

  private void vanishIfGone() {
    try {
      store.namespace().freshAttributes(inode);
    } catch (RefusedException e) {
      if (e.refusal() == Refusal.ENOENT) {
        vanished();
      }
    }
  }

  /** Deletes objects that will never be referenced, in the background. */
  private void delete(List<BlockId> unwanted) {
    if (!unwanted.isEmpty()) {
      store.background().execute(() -> deleteNow(unwanted));
    }
  }

  private void deleteNow(List<BlockId> unwanted) {
    try {
      store.objects().delete(unwanted.stream().map(store::key).toList());
    } catch (IOException e) {
      log.warn("{} unreferenced objects remain in the bucket: {}", unwanted.size(), e.getMessage());
    }
  }

  // ---- commit scheduling ----

  @Override
  @GuardedBy("state")
  public boolean isInDoubt() {
    return unsure;
  }

  @Override
  @GuardedBy("state")
  public boolean isCommitDue(boolean enoughUploaded) {
    boolean enough = enoughUploaded || staged.isWhollyUploaded();
    return staged.uploadedClosed() > 0 || (enough && mayBeSeenInPart());
  }

  /**
   * Whether part of the pending data may become visible. Not for a closed file in the journal:
   * other mounts see either its old content or all of the new.
   */
  @GuardedBy("state")
  private boolean mayBeSeenInPart() {
    return state.pending.hasGoingThrough()
        || (!staged.hasClosed()
            && (state.pending.uploadedPrefix() >= OPEN_BLOCKS
                || journal.isHalfFull()
                || journal.isDeleted()
                || uploads.isLate(staged.oldest())));
  }

  @Override
  @GuardedBy("state")
  public int blocksMax() {
    int closed = staged.uploadedClosed();
    return closed > 0 ? closed : Integer.MAX_VALUE;
  }

  @Override
  @GuardedBy("state")
  public void prepare(List<PendingBlock> blocks, CommitExtents.Builder request) {
    PendingBlock last = blocks.get(blocks.size() - 1);
    seenTurn = Math.max(seenTurn, last.turn);
    boolean late = !last.goesThrough() && state.attributes.isEmpty();
    request
        .setChanged(late ? last.changed : state.changed) // applications have seen this ctime
        .addAllStaged(BlocksInJournal.marks(blocks));
  }

  @Override
  @GuardedBy("state")
  public void committedUpTo(PendingBlock last) {
    seenTurn = Math.max(seenTurn, last.turn);
    lengthened &= !BlockInJournal.of(last).closes;
  }

  @Override
  public void done(List<PendingBlock> blocks) {
    told(BlockInJournal.of(blocks.get(blocks.size() - 1)).sequence);
  }

  /**
   * Notifies the uploader and the drain listener of progress.
   *
   * @param done the sequence number of the last committed block, or 0 if there is none
   */
  private void told(long done) {
    if (done != 0) {
      uploads.done(inode, done);
    }
    drained.accept(inode);
  }

  @Override
  public void awaitCommitted() throws IOException {
    uploads.putFirst(this);
    try {
      bucket.awaitCommitted();
    } finally {
      uploads.putBack(this);
    }
  }

  @Override
  @GuardedBy("state")
  public long patientUntil(long before) {
    return staged.waitsForItsTurn()
        ? uploads.lastUploadNanos() + store.buffer().patience().toNanos()
        : before;
  }

  /** Waits until no commit is in flight or in doubt. */
  @GuardedBy("state")
  void awaitNotCommitting() throws RefusedException {
    long stuckAt = state.stuckAt();
    long attemptsBefore = state.attemptsFailed();
    while (state.committing || unsure) {
      if (unsure) {
        state.requireNoFailedAttemptSince(attemptsBefore, Long.MAX_VALUE);
      }
      state.awaitChange(stuckAt);
    }
  }

  // ---- closes and other changes, ordered with journaled writes ----

  /**
   * Handles a close, so that other mounts see either the old file or the complete new one. If they
   * already see part of the written data, or zeros in its place, waits until all of it is visible.
   * Stops waiting at the upload deadline, because the data is durable.
   */
  @Override
  public void close(long since) throws IOException {
    long last;
    synchronized (state) {
      last = state.pending.lastTurn();
      staged.close();
    }
    lookAgain();
    synchronized (state) {
      while ((seenTurn >= since || lengthened)
          && state.pending.hasUpTo(last)
          && state.changesBefore(uploads.lateAt(staged.oldest()))) {
        // Recheck the condition.
      }
    }
  }

  @Override
  public void abandon() {
    synchronized (state) {
      bucket.abandon();
      staged.close();
    }
  }

  @Override
  public void lengthening() {
    synchronized (state) {
      lengthened = true;
    }
  }

  /**
   * Returns null: journaled blocks may be committed late, so attribute changes are never attached
   * to them.
   */
  @Override
  public boolean defersCommits() {
    return true;
  }

  @Override
  public boolean takeAlong(SetAttributes.Builder set) {
    return bucket.takeAlong(set);
  }

  @Override
  public void lookAgain() {
    bucket.lookAgain();
  }

  @Override
  public Optional<Attributes> change(SetAttributes.Builder set, FileContent.AttributeSource action)
      throws IOException {
    return changes.change(set, action);
  }

  /** Removes the given blocks after the metaserver has truncated the file to zero length. */
  @GuardedBy("state")
  void emptiedOf(List<PendingBlock> dropped) {
    dropped.forEach(block -> BlockInJournal.of(block).unwanted = true);
    state.pending.removeAll(dropped);
    state.openSlice = null;
    lengthened = false;
    seenTurn = 0;
    state.writtenEnd = Math.max(state.pending.end(), state.active.end());
    state.gone();
  }

  @Override
  public void vanished() {
    List<PendingBlock> dropped;
    synchronized (state) {
      dropped = state.pending.all();
      dropped.forEach(block -> BlockInJournal.of(block).unwanted = true);
      state.pending.removeAll(dropped.stream().filter(block -> !block.goesThrough()).toList());
      unsure = false;
      recovering = false;
      bucket.vanished();
    }
    dropFromJournal(dropped);
  }

  /**
   * Removes blocks that are no longer pending from the journal, and deletes their unreferenced
   * objects.
   */
  void dropFromJournal(List<PendingBlock> dropped) {
    List<BlockId> uploaded;
    long upTo;
    synchronized (state) {
      uploaded = dropped.stream().filter(block -> block.uploaded).map(block -> block.id).toList();
      upTo = dropped.stream().mapToLong(block -> BlockInJournal.of(block).sequence).max().orElse(0);
    }
    delete(uploaded);
    told(upTo);
  }

  // ---- recovery of failed commits and of an earlier mount's blocks ----

  /**
   * Adopts the blocks that an earlier mount left in the journal. {@link #settle} then resumes their
   * upload.
   */
  void recover(List<StagedBlock> blocks) {
    synchronized (state) {
      for (StagedBlock block : blocks) {
        PendingBlock pending = BlocksInJournal.of(block);
        pending.sent = true; // a commit may have been sent
        state.pending.add(pending);
        chunks.isBorn(block.born());
        state.changed = block.staged();
        state.mtime = block.mtime();
      }
      state.writtenEnd = state.pending.end();
      state.firstWriteNanos = System.nanoTime();
      unsure = true;
      recovering = true;
      staged.close();
    }
  }

  /**
   * Returns the uncommitted state, after waiting until an earlier mount's blocks are reconciled.
   */
  @Override
  public WriteState.@Nullable Uncommitted uncommitted() throws RefusedException {
    long stuckAt = state.stuckAt();
    synchronized (state) {
      while (recovering) {
        state.awaitChange(stuckAt);
      }
    }
    return bucket.uncommitted();
  }

  @Override
  @GuardedBy("state")
  public void notCommitted(@Nullable RefusedException refused) {
    unsure = true;
    if (refused == null) {
      uploads.settleLater(this::settle); // internal error; do not stay in doubt forever
    }
  }

  @Override
  public void refused(List<PendingBlock> blocks, RefusedException refused) throws RefusedException {
    if (blocks.get(0).goesThrough()) {
      throw refused;
    }
    uncertain(refused);
  }

  private void uncertain(RefusedException refused) {
    if (refused.refusal() == Refusal.ENOENT) {
      vanished();
      return;
    }
    // CHANGED: already committed, as reconciliation will find
    if (refused.refusal() != Refusal.CHANGED) {
      uploads.commitFailed(inode, refused);
      synchronized (state) {
        PendingBlock first = state.pending.queue.peekFirst();
        if (first != null && refused.refusal() != Refusal.SESSION_EXPIRED) {
          state.attemptFailed(first, refused);
        }
      }
    }
    uploads.settleLater(this::settle);
  }

  /**
   * Determines which journaled blocks are committed. Blocks that remain in doubt get new ids: the
   * old objects can be neither committed (they may be garbage-collected) nor deleted (a commit may
   * still be in flight).
   */
  void settle() {
    List<PendingBlock> blocks;
    boolean recovered;
    synchronized (state) {
      if (!unsure) {
        return;
      }
      blocks = state.pending.all().stream().filter(block -> BlockInJournal.of(block).safe).toList();
      recovered = recovering;
    }
    boolean known = false;
    try {
      Settlement.Outcome outcome = Settlement.of(store.namespace(), inode, blocks);
      int committed = outcome.committed();
      Map<PendingBlock, @Nullable PendingBlock> replacements =
          Settlement.replacements(blocks, outcome, store.sliceIds());
      settled(
          replacements, committed == 0 ? 0 : BlockInJournal.of(blocks.get(committed - 1)).sequence);
      known = true;
      for (PendingBlock block : recovered ? blocks : List.<PendingBlock>of()) {
        if (!replacements.containsKey(block)) {
          uploads.add(this, block); // the upload status was lost with the previous mount
        }
      }
    } catch (RefusedException e) {
      known = true;
      uncertain(e);
    } finally {
      if (!known) {
        uploads.settleLater(this::settle); // internal error; do not stay in doubt forever
      }
    }
  }

  void settled(Map<PendingBlock, @Nullable PendingBlock> replacements, long done) {
    synchronized (state) {
      staged.replace(replacements);
      state.openSlice = null;
      unsure = false;
      recovering = false;
      Set<PendingBlock> still = new HashSet<>(state.pending.all());
      for (PendingBlock block : replacements.values()) {
        if (block != null && still.contains(block)) {
          journal.rename(BlockInJournal.of(block).sequence, block.id, block.extents);
        }
      }
      if (done != 0) {
        chunks.forget();
        replacements.forEach(
            (before, after) -> {
              if (after == null) {
                committedUpTo(before);
              }
            });
      }
      state.gone();
    }
    for (PendingBlock block : replacements.values()) {
      if (block != null) {
        uploads.add(this, block);
      }
    }
    told(done);
    lookAgain();
  }
}
