package io.curvefs.client.meta.session;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.curvefs.proto.CacheCluster;
import io.curvefs.proto.CacheServer;
import io.curvefs.proto.Routing;
import io.curvefs.runtime.rpc.HostPort;
import java.util.List;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Holds the latest known list of memcached servers shared by the file system's mounts and the key
 * for encrypting cached values, and notifies listeners of changes. Thread-safe.
 */
final class MemcachedMembership {
  private static final Logger log = LoggerFactory.getLogger(MemcachedMembership.class);

  @GuardedBy("this")
  private List<CacheServer> latest = List.of();

  @GuardedBy("this")
  private Consumer<List<CacheServer>> listener = servers -> {};

  /** Empty until a routing has had a usable key. */
  @GuardedBy("this")
  private ByteString key = ByteString.EMPTY;

  @GuardedBy("this")
  private Consumer<byte[]> keyListener = none -> {};

  /**
   * Sets the listener for the key. It is called as soon as a key is known, and before the servers
   * from the same update are reported.
   */
  synchronized void listenForKey(Consumer<byte[]> newListener) {
    keyListener = newListener;
    if (!key.isEmpty()) {
      newListener.accept(key.toByteArray());
    }
  }

  /**
   * Applies a routing update. An update without a usable key keeps the current key, so a mount that
   * encrypts continues to encrypt. Only a cluster without authentication gets servers without a
   * key.
   */
  synchronized void update(Routing routing) {
    if (routing.hasCacheKeyGrant() && !routing.getCacheKey().equals(key)) {
      key = routing.getCacheKey();
      keyListener.accept(key.toByteArray());
    }
    // A key without a grant is one that read-only tokens know too.
    if (key.isEmpty() && !routing.getCacheKey().isEmpty()) {
      if (routing.hasCacheCluster()) {
        log.info("not using memcached until the metaservers have been upgraded");
      }
      use(CacheCluster.getDefaultInstance());
    } else {
      use(routing.getCacheCluster());
    }
  }

  /** Sets the listener. It is called with the current servers, then with each change, in order. */
  synchronized void listen(Consumer<List<CacheServer>> newListener) {
    listener = newListener;
    newListener.accept(latest);
  }

  /**
   * Switches to a memcached cluster.
   *
   * @param cluster has no servers if the file system does not use memcached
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
          servers.stream().map(MemcachedMembership::describe).toList());
    }
    latest = servers;
    listener.accept(servers);
  }

  private static String describe(CacheServer server) {
    HostPort address = new HostPort(server.getHost(), server.getPort());
    return server.getWeight() == 0 ? address.toString() : address + "=" + server.getWeight();
  }
}
