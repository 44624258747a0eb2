package io.curvefs.client.meta;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.curvefs.proto.CacheCluster;
import io.curvefs.proto.CacheServer;
import io.curvefs.proto.Routing;
import io.curvefs.rpc.HostPort;
import java.util.List;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Which memcached servers the mounts of the file system share and the key with which they sign what
 * they put there, as last heard, and who is to be told of changes. Thread-safe.
 */
final class CacheServers {
  private static final Logger log = LoggerFactory.getLogger(CacheServers.class);

  @GuardedBy("this")
  private List<CacheServer> latest = List.of();

  @GuardedBy("this")
  private Consumer<List<CacheServer>> listener = servers -> {};

  /** Empty: the cluster is open. */
  @GuardedBy("this")
  private ByteString key = ByteString.EMPTY;

  @GuardedBy("this")
  private Consumer<byte[]> keyListener = none -> {};

  /**
   * The listener hears of the key if there is one, now or later; before servers that come with it.
   */
  synchronized void listenForKey(Consumer<byte[]> newListener) {
    keyListener = newListener;
    if (!key.isEmpty()) {
      newListener.accept(key.toByteArray());
    }
  }

  /** A routing without a key takes none away: who signs goes on with it. */
  synchronized void update(Routing routing) {
    if (!routing.getCacheKey().isEmpty() && !routing.getCacheKey().equals(key)) {
      key = routing.getCacheKey();
      keyListener.accept(key.toByteArray());
    }
    use(routing.getCacheCluster());
  }

  /** The listener hears of what is known now, then of each change, in order. */
  synchronized void listen(Consumer<List<CacheServer>> newListener) {
    listener = newListener;
    newListener.accept(latest);
  }

  /**
   * @param cluster without servers: the file system uses none
   */
  private synchronized void use(CacheCluster cluster) {
    List<CacheServer> servers = cluster.getServersList();
    if (servers.equals(latest)) {
      return;
    }
    if (servers.isEmpty()) {
      log.info("the file system no longer uses a memcached cluster");
    } else {
      log.info(
          "memcached cluster '{}', version {}: {}",
          cluster.getName(),
          cluster.getVersion(),
          servers.stream().map(CacheServers::describe).toList());
    }
    latest = servers;
    listener.accept(servers);
  }

  private static String describe(CacheServer server) {
    HostPort address = new HostPort(server.getHost(), server.getPort());
    return server.getWeight() == 0 ? address.toString() : address + "=" + server.getWeight();
  }
}
