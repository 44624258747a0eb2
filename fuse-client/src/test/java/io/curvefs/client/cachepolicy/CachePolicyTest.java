package io.curvefs.client.cachepolicy;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** The workloads of {@code bench/run cache-policy} at a small size. */
@Tag("extended")
class CachePolicyTest {
  @ParameterizedTest
  @EnumSource
  void the_policies_meet_their_targets(CachePolicySimulation.Part part) throws IOException {
    assertThat(CachePolicySimulation.run(part, Scale.SMALL))
        .isNotEmpty()
        .allMatch(Figure::meetsTarget);
  }

  @Test
  void a_shuffled_epoch_reads_each_sample_once_in_an_order_of_its_own() {
    long[] first =
        LongStream.range(0, 100).map(at -> EpochOrder.SHUFFLED.sampleAt(at, 100, 0)).toArray();
    long[] second =
        LongStream.range(0, 100).map(at -> EpochOrder.SHUFFLED.sampleAt(at, 100, 1)).toArray();
    assertThat(first)
        .containsExactlyInAnyOrder(LongStream.range(0, 100).toArray())
        .isNotEqualTo(second);
  }
}
