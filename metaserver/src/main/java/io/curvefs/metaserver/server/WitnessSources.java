package io.curvefs.metaserver.server;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.gc.BlockingProposer;
import io.curvefs.metaserver.history.BucketWitness;
import io.curvefs.metaserver.membership.ClusterMap;
import io.curvefs.metaserver.membership.HeartbeatSender;
import io.curvefs.objectstore.BucketOwnership;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.HistoryPosition;
import io.curvefs.proto.ReconfigureGroupReply;
import io.curvefs.proto.ReconfigureGroupRequest;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.slice.FormatVersion;
import java.io.IOException;
import java.util.concurrent.CompletableFuture;

/** Connects a {@link BucketWitness} to the buckets and to the leaders of the Raft groups. */
record WitnessSources(
    BucketClientCache buckets, HeartbeatSender heartbeats, ClusterMap map, LeaderClient leaders)
    implements BucketWitness.Sources {
  @Override
  public BucketOwnership bucket(FileSystem fileSystem) throws IOException {
    return buckets.ownership(fileSystem);
  }

  @Override
  public FileSystem latest(FileSystem fileSystem) throws IOException {
    BlockingProposer.await(leaders.scheduler(), RaftGroupId.COORDINATOR, heartbeats.refresh());
    return map.fileSystem(fileSystem.getId());
  }

  @Override
  public CompletableFuture<HistoryPosition> advance(HistoryPosition seen) {
    if (seen.getIndex() == 0 && map.formatVersion() <= FormatVersion.PREVIOUS) {
      return CompletableFuture.completedFuture(seen); // the leader may not know the request
    }
    return leaders
        .call(
            new RaftGroupId(seen.getGroup()),
            RpcMethod.RECONFIGURE_GROUP,
            ReconfigureGroupRequest.newBuilder().setGroup(seen.getGroup()).setSeen(seen).build(),
            ReconfigureGroupReply.class,
            Deadline.in(leaders.scheduler(), LeaderClient.ATTEMPT_TIMEOUT))
        .thenApply(ReconfigureGroupReply::getPosition);
  }
}
