package io.curvefs.metaserver.server;

import io.curvefs.metaserver.supply.BlockGroupSource;
import io.curvefs.proto.AssignBlockGroups;
import io.curvefs.proto.BlockGroup;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.ListBlockGroupsRequest;
import io.curvefs.proto.ReleaseBlockGroups;
import io.curvefs.runtime.rpc.LeaderClient;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/** Requests block groups from the coordinator. Thread-safe. */
record CoordinatorBlockGroupClient(LeaderClient leaders) implements BlockGroupSource {
  private static final Duration RESPONSE_TIMEOUT = Duration.ofSeconds(5);

  @Override
  public CompletableFuture<List<BlockGroup>> assign(AssignBlockGroups assign) {
    return leaders
        .coordinate(CoordinateRequest.newBuilder().setAssignBlockGroups(assign), RESPONSE_TIMEOUT)
        .thenApply(reply -> of(assign.getGroup(), reply));
  }

  @Override
  public CompletableFuture<@Nullable Void> release(ReleaseBlockGroups release) {
    return leaders
        .coordinate(CoordinateRequest.newBuilder().setReleaseBlockGroups(release), RESPONSE_TIMEOUT)
        .thenApply(reply -> null);
  }

  @Override
  public CompletableFuture<List<BlockGroup>> list(ListBlockGroupsRequest list) {
    return list(list, new ArrayList<>());
  }

  /** Fetches all pages, each starting where the previous one ended. */
  private CompletableFuture<List<BlockGroup>> list(
      ListBlockGroupsRequest list, List<BlockGroup> found) {
    return leaders
        .coordinate(CoordinateRequest.newBuilder().setListBlockGroups(list), RESPONSE_TIMEOUT)
        .thenCompose(
            reply -> {
              found.addAll(of(list.getGroup(), reply));
              long after = reply.getBlockGroupsAfter();
              return after == 0
                  ? CompletableFuture.completedFuture(found)
                  : list(list.toBuilder().setAfter(after).build(), found);
            });
  }

  private static List<BlockGroup> of(int group, CoordinateReply reply) {
    return reply.getBlockGroupsList().stream()
        .filter(assigned -> assigned.getGroup() == group)
        .flatMap(assigned -> assigned.getBlockGroupsList().stream())
        .toList();
  }
}
