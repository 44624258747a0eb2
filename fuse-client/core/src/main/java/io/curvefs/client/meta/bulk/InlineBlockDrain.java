package io.curvefs.client.meta.bulk;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.DrainInlineBlocks;
import io.curvefs.proto.Extent;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.InlineBacklog;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.slice.InlineBlocks;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Makes one Raft group upload the inline blocks that it has at the first call. Afterwards, every
 * extent that was read before that call is either in the bucket or no longer part of its file. Not
 * thread-safe.
 */
public final class InlineBlockDrain {
  private static final int ROUND_MILLIS = 1000;
  private static final int STALLED_ROUNDS_MAX = 60;

  /** Sends a request to the group's leader and waits for the response. */
  @FunctionalInterface
  public interface GroupReader {
    ReadReply read(ReadRequest.Builder request) throws ErrorCodeException;
  }

  private final GroupReader group;
  private final DrainInlineBlocks.Builder request;
  private long blocksLeft = Long.MAX_VALUE;
  private int stalledRounds;

  /** Prepares to drain the given inodes, or the whole file system if there are none. */
  public InlineBlockDrain(GroupReader group, List<Long> inodes) {
    this.group = group;
    this.request = DrainInlineBlocks.newBuilder().addAllInodes(inodes);
  }

  /** Returns whether an extent's slice is small enough to be an inline block. */
  public static boolean mayBeInline(Extent extent) {
    return extent.getSlice() != 0
        && !extent.hasImported()
        && extent.getSliceLength() <= InlineBlocks.COMMIT_BYTES_MAX;
  }

  /** Returns the slices of some chunks that may be inline blocks. */
  public static Set<Long> candidates(List<IndexedChunk> chunks) {
    return chunks.stream()
        .flatMap(chunk -> chunk.getChunk().getExtentsList().stream())
        .filter(InlineBlockDrain::mayBeInline)
        .map(Extent::getSlice)
        .collect(Collectors.toSet());
  }

  /** Returns whether the drain is complete, without waiting for uploads. */
  public boolean isComplete() throws ErrorCodeException {
    return send(0).getBlocks() == 0;
  }

  /**
   * Waits for up to a second, and returns whether the drain is complete.
   *
   * @throws ErrorCodeException EIO after a minute without progress
   */
  public boolean awaitRound() throws ErrorCodeException {
    InlineBacklog backlog = send(ROUND_MILLIS);
    stalledRounds = backlog.getBlocks() < blocksLeft ? 0 : stalledRounds + 1;
    blocksLeft = backlog.getBlocks();
    if (stalledRounds >= STALLED_ROUNDS_MAX) {
      throw new ErrorCodeException(
          ErrorCode.EIO,
          "the metaservers cannot upload %d small blocks (%s): try again when they can write to the bucket"
              .formatted(
                  blocksLeft,
                  backlog.getProblem().isEmpty() ? "no response" : backlog.getProblem()));
    }
    return blocksLeft == 0;
  }

  /** Repeats {@link #awaitRound} until the drain is complete. */
  public void await() throws ErrorCodeException {
    while (!awaitRound()) {
      // the leader has waited
    }
  }

  private InlineBacklog send(int waitMillis) throws ErrorCodeException {
    try {
      InlineBacklog backlog =
          group
              .read(
                  ReadRequest.newBuilder().setDrainInlineBlocks(request.setWaitMillis(waitMillis)))
              .getInlineBacklog();
      request.setUpTo(backlog.getUpTo());
      return backlog;
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.BAD_REQUEST) {
        throw e;
      }
      return InlineBacklog.getDefaultInstance(); // an older metaserver has no inline blocks
    }
  }
}
