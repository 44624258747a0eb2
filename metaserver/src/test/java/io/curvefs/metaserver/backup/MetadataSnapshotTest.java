package io.curvefs.metaserver.backup;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class MetadataSnapshotTest {
  @ParameterizedTest
  @CsvSource({"1, 512, 2", "8, 512, 8", "64, 256, 5", "64, 32768, 16", "8, 32, 2"})
  void the_cores_and_the_heap_bound_the_groups_that_are_read_at_a_time(
      int cores, long heapMib, int groups) {
    assertThat(MetadataSnapshot.pagesInFlightMax(cores, heapMib << 20)).isEqualTo(groups);
  }
}
