package io.curvefs.client.file.volume;

import io.curvefs.client.file.volume.BlockMapCache.FileVersion;
import io.curvefs.client.file.volume.VolumeMetadataClient.BlockGrant;
import io.curvefs.client.meta.Attributes;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.CommitBlocks;
import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeLayout;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.function.LongConsumer;

/**
 * Defragments the chunks of one file: reserves blocks, copies the data, flushes, and commits
 * conditionally on the version that was copied. After a crash, either the move is complete or the
 * reserved blocks are released when the session ends.
 *
 * <p>A concurrent writer to the old blocks also commits conditionally on the version that it
 * overwrote, so one of the two commits fails with CHANGED. Bytes past the end of the file are
 * written as zeros and never copied: another mount may be zeroing them in place, which does not
 * change the version. Not thread-safe.
 */
public final class FileDefragmenter {
  private static final int BLOCK = VolumeLayout.BLOCK_BYTES;
  private static final int PIECE_BLOCKS = BounceBuffer.BYTES_MAX / BLOCK;

  /** Maximum attempts to move a chunk that other mounts keep changing. */
  private static final int TRIES_MAX = 3;

  private final VolumeDefragmenter mover;
  private final InodeId inode;
  private final BlockMapCache committed;
  private final VolumeReader reader;

  public enum ChunkMoveResult {
    DONE,
    /** The chunk was already contiguous. */
    WHOLE,
    /** A client may have the file open. */
    OPEN,
    /** Other mounts kept changing the file. */
    CHANGED,
    /** Free space is too fragmented for an improvement. */
    NO_ROOM,
    /** Like NO_ROOM, but quarantined or reserved blocks may be freed soon. */
    SPACE_QUARANTINED,
    /** The file was removed. */
    GONE
  }

  FileDefragmenter(VolumeDefragmenter mover, InodeId inode) {
    this.mover = mover;
    this.inode = inode;
    this.committed =
        new BlockMapCache(mover.meta, inode, mover.freshness, mover.scheduler, mover.nanoTime);
    this.reader = new VolumeReader(mover.devices, mover.freshness, committed);
  }

  /**
   * Moves a fragmented chunk, preferably to directly after the preceding chunk.
   *
   * @param copied receives the number of bytes as they are copied, including those of failed
   *     attempts
   * @throws IOException if the chunk was not moved because a device failed or the session is lost
   */
  public ChunkMoveResult move(int chunk, LongConsumer copied)
      throws IOException, InterruptedException {
    mover.releaseExpired();
    for (int tries = 1; ; tries++) {
      try {
        return moveOnce(chunk, copied);
      } catch (ErrorCodeException e) {
        ChunkMoveResult refused = resultOf(e);
        if (refused != ChunkMoveResult.CHANGED || tries == TRIES_MAX) {
          return refused;
        }
        committed.invalidate();
      }
    }
  }

  private static ChunkMoveResult resultOf(ErrorCodeException refusal) throws ErrorCodeException {
    return switch (refusal.errorCode()) {
      case EBUSY -> ChunkMoveResult.OPEN;
      case CHANGED -> ChunkMoveResult.CHANGED;
      case ENOSPC, SPACE_HELD_OPEN -> ChunkMoveResult.NO_ROOM;
      case SPACE_QUARANTINED -> ChunkMoveResult.SPACE_QUARANTINED;
      case ENOENT, ESTALE -> ChunkMoveResult.GONE;
      default -> throw refusal;
    };
  }

  private ChunkMoveResult moveOnce(int chunk, LongConsumer copied)
      throws IOException, InterruptedException {
    long begin = (long) chunk * BlockMapCache.CHUNK_BLOCKS;
    long end = begin + BlockMapCache.CHUNK_BLOCKS;
    BlockMapCache.BlockMapping located = committed.locate(Math.max(0, begin - 1), end);
    BlockRunMap runs = BlockRunMap.of(located.runs());
    List<BlockRun> now = runs.within(begin, end).stream().filter(run -> !run.isHole()).toList();
    FragmentCounter pieces = new FragmentCounter();
    now.forEach(run -> pieces.add(run.address(), run.count()));
    if (pieces.count() <= 1) {
      return ChunkMoveResult.WHOLE;
    }
    long afterAddress = chunk == 0 ? BlockRun.HOLE : runs.at(begin - 1).address();
    BlockGrant granted = reserve((int) pieces.blocks(), (int) pieces.count(), afterAddress);
    boolean done = false;
    try {
      List<BlockRun> moved = mapOnto(now, granted.ranges());
      copy(moved, located.version(), granted.session(), copied);
      CommitBlocks.Builder commit =
          CommitBlocks.newBuilder()
              .setInode(inode.value())
              .setBasedOn(located.version().dataVersion())
              .setMoved(true);
      VolumeBlockCommitter.byChunk(moved).forEach(commit::addChunks);
      Attributes after = mover.meta.commit(commit, granted.session());
      done = true;
      committed.committed(after, moved);
      return ChunkMoveResult.DONE;
    } finally {
      if (!done) {
        mover.abandon(inode, granted);
      }
    }
  }

  /**
   * Reserves one contiguous range or, failing that, at most half as many ranges as the chunk has
   * now.
   */
  private BlockGrant reserve(int blocks, int pieces, long afterAddress) throws ErrorCodeException {
    try {
      return mover.meta.reserveToMove(inode, blocks, 1, afterAddress);
    } catch (ErrorCodeException e) {
      if (!SpaceWaiters.isOutOfSpace(e.errorCode()) || pieces / 2 < 2) {
        throw e;
      }
      return mover.meta.reserveToMove(inode, blocks, pieces / 2, afterAddress);
    }
  }

  /** Maps the same file blocks onto the given volume ranges. */
  private static List<BlockRun> mapOnto(List<BlockRun> runs, List<BlockRange> ranges)
      throws ErrorCodeException {
    BlockRunMap out = new BlockRunMap();
    int range = 0;
    int used = 0;
    for (BlockRun run : runs) {
      for (long at = run.fileBlock(); at < run.end(); ) {
        if (range == ranges.size()) {
          // from a metaserver that does not support moves
          throw new ErrorCodeException(ErrorCode.ENOSPC);
        }
        BlockRange on = ranges.get(range);
        int count = (int) Math.min(run.end() - at, on.count() - used);
        out.put(new BlockRun(at, count, on.address() + used));
        at += count;
        used += count;
        if (used == on.count()) {
          range++;
          used = 0;
        }
      }
    }
    return out.all();
  }

  /**
   * Copies the data and flushes. On return no write is in flight, except one that timed out at a
   * device.
   */
  private void copy(List<BlockRun> target, FileVersion of, SessionId session, LongConsumer copied)
      throws IOException, InterruptedException {
    VolumeDevices.UnflushedVolumes unflushed = new VolumeDevices.UnflushedVolumes();
    ParallelTransferRunner transfers = new ParallelTransferRunner(mover.transfers, mover.scheduler);
    try {
      for (BlockRun run : target) {
        for (long at = run.fileBlock(); at < run.end(); at += PIECE_BLOCKS) {
          BlockRun piece = run.part(at, Math.min(run.end(), at + PIECE_BLOCKS));
          unflushed.add(mover.devices, piece.range());
          transfers.submit(() -> copy(piece, target, of, session));
          mover.bandwidth.throttle(piece.range().bytes());
          copied.accept(piece.range().bytes());
        }
      }
    } finally {
      transfers.await();
    }
    mover.devices.flush(unflushed);
  }

  private void copy(BlockRun piece, List<BlockRun> target, FileVersion of, SessionId session)
      throws IOException {
    ByteBuffer content = ByteBuffer.allocate(piece.count() * BLOCK);
    FileVersion read =
        reader.readCommitted(
            piece.fileBlock() * BLOCK, content.capacity(), new VolumeReader.BufferTarget(content));
    if (!read.equals(of)) {
      throw new ErrorCodeException(ErrorCode.CHANGED);
    }
    ByteBuffer written = BounceBuffer.of(content.capacity()).put(content).flip();
    try (WriteIntents.Permit permit =
        mover.intents.permit(
            mover.meta.groupOf(inode), piece.range(), () -> BlockRun.ranges(target))) {
      mover.meta.requireCurrent(session);
      permit.write(piece.range(), written);
    }
  }
}
