package io.curvefs.metaserver.node;

import io.curvefs.id.ServerId;
import io.curvefs.metaserver.raft.RaftSettings;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.runtime.rpc.HostPort;
import java.nio.file.Path;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Pattern;

/**
 * The configuration of one metaserver.
 *
 * @param id this server's ID, which is permanent and unique in the cluster
 * @param listen the address for clients; Raft uses the next port
 * @param dataDirectory this server's exclusive data directory
 * @param peers the cluster's initial servers with their addresses, or only this server
 * @param join addresses of metaservers whose cluster a new server joins; empty for an initial
 *     server
 * @param zone the server's failure domain, or empty for none; a group's replicas are placed in
 *     different zones
 * @param dataGroups the number of data groups created when the cluster is formed, 1 to 1000
 * @param blockCacheBytes the cache size for rows, indexes and filters read from disk, shared by all
 *     groups
 * @param writeBufferBytes the buffer size for unflushed rows, shared by all groups
 * @param raft the Raft settings
 * @param access the authentication settings
 * @param periods the periods of the leases that this server grants
 */
public record MetaServerConfig(
    ServerId id,
    HostPort listen,
    Path dataDirectory,
    Map<ServerId, HostPort> peers,
    List<HostPort> join,
    String zone,
    int dataGroups,
    long blockCacheBytes,
    long writeBufferBytes,
    RaftSettings raft,
    ClusterKeyConfig access,
    LeasePeriods periods) {

  public static final int DATA_GROUPS_DEFAULT = 3;
  public static final long WRITE_BUFFER_BYTES_DEFAULT = 128L << 20;

  private static final long BLOCK_CACHE_BYTES_DEFAULT_MIN = 256L << 20;
  private static final int DATA_GROUPS_MAX = 1000;
  private static final Pattern ZONE = Pattern.compile("[A-Za-z0-9._:/-]{0,32}");
  private static final List<String> ANY_HOST = List.of("0.0.0.0", "::", "0:0:0:0:0:0:0:0");

  public MetaServerConfig {
    Map<ServerId, HostPort> sorted = new TreeMap<>(Comparator.comparingInt(ServerId::value));
    sorted.putAll(peers);
    peers = Collections.unmodifiableMap(sorted);
    join = List.copyOf(join);
    if (listen.port() == 0 || listen.port() == 65535) {
      throw new IllegalArgumentException(
          "--listen " + listen + ": this port and the next one are both used, so choose 1..65534");
    }
    HostPort own = peers.get(id);
    if (own == null) {
      throw new IllegalArgumentException("--peers must include this server: " + id + "=" + listen);
    }
    if (own.port() != listen.port()) {
      throw new IllegalArgumentException(
          "--peers says server " + id + " is at " + own + ", but --listen says " + listen);
    }
    if (!join.isEmpty()) {
      requireReachable(id, own, peers.size());
    }
    if (!ZONE.matcher(zone).matches()) {
      throw new IllegalArgumentException(
          "--zone must be at most 32 characters from a to z, digits and . _ : / - without"
              + " spaces, not '"
              + zone
              + "'");
    }
    if (dataGroups < 1 || dataGroups > DATA_GROUPS_MAX) {
      throw new IllegalArgumentException(
          "--groups must be 1 to " + DATA_GROUPS_MAX + ", not " + dataGroups);
    }
  }

  /** Returns the default size of the block cache, which takes memory only as it fills. */
  public static long defaultBlockCacheBytes(long usableMemoryBytes) {
    return Math.max(BLOCK_CACHE_BYTES_DEFAULT_MIN, usableMemoryBytes / 8);
  }

  private static void requireReachable(ServerId id, HostPort own, int peers) {
    if (peers > 1) {
      throw new IllegalArgumentException(
          "use --peers for the initial metaservers of a cluster, or --join for one that is"
              + " added later, not both");
    }
    if (ANY_HOST.contains(own.host())) {
      throw new IllegalArgumentException(
          ("--listen %s is not an address that other servers can connect to: add --peers"
                  + " %s=HOST:%s")
              .formatted(own, id, own.port()));
    }
  }

  /**
   * Parses {@code 1=host:port,2=host:port}.
   *
   * @throws IllegalArgumentException naming what is wrong
   */
  public static Map<ServerId, HostPort> parsePeers(String text) {
    Map<ServerId, HostPort> peers = new TreeMap<>((a, b) -> Integer.compare(a.value(), b.value()));
    for (String part : HostPort.splitList(text)) {
      int equals = part.indexOf('=');
      try {
        ServerId id = new ServerId(Integer.parseInt(part.substring(0, Math.max(0, equals)).trim()));
        if (peers.put(id, HostPort.parse(part.substring(equals + 1).trim())) != null) {
          throw new IllegalArgumentException("server " + id + " is listed twice");
        }
      } catch (IllegalArgumentException e) {
        throw new IllegalArgumentException(
            "--peers must be ID=HOST:PORT[,ID=HOST:PORT...], not '" + text + "'", e);
      }
    }
    return peers;
  }

  /** The address that a server's raft groups listen on. */
  public static HostPort raftAddress(HostPort server) {
    return new HostPort(server.host(), server.port() + 1);
  }
}
