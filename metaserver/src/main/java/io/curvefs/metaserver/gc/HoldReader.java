package io.curvefs.metaserver.gc;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.HoldsReply;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.RpcErrors;
import java.util.concurrent.CompletableFuture;

/** Reads the holds of a file system linearizably. Thread-safe. */
@FunctionalInterface
public interface HoldReader {
  /**
   * Returns the holds.
   *
   * @throws ErrorCodeException if they cannot be determined right now
   */
  HoldsReply read(FileSystem fileSystem) throws ErrorCodeException;

  /** Asks the coordinator. If its version does not know holds, none can have been placed. */
  static HoldReader of(LeaderClient leaders) {
    return fileSystem ->
        BlockingProposer.await(
            leaders.scheduler(),
            RaftGroupId.COORDINATOR,
            leaders
                .coordinate(
                    CoordinateRequest.newBuilder().setGetHolds(fileSystem.getId()),
                    BlockingProposer.REMOTE_TIMEOUT)
                .thenApply(CoordinateReply::getHolds)
                .exceptionallyCompose(
                    failure ->
                        RpcErrors.hasCode(RpcErrors.unwrap(failure), ErrorCode.BAD_REQUEST)
                            ? CompletableFuture.completedFuture(HoldsReply.getDefaultInstance())
                            : CompletableFuture.failedFuture(failure)));
  }
}
