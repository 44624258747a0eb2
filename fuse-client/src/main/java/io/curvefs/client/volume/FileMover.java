package io.curvefs.client.volume;

import io.curvefs.client.meta.Attributes;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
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
public final class FileMover {
  private static final int BLOCK = VolumeLayout.BLOCK_BYTES;
  private static final int PIECE_BLOCKS = Staging.BYTES_MAX / BLOCK;

  /** Maximum attempts to move a chunk that other mounts keep changing. */
  private static final int TRIES_MAX = 3;

  private final Mover mover;
  private final InodeId inode;
  private final KnownBlocks committed;
  private final VolumeReader reader;

  /** The outcome of moving a chunk. */
  public enum Moved {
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
    ROOM_RESTS,
    /** The file was removed. */
    GONE
  }

  FileMover(Mover mover, InodeId inode) {
    this.mover = mover;
    this.inode = inode;
    this.committed = new KnownBlocks(mover.meta, inode, mover.freshness, mover.nanoTime);
    this.reader = new VolumeReader(mover.devices, mover.freshness, committed);
  }

  /**
   * Moves a fragmented chunk, preferably to directly after the preceding chunk.
   *
   * @param copied receives the number of bytes as they are copied, including those of failed
   *     attempts
   * @throws IOException if the chunk was not moved because a device failed or the session is lost
   */
  public Moved move(int chunk, LongConsumer copied) throws IOException, InterruptedException {
    mover.giveBackRested();
    for (int tries = 1; ; tries++) {
      try {
        return moveOnce(chunk, copied);
      } catch (RefusedException e) {
        Moved refused = refused(e);
        if (refused != Moved.CHANGED || tries == TRIES_MAX) {
          return refused;
        }
        committed.forget();
      }
    }
  }

  private static Moved refused(RefusedException refusal) throws RefusedException {
    return switch (refusal.refusal()) {
      case EBUSY -> Moved.OPEN;
      case CHANGED -> Moved.CHANGED;
      case ENOSPC, SPACE_HELD_OPEN -> Moved.NO_ROOM;
      case SPACE_RESTS -> Moved.ROOM_RESTS;
      case ENOENT, ESTALE -> Moved.GONE;
      default -> throw refusal;
    };
  }

  private Moved moveOnce(int chunk, LongConsumer copied) throws IOException, InterruptedException {
    long begin = (long) chunk * KnownBlocks.CHUNK_BLOCKS;
    long end = begin + KnownBlocks.CHUNK_BLOCKS;
    KnownBlocks.Located located = committed.locate(Math.max(0, begin - 1), end);
    Runs runs = Runs.of(located.runs());
    List<Run> now = runs.within(begin, end).stream().filter(run -> !run.isHole()).toList();
    Pieces pieces = new Pieces();
    now.forEach(run -> pieces.add(run.address(), run.count()));
    if (pieces.count() <= 1) {
      return Moved.WHOLE;
    }
    long behind = chunk == 0 ? Run.HOLE : runs.at(begin - 1).address();
    VolumeMeta.Granted granted = reserve((int) pieces.blocks(), (int) pieces.count(), behind);
    boolean done = false;
    try {
      List<Run> moved = laidOut(now, granted.ranges());
      copy(moved, located.of(), granted.session(), copied);
      CommitBlocks.Builder commit =
          CommitBlocks.newBuilder()
              .setInode(inode.value())
              .setBasedOn(located.of().dataVersion())
              .setMoved(true);
      BlockCommit.byChunk(moved).forEach(commit::addChunks);
      Attributes after = mover.meta.commit(commit, granted.session());
      done = true;
      committed.committed(after, moved);
      return Moved.DONE;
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
  private VolumeMeta.Granted reserve(int blocks, int pieces, long behind) throws RefusedException {
    try {
      return mover.meta.reserveToMove(inode, blocks, 1, behind);
    } catch (RefusedException e) {
      if (!SpacePool.isLack(e.refusal()) || pieces / 2 < 2) {
        throw e;
      }
      return mover.meta.reserveToMove(inode, blocks, pieces / 2, behind);
    }
  }

  /** Maps the same file blocks onto the given volume ranges. */
  private static List<Run> laidOut(List<Run> runs, List<BlockRange> ranges)
      throws RefusedException {
    Runs out = new Runs();
    int range = 0;
    int used = 0;
    for (Run run : runs) {
      for (long at = run.fileBlock(); at < run.end(); ) {
        if (range == ranges.size()) {
          // from a metaserver that does not support moves
          throw new RefusedException(Refusal.ENOSPC);
        }
        BlockRange on = ranges.get(range);
        int count = (int) Math.min(run.end() - at, on.count() - used);
        out.put(new Run(at, count, on.address() + used));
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
  private void copy(
      List<Run> target, KnownBlocks.Version of, SessionId session, LongConsumer copied)
      throws IOException, InterruptedException {
    VolumeDevices.Unflushed unflushed = new VolumeDevices.Unflushed();
    TransferWindow transfers = new TransferWindow(mover.transfers);
    try {
      for (Run run : target) {
        for (long at = run.fileBlock(); at < run.end(); at += PIECE_BLOCKS) {
          Run piece = run.part(at, Math.min(run.end(), at + PIECE_BLOCKS));
          unflushed.add(mover.devices, piece.range());
          transfers.begin(() -> copy(piece, of, session));
          mover.bandwidth.spent(piece.range().bytes());
          copied.accept(piece.range().bytes());
        }
      }
    } finally {
      transfers.await();
    }
    mover.devices.flush(unflushed);
  }

  private void copy(Run piece, KnownBlocks.Version of, SessionId session) throws IOException {
    ByteBuffer content = ByteBuffer.allocate(piece.count() * BLOCK);
    KnownBlocks.Version read =
        reader.readCommitted(
            piece.fileBlock() * BLOCK, content.capacity(), new VolumeReader.BufferTarget(content));
    if (!read.equals(of)) {
      throw new RefusedException(Refusal.CHANGED);
    }
    ByteBuffer written = Staging.of(content.capacity()).put(content).flip();
    mover.meta.requireCurrent(session);
    mover.devices.write(piece.range(), written);
  }
}
