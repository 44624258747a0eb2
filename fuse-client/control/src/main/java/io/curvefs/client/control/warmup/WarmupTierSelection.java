package io.curvefs.client.control.warmup;

import io.curvefs.cache.PersistentCacheTier;
import java.util.List;

/** The cache tiers that a warmup job fills, checks or evicts from. */
public enum WarmupTierSelection {
  DISK,
  MEMCACHED,
  BOTH;

  public List<PersistentCacheTier> tiers() {
    return switch (this) {
      case DISK -> List.of(PersistentCacheTier.DISK);
      case MEMCACHED -> List.of(PersistentCacheTier.MEMCACHED);
      case BOTH -> List.of(PersistentCacheTier.DISK, PersistentCacheTier.MEMCACHED);
    };
  }
}
