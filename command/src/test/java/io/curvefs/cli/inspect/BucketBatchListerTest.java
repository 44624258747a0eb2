package io.curvefs.cli.inspect;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class BucketBatchListerTest {
  @Test
  void batches_grow_with_the_heap() {
    assertThat(BucketBatchLister.objectsMax(240L << 20)).isBetween(2_000_000, 2_100_000);
    assertThat(BucketBatchLister.objectsMax(30L << 30)).isBetween(268_000_000, 269_000_000);
    assertThat(BucketBatchLister.objectsMax(Long.MAX_VALUE)).isBetween(1 << 28, 1 << 29);
  }
}
