package io.curvefs.cache.memcached;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.memcached.MemcachedAdmission.Block;
import io.curvefs.cache.memcached.MemcachedAdmission.Source;
import java.io.IOException;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.UUID;

/**
 * One host's use of simulated servers, with the real {@link MemcachedAdmission}. Hosts never miss a
 * block at the same moment, so none waits for a download lease.
 */
public final class SimulatedMemcachedTier {
  private static final UUID NAMESPACE = new UUID(1, 2);

  private record Node(SimulatedMemcachedServer server, MemcachedAdmission admission) {}

  private final List<Node> nodes = new ArrayList<>();

  public SimulatedMemcachedTier(
      List<SimulatedMemcachedServer> servers, InstantSource clock, Set<Long> removedInodes) {
    for (SimulatedMemcachedServer server : servers) {
      nodes.add(
          new Node(
              server,
              new MemcachedAdmission(server, NAMESPACE, removedInodes::contains, clock::millis)));
    }
  }

  /** Returns the bytes that were transferred; 0 on a miss. */
  public int read(SliceBlockId id, int offset, int length) throws IOException {
    Block block = blockOf(id);
    Node node = nodeOf(block);
    if (!node.server.read(block.hash())) {
      return 0;
    }
    int first = MemcachedPartLayout.partAt(offset);
    int last = MemcachedPartLayout.partAt(offset + length - 1);
    if (first == 0) {
      node.admission.recordUse(block);
    }
    return (last - first) * MemcachedPartLayout.BYTES + MemcachedPartLayout.length(id, last);
  }

  public static int partStart(int offset) {
    return MemcachedPartLayout.partAt(offset) * MemcachedPartLayout.BYTES;
  }

  /** Records a miss, and returns whether the block would be stored. */
  public boolean wouldStore(SliceBlockId id) throws IOException {
    Block block = blockOf(id);
    return nodeOf(block).admission.admits(block, Source.STORE, () -> false);
  }

  public void offer(SliceBlockId id) throws IOException {
    if (wouldStore(id)) {
      Block block = blockOf(id);
      nodeOf(block).server.store(block.hash(), block.bytes());
    }
  }

  private static Block blockOf(SliceBlockId id) {
    return new Block(MemcachedPartLayout.hash(NAMESPACE, id), id.length(), id.inode());
  }

  private Node nodeOf(Block block) {
    return nodes.get(Math.floorMod(block.hash() >> 48, nodes.size()));
  }
}
