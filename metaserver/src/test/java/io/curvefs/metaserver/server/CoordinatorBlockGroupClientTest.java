package io.curvefs.metaserver.server;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.proto.AssignedBlockGroups;
import io.curvefs.proto.BlockGroup;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.ListBlockGroupsRequest;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.ConnectionAcceptor;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.RpcClient;
import io.curvefs.runtime.rpc.RpcServer;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
class CoordinatorBlockGroupClientTest {
  private static final int GROUP = 3;
  private static final int OTHER_GROUP = 4;

  /** A coordinator that lists one block group in each answer, the last one at address 4. */
  private static CoordinateReply answer(CoordinateRequest request) {
    long address = request.getListBlockGroups().getAfter() + 1;
    return CoordinateReply.newBuilder()
        .addBlockGroups(
            AssignedBlockGroups.newBuilder()
                .setGroup(address == 2 ? OTHER_GROUP : GROUP)
                .addBlockGroups(BlockGroup.newBuilder().setAddress(address)))
        .setBlockGroupsAfter(address == 4 ? 0 : address)
        .build();
  }

  @Test
  void a_list_goes_on_until_the_last_answer() throws Exception {
    ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor();
    try (RpcServer server =
            RpcServer.start(
                new HostPort("127.0.0.1", 0),
                1,
                ConnectionAcceptor.unauthenticated(
                    (method, request, deadline) ->
                        CompletableFuture.completedFuture(answer((CoordinateRequest) request))));
        RpcClient rpc = new RpcClient(1, ClientCredentials.none())) {
      List<HostPort> coordinator = List.of(new HostPort("127.0.0.1", server.port()));
      CoordinatorBlockGroupClient space =
          new CoordinatorBlockGroupClient(new LeaderClient(rpc, group -> coordinator, timer));

      assertThat(
              space
                  .list(ListBlockGroupsRequest.newBuilder().setGroup(GROUP).build())
                  .get(60, TimeUnit.SECONDS))
          .extracting(BlockGroup::getAddress)
          .containsExactly(1L, 3L, 4L);
    } finally {
      timer.shutdownNow();
    }
  }
}
