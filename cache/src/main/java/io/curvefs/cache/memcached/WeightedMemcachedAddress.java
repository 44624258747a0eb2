package io.curvefs.cache.memcached;

import java.io.IOException;
import java.net.InetAddress;
import java.net.NetworkInterface;

/**
 * Where a memcached server listens.
 *
 * @param host name or address; every mount must write it alike, for it decides where blocks go
 * @param port 1 to 65535
 * @param weight its share of the blocks relative to the other servers, 1 to {@link #WEIGHT_MAX}
 */
public record WeightedMemcachedAddress(String host, int port, int weight) {
  /** The weight of every server for mounts that do not support weights. */
  public static final int WEIGHT_DEFAULT = 100;

  public static final int WEIGHT_MAX = 10_000;

  public WeightedMemcachedAddress {
    if (host.isBlank() || port < 1 || port > 65_535) {
      throw new IllegalArgumentException("not a memcached server: " + host + ":" + port);
    }
    if (weight < 1 || weight > WEIGHT_MAX) {
      throw new IllegalArgumentException("weight of a memcached server out of range: " + weight);
    }
  }

  public WeightedMemcachedAddress(String host, int port) {
    this(host, port, WEIGHT_DEFAULT);
  }

  /** The weight that a registered value stands for; 0 means that none was registered. */
  public static int weightOf(int registered) {
    return registered == 0 ? WEIGHT_DEFAULT : registered;
  }

  /** Whether its address belongs to this host. May wait for name resolution. */
  boolean isOnThisHost() {
    try {
      InetAddress address = InetAddress.getByName(host);
      return address.isLoopbackAddress() || NetworkInterface.getByInetAddress(address) != null;
    } catch (IOException e) {
      return false; // at worst, the disk cache keeps a second copy of its blocks
    }
  }

  /** {@code host:port}, an IPv6 address in brackets. */
  @Override
  public String toString() {
    return (host.indexOf(':') < 0 ? host : "[" + host + "]") + ":" + port;
  }
}
