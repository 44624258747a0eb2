package io.curvefs.client.meta.bulk;

import io.curvefs.client.meta.session.RoutingSource;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.Extent;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.InlineBacklog;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.slice.InlineBlocks;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Makes one Raft group upload the inline blocks that it has at the first call. Afterwards, every
 * extent that was read before that call is either in the bucket or no longer part of its file. If
 * the group is split, its successors finish the drain. Not thread-safe.
 */
public final class InlineBlockDrain {
  private static final int ROUND_MILLIS = 1000;
  private static final int STALLED_ROUNDS_MAX = 60;

  /** Sends a request to a group's leader and waits for the response. */
  @FunctionalInterface
  public interface GroupReader {
    ReadReply read(RaftGroupId group, ReadRequest.Builder request) throws ErrorCodeException;
  }

  /**
   * A group that has not finished.
   *
   * @param upTo the last log index to drain, which stays valid in the group's children; 0 until the
   *     first response
   */
  private record Part(RaftGroupId group, long upTo) {}

  private final RoutingSource routing;
  private final GroupReader reader;
  private final List<Long> inodes;
  private List<Part> unfinished;
  private long blocksLeft = Long.MAX_VALUE;
  private int stalledRounds;

  /** Prepares to drain the given inodes, or the whole file system if there are none. */
  public InlineBlockDrain(
      RoutingSource routing, GroupReader reader, RaftGroupId group, List<Long> inodes) {
    this.routing = routing;
    this.reader = reader;
    this.inodes = inodes;
    this.unfinished = List.of(new Part(group, 0));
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
   * Waits for up to a second per group, and returns whether the drain is complete.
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

  /** Returns the number of blocks left in all groups, and one of their problems. */
  private InlineBacklog send(int waitMillis) throws ErrorCodeException {
    InlineBacklog.Builder total = InlineBacklog.newBuilder();
    List<Part> left = new ArrayList<>();
    Deque<Part> unasked = new ArrayDeque<>(unfinished);
    while (!unasked.isEmpty()) {
      Part part = unasked.remove();
      try {
        InlineBacklog backlog = send(part, waitMillis);
        if (backlog.getBlocks() > 0) {
          left.add(new Part(part.group, backlog.getUpTo()));
          total.setBlocks(total.getBlocks() + backlog.getBlocks());
          total.setProblem(
              total.getProblem().isEmpty() ? backlog.getProblem() : total.getProblem());
        }
      } catch (ErrorCodeException e) {
        routing
            .successorsAfter(e, part.group)
            .forEach(group -> unasked.add(new Part(group, part.upTo)));
      }
    }
    unfinished = left;
    return total.build();
  }

  private InlineBacklog send(Part part, int waitMillis) throws ErrorCodeException {
    ReadRequest.Builder request = ReadRequest.newBuilder();
    request
        .getDrainInlineBlocksBuilder()
        .addAllInodes(inodes)
        .setUpTo(part.upTo)
        .setWaitMillis(waitMillis);
    return reader.read(part.group, request).getInlineBacklog();
  }
}
