package io.curvefs.client.meta.session;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Routing;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.rpc.HostPort;
import java.util.List;
import org.junit.jupiter.api.Test;

class MountRoutingTableTest {
  @Test
  void the_tokens_of_earlier_routings_are_remembered() {
    MountRoutingTable table = new MountRoutingTable(List.of());
    for (long token : new long[] {0, 5, 5, 6, 7}) {
      FileSystem.Builder fetched = FileSystem.newBuilder().setCallerToken(token);
      table.update(table.withFormerTokens(Routing.newBuilder().setFileSystem(fetched).build()));
    }
    assertThat(table.fileSystem().getFormerCallerTokensList()).containsExactly(5L, 6L);
  }

  @Test
  void the_coordinator_is_looked_for_on_all_servers_that_there_are_now() {
    HostPort first = new HostPort("first", 6700);
    MountRoutingTable routes = new MountRoutingTable(List.of(first));
    assertThat(routes.members(MountRoutingTable.COORDINATOR)).containsExactly(first);

    routes.update(
        Routing.newBuilder()
            .addServers(ServerInfo.newBuilder().setId(4).setHost("fourth").setPort(6700))
            .build());
    assertThat(routes.members(MountRoutingTable.COORDINATOR))
        .containsExactly(new HostPort("fourth", 6700), first);
  }
}
