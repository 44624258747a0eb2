package io.curvefs.client.file.writeback;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.page.PagedBytes;
import io.curvefs.client.file.DirtyDataRetryPolicy;
import io.curvefs.client.file.FileAttributeView;
import io.curvefs.client.file.object.BlockSink;
import io.curvefs.client.file.object.BlockUploader;
import io.curvefs.client.file.object.CommitOrder;
import io.curvefs.client.file.object.FileExtentCache;
import io.curvefs.client.file.object.JournalCommitListener;
import io.curvefs.client.file.object.JournalPosition;
import io.curvefs.client.file.object.JournaledWrites;
import io.curvefs.client.file.object.LaterChanges;
import io.curvefs.client.file.object.ObjectIoContext;
import io.curvefs.client.file.object.PendingBlock;
import io.curvefs.client.file.object.UncommittedFileWrites;
import io.curvefs.client.file.object.WriteBasis;
import io.curvefs.client.file.writeback.journal.Journal;
import io.curvefs.client.file.writeback.journal.StagedBlock;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.state.MountState;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SliceId;
import io.curvefs.proto.AwaitUploads;
import io.curvefs.proto.InlineBlock;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.SetAttributes;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Makes one file's blocks durable in a write-back journal, and then uploads and commits them in the
 * background. This class does the I/O, and reports each outcome to {@link JournaledWrites}.
 * Thread-safe.
 *
 * <p>A block that the journal rejects, for example because it is full, is written through to the
 * bucket. Those uploads and all commits are delegated to a {@link BlockUploader}. If the outcome of
 * a commit is unknown, it is reconciled with the file's metadata before the next commit.
 *
 * <p>Invariant: all blocks of one instance are in the same journal. A failed disk therefore affects
 * only the files that it stores, and the sequence numbers of a file's blocks give their order.
 *
 * <p>A change of the modification time is journaled. A change of the mode or owner is not. If it
 * was made before the data was journaled, it is sent to the metaserver before close or fsync
 * returns.
 */
final class JournaledBlockUploader
    implements BlockSink, JournalCommitListener, BlockOwner, UploadRequestPoller.MarkedFile {
  private static final Logger log = LoggerFactory.getLogger(JournaledBlockUploader.class);

  private final ObjectIoContext store;
  private final InodeId inode;
  private final UncommittedFileWrites state;
  final JournaledWrites journaled;
  private final JournalPlacement placement;
  private final BlockUploader bucket;
  private final FileExtentCache chunks;
  private final JournalUploadQueue uploads;
  private final UploadRequestPoller requests;
  private final SharedCacheCopier copier;
  private final JournaledSetattr changes;
  private final Consumer<InodeId> drained;

  /**
   * The blocks that an earlier mount left. The list is cleared once they have been checked for
   * blocks that the journal has lost before them.
   */
  private volatile List<StagedBlock> unchecked = List.of();

  /** Whether the commit in doubt named an object that {@code curvefs gc} has given up. */
  private volatile boolean isGivenUp;

  /**
   * Creates the sink for one file.
   *
   * @param drained is notified when the file may have nothing left to commit
   */
  JournaledBlockUploader(
      ObjectIoContext store,
      InodeId inode,
      FileExtentCache chunks,
      UncommittedFileWrites state,
      JournalUploadQueue uploads,
      UploadRequestPoller requests,
      SharedCacheCopier copier,
      Consumer<InodeId> drained) {
    this.store = store;
    this.inode = inode;
    this.chunks = chunks;
    this.state = state;
    this.bucket = new BlockUploader(store, inode, chunks, state, this);
    this.uploads = uploads;
    this.requests = requests;
    this.copier = copier;
    this.placement = new JournalPlacement(store, inode, chunks, uploads, this::journaled);
    this.journaled = state.setJournal(placement);
    this.drained = drained;
    this.changes = new JournaledSetattr(store, inode, journaled, this);
  }

  // ---- appending to the journal, or bypassing it ----

  @Override
  public Journal journal() {
    return placement.journal();
  }

  /** Handles the completion of an append. Runs on the journal's thread and must not block. */
  private void journaled(PendingBlock block, @Nullable IOException failure) {
    if (failure != null) {
      journaled.appendFailed(block);
      bucket.send(block);
      return;
    }
    JournaledWrites.Appended appended = journaled.appended(block);
    bucket.cacheOrRelease(
        block, appended.data(), appended.isPending() && !isCachedAfterUpload(block.id()));
    uploads.onJournaled(journal(), block.id().length());
    InlineBlock inline = block.inline();
    if (!appended.isPending()) {
      if (appended.isOldest()) {
        uploads.done(journal(), inode, block.position().sequence());
      }
    } else if (block.isSuperseded()) {
      scheduleCommitIfDue();
    } else if (inline != null) {
      store
          .cache()
          .share(block.id(), List.of(ByteBuffer.wrap(inline.getData().toByteArray())))
          .thenRun(() -> uploadedFromJournal(block, true));
    } else {
      uploads.add(this, block);
    }
  }

  /**
   * Returns whether a block enters the cache only after its upload, which is the case for full
   * blocks. Caching the blocks of a large file immediately would halve the disk's speed for the
   * program that is saving it. Until its upload, such a block is read from the journal.
   */
  private static boolean isCachedAfterUpload(SliceBlockId id) {
    return id.length() == SliceBlockId.BYTES_MAX;
  }

  @Override
  public void cacheUploaded(SliceBlockId id, PagedBytes content) {
    if (isCachedAfterUpload(id)) {
      store.cache().offer(id.writtenTo(inode.value()), content);
    }
  }

  @Override
  public void send(PendingBlock block) {
    bucket.send(block);
  }

  @Override
  public void throttle() {
    if (!state.isWriteThrough()) {
      uploads.throttle();
    }
  }

  @Override
  public void awaitDurable() throws IOException {
    if (state.isWriteThrough()) {
      bucket.awaitDurable();
      return;
    }
    changes.sendAttributes(); // overlaps with the journal write
    // If the journal's disk has failed, do not wait for the commit, so that the file can still be
    // truncated. The loss is reported by announce instead.
    if (!journaled.awaitJournaled() || (!placement.isLost() && !journal().isCrashSafe(inode))) {
      awaitCommitted();
    }
  }

  @Override
  public void announce() throws IOException {
    if ((placement.isLost() && journaled.hasUnmarkedBlocks()) || !tryMark()) {
      awaitCommitted();
    }
  }

  @Override
  public void tryAnnounce() throws IOException {
    if (!tryMark()) {
      // Fail now, because the next worker would have no other way to learn of the loss.
      requireNotLost();
    }
  }

  @Override
  public boolean keepAppends() throws IOException {
    PendingBlock last = journaled.lastIfAppendsAreUnmarked(state.isLate());
    if (last == null) {
      return false;
    }
    try {
      store
          .scheduler()
          .await(
              journal().keepAppends(inode, last.position().sequence(), last.mtime()),
              store.buffer().stallTimeout());
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new ErrorCodeException(ErrorCode.EINTR);
    } catch (ExecutionException | TimeoutException e) {
      announce(); // the journal is full or failing
    }
    return journaled.hasOnlyAppends();
  }

  private boolean tryMark() throws ErrorCodeException {
    boolean isMarked = marks().tryMark();
    requests.watch(inode, this);
    return isMarked;
  }

  @Override
  public boolean hasMarkedBlocks() {
    return state.hasMarkedBlocks();
  }

  @Override
  public void onAwaited(AwaitUploads.File request) {
    copier.start(request, journal(), journaled::journaledBlocks);
    uploads.prioritizeBriefly(this);
    bucket.scheduleCommitIfDue(1); // later blocks must not delay the commit of the awaited ones
  }

  private void requireNotLost() throws ErrorCodeException {
    if (state.hasLostBlocks()) {
      throw new ErrorCodeException(
          ErrorCode.EHOSTDOWN,
          "inode " + inode + " has data on the failed disk of journal " + journal().name());
    }
  }

  private PendingMarkSender marks() {
    return new PendingMarkSender(
        store.namespace().content(), store.meta(), inode, chunks, state, journaled);
  }

  @Override
  public boolean dropObsolete(Attributes file) throws ErrorCodeException {
    boolean isLate = state.isLate();
    return dropCovered(file)
        || bucket.dropObsolete(file)
        || yieldToLaterChanges(journaled.blocksToCheck(file.dataVersion(), isLate), isLate);
  }

  /**
   * Removes from the blocks the data that other mounts' later changes supersede. Abandoned blocks
   * are set aside for the operator. Returns whether any data was removed.
   */
  @CanIgnoreReturnValue
  private boolean yieldToLaterChanges(List<PendingBlock> blocks, boolean isLate)
      throws ErrorCodeException {
    if (blocks.isEmpty()) {
      return false;
    }
    long marksBefore = journaled.marksSet();
    LaterChanges changes = new ConflictScan(store.meta(), blocks, isLate).run(inode);
    if (changes.abandoned().isEmpty()) {
      return yieldTo(changes, isLate);
    }
    CommitOrder.Ticket noMarks = journaled.excludeMarks();
    try (noMarks) {
      if (journaled.marksSet() != marksBefore) { // that mark may have acknowledged the blocks
        changes = new ConflictScan(store.meta(), blocks, isLate).run(inode);
      }
      return yieldTo(changes, isLate);
    }
  }

  private boolean yieldTo(LaterChanges changes, boolean isLate) throws ErrorCodeException {
    if (!changes.abandoned().isEmpty()) {
      journal()
          .setAsideUnused(
              changes.abandoned().stream().map(PendingBlock::id).toList(),
              "another mount has changed "
                  + state.writers().describe(inode)
                  + " since"
                  + (isLate ? ", or may be continuing it" : ""));
    }
    // A program may have opened the file and written to it during the scan.
    boolean hasLost = isLate && state.isLate() && bucket.dropLate(changes.version());
    hasLost |= journaled.yieldTo(changes);
    scheduleCommitIfDue();
    return hasLost;
  }

  private boolean dropCovered(Attributes file) throws ErrorCodeException {
    if (!journaled.hasEndedMark(file)) {
      return false;
    }
    // A missing mark does not prove that the blocks are obsolete. Only the watermarks do.
    // The inode is cached, because readers need its length once the blocks are removed.
    List<PendingBlock> covered =
        journaled.removeCovered(store.namespace().chunks(inode, 0, 1).getInodes(0));
    dropFromJournal(covered);
    scheduleCommitIfDue();
    return !covered.isEmpty();
  }

  // ---- from the journal to the bucket ----

  @Override
  public boolean isWanted(PendingBlock block) {
    // Other hosts may have rewritten the file while the journal's disk was unavailable.
    placement.ifLostSince(journaled::detachFromSession);
    return journaled.isPending(block) && !block.isSuperseded();
  }

  @Override
  public void uploadedFromJournal(PendingBlock block, boolean good) {
    journaled.uploadFromJournalEnded(block, good);
    if (good) {
      delete(journaled.deletableObjects(List.of(block)));
      bucket.scheduleCommitIfDue();
    } else {
      bucket.scheduleCommitIfDue(1); // a failed block does not hold up those before it
    }
  }

  @Override
  public void uploadFailed(PendingBlock block, Throwable cause) {
    boolean isFirst = journaled.uploadFailed(block, cause);
    // If the bucket is full, the blocks of a removed file must not stay in the journal waiting for
    // space. Only the file's oldest block triggers the check for a removal.
    if (isFirst && DirtyDataRetryPolicy.errorCodeOf(cause) != ErrorCode.EIO) {
      checkFileExists();
    }
  }

  @Override
  public void checkFileExists() {
    store.background().execute(this::dropIfDeleted);
  }

  private void dropIfDeleted() {
    try {
      store.namespace().freshAttributes(inode);
    } catch (ErrorCodeException e) {
      if (e.errorCode() == ErrorCode.ENOENT) {
        onFileDeleted();
      }
    }
  }

  /** Deletes objects that will never be referenced, in the background. */
  private void delete(List<SliceBlockId> unwanted) {
    if (!unwanted.isEmpty()) {
      store.background().execute(() -> deleteNow(unwanted));
    }
  }

  private void deleteNow(List<SliceBlockId> unwanted) {
    try {
      store.objects().delete(unwanted.stream().map(store::key).toList());
    } catch (IOException e) {
      log.warn("{} unreferenced objects remain in the bucket: {}", unwanted.size(), e.getMessage());
    }
  }

  // ---- committing ----

  @Override
  public void scheduleCommitIfDue() {
    bucket.scheduleCommitIfDue();
  }

  @Override
  public void onDeclined(List<PendingBlock> blocks) {
    blocks.forEach(block -> uploads.add(this, block));
  }

  @Override
  public void onUnmergeable(List<PendingBlock> blocks, String cause) {
    journal().setAsideUnused(blocks.stream().map(PendingBlock::id).toList(), cause);
  }

  @Override
  public void onCommitted(List<PendingBlock> blocks) {
    notifyDone(blocks);
  }

  /** Tells the journal and the drain listener that these blocks are committed or obsolete. */
  private void notifyDone(List<PendingBlock> blocks) {
    long done = blocks.stream().mapToLong(block -> block.position().sequence()).max().orElse(0);
    if (done != 0) {
      uploads.done(journal(), inode, done);
    }
    drained.accept(inode);
  }

  @Override
  public void awaitCommitted() throws IOException {
    requireNotLost();
    uploads.prioritize(this);
    try {
      bucket.awaitCommitted();
    } finally {
      uploads.deprioritize(this);
    }
  }

  // ---- other changes, ordered with journaled writes ----

  @Override
  public Optional<Attributes> change(
      SetAttributes.Builder set, FileAttributeView.AttributeSource action) throws IOException {
    return state.isWriteThrough() ? Optional.empty() : changes.change(set, action);
  }

  @Override
  public void onFileDeleted() {
    List<PendingBlock> dropped = state.fileDeleted();
    reportIfFromEarlierSession(dropped);
    dropFromJournal(dropped);
  }

  /**
   * Reports the dropped blocks of a file that no longer exists, if they are from an earlier
   * session. Such a file may have been lost instead of removed. If the file system has ever been
   * restored or recovered, the blocks are also set aside for the operator. Blocks of the current
   * session need neither, because every recovery ends all sessions.
   */
  private void reportIfFromEarlierSession(List<PendingBlock> dropped) {
    MetaClient meta = store.meta();
    if (dropped.isEmpty() || meta.isCurrentSessionOf(new SliceId(dropped.get(0).id().slice()))) {
      return;
    }
    if (meta.fileSystem().getHasEarlierHistory()) {
      journal()
          .setAsideUnused(
              dropped.stream().map(PendingBlock::id).toList(),
              "the file was removed or the file system was restored or recovered since");
    } else {
      log.warn(
          "write-back: inode {} no longer exists, so its {} bytes in {} are discarded",
          inode,
          dropped.stream().mapToLong(block -> block.id().length()).sum(),
          journal().name());
    }
  }

  /**
   * Removes blocks that are no longer pending from the journal, and deletes the objects that no
   * commit can have referenced.
   */
  void dropFromJournal(List<PendingBlock> dropped) {
    delete(journaled.deletableObjects(dropped));
    notifyDone(dropped);
  }

  // ---- recovery of failed commits and of an earlier mount's blocks ----

  /**
   * Adopts the blocks that an earlier mount left in the journal. {@link #reconcile} then resumes
   * their upload.
   */
  void recover(Journal source, List<StagedBlock> blocks) {
    placement.place(source);
    unchecked = blocks;
    blocks.forEach(block -> chunks.setGeneration(block.generation()));
    boolean writersMayLive = store.meta().state().origin() != MountState.Origin.MOUNT;
    List<PendingBlock> pending = blocks.stream().map(JournaledBlockUploader::recovered).toList();
    if (writersMayLive) {
      pending.forEach(PendingBlock::outliveSession);
    }
    journaled.recover(pending);
  }

  static PendingBlock recovered(StagedBlock block) {
    PendingBlock pending =
        PendingBlock.recovered(
            block.id(),
            block.chunk(),
            block.extents(),
            block.fileEnd(),
            block.staged(),
            block.mtime(),
            JournalPosition.of(block.writerId(), block.sequence()));
    pending.setBasis(new WriteBasis(0, block.knownVersion()));
    pending.setIncludedVersion(block.includedVersion());
    pending.setPlacement(block.placement());
    pending.setRestoredMillis(block.restoredMillis());
    if (!block.needsMark()) {
      pending.outliveSession();
    }
    return pending;
  }

  @Override
  public void onInDoubt(@Nullable ErrorCodeException refused) {
    if (refused == null) {
      uploads.reconcileLater(this::reconcile); // internal error; do not stay in doubt forever
      return;
    }
    if (refused.errorCode() == ErrorCode.ENOENT) {
      onFileDeleted();
      return;
    }
    if (refused.errorCode() == ErrorCode.ESTALE) {
      log.info("inode {} is uploaded again from the journal: {}", inode, refused.getMessage());
      isGivenUp = true;
    } else if (refused.errorCode() != ErrorCode.CHANGED) {
      // CHANGED is not a failure: the blocks are already committed or overwritten, which the
      // reconciliation will find.
      uploads.failures().commitFailed(inode, refused);
      if (refused.errorCode() != ErrorCode.SESSION_EXPIRED) {
        journaled.failWaiters(refused);
      }
    }
    uploads.reconcileLater(this::reconcile);
  }

  /**
   * Determines which journaled blocks are committed. Blocks that remain in doubt get new ids: the
   * old objects can be neither committed (they may be garbage-collected) nor deleted (a commit may
   * still be in flight).
   */
  void reconcile() {
    List<PendingBlock> blocks = journaled.blocksInDoubt();
    if (blocks == null) {
      return;
    }
    try {
      marks().markIfIncomplete(unchecked);
      unchecked = List.of();
      CommitReconciler.CommitOutcome outcome =
          CommitReconciler.of(blocks, isGivenUp, this::readChunkAndAdoptMarks);
      boolean isLate = state.isLate();
      yieldToLaterChanges(blocks.subList(outcome.committed(), blocks.size()), isLate);
      // Always refresh: the file may be gone, and its length has changed if any block is committed.
      journaled.adoptMarks(store.namespace().freshAttributes(inode));
      Map<PendingBlock, PendingBlock> replacements = new HashMap<>();
      for (PendingBlock block : outcome.inDoubt()) {
        replacements.put(block, block.renamed(store.sliceIds().next().value()));
      }
      isGivenUp = false;
      requests.watch(inode, this);
      applyReconciliation(blocks.subList(0, outcome.committed()), replacements);
      if (isLate && blocks.stream().anyMatch(PendingBlock::isAppend)) {
        store.background().execute(this::markLateAppends);
      }
    } catch (ErrorCodeException e) {
      onInDoubt(e);
    } catch (RuntimeException | Error e) {
      onInDoubt(null);
      throw e;
    }
  }

  /**
   * Sets a pending mark for late appends that were kept, so that other mounts see their final
   * length immediately. Otherwise a restarted job could resume from a length that is still growing.
   */
  private void markLateAppends() {
    try {
      tryAnnounce();
    } catch (IOException e) {
      log.info("inode {}: its journaled appends stay unmarked: {}", inode, e.getMessage());
    }
  }

  private ReadReply readChunkAndAdoptMarks(int chunk) throws ErrorCodeException {
    ReadReply reply = store.meta().reads().chunks(inode, chunk, 1);
    journaled.adoptMarks(Attributes.of(reply.getInodes(0)));
    return reply;
  }

  void applyReconciliation(
      List<PendingBlock> committed, Map<PendingBlock, PendingBlock> replacements) {
    journaled.reconciled(committed, replacements).forEach(block -> uploads.add(this, block));
    notifyDone(committed);
    scheduleCommitIfDue();
  }
}
