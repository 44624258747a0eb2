package io.curvefs.admin.dump;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.stream.LongStream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class SortedLongSetTest {
  private static final int RANGE = 3000;

  @ParameterizedTest
  @CsvSource({"0,10,1", "5000,5000,1", "5000,5000,2", "5000,700,1", "5000,700,2", "9,3,5"})
  void a_set_in_memory_or_on_disk_has_the_positions_of_a_sorted_list(
      int count, int runValues, int occurrencesMin) {
    SortedLongSet.Builder builder = new SortedLongSet.Builder(runValues);
    Map<Long, Integer> occurrences = new TreeMap<>();
    for (long value : new SplittableRandom(1).longs(count, -RANGE, RANGE).toArray()) {
      builder.add(value);
      occurrences.merge(value, 1, Integer::sum);
    }
    occurrences.values().removeIf(times -> times < occurrencesMin);
    List<Long> model = List.copyOf(occurrences.keySet());

    SortedLongSet set = builder.build(occurrencesMin);

    assertThat(set.size()).isEqualTo(model.size());
    assertThat(LongStream.rangeClosed(-RANGE - 1, RANGE).filter(value -> set.indexOf(value) >= 0))
        .isEqualTo(model);
    assertThat(model.stream().map(value -> model.get(set.indexOf(value)))).isEqualTo(model);
  }
}
