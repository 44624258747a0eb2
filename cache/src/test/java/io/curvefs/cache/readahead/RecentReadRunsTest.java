package io.curvefs.cache.readahead;

import static io.curvefs.cache.readahead.SequentialReadRun.NEAR_BYTES;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.testing.TestSeed;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class RecentReadRunsTest {
  private static final int RUNS_MAX = 32;
  private static final long UNIT = NEAR_BYTES / 2;

  /** Offsets are near multiples of a unit, so that ties and gaps at the limit are frequent. */
  @ParameterizedTest
  @CsvSource({"0, 0", "0, 9223372036000000000", "524288, 0", "524288, 9223372036000000000"})
  void the_index_finds_the_same_run_as_a_linear_scan(long gapBytesMax, long base) {
    Random random = new Random(TestSeed.get());
    RecentReadRuns runs = new RecentReadRuns(RUNS_MAX, gapBytesMax);
    List<SequentialReadRun> model = new ArrayList<>();
    for (long read = 1; read <= 10_000; read++) {
      long from = base + random.nextInt(100) * UNIT + random.nextInt(4) / 3;
      long to = from + random.nextInt(1, 6) * UNIT;
      long recentSince = read - random.nextInt(9);
      SequentialReadRun expected = null;
      for (SequentialReadRun run : model) {
        long distance = run.distance(from, to);
        if (distance <= (run.lastRead >= recentSince ? NEAR_BYTES : gapBytesMax)
            && (expected == null || distance <= expected.distance(from, to))) {
          expected = run;
        }
      }
      assertThat(runs.nearest(from, to, recentSince)).isSameAs(expected);

      if (expected != null && random.nextBoolean()) {
        runs.remove(expected);
        model.remove(expected);
      }
      SequentialReadRun run = new SequentialReadRun(from, to);
      run.lastRead = read;
      runs.add(run);
      model.add(run);
      if (model.size() > RUNS_MAX) {
        model.remove(0);
      }
    }
    assertThat(runs.all()).containsExactlyElementsOf(model);
  }
}
