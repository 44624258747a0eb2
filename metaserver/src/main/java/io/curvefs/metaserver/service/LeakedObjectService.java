package io.curvefs.metaserver.service;

import io.curvefs.error.ErrorCode;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.proto.FenceSlices;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.QueueLeakedObjects;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Slice;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.LeakedObjects;
import java.util.concurrent.CompletableFuture;

/**
 * Takes the objects that {@code curvefs gc} gives up. Both requests can be repeated at any time, so
 * they need no session. Never blocks. Thread-safe.
 */
final class LeakedObjectService {
  private LeakedObjectService() {}

  static CompletableFuture<ReadReply> handle(
      MetadataRaftGroup group, LeaderState leadership, ReadRequest request) {
    if (!LeakedObjects.canBeGivenUp(group.formatVersion())) {
      return RpcErrors.failedWith(ErrorCode.WRONG_STATE, LeakedObjects.NEEDS_FORMAT);
    }
    FenceSlices fence = request.getFenceSlices();
    QueueLeakedObjects leaked = request.getQueueLeakedObjects();
    if (fence.getSlicesCount() > LeakedObjects.FENCED_SLICES_MAX
        || fence.getSlicesList().contains(0L)
        || leaked.getSlicesCount() > LeakedObjects.QUEUED_SLICES_MAX
        || !leaked.getSlicesList().stream().allMatch(LeakedObjectService::isValid)) {
      return RpcErrors.failedWith(ErrorCode.BAD_REQUEST, "too many slices, or an invalid one");
    }
    int fileSystem = request.getTarget().getFileSystem();
    LogEntry.Builder entry =
        request.hasFenceSlices()
            ? LogEntry.newBuilder().setFenceSlices(fence.toBuilder().setFileSystem(fileSystem))
            : LogEntry.newBuilder()
                .setQueueLeakedObjects(leaked.toBuilder().setFileSystem(fileSystem));
    return group.proposeNow(leadership, entry).thenCompose(LeakedObjectService::reply);
  }

  private static boolean isValid(Slice slice) {
    int lastBlock = Integer.SIZE - 1 - Integer.numberOfLeadingZeros(slice.getBlocks());
    return slice.getId() != 0
        && lastBlock >= 0
        && slice.getLength() > (long) lastBlock * ChunkLayout.BLOCK_BYTES
        && slice.getLength() <= ChunkLayout.CHUNK_BYTES;
  }

  private static CompletableFuture<ReadReply> reply(Outcome outcome) {
    return outcome.getKind() == Outcome.Kind.APPLIED
        ? CompletableFuture.completedFuture(ReadReply.getDefaultInstance())
        : RpcErrors.failedWith(
            ErrorCode.WRONG_STATE,
            "the file system was restored or deleted while gc ran: run it again");
  }
}
