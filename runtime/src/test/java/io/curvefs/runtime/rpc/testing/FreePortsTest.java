package io.curvefs.runtime.rpc.testing;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
@Tag("extended")
class FreePortsTest {
  private static final int PROCESSES = 6;
  private static final int PAIRS = 150;

  /** Prints the ports that it gets, listens on none of them, and lives until its input ends. */
  static final class Taker {
    private Taker() {}

    public static void main(String[] arguments) throws IOException {
      for (int i = 0; i < PAIRS; i++) {
        int first = FreePorts.pair();
        System.out.println(first + "\n" + (first + 1));
      }
      System.in.readAllBytes();
    }
  }

  @Test
  void processes_that_live_at_the_same_time_get_different_ports() throws IOException {
    List<Process> takers = new ArrayList<>();
    List<Integer> given = new ArrayList<>();
    try {
      for (int i = 0; i < PROCESSES; i++) {
        Process taker = startTaker();
        takers.add(taker);
        new BufferedReader(new InputStreamReader(taker.getInputStream(), UTF_8))
            .lines()
            .limit(2 * PAIRS)
            .forEach(port -> given.add(Integer.valueOf(port)));
      }
    } finally {
      takers.forEach(Process::destroyForcibly);
    }

    assertThat(given).hasSize(PROCESSES * 2 * PAIRS).doesNotHaveDuplicates();
    assertThat(given).as("those of the stored samples").doesNotContain(26_700, 26_701, 26_900);
  }

  private static Process startTaker() throws IOException {
    return new ProcessBuilder(
            Path.of(System.getProperty("java.home"), "bin", "java").toString(),
            "-cp",
            System.getProperty("java.class.path"),
            Taker.class.getName())
        .start();
  }
}
