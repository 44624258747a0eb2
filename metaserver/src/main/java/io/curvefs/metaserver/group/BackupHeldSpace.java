package io.curvefs.metaserver.group;

import io.curvefs.metaserver.space.VolumePool;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Counts the quarantined blocks that stay only because a backup needs them, and collects the
 * requests to give them up. Such blocks are reported as free. Lasts one term. Thread-safe.
 */
public final class BackupHeldSpace {
  /** Keyed by unrestricted pools. */
  private final Map<VolumePool, Long> blocks = new ConcurrentHashMap<>();

  /** The part of {@link #blocks} that has a write intent, and so cannot become free. */
  private final Map<VolumePool, Long> withIntent = new ConcurrentHashMap<>();

  private final Set<VolumePool> wanted = ConcurrentHashMap.newKeySet();

  public void add(VolumePool pool, long more, long moreWithIntent) {
    withIntent.merge(pool, moreWithIntent, Long::sum);
    blocks.merge(pool, more, Long::sum);
  }

  /** Starts a new count. */
  public void clear(int fileSystem) {
    withIntent.keySet().removeIf(pool -> pool.fileSystem() == fileSystem);
    blocks.keySet().removeIf(pool -> pool.fileSystem() == fileSystem);
  }

  public long blocks(VolumePool pool) {
    return blocks.getOrDefault(pool.unrestricted(), 0L);
  }

  /** Returns the blocks that a writer could get. */
  public long available(VolumePool pool) {
    return Math.max(0, blocks(pool) - withIntent.getOrDefault(pool.unrestricted(), 0L));
  }

  public long blocks(int fileSystem) {
    return blocks.entrySet().stream()
        .filter(pool -> pool.getKey().fileSystem() == fileSystem)
        .mapToLong(Map.Entry::getValue)
        .sum();
  }

  /** Requests the release of a pool's held blocks, because no Raft group has free ones. */
  public void requestRelease(VolumePool pool) {
    if (blocks(pool) > 0) {
      wanted.add(pool.unrestricted());
    }
  }

  /** Returns and clears the requests of a file system. */
  public List<VolumePool> drainRequests(int fileSystem) {
    List<VolumePool> pools =
        wanted.stream().filter(pool -> pool.fileSystem() == fileSystem).toList();
    pools.forEach(wanted::remove);
    return pools;
  }
}
