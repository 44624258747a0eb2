package io.curvefs.metaserver.membership;

import static org.assertj.core.api.Assertions.assertThat;

import com.alipay.sofa.jraft.util.Endpoint;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.node.ClusterKeyConfig;
import io.curvefs.metaserver.node.DataDirectory;
import io.curvefs.metaserver.node.MetaServerConfig;
import io.curvefs.metaserver.raft.RaftAddresses;
import io.curvefs.metaserver.raft.RaftSettings;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.proto.Routing;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.io.LocalFiles;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.ProtocolVersion;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class KnownServersTest {
  private static final HostPort OLD = new HostPort("old", 6700);
  private static final HostPort NEW = new HostPort("new", 6700);
  private static final HostPort NEWEST = new HostPort("newest", 6700);

  @TempDir Path directory;

  /** The first of two servers, told by {@code --peers} that the second is there. */
  private DataDirectory open(HostPort second) throws IOException {
    HostPort first = new HostPort("first", 6700);
    DataDirectory opened =
        DataDirectory.open(
            new MetaServerConfig(
                new ServerId(1),
                first,
                directory,
                Map.of(new ServerId(1), first, new ServerId(2), second),
                List.of(),
                "",
                1,
                8 << 20,
                8 << 20,
                RaftSettings.DEFAULT,
                ClusterKeyConfig.OPEN,
                LeasePeriods.DEFAULT),
            Scheduler.SYSTEM.random());
    opened.joined("cluster");
    opened.markUsed();
    return opened;
  }

  private static KnownServers servers(DataDirectory data) {
    return new KnownServers(data, new RaftAddresses(), List.of());
  }

  private static ServerInfo second(HostPort address) {
    return ServerInfo.newBuilder()
        .setId(2)
        .setHost(address.host())
        .setPort(address.port())
        .setRaftName("old:6701")
        .setProtocol(ProtocolVersion.CURRENT)
        .build();
  }

  private static HostPort whereSecondIs(KnownServers servers) {
    return LeaderClient.address(servers.byRaftName(new HostPort("old", 6701)).orElseThrow());
  }

  private static void tell(KnownServers servers, HostPort second) {
    servers.update(
        Routing.newBuilder()
            .addServers(ServerInfo.newBuilder().setId(1).setHost("first").setPort(6700))
            .addServers(second(second))
            .build());
  }

  @Test
  void a_server_of_an_unsupported_release_gets_no_raft_request_until_it_is_upgraded()
      throws IOException {
    try (DataDirectory data = open(OLD)) {
      RaftAddresses raft = new RaftAddresses();
      KnownServers servers = new KnownServers(data, raft, List.of());
      Endpoint name = new Endpoint("old", 6701);
      ServerInfo tooOld = second(NEW).toBuilder().setProtocol(ProtocolVersion.PREVIOUS - 1).build();
      tell(servers, OLD);

      servers.recordSelfReport(tooOld);
      tell(servers, OLD);
      servers.recheck(tooOld);
      assertThat(raft.isRefused(name)).isTrue();
      assertThat(whereSecondIs(servers)).isEqualTo(OLD);

      servers.recordSelfReport(tooOld.toBuilder().setProtocol(ProtocolVersion.PREVIOUS).build());
      assertThat(raft.isRefused(name)).isFalse();
    }
  }

  @Test
  void a_server_that_has_moved_is_known_before_the_coordinator_has_heard_of_it()
      throws IOException {
    try (DataDirectory data = open(OLD)) {
      KnownServers servers = servers(data);
      servers.recordSelfReport(second(NEW));
      tell(servers, OLD);
      assertThat(whereSecondIs(servers)).isEqualTo(NEW);
      tell(servers, NEW);
      tell(servers, OLD); // and back
      assertThat(whereSecondIs(servers)).isEqualTo(OLD);
    }
  }

  @Test
  void only_what_is_new_in_the_configuration_is_newer_than_what_the_cluster_has_told()
      throws IOException {
    try (DataDirectory data = open(OLD)) {
      tell(servers(data), NEW);
    }
    try (DataDirectory data = open(OLD)) {
      assertThat(whereSecondIs(servers(data))).isEqualTo(NEW);
    }
    try (DataDirectory data = open(NEWEST)) {
      assertThat(whereSecondIs(servers(data))).isEqualTo(NEWEST);
    }
  }

  @Test
  void every_start_closes_the_servers_entries_to_other_users() throws IOException {
    for (String name : List.of("groups", "unused-groups-1", "restored", "unrelated")) {
      Files.setPosixFilePermissions(
          Files.createDirectory(directory.resolve(name)),
          PosixFilePermissions.fromString("rwxr-xr-x"));
    }
    open(NEW).close();
    List<Path> accessible = new ArrayList<>();
    for (Path entry : LocalFiles.list(directory)) {
      if (!PosixFilePermissions.toString(Files.getPosixFilePermissions(entry)).endsWith("------")) {
        accessible.add(entry);
      }
    }
    assertThat(accessible).containsExactly(directory.resolve("unrelated"));
  }
}
