package io.curvefs.client.file.object;

import com.google.protobuf.ByteString;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.client.file.DirtyMemoryLimiter;
import io.curvefs.client.file.DirtyRanges.DirtyRange;
import io.curvefs.client.file.PageChanges;
import io.curvefs.error.ErrorCode;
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
 * A sealed block, and the extents that will reference it. Only {@link UncommittedFileWrites} and
 * its parts change it, under their lock; each event checks the {@link BlockState} that it starts
 * from. The public accessors need no lock while the caller is appending, uploading or reconciling
 * the block.
 */
public final class PendingBlock {
  /** The protobuf tag and length that precede an extent. */
  private static final int EXTENT_FRAME_BYTES = 2;

  private final SliceBlockId id;
  private final int chunk;
  private final long fileEnd;
  private final Timestamp changed;

  private BlockState state = BlockState.SEALED;
  private JournalPosition position = JournalPosition.NONE;
  private Timestamp mtime;
  private BlockPlacement placement = BlockPlacement.AT_OFFSET;

  /** For an append: the marks of other mounts' appends that its writer's open has seen. */
  private List<PendingWrite> predecessors = List.of();

  /** In file order. Only {@link #omitUnchanged} changes them, and may leave none. */
  private List<Extent> extents;

  /** What later changes of other mounts have left of the extents; null if that is all. */
  private volatile @Nullable List<Extent> surviving;

  private volatile WriteBasis basis = WriteBasis.UNKNOWN;
  private volatile boolean outlivesSession;
  private volatile long restoredMillis = -1;

  /** Null unless the extents include unchanged bytes of mapped pages, and may still be cut. */
  private @Nullable PageChanges pageChanges;

  /** The data; null once it is in the bucket or durable elsewhere. */
  private @Nullable DirtyBlock window;

  private @Nullable InlineBlock inline;

  /** Its number in the commit order. A replacement block has the same number. */
  private long sequence;

  /** The number of the file's attempt that last failed for it; 0 if it has succeeded since. */
  private long failedAttempt;

  /** An upload from memory has failed at least once. */
  private boolean retried;

  /** The upload in flight started before a flush that waits for it. */
  private boolean predatesFlush;

  private boolean hasObject;

  /** The commits that were sent, possibly by an earlier mount, and not certainly rejected. */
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
    block.pageChanges = window.pageChanges();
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

  /** Takes the place of the block that was {@link #renamed} to this one. */
  void replace(PendingBlock original) {
    sequence = original.sequence;
    basis = original.basis;
    outlivesSession = original.outlivesSession;
    restoredMillis = original.restoredMillis;
    predecessors = original.predecessors;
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

  /** Whether nothing of it survives. It needs no upload, and its commit only raises a watermark. */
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

  /** Must precede the block's addition to its queue. */
  public void setPlacement(BlockPlacement recorded) {
    placement = recorded;
  }

  /** Whether its offset is provisional, because its commit puts it at the end of the file. */
  public boolean isAppend() {
    return placement != BlockPlacement.AT_OFFSET;
  }

  /**
   * Whether one commit can carry this block and then another. It orders appends by their chunks.
   */
  boolean mayPrecede(PendingBlock next) {
    return isWriteThrough() == next.isWriteThrough()
        && isAppend() == next.isAppend()
        && (!isAppend() || (chunk <= next.chunk && predecessors.equals(next.predecessors)));
  }

  /** Returns where its first extent starts, which for an append is provisional. */
  long fileStart() {
    return (long) chunk * ChunkLayout.CHUNK_BYTES + extents.get(0).getChunkOffset();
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

  /** Must precede the first commit of a journaled block. */
  public void setBasis(WriteBasis known) {
    basis = known;
  }

  /**
   * Whether it is an append of an earlier session, and so is dropped if it is late, even from an
   * unchanged file. A successor may have resumed from the length without it, which no metadata
   * shows until its first commit.
   */
  public boolean isExpiredAppend(int session) {
    return isAppend() && !outlivesSession && (basis.session() == 0 || basis.session() != session);
  }

  /** Exempts it from {@link #isExpiredAppend}: it may be acknowledged, or have a live writer. */
  public void outliveSession() {
    outlivesSession = true;
  }

  /**
   * See {@code JournalBlock.restored_millis}. It is negative if the journal has not recorded it.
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

  /** Returns null unless the block is ready and has unchanged bytes. */
  PageChanges.@Nullable Origin origin() {
    return pageChanges != null && is(BlockState.READY) ? pageChanges.origin() : null;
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

  /** The journal has accepted the block, or has given it the position of one that bypasses it. */
  void offeredToJournal(JournalPosition given, DirtyMemoryLimiter buffer) {
    position = given;
    if (!isWriteThrough()) {
      state = state.to(BlockState.APPENDING);
      pageChanges = null; // the journal has fixed the extents
      buffer.sending(pageCount());
    }
  }

  /** Returns the data, whose pages the caller then owns. */
  DirtyBlock appended(DirtyMemoryLimiter buffer) {
    moveIfPending(BlockState.JOURNALED);
    skipUploadIfSuperseded();
    return endSending(buffer);
  }

  /** Falls back to an upload from memory. */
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

  /** An inline block is in the shared cache. It keeps its pages until its commit. */
  void shared(DirtyMemoryLimiter buffer) {
    moveIfPending(BlockState.READY);
    releaseUnlessPending(buffer);
  }

  /** The block is in the bucket, or is journaled, inline and in the shared cache. */
  void uploaded() {
    if (!isSuperseded() || !is(BlockState.READY)) {
      moveIfPending(BlockState.READY);
    }
    hasObject = inline == null;
    failedAttempt = 0;
  }

  /** Returns whether the failed upload started before the latest flush. */
  boolean uploadFailed(DirtyMemoryLimiter buffer, ErrorCode error) {
    state = state.to(BlockState.AWAITING_RETRY);
    buffer.failed(retried ? 0 : pageCount(), error);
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

  /** Gives up all but these parts of a journaled block. */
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

  /** Turns an inline block into one to upload. */
  void declined(DirtyMemoryLimiter buffer) {
    state = state.to(isWriteThrough() ? BlockState.AWAITING_RETRY : BlockState.JOURNALED);
    inline = null;
    skipUploadIfSuperseded();
    if (isWriteThrough()) {
      buffer.sending(pageCount());
    }
  }

  /** Moves to a final state, and releases the pages unless I/O in flight uses them. */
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

  /** Cuts the unchanged bytes of mapped pages out of the extents. They stay in the object. */
  void omitUnchanged() {
    if (pageChanges == null) {
      return;
    }
    List<Extent> changed = new ArrayList<>();
    for (Extent extent : extents) {
      int from = extent.getChunkOffset() % DirtyBlock.BYTES;
      for (DirtyRange range : pageChanges.ranges().within(from, from + extent.getLength())) {
        int skipped = range.from() - from;
        changed.add(
            extent.toBuilder()
                .setChunkOffset(extent.getChunkOffset() + skipped)
                .setSliceOffset(extent.getSliceOffset() + skipped)
                .setLength(range.length())
                .build());
      }
    }
    extents = changed;
    pageChanges = null;
  }

  /** Returns the serialized size of its extents in a commit, including framing. */
  long commitBytes() {
    return extents.stream().mapToLong(one -> one.getSerializedSize() + EXTENT_FRAME_BYTES).sum();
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
