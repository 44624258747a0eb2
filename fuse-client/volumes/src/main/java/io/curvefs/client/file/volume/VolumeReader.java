package io.curvefs.client.file.volume;

import io.curvefs.client.file.volume.DirtyPages.CopiedRange;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.space.VolumeLayout;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;

/** Reads one file from its blocks and overlays uncommitted data. Thread-safe. */
final class VolumeReader {
  private static final int BLOCK = VolumeLayout.BLOCK_BYTES;

  /** Maximum attempts of a read whose block mapping expires before the read completes. */
  private static final int TRIES_MAX = 4;

  private final VolumeDevices devices;
  private final BlockMapTtl freshness;
  private final BlockMapCache committed;

  VolumeReader(VolumeDevices devices, BlockMapTtl freshness, BlockMapCache committed) {

    this.devices = devices;
    this.freshness = freshness;
    this.committed = committed;
  }

  /** Receives data at offsets relative to the start of the read. */
  interface ReadTarget {
    void put(int at, ByteBuffer bytes);

    void zeros(int at, int count);
  }

  /** Writes into a buffer relative to its position, which is left unchanged. */
  record BufferTarget(ByteBuffer dst) implements ReadTarget {
    @Override
    public void put(int at, ByteBuffer bytes) {
      dst.put(dst.position() + at, bytes, bytes.position(), bytes.remaining());
    }

    @Override
    public void zeros(int at, int count) {
      for (int i = dst.position() + at; i < dst.position() + at + count; i++) {
        dst.put(i, (byte) 0);
      }
    }
  }

  /**
   * Reads a range of the file.
   *
   * @param dst receives {@code length} bytes at its position, which is advanced past them
   * @param overlay uncommitted data to overlay, oldest first
   */
  void read(long offset, ByteBuffer dst, int length, List<CopiedRange> overlay) throws IOException {
    readCommitted(offset, length, new BufferTarget(dst));
    for (CopiedRange copied : overlay) {
      copied.applyTo(dst, dst.position() + (int) (copied.offset() - offset));
    }
    dst.position(dst.position() + length);
  }

  /**
   * Whether the committed file contains all of this data. The pages must not change during the
   * call.
   */
  boolean matchesCommitted(DirtyPages pages) throws IOException {
    for (long offset : pages.offsets()) {
      List<CopiedRange> written = new ArrayList<>();
      pages.copy(offset, DirtyPages.PAGE_BYTES, written);
      if (!matchesCommitted(written)) {
        return false;
      }
    }
    return true;
  }

  boolean matchesCommitted(List<CopiedRange> written) throws IOException {
    for (CopiedRange range : written) {
      ByteBuffer found = ByteBuffer.allocate(range.bytes().length);
      BlockMapCache.FileVersion of =
          readCommitted(range.offset(), found.capacity(), new BufferTarget(found));
      ByteBuffer expected = ByteBuffer.wrap(found.array().clone());
      range.applyTo(expected, 0);
      if (of.length() < range.offset() + found.capacity() || !found.equals(expected)) {
        return false;
      }
    }
    return true;
  }

  /**
   * Reads committed data from a single file version, with zeros past the end of the file.
   *
   * @return that version
   */
  BlockMapCache.FileVersion readCommitted(long offset, int length, ReadTarget target)
      throws IOException {
    long from = offset / BLOCK;
    long to = (offset + length - 1) / BLOCK + 1;
    for (int tries = 0; tries < TRIES_MAX; tries++) {
      BlockMapCache.BlockMapping located = committed.locate(from, to);
      for (BlockRun run : located.runs()) {
        readRun(devices, run, offset, length, located.validBytes(), target);
      }
      if (freshness.mayTrust(located.requestedAt())) {
        return located.version();
      }
    }
    throw new ErrorCodeException(
        ErrorCode.EIO, "the volume is too slow: the block mapping expired during the read");
  }

  /**
   * Reads the requested part of a run.
   *
   * @param valid the number of valid file bytes in the blocks
   */
  static void readRun(
      VolumeDevices devices, BlockRun run, long offset, int length, long valid, ReadTarget target)
      throws IOException {
    long from = Math.max(offset, run.fileBlock() * BLOCK);
    long to = Math.min(offset + length, run.end() * BLOCK);
    long filled = run.isHole() ? from : Math.max(from, Math.min(to, valid));
    for (long at = from; at < filled; ) {
      at = readSome(devices, run, at, filled, offset, target);
    }
    target.zeros((int) (filled - offset), (int) (to - filled));
  }

  /**
   * Performs one device transfer.
   *
   * @return the file offset after the data that was read
   */
  private static long readSome(
      VolumeDevices devices, BlockRun run, long at, long to, long offset, ReadTarget target)
      throws IOException {
    long block = at / BLOCK;
    long end = Math.min((to - 1) / BLOCK + 1, block + BounceBuffer.BYTES_MAX / BLOCK);
    ByteBuffer bytes = devices.read(run.part(block, end).range());
    int first = (int) (at % BLOCK);
    long reached = Math.min(to, end * BLOCK);
    target.put((int) (at - offset), bytes.position(first).limit(first + (int) (reached - at)));
    return reached;
  }
}
