package io.curvefs.simulation;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * Checks that a seed determines its trace. Identity hash codes differ between any two runs, and the
 * iteration order of {@code Set.of} and {@code Map.of} differs between JVMs.
 */
@Tag("extended")
class DeterminismTest {
  private static final String SEEDS_PROPERTY = "curvefs.simulation.seeds";
  private static final String RESULT_PREFIX = "trace of seed ";

  /** A seed must also replay on a machine with another number of cores. */
  private static final int OTHER_CORES = 48;

  @Test
  void a_seed_gives_the_same_trace_again_and_in_another_jvm() throws Exception {
    compareTraces("4"); // a short seed with write-back journals
  }

  @Test
  @Tag("long")
  void many_seeds_give_the_same_traces() throws Exception {
    compareTraces(System.getProperty(SEEDS_PROPERTY, "1,2,3,5,6,7,8,9,10,11,110").split(","));
  }

  private static void compareTraces(String... seeds) throws Exception {
    Path output = Files.createTempFile("simulation", ".out");
    Process other = startOtherJvm(seeds, output);
    try {
      List<String> expected = new ArrayList<>();
      for (String text : seeds) {
        long seed = Long.parseLong(text);
        expected.add(describe(SeedRun.of(seed)));
        assertThat(describe(SeedRun.traced(seed))).isEqualTo(expected.get(expected.size() - 1));
      }
      assertThat(other.waitFor()).as(Files.readString(output)).isZero();
      assertThat(Files.readAllLines(output, UTF_8))
          .filteredOn(line -> line.startsWith(RESULT_PREFIX))
          .as("compare the traces in %s", SeedRun.traceFile(0).getParent())
          .isEqualTo(expected);
    } finally {
      other.destroyForcibly();
      Files.delete(output);
    }
  }

  private static Process startOtherJvm(String[] seeds, Path output) throws IOException {
    List<String> command = new ArrayList<>();
    command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
    command.addAll(List.of("-ea", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"));
    command.add("-XX:ActiveProcessorCount=" + OTHER_CORES);
    command.add("-D" + Workloads.PROPERTY + "=" + System.getProperty(Workloads.PROPERTY, ""));
    command.addAll(List.of("-cp", System.getProperty("java.class.path")));
    command.add(DeterminismTest.class.getName());
    command.addAll(List.of(seeds));
    return new ProcessBuilder(command)
        .redirectErrorStream(true)
        .redirectOutput(output.toFile())
        .start();
  }

  private static String describe(SeedRun run) {
    return RESULT_PREFIX + run.seed() + ": " + run.traceHash() + ", " + run.events() + " events";
  }

  /** Runs the given seeds in the second JVM. */
  public static void main(String[] seeds) throws IOException {
    for (String text : seeds) {
      long seed = Long.parseLong(text);
      Path trace = Path.of(SeedRun.traceFile(seed) + ".other");
      System.out.println(describe(SeedRun.traced(seed, trace)));
    }
  }
}
