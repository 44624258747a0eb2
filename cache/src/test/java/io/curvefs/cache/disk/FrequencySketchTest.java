package io.curvefs.cache.disk;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.SliceBlockId;
import org.junit.jupiter.api.Test;

class FrequencySketchTest {
  @Test
  void the_first_blocks_of_a_large_cache_do_not_halve_all_its_counters() {
    FrequencySketch sketch = new FrequencySketch(1 << 20, new ReuseTimes());
    for (int slice = 0; slice < 4000; slice++) {
      sketch.recordAccess(new SliceBlockId(slice, 0, 1), slice, 0);
    }
    assertThat(sketch.wasAccessed(new SliceBlockId(0, 0, 1))).isTrue();
  }
}
