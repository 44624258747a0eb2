package io.curvefs.client.file.volume;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.testing.TestSeed;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;

class RunsTest {
  private static final int BLOCKS = 200;

  @Test
  void random_changes_are_those_of_an_array() {
    long seed = TestSeed.get();
    Random random = new Random(seed);
    BlockRunMap runs = new BlockRunMap();
    long[] model = new long[BLOCKS];
    for (int step = 0; step < 20_000; step++) {
      int from = random.nextInt(BLOCKS);
      int count = 1 + random.nextInt(BLOCKS - from);
      if (random.nextInt(3) == 0) {
        runs.remove(from, from + count);
        java.util.Arrays.fill(model, from, from + count, BlockRun.HOLE);
      } else {
        long address = 1 + random.nextInt(1000);
        runs.put(new BlockRun(from, count, address));
        for (int i = 0; i < count; i++) {
          model[from + i] = address + i;
        }
      }
      int at = random.nextInt(BLOCKS);
      int end = at + 1 + random.nextInt(BLOCKS - at);
      List<BlockRun> found = runs.within(at, end);
      long next = at;
      for (BlockRun run : found) {
        assertThat(run.fileBlock()).as("seed %d step %d", seed, step).isEqualTo(next);
        for (int i = 0; i < run.count(); i++) {
          assertThat(run.isHole() ? BlockRun.HOLE : run.address() + i)
              .as("seed %d step %d", seed, step)
              .isEqualTo(model[(int) run.fileBlock() + i]);
        }
        next = run.end();
      }
      assertThat(next).isEqualTo(end);
    }
  }

  @Test
  void neighbours_become_one() {
    BlockRunMap runs = new BlockRunMap();
    runs.put(new BlockRun(0, 2, 10));
    runs.put(new BlockRun(2, 3, 12));
    assertThat(runs.all()).containsExactly(new BlockRun(0, 5, 10));
  }
}
