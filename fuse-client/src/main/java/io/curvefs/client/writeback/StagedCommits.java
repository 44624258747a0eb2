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

  /** Uploaded blocks of a file that is being written, of which others see a part then. */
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
   * A commit of blocks from the journal was sent, and whether it was carried out is unknown:
   * nothing is committed before that is known.
   */
  @GuardedBy("state")
  boolean unsure;

  /**
   * What an earlier mount has left may be committed, and truncated since: nothing of the file is
   * shown before that is known.
   */
  @GuardedBy("state")
  private boolean recovering;

  /** The last turn of which a commit was sent: others may see it. */
  @GuardedBy("state")
  private long seenTurn;

  /** Others see zeros, where the file was lengthened and what was written there is to come. */
  @GuardedBy("state")
  private boolean lengthened;

  /**
   * @param drained hears when the file may have nothing left to commit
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

  // ---- into the journal, or past it ----

  @Override
  public void take(PendingBlock block) {
    synchronized (state) {
      stage(block, block.requireWindow());
      bucket.take(block);
    }
  }

  /** Has the block put into the journal, if that takes it. */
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

  /** On the journal's thread: must not block. */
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
        BlockInJournal.of(block).sequence = 0; // from memory, then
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

  /** Sends a block from memory, unless the journal has it. */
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
    changes.sendAttributes(); // while the journal takes the bytes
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
      // What is behind a block that fails is waiting for it; what is before is not.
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

  /** Objects that nothing will refer to. */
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

  // ---- when and what is committed ----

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
   * Whether others may see a part of what is pending. Not of a closed file in the journal: they see
   * it as it was, or all of it.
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
        .setChanged(late ? last.changed : state.changed) // programs have seen it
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
   * @param done sequence number of the last block that is committed; 0: none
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

  /** Waits until no commit is under way, nor one whose outcome is unknown. */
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

  // ---- closes and other changes, in order with what is in the journal ----

  /**
   * Others shall see the file as it was, or as a whole. If they see some of what was written, or
   * zeros instead, returns once they see all of it; or when that has taken longer than uploads
   * should, for it is safe.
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
        // Look again.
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

  /** What is in the journal may be committed late: attributes go with none of that. */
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

  /** The metaserver has emptied the file, and these are not part of it any more. */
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

  /** Blocks that are not pending any more, and whose objects nothing will refer to. */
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

  // ---- blocks whose commit did not come through, or an earlier mount's ----

  /** Takes over what an earlier mount has left in the journal; {@link #settle} brings it on. */
  void recover(List<StagedBlock> blocks) {
    synchronized (state) {
      for (StagedBlock block : blocks) {
        PendingBlock pending = BlocksInJournal.of(block);
        pending.sent = true; // perhaps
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

  /** Waits until it is known what of an earlier mount's blocks is to be shown. */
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
      uploads.settleLater(this::settle); // a defect; not for ever, though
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
    if (refused.refusal() != Refusal.CHANGED) { // or they are committed, as settling finds out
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
   * Finds out which blocks of the journal are committed. Others of which that is not certain get
   * new names: neither may the old ones be committed (they may be garbage) nor deleted (a commit of
   * them may still be on its way).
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
          uploads.add(this, block); // uploaded or not: that died with the mount before
        }
      }
    } catch (RefusedException e) {
      known = true;
      uncertain(e);
    } finally {
      if (!known) {
        uploads.settleLater(this::settle); // a defect; not for ever, though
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
