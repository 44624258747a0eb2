package io.curvefs.e2e.consistency;

import io.curvefs.localcluster.LocalClusterArguments;
import io.curvefs.runtime.rpc.testing.FreePorts;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/** All hosts share the loopback address, so there are no partitions. */
final class LoopbackNetwork implements Network {
  private final Map<String, Integer> ports = new ConcurrentHashMap<>();

  @Override
  public String address(String host) {
    return LocalClusterArguments.address(ports.computeIfAbsent(host, unused -> FreePorts.pair()));
  }

  @Override
  public List<String> launcher(String host) {
    return List.of();
  }

  @Override
  public void partition(List<String> side, List<String> otherSide) {
    throw new UnsupportedOperationException("partitions need a NamespaceNetwork");
  }

  @Override
  public void heal() {}

  @Override
  public void close() {}
}
