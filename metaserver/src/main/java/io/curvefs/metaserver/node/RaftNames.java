package io.curvefs.metaserver.node;

import io.curvefs.id.ServerId;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.rpc.HostPort;

/**
 * A server's permanent name in Raft groups, as stored in the configurations in their logs. For a
 * cluster's initial servers, it is their original Raft address.
 */
public final class RaftNames {
  private RaftNames() {}

  public static HostPort of(ServerInfo server) {
    return server.getRaftName().isEmpty()
        ? ofInitialServer(new HostPort(server.getHost(), server.getPort()))
        : HostPort.parse(server.getRaftName());
  }

  /** Returns the name of an initial server that had this address when the cluster was formed. */
  public static HostPort ofInitialServer(HostPort server) {
    return MetaServerConfig.raftAddress(server);
  }

  /**
   * Returns the original client address of an initial server, for use when only its name is known.
   */
  public static HostPort initialAddress(HostPort name) {
    return new HostPort(name.host(), name.port() - 1);
  }

  /**
   * Returns the name of a server that joins later. It is not a real address; other servers resolve
   * it.
   */
  static HostPort ofJoinedServer(ServerId server) {
    return new HostPort("server-" + server, 1);
  }
}
