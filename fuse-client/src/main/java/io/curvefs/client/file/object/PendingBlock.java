package io.curvefs.client.file.object;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.client.file.DirtyRanges.DirtyRange;
import io.curvefs.client.file.PageChanges;
import io.curvefs.proto.Extent;
import io.curvefs.proto.InlineBlock;
import io.curvefs.proto.Timestamp;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * A sealed but uncommitted block, and the extents that will reference it. Guarded by its file's
 * lock.
 */
public final class PendingBlock {
  /** The protobuf tag and length that precede an extent. */
  private static final int EXTENT_FRAME_BYTES = 2;

  public final SliceBlockId id;
  public final int chunk;

  /** The extents, in file order. Only {@link #omitUnchanged} changes them, and may leave none. */
  public List<Extent> extents;

  /**
   * Null unless the extents include bytes of mapped pages that this host has not changed, and may
   * still be cut.
   */
  public @Nullable PageChanges pageChanges;

  /** The file offset where the block's data ends. */
  public final long fileEnd;

  /** The file's modification time once this block is committed. */
  public Timestamp mtime;

  /** When its data was last written. */
  public final Timestamp changed;

  /** The data; null once it is in the bucket or durable elsewhere. */
  public @Nullable DirtyBlock window;

  /** Its sequence number in the upload order. A replacement block has the same number. */
  public long sequence;

  /** Whether it can be committed: it is in the bucket, or {@link #inline} and ready. */
  public boolean uploaded;

  /** The data that its commit carries; null if the mount uploads it. */
  public @Nullable InlineBlock inline;

  /**
   * The value of {@link UncommittedFileWrites#attemptsFailed} after its last failure; 0 if it has
   * not failed or has succeeded since.
   */
  public long failedAttempt;

  /** An upload from memory has failed at least once. */
  boolean retried;

  /** No upload is in flight: the next flush starts one. */
  boolean awaitsRetry;

  /** The upload in flight started before a flush that waits for it. */
  boolean predatesFlush;

  /** Whether it was included in a commit that was sent, possibly by an earlier mount. */
  public boolean sent;

  /** The state that a stage in front of the bucket, such as the journal, keeps for a block. */
  public interface StagingState {
    boolean holdsBlock();
  }

  public StagingState staging = () -> false;

  public PendingBlock(
      SliceBlockId id,
      int chunk,
      List<Extent> extents,
      long fileEnd,
      Timestamp changed,
      @Nullable DirtyBlock window) {
    this.id = id;
    this.chunk = chunk;
    this.extents = extents;
    this.fileEnd = fileEnd;
    this.mtime = changed;
    this.changed = changed;
    this.window = window;
  }

  /**
   * Returns whether the block is uploaded directly from memory, and so is durable only once
   * committed. Other blocks are held by a stage in front of the bucket.
   */
  public boolean isWriteThrough() {
    return !staging.holdsBlock();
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

  /** Returns the data, which must still be in memory. */
  public DirtyBlock requireWindow() {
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
