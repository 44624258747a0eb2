package io.curvefs.e2e.consistency;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Python;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import java.time.Duration;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Programs on two hosts append to one file. One of the hosts uses write-back. */
@Timeout(120)
@Tag("extended")
class ConcurrentAppendTest {
  private static final String PROGRAMS =
      """
      import os, random
      from concurrent.futures import ThreadPoolExecutor
      RECORDS = 40

      def record(writer, number):
          size = random.Random(f'{writer} {number}').choice([30, 100, 3000, 5000, 64 << 10])
          return f'{writer} {number} '.ljust(size - 1, str(writer)).encode() + b'\\n'

      def reopen(path, writer):
          for number in range(RECORDS):
              with open(path, 'ab', 0) as log: log.write(record(writer, number))

      def hold(path, writer):
          with open(path, 'ab', 0) as log:
              for number in range(RECORDS):
                  log.write(record(writer, number))
                  if number % 7 == 0: os.fsync(log.fileno())

      def run(start, *paths):
          with open(paths[0], 'wb') as log: log.truncate(start)
          with ThreadPoolExecutor(4) as pool:
              tasks = [pool.submit((reopen, hold)[n // 2], paths[n % 2], n) for n in range(4)]
          for task in tasks: task.result()
          for path in paths:
              with open(path, 'rb') as log:
                  log.seek(start)
                  lines = log.readlines()
              if len(lines) != 4 * RECORDS: return f'{len(lines)} lines in {path}'
              for n in range(4):
                  if [line for line in lines if line.startswith(b'%d ' % n)] != [record(n, i) for i in range(RECORDS)]:
                      return f'wrong lines of writer {n} in {path}'
          return 'complete'
      """;

  private static Mount here;
  private static Mount there;

  @BeforeAll
  static void mount() {
    String fileSystem = SharedCluster.newFileSystem(Storage.BUCKET);
    here = SharedCluster.get().unmounted(fileSystem);
    there = SharedCluster.get().unmounted(fileSystem, "writeback");
    Mount.mountAll(here, there);
  }

  @AfterAll
  static void unmount() {
    Mount.unmountAll(here, there);
  }

  /** The second log grows across the boundary of a chunk. */
  @ParameterizedTest
  @ValueSource(ints = {0, 63 << 20})
  void each_record_appears_once_whole_and_in_its_writers_order(int start) {
    try (Python programs = new Python(PROGRAMS)) {
      String name = "log" + start;
      assertThat(
              programs.ask(
                  "run(%d, '%s', '%s')".formatted(start, here.path(name), there.path(name))))
          .isEqualTo("complete");
    }
    assertThat(here.log() + there.log()).doesNotContain("log" + start + ": an append");
  }

  @Test
  void a_host_reads_the_closed_lines_of_another_and_its_own_unflushed_ones() {
    try (Python host = new Python("")) {
      host.run(
          "log = open('%s', 'ab', 0); log.write(b'unflushed\\n')".formatted(here.path("read")));
      Shell.bash(there.root(), "echo closed >> read");

      assertThat(Shell.bash(here.root(), "sort read")).isEqualTo("closed\nunflushed\n");
    }
  }

  @Test
  void an_append_that_can_overwrite_another_logs_the_name_of_its_file() {
    try (Python host = new Python("import os\n")) {
      host.run(
          "log = open('%s', 'a+b', 0); log.write(b'alone\\n'); os.fsync(log.fileno())"
              .formatted(here.path("unsafe")));
      host.run("_ = log.write(b'mine\\n')");
      assertThat(here.log()).doesNotContain("unsafe");
      Shell.bash(there.root(), "echo theirs >> unsafe");
      host.run("log.close()");
    }
    Await.until(
        "the warning",
        Duration.ofSeconds(30),
        () -> here.log().contains(here.path("unsafe") + ": "));
  }
}
