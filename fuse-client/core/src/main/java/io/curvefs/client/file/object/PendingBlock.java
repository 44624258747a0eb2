package io.curvefs.client.file.object;

import com.google.protobuf.ByteString;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.client.file.DirtyMemoryLimiter;
import io.curvefs.proto.BlockOrigin;
import io.curvefs.proto.BlockPlacement;
import io.curvefs.proto.Extent;
import io.curvefs.proto.InlineBlock;
import io.curvefs.proto.PendingWrite;
import io.curvefs.proto.Timestamp;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.InlineBlocks;
import io.curvefs.slice.ObjectDeletionPolicy;
import io.curvefs.slice.ObjectFacts;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * A block that is sealed but not yet committed, with the extents that will reference it.
 *
 * <p>Only {@link UncommittedFileWrites} and its parts change a block, under the file's lock. Each
 * event checks that it is legal in the current {@link BlockState}. The public accessors need no
 * lock while the caller is appending, uploading or reconciling the block.
 */
public final class PendingBlock {
  /** The protobuf tag and length that precede an extent. */
  private static final int EXTENT_FRAME_BYTES = 2;

  /** About the size of an expected extent in a commit. */
  private static final int BASE_BYTES = 32;

  private final SliceBlockId id;
  private final int chunk;
  private final long fileEnd;
  private final Timestamp changed;

  private BlockState state = BlockState.SEALED;
  private JournalPosition position = JournalPosition.NONE;
  private Timestamp mtime;
  private BlockPlacement placement = BlockPlacement.AT_OFFSET;

  /**
   * For an append, the pending marks of other mounts' appends that existed when its writer opened
   * the file. The block is committed only after those marks have ended or are lost. For other
   * blocks, the marks whose data a merge needs.
   */
  private volatile List<PendingWrite> predecessors = List.of();

  /** The block's extents, in file order. */
  private final List<Extent> extents;

  /**
   * The parts of the extents that other mounts have not overwritten or truncated since. It is null
   * if the block has lost nothing.
   */
  private volatile @Nullable List<Extent> surviving;

  private volatile WriteBasis basis = WriteBasis.UNKNOWN;
  private volatile boolean outlivesSession;
  private volatile long restoredMillis = -1;

  /** See {@link DirtyBlock#bases}. The journal does not store it. */
  private @Nullable RangeMap<WriteOrigin> bases;

  /** See {@link CommitBases#includedVersion}. */
  private volatile long includedVersion;

  private volatile boolean isFinal;

  /** How often its commit has had to wait for other mounts' marks in order to merge. */
  private volatile int mergeWaits;

  /** Whether the file may get other bytes than the block's; see {@link CommitMerger}. */
  private volatile boolean isMerged;

  /** The data; null once it is in the bucket or durable elsewhere. */
  private @Nullable DirtyBlock window;

  private @Nullable InlineBlock inline;

  /** The block's number in the commit order. A block that replaces it gets the same number. */
  private long sequence;

  /**
   * The number of the last failed upload or commit of this block, counted over the whole file. A
   * successful upload resets it to 0.
   */
  private long failedAttempt;

  /** Whether an upload from memory has failed at least once. */
  private boolean retried;

  /** Whether the upload in flight was started before a flush that is now waiting for it. */
  private boolean predatesFlush;

  private boolean hasObject;

  /**
   * The number of commits of this block that were sent, possibly by an earlier mount, and are not
   * known to have been rejected.
   */
  private int commitsSent;

  private PendingBlock(
      SliceBlockId id, int chunk, List<Extent> extents, long fileEnd, Timestamp changed) {
    this.id = id;
    this.chunk = chunk;
    this.extents = extents;
    this.fileEnd = fileEnd;
    this.mtime = changed;
    this.changed = changed;
  }

  /** Creates a block that owns the pages of a dirty block. */
  static PendingBlock sealed(
      SliceBlockId id,
      int chunk,
      List<Extent> extents,
      long fileEnd,
      Timestamp changed,
      DirtyBlock window,
      boolean isInline) {
    PendingBlock block = new PendingBlock(id, chunk, extents, fileEnd, changed);
    block.window = window;
    block.placement = window.placement();
    block.bases = window.bases();
    if (isInline) {
      block.inline =
          InlineBlocks.of(
              id.slice(),
              ByteString.copyFrom(window.content().stream().map(ByteString::copyFrom).toList()));
    }
    return block;
  }

  /** Creates a block that an earlier mount left in the journal, and may have committed. */
  public static PendingBlock recovered(
      SliceBlockId id,
      int chunk,
      List<Extent> extents,
      long fileEnd,
      Timestamp changed,
      Timestamp mtime,
      JournalPosition position) {
    PendingBlock block = new PendingBlock(id, chunk, extents, fileEnd, changed);
    block.state = BlockState.JOURNALED;
    block.position = position;
    block.mtime = mtime;
    block.commitsSent = 1;
    block.isFinal = true;
    return block;
  }

  /** Returns the same journaled data as a slice of its own, whose id was never used before. */
  public PendingBlock renamed(long slice) {
    SliceBlockId newId = new SliceBlockId(slice, 0, id.length());
    PendingBlock block =
        recovered(newId, chunk, movedTo(slice, extents), fileEnd, changed, mtime, position);
    block.commitsSent = 0;
    block.placement = placement;
    return block;
  }

  /**
   * Takes over the sequence number and state of the block from which this one was created by {@link
   * #renamed}.
   */
  void replace(PendingBlock original) {
    sequence = original.sequence;
    basis = original.basis;
    includedVersion = original.includedVersion;
    outlivesSession = original.outlivesSession;
    restoredMillis = original.restoredMillis;
    predecessors = original.predecessors;
    bases = original.bases;
    isFinal = original.isFinal;
    mtime = original.mtime;
    List<Extent> left = original.surviving;
    if (left != null) {
      cutTo(original.movedTo(id.slice(), left));
    }
  }

  private List<Extent> movedTo(long slice, List<Extent> extents) {
    int blockStart = id.index() * SliceBlockId.BYTES_MAX;
    List<Extent> moved = new ArrayList<>(extents.size());
    for (Extent extent : extents) {
      moved.add(
          extent.toBuilder()
              .setSlice(slice)
              .setSliceOffset(extent.getSliceOffset() - blockStart)
              .setSliceLength(id.length())
              .build());
    }
    return moved;
  }

  public SliceBlockId id() {
    return id;
  }

  public int chunk() {
    return chunk;
  }

  public List<Extent> extents() {
    return extents;
  }

  /** Returns the extents that reads see and a commit adds. */
  public List<Extent> survivingExtents() {
    List<Extent> left = surviving;
    return left == null ? extents : left;
  }

  /**
   * Returns whether the block has lost all its data to later changes. Such a block needs no upload,
   * and its commit only raises the watermark.
   */
  public boolean isSuperseded() {
    List<Extent> left = surviving;
    return left != null && left.isEmpty();
  }

  /** Returns the file offset where the block's surviving data ends; 0 if there is none. */
  public long fileEnd() {
    List<Extent> left = surviving;
    if (left == null) {
      return fileEnd;
    }
    long start = (long) chunk * ChunkLayout.CHUNK_BYTES;
    return left.stream()
        .mapToLong(one -> start + one.getChunkOffset() + one.getLength())
        .max()
        .orElse(0);
  }

  public BlockPlacement placement() {
    return placement;
  }

  /**
   * Sets the placement that the journal has recorded. It must be called before the block is queued.
   */
  public void setPlacement(BlockPlacement recorded) {
    placement = recorded;
  }

  /**
   * Returns whether the block contains appends. Its offset is then provisional, because its commit
   * puts it at the end of the file.
   */
  public boolean isAppend() {
    return placement != BlockPlacement.AT_OFFSET;
  }

  /**
   * Returns whether one commit can contain this block followed by the given one. Both must be of
   * the same kind. Appends must also wait for the same marks and must not go back to an earlier
   * chunk, because the metaserver places the appends of a commit in the order of their chunks.
   */
  boolean mayPrecede(PendingBlock next) {
    return isWriteThrough() == next.isWriteThrough()
        && isAppend() == next.isAppend()
        && (!isAppend() || (chunk <= next.chunk && predecessors.equals(next.predecessors)));
  }

  /** Returns where its first extent starts, which for an append is provisional. */
  long fileStart() {
    return spansChunks()
        ? fileEnd - id.length()
        : (long) chunk * ChunkLayout.CHUNK_BYTES + extents.get(0).getChunkOffset();
  }

  /** The extent of such an append is shifted back, so that it ends with its first chunk. */
  private boolean spansChunks() {
    return isAppend() && fileEnd > (chunk + 1L) * ChunkLayout.CHUNK_BYTES;
  }

  /** Returns the extents that reads see in a chunk, an append's at their provisional offsets. */
  List<Extent> extentsIn(int index) {
    if (!spansChunks() || surviving != null) {
      return index == chunk ? survivingExtents() : List.of();
    }
    int from = ChunkLayout.chunkOffset(fileStart());
    int inFirst = ChunkLayout.CHUNK_BYTES - from;
    Extent.Builder part = extents.get(0).toBuilder();
    if (index == chunk) {
      part.setChunkOffset(from).setLength(inFirst);
    } else {
      part.setChunkOffset(0).setSliceOffset(inFirst).setLength(id.length() - inFirst);
    }
    return List.of(part.build());
  }

  List<PendingWrite> predecessors() {
    return predecessors;
  }

  void setPredecessors(List<PendingWrite> marks) {
    predecessors = isAppend() ? marks : List.of();
  }

  public WriteBasis basis() {
    return basis;
  }

  /**
   * Sets the session and data version at which the block was written. For a journaled block, it
   * must be called before the first commit.
   */
  public void setBasis(WriteBasis known) {
    basis = known;
  }

  public void setIncludedVersion(long version) {
    includedVersion = version;
  }

  public long includedVersion() {
    return includedVersion;
  }

  /** Whether it may repeat bytes that another mount had replaced, and can no longer be merged. */
  public boolean mayLackChanges() {
    return isFinal && includedVersion > 0 && includedVersion < basis.version();
  }

  /**
   * Returns whether this block is an append from an earlier session. If such a block is late, it is
   * dropped even if the file is unchanged. For example, a killed job may have been restarted on
   * another host, and have resumed from the length without this block. The metadata does not show
   * that until the new job's first commit.
   */
  public boolean isExpiredAppend(int session) {
    return isAppend() && !outlivesSession && (basis.session() == 0 || basis.session() != session);
  }

  /**
   * Exempts the block from {@link #isExpiredAppend}, because it may have been acknowledged or its
   * writer may still be alive.
   */
  public void outliveSession() {
    outlivesSession = true;
  }

  /**
   * Returns the file system's {@code restored_millis} from when the block was journaled, which
   * reveals a later restore of the metadata. It is negative if the journal has not recorded it.
   */
  public long restoredMillis() {
    return restoredMillis;
  }

  public void setRestoredMillis(long millis) {
    restoredMillis = millis;
  }

  public BlockOrigin journalOrigin() {
    return BlockOrigin.newBuilder()
        .setWriter(position.writer())
        .setSequence(position.sequence())
        .setExtents(survivingExtents().size())
        .setSession(basis.session())
        .setKnownVersion(basis.version())
        .build();
  }

  /** Returns when its data was last written. */
  public Timestamp changed() {
    return changed;
  }

  /** Returns the file's modification time once this block is committed. */
  public Timestamp mtime() {
    return mtime;
  }

  public JournalPosition position() {
    return position;
  }

  /** Returns the data that its commit carries; null if the mount uploads it. */
  public @Nullable InlineBlock inline() {
    return inline;
  }

  /** Returns whether a commit of it may have been applied. */
  public boolean wasSent() {
    return commitsSent > 0;
  }

  /** Returns whether it bypasses the journal, and so is durable only once committed. */
  boolean isWriteThrough() {
    return position.sequence() == 0;
  }

  boolean is(BlockState expected) {
    return state == expected;
  }

  boolean isPending() {
    return state.isPending();
  }

  long sequence() {
    return sequence;
  }

  boolean wasRetried() {
    return retried;
  }

  boolean hasFailedSince(long attempt) {
    return failedAttempt > attempt;
  }

  @Nullable RangeMap<WriteOrigin> bases() {
    return bases;
  }

  /** Whether it is committed without a merge, because it is marked or was recovered. */
  boolean isFinal() {
    return isFinal;
  }

  /** Records a mark. Other mounts merge their writes with this block from now on. */
  void marked() {
    isFinal = true;
    bases = null;
    setPredecessors(predecessors);
  }

  int mergeWaits() {
    return mergeWaits;
  }

  void mergeAfter(List<PendingWrite> marks) {
    mergeWaits = Math.incrementExact(mergeWaits);
    predecessors = isFinal ? List.of() : marks;
  }

  boolean isMerged() {
    return isMerged;
  }

  void markMerged() {
    isMerged = true;
  }

  /** Returns whether it has an object that the mount may delete. */
  boolean hasDeletableObject() {
    return hasObject
        && ObjectDeletionPolicy.decide(
                ObjectFacts.of(ObjectFacts.Source.WRITER)
                    .with(ObjectFacts.Fact.WRITE_PENDING, !is(BlockState.OBSOLETE))
                    .with(ObjectFacts.Fact.COMMIT_SENT, wasSent()))
            .allowsDeletion();
  }

  // ---- events ----

  void queued(long number) {
    sequence = number;
  }

  void setMtime(Timestamp time) {
    mtime = time;
  }

  /**
   * Records the position that the journal has given the block. The position shows whether the
   * journal has accepted the block or the block bypasses it.
   */
  void offeredToJournal(JournalPosition given, DirtyMemoryLimiter buffer) {
    position = given;
    if (!isWriteThrough()) {
      state = state.to(BlockState.APPENDING);
      buffer.sending(pageCount());
    }
  }

  /**
   * Records that the block is durable in the journal, and returns its data. The caller then owns
   * the pages.
   */
  DirtyBlock appended(DirtyMemoryLimiter buffer) {
    moveIfPending(BlockState.JOURNALED);
    skipUploadIfSuperseded();
    return endSending(buffer);
  }

  /** Records that the journal could not store the block, which must now be uploaded from memory. */
  void appendFailed(DirtyMemoryLimiter buffer) {
    moveIfPending(BlockState.SEALED);
    position = new JournalPosition(position.writer(), 0, position.watermark());
    buffer.sendCompleted(pageCount());
    releaseUnlessPending(buffer);
  }

  /** Starts an upload from memory, and returns the data. */
  List<ByteBuffer> beginUpload(DirtyMemoryLimiter buffer) {
    boolean isFirst = is(BlockState.SEALED);
    state = state.to(BlockState.UPLOADING);
    if (isFirst && inline == null) {
      buffer.sending(pageCount());
    }
    return content();
  }

  /**
   * Records that an inline block has been offered to the shared cache. The block keeps its pages
   * until its commit.
   */
  void shared(DirtyMemoryLimiter buffer) {
    moveIfPending(BlockState.READY);
    releaseUnlessPending(buffer);
  }

  /**
   * Records that the block is in the bucket. For a journaled inline block, it records instead that
   * the block has been offered to the shared cache.
   */
  void uploaded() {
    if (!isSuperseded() || !is(BlockState.READY)) {
      moveIfPending(BlockState.READY);
    }
    hasObject = inline == null;
    failedAttempt = 0;
  }

  /**
   * Records a failed upload, and returns whether that upload was started before the latest flush.
   */
  boolean uploadFailed(DirtyMemoryLimiter buffer, Throwable cause) {
    state = state.to(BlockState.AWAITING_RETRY);
    buffer.failed(retried ? 0 : pageCount(), cause);
    retried = true;
    boolean isEarlier = predatesFlush;
    predatesFlush = false;
    return isEarlier;
  }

  void uploadFromJournalFailed() {
    if (is(BlockState.JOURNALED)) { // the report may arrive after the retry has succeeded
      state = state.to(BlockState.RETRYING_FROM_JOURNAL);
    }
  }

  void attemptFailed(long attempt) {
    failedAttempt = attempt;
  }

  void flushStarted() {
    predatesFlush = !is(BlockState.AWAITING_RETRY);
  }

  /** Reduces a journaled block to the given extents, and discards the rest of its data. */
  void cutTo(List<Extent> left) {
    surviving = left;
    skipUploadIfSuperseded();
  }

  private void skipUploadIfSuperseded() {
    if (isSuperseded() && (is(BlockState.JOURNALED) || is(BlockState.RETRYING_FROM_JOURNAL))) {
      state = state.to(BlockState.READY);
      failedAttempt = 0;
    }
  }

  void commitSent() {
    commitsSent++;
  }

  void commitRejected() {
    commitsSent--;
  }

  /** Records that the metaserver has declined the block's inline data, so it must be uploaded. */
  void declined(DirtyMemoryLimiter buffer) {
    state = state.to(isWriteThrough() ? BlockState.AWAITING_RETRY : BlockState.JOURNALED);
    inline = null;
    skipUploadIfSuperseded();
    if (isWriteThrough()) {
      buffer.sending(pageCount());
    }
  }

  /**
   * Moves the block to a final state. Its pages are released now, unless an upload or a journal
   * write in flight still uses them.
   */
  void end(BlockState last, DirtyMemoryLimiter buffer) {
    BlockState before = state;
    state = state.to(last);
    if (before == BlockState.AWAITING_RETRY) {
      buffer.release(endSending(buffer).pages());
    } else if (before != BlockState.UPLOADING && before != BlockState.APPENDING) {
      releaseUnlessPending(buffer);
    }
  }

  private void moveIfPending(BlockState next) {
    if (isPending()) {
      state = state.to(next);
    }
  }

  // ---- data ----

  /** Stops counting the pages as in flight, and passes them to the caller. */
  DirtyBlock endSending(DirtyMemoryLimiter buffer) {
    buffer.retried(retried ? pageCount() : 0);
    buffer.sendCompleted(pageCount());
    return takeWindow();
  }

  private void releaseUnlessPending(DirtyMemoryLimiter buffer) {
    if (!isPending() && window != null) {
      buffer.release(takeWindow().pages());
    }
  }

  /** Returns the serialized size of its extents in a commit, including framing. */
  long commitBytes() {
    return extents.stream().mapToLong(one -> one.getSerializedSize() + EXTENT_FRAME_BYTES).sum()
        + (bases == null ? 0 : (long) BASE_BYTES * bases.size());
  }

  List<ByteBuffer> content() {
    return requireWindow().content();
  }

  private int pageCount() {
    return requireWindow().pages().size();
  }

  private DirtyBlock requireWindow() {
    if (window == null) {
      throw new IllegalStateException("the data of block " + id + " was already released");
    }
    return window;
  }

  /** Returns the data and passes the ownership of its pages to the caller. */
  DirtyBlock takeWindow() {
    DirtyBlock taken = requireWindow();
    window = null;
    return taken;
  }

  /** Fills dst from the block's data. Returns false if the data is no longer in memory. */
  boolean read(int offset, ByteBuffer dst) {
    DirtyBlock held = window;
    if (held == null) {
      return false;
    }
    int skip = offset;
    for (ByteBuffer piece : held.content()) {
      if (skip >= piece.remaining()) {
        skip -= piece.remaining();
        continue;
      }
      int count = Math.min(piece.remaining() - skip, dst.remaining());
      dst.put(piece.slice(skip, count));
      skip = 0;
      if (!dst.hasRemaining()) {
        return true;
      }
    }
    throw new IllegalStateException("read beyond block " + id);
  }
}
