package io.curvefs.client.data;

import io.curvefs.cache.BlockId;
import io.curvefs.proto.Extent;
import io.curvefs.proto.Timestamp;
import java.nio.ByteBuffer;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * One object on its way to the store, and the extents that will refer to it. Its file's lock guards
 * it.
 */
public final class PendingBlock {
  /** Tag and length before an extent. */
  private static final int EXTENT_FRAME_BYTES = 2;

  public final BlockId id;
  public final int chunk;

  /** In order of their place in the file. */
  public final List<Extent> extents;

  /** Where in the file the last byte of the block ends. */
  public final long fileEnd;

  /** What the file's modification time becomes with it. */
  public Timestamp mtime;

  /** When the last of its bytes was written. */
  public final Timestamp changed;

  /** The bytes, until they are uploaded or durable elsewhere; then null. */
  public @Nullable Window window;

  /** Its place in the order of sending; what replaces it has the same. */
  public long turn;

  public boolean uploaded;

  /** {@link WriteState#attemptsFailed} after its last failure; 0: none, or it succeeded since. */
  public long failedAttempt;

  /** An upload from memory has failed at least once. */
  boolean retried;

  /** No upload is in flight: the next flush starts one. */
  boolean awaitsRetry;

  /** Was part of a commit that was sent, perhaps by an earlier mount. */
  public boolean sent;

  /** What a place in front of the bucket notes of a block. */
  public interface Custody {
    boolean holdsBlock();
  }

  public Custody custody = () -> false;

  public PendingBlock(
      BlockId id,
      int chunk,
      List<Extent> extents,
      long fileEnd,
      Timestamp changed,
      @Nullable Window window) {
    this.id = id;
    this.chunk = chunk;
    this.extents = extents;
    this.fileEnd = fileEnd;
    this.mtime = changed;
    this.changed = changed;
    this.window = window;
  }

  /**
   * Whether it goes from memory to the bucket, and is durable when it is committed. Others are held
   * by what stands in front of the bucket.
   */
  public boolean goesThrough() {
    return !custody.holdsBlock();
  }

  /** What its extents take in a commit, with what is around each of them. */
  long commitBytes() {
    return extents.stream().mapToLong(one -> one.getSerializedSize() + EXTENT_FRAME_BYTES).sum();
  }

  /** Its bytes, which must still be here. */
  public Window requireWindow() {
    if (window == null) {
      throw new IllegalStateException("the data of block " + id + " was already released");
    }
    return window;
  }

  /** Fills dst from the bytes of the block; false when they are not here any more. */
  boolean read(int offset, ByteBuffer dst) {
    Window held = window;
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
