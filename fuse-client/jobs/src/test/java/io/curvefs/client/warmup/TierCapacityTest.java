package io.curvefs.client.warmup;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.HeldSpace;
import io.curvefs.cache.PersistentCacheTier;
import io.curvefs.cache.TierSpace;
import java.util.List;
import org.junit.jupiter.api.Test;

class TierCapacityTest {
  @Test
  void a_refusal_names_the_disk_that_limits_the_cache_even_if_it_is_full() {
    for (long spare : new long[] {0, 500}) {
      TierSpace disk = new TierSpace(spare, 0, 0, List.of(new TierSpace.ShortDisk("/ssd", spare)));
      TierCapacity capacity =
          new TierCapacity(PersistentCacheTier.DISK, TierSpace.NONE.plus(disk), 100, 0)
              .without(new HeldSpace(0, 0));

      assertThat(capacity.rejectionMessage(new WarmupSpaceEstimate(1 << 20, 1)))
          .contains("/ssd has " + spare + " B of free space", "smaller cache_free")
          .doesNotContain("cache_size");
    }
  }
}
