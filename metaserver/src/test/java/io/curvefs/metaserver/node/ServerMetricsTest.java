package io.curvefs.metaserver.node;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.raft.RaftSettings;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Preallocate;
import io.curvefs.proto.ReconfigureGroupRequest;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.time.Scheduler;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ServerMetricsTest {
  @Test
  void renamed_operations_keep_their_released_labels(@TempDir Path directory) {
    ServerId id = new ServerId(1);
    HostPort address = new HostPort("127.0.0.1", 6700);
    MetaServerConfig config =
        new MetaServerConfig(
            id,
            address,
            directory,
            Map.of(id, address),
            List.of(),
            "",
            1,
            8 << 20,
            8 << 20,
            RaftSettings.DEFAULT,
            ClusterKeyConfig.OPEN,
            LeasePeriods.DEFAULT);
    try (ServerMetrics metrics =
        new ServerMetrics(new SimpleMeterRegistry(), config, Scheduler.SYSTEM)) {
      metrics.recordRequest(
          RpcMethod.MUTATE,
          MutateRequest.newBuilder().setPreallocate(Preallocate.getDefaultInstance()).build(),
          1);
      metrics.recordRequest(
          RpcMethod.RECONFIGURE_GROUP, ReconfigureGroupRequest.getDefaultInstance(), 1);
      metrics.group(new RaftGroupId(1)).applied(LogEntry.BodyCase.FREE_TRUNCATED_CHUNKS);

      assertThat(metrics.values())
          .containsEntry("curvefs.server.requests{operation=PROMISE}", 1.0)
          .containsEntry("curvefs.server.requests{operation=STEER}", 1.0)
          .containsEntry("curvefs.raft.entries{group=1,kind=FREE_CUT}", 1.0);
    }
  }
}
