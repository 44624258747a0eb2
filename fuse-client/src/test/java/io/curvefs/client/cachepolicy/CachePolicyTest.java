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
  @EnumSource(mode = EnumSource.Mode.EXCLUDE, names = "MAPPED")
  void the_policies_meet_their_targets(CachePolicySimulation.Part part) throws IOException {
    assertThat(CachePolicySimulation.run(part, Scale.SMALL))
        .isNotEmpty()
        .allMatch(Figure::meetsTarget);
  }

  /** Its first tensors cannot be told from the few parts that a rank reads. */
  @Test
  void a_mapped_model_misses_its_target_only_if_shuffled_and_by_at_most_350_ms()
      throws IOException {
    PrefetchWorkloads workloads = new PrefetchWorkloads(Scale.SMALL);
    assertThat(workloads.mappedModel(EpochOrder.FIXED)).matches(Figure::meetsTarget);
    Figure shuffled = workloads.mappedModel(EpochOrder.SHUFFLED);
    assertThat(shuffled.value()).isLessThan(shuffled.target() + 0.35);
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
