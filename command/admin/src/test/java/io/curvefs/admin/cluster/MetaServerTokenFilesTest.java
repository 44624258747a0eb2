package io.curvefs.admin.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.ServerId;
import io.curvefs.metaserver.auth.ClusterKeyStore;
import io.curvefs.metaserver.node.ClusterKeyConfig;
import io.curvefs.metaserver.node.DataDirectory;
import io.curvefs.metaserver.node.MetaServerConfig;
import io.curvefs.metaserver.raft.RaftSettings;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.runtime.auth.ClusterKey;
import io.curvefs.runtime.auth.TokenSource.Keyring;
import io.curvefs.runtime.rpc.HostPort;
import java.io.IOException;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class MetaServerTokenFilesTest {
  private static final ServerId SERVER = new ServerId(1);

  @TempDir Path directory;

  @Test
  void a_server_without_a_key_has_no_token_file() throws IOException {
    assertThat(MetaServerTokenFiles.of(SERVER, directory)).isEmpty();
    assertThat(MetaServerTokenFiles.of(SERVER, directory.resolve("absent"))).isEmpty();
  }

  @Test
  void a_server_has_one_token_file_for_each_key_that_its_cluster_has_had() throws IOException {
    SecureRandom random = new SecureRandom();
    ClusterKey first = ClusterKey.generate(random);
    ClusterKey second = first.successor(random);
    HostPort address = new HostPort("127.0.0.1", 6700);
    MetaServerConfig config =
        new MetaServerConfig(
            SERVER,
            address,
            directory,
            Map.of(SERVER, address),
            List.of(),
            "",
            1,
            8 << 20,
            8 << 20,
            RaftSettings.DEFAULT,
            ClusterKeyConfig.OPEN,
            LeasePeriods.DEFAULT);
    try (DataDirectory data = DataDirectory.open(config, random)) {
      data.saveKey(ClusterKeyStore.enforcedKey(second.material()));
    }

    assertThat(MetaServerTokenFiles.of(SERVER, directory))
        .containsExactly(
            Keyring.ofThisUser().fileFor("cluster-" + first + "-metaserver-1"),
            Keyring.ofThisUser().fileFor("cluster-" + second + "-metaserver-1"));
  }
}
