package io.curvefs.client.warmup;

import io.curvefs.cache.CacheTier;
import java.util.List;

/** The cache tiers that a warmup job fills, checks or evicts from. */
public enum WarmupTarget {
  DISK,
  MEMCACHED,
  /** Disk first: memcached is then filled from there. */
  BOTH;

  public List<CacheTier> tiers() {
    return switch (this) {
      case DISK -> List.of(CacheTier.DISK);
      case MEMCACHED -> List.of(CacheTier.MEMCACHED);
      case BOTH -> List.of(CacheTier.DISK, CacheTier.MEMCACHED);
    };
  }
}
