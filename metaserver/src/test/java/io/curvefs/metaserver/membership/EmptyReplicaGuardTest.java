package io.curvefs.metaserver.membership;

import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.node.ClusterKeyConfig;
import io.curvefs.metaserver.node.DataDirectory;
import io.curvefs.metaserver.node.MetaServerConfig;
import io.curvefs.metaserver.raft.RaftSettings;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.RpcClient;
import io.curvefs.runtime.rpc.testing.FreePorts;
import io.curvefs.runtime.time.Scheduler;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.slf4j.LoggerFactory;

@Tag("extended")
class EmptyReplicaGuardTest {
  @Test
  void only_a_member_that_lost_its_data_is_told_how_to_recover(@TempDir Path root)
      throws Exception {
    HostPort own = new HostPort("127.0.0.1", FreePorts.pair());
    List<HostPort> stopped = List.of(new HostPort("127.0.0.1", FreePorts.pair()));
    ServerId id = new ServerId(1);
    MetaServerConfig config =
        new MetaServerConfig(
            id,
            own,
            root,
            Map.of(id, own),
            List.of(),
            "",
            1,
            8 << 20,
            8 << 20,
            RaftSettings.DEFAULT,
            ClusterKeyConfig.OPEN,
            LeasePeriods.DEFAULT);
    ListAppender<ILoggingEvent> lines = new ListAppender<>();
    lines.start();
    Logger log = (Logger) LoggerFactory.getLogger(EmptyReplicaGuard.class);
    Level level = log.getLevel();
    log.setLevel(Level.INFO);
    log.addAppender(lines);
    ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor();
    try (DataDirectory directory = DataDirectory.open(config, Scheduler.SYSTEM.random());
        RpcClient rpc = new RpcClient(1, ClientCredentials.none())) {
      directory.markHostedUpTo(1);
      EmptyReplicaGuard rejoining =
          new EmptyReplicaGuard(
              ServerInfo::getDefaultInstance,
              directory,
              rpc,
              new LeaderClient(rpc, group -> stopped, timer));

      assertThat(rejoining.mayJoin(new RaftGroupId(1))).isFalse();
      assertThat(lines.list)
          .singleElement()
          .satisfies(
              line -> {
                assertThat(line.getLevel()).isEqualTo(Level.INFO);
                assertThat(line.getFormattedMessage()).doesNotContain("cluster rebuild");
              });

      assertThat(rejoining.mayStart(new RaftGroupId(1), stopped)).isFalse();
      assertThat(lines.list).hasSize(2);
      assertThat(lines.list.get(1).getFormattedMessage()).contains("curvefs cluster rebuild");
    } finally {
      timer.shutdownNow();
      log.detachAppender(lines);
      log.setLevel(level);
    }
  }
}
