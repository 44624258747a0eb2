package io.curvefs.client.meta.namespace;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.time.Scheduler;
import java.util.List;
import org.junit.jupiter.api.Test;

class InodePrefetcherTest {
  private boolean isOfUse;
  private int batches;
  private final InodePrefetcher neighbours =
      new InodePrefetcher(
          Scheduler.SYSTEM,
          inodes -> {
            batches++;
            return isOfUse;
          },
          file -> List.of());

  private int batchesFor(int opens) throws ErrorCodeException {
    int before = batches;
    for (int i = 0; i < opens; i++) {
      if (!neighbours.prefetchOnMiss(new InodeId(1000))) {
        neighbours.countOpen();
      }
    }
    return batches - before;
  }

  @Test
  void what_brings_nothing_is_asked_for_ever_more_seldom() throws ErrorCodeException {
    int opens = 100 * (InodePrefetcher.BATCH_COST + 1); // the last one is answered by a batch
    assertThat(batchesFor(opens)).isBetween(5, 8);
    isOfUse = true;
    batchesFor(opens);
    assertThat(batchesFor(opens)).isEqualTo(100);
  }
}
