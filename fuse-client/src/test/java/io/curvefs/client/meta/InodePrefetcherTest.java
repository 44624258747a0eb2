package io.curvefs.client.meta;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.InodeId;
import org.junit.jupiter.api.Test;

class InodePrefetcherTest {
  private boolean isOfUse;
  private int batches;
  private final InodePrefetcher neighbours =
      new InodePrefetcher(
          inodes -> {
            batches++;
            return isOfUse;
          });

  private int batchesFor(int opens) {
    int before = batches;
    for (int i = 0; i < opens; i++) {
      if (!neighbours.prefetchOnMiss(new InodeId(1000))) {
        neighbours.countOpen();
      }
    }
    return batches - before;
  }

  @Test
  void what_brings_nothing_is_asked_for_ever_more_seldom() {
    int opens = 100 * (InodePrefetcher.BATCH_COST + 1); // the last one is answered by a batch
    assertThat(batchesFor(opens)).isBetween(5, 8);
    isOfUse = true;
    batchesFor(opens);
    assertThat(batchesFor(opens)).isEqualTo(100);
  }
}
