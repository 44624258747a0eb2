package io.curvefs.metaserver.testing;

import io.curvefs.metaserver.raft.JRaftHost;
import io.curvefs.metaserver.raft.RaftAddresses;
import io.curvefs.metaserver.raft.RaftHost;
import io.curvefs.metaserver.raft.RaftSettings;
import io.curvefs.metaserver.store.SharedRocksDbMemory;
import io.curvefs.proto.AuthStage;
import io.curvefs.runtime.auth.TlsContext;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.RaftPeerAuthenticator;
import java.io.IOException;
import java.nio.file.Path;
import java.util.function.Consumer;

/** Hosts of raft groups that listen where their names say, as all others do. */
public final class RaftHosts {
  /** For a cluster that never enables authentication. */
  public static final RaftPeerAuthenticator NO_AUTH =
      new RaftPeerAuthenticator(
          () -> AuthStage.AUTH_STAGE_DISABLED, TlsContext::withoutKey, TlsContext::withoutKey);

  private RaftHosts() {}

  public static RaftHost start(
      HostPort address,
      String cluster,
      Path logs,
      SharedRocksDbMemory resources,
      RaftSettings settings,
      Consumer<String> fatal)
      throws IOException {
    return new JRaftHost(
        address, address, new RaftAddresses(), NO_AUTH, cluster, logs, resources, settings, fatal);
  }
}
