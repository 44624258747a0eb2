package io.curvefs.e2e.consistency;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Python;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Programs on two hosts append to one file. In a bucket, one of the hosts uses write-back. */
@Timeout(120)
@Tag("volumes")
@Tag("extended")
class ConcurrentAppendTest {
  private static final String PROGRAMS =
      """
      import mmap, os, random
      from concurrent.futures import ThreadPoolExecutor
      RECORDS = 40

      def record(writer, number):
          size = random.Random(f'{writer} {number}').choice([30, 100, 3000, 5000, 64 << 10, 300_000])
          if number % 20 == 9: size = 1 << 20
          return f'{writer} {number} '.ljust(size - 1, str(writer)).encode() + b'\\n'

      def opened(path, mode):
          if mode != 'direct': return open(path, mode, 0)
          return open(os.open(path, os.O_RDWR | os.O_APPEND | os.O_DIRECT), 'ab', 0)

      def reopen(path, writer, mode):
          for number in range(RECORDS):
              with opened(path, mode) as log: log.write(record(writer, number))

      def hold(path, writer, mode):
          with opened(path, mode) as log:
              for number in range(RECORDS):
                  log.write(record(writer, number))
                  if number % 7 == 0: os.fsync(log.fileno())

      def run(start, mode, *paths):
          with open(paths[0], 'wb') as log: log.truncate(start)
          with ThreadPoolExecutor(4) as pool:
              tasks = [pool.submit((reopen, hold)[n // 2], paths[n % 2], n, mode) for n in range(4)]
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

      def sent(file):
          out, into = os.pipe()
          with open(out, 'rb') as pipe:
              with open(into, 'wb'): os.sendfile(into, file.fileno(), 0, 1 << 15)
              return pipe.read()

      COPIES = {
          'sendfile': sent,
          'mmap': lambda file: mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ)[:],
          'stat': lambda file: file.read(os.fstat(file.fileno()).st_size)}

      def copy(mode, here, there):
          written = []
          with open(here, mode, 0) as log:
              for way, read in COPIES.items():
                  written += [way.encode() * 700 + b'\\n', b'theirs' * len(way) + b'\\n']
                  log.write(written[-2])
                  with open(there, 'ab', 0) as other: other.write(written[-1]); os.fsync(other.fileno())
                  with open(here, 'rb', 0) as file:
                      if sorted(read(file).splitlines(True)) != sorted(written): return way + ' is wrong'
          return 'complete'
      """;

  private static Mount here;
  private static Mount there;

  @BeforeAll
  static void mount() {
    String fileSystem = SharedCluster.newFileSystem();
    here = SharedCluster.get().unmounted(fileSystem);
    there =
        Storage.CHOSEN == Storage.BUCKET
            ? SharedCluster.get().unmounted(fileSystem, "writeback")
            : SharedCluster.get().unmounted(fileSystem);
    Mount.mountAll(here, there);
  }

  @AfterAll
  static void unmount() {
    Mount.unmountAll(here, there);
  }

  /** Two logs grow across the boundary of a chunk. */
  @ParameterizedTest
  @CsvSource({"0, ab", "66060288, ab", "66060288, a+b", "0, direct"})
  void each_record_appears_once_whole_and_in_its_writers_order(int start, String mode) {
    try (Python programs = new Python(PROGRAMS)) {
      String name = "log" + start + mode;
      assertThat(
              programs.ask(
                  "run(%d, '%s', '%s', '%s')"
                      .formatted(start, mode, here.path(name), there.path(name))))
          .isEqualTo("complete");
    }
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

  @ParameterizedTest
  @ValueSource(strings = {"ab", "a+b"})
  void every_way_to_copy_a_shared_log_gets_this_hosts_unflushed_lines(String mode) {
    try (Python programs = new Python(PROGRAMS)) {
      for (List<Mount> hosts : List.of(List.of(here, there), List.of(there, here))) {
        String name = "copied" + mode + hosts.indexOf(here);
        assertThat(
                programs.ask(
                    "copy('%s', '%s', '%s')"
                        .formatted(mode, hosts.get(0).path(name), hosts.get(1).path(name))))
            .isEqualTo("complete");
      }
    }
  }

  /** MPI-IO reads a range into a used buffer, ignores a short read, and writes it all back. */
  @Test
  void a_collective_write_repeats_the_unflushed_extension_of_another_host() {
    try (Python ranks =
        new Python(
            """
            import os
            ROW, ROWS = 512, 64
            def collective(file, row, column, value):
                buffer = bytearray(b'?' * ROW * ROWS)
                os.preadv(file, [buffer], row * ROW)
                buffer[column::ROW] = value * ROWS
                os.pwrite(file, buffer, row * ROW)

            def run(*paths):
                files = [os.open(path, os.O_RDWR | os.O_CREAT) for path in paths]
                for step in range(4):
                    os.fstat(files[1 - step % 2])
                    os.pwrite(files[step % 2], b'a' * ROW * ROWS, step * ROW * ROWS)
                    collective(files[1 - step % 2], step * ROWS, 1, b'b')
                for file in files: os.close(file)
                with open(paths[0], 'rb') as file:
                    return file.read() == b'ab'.ljust(ROW, b'a') * ROWS * 4
            """)) {
      assertThat(ranks.ask("run('%s', '%s')".formatted(here.path("array"), there.path("array"))))
          .isEqualTo("True");
    }
  }

  @Test
  void a_file_that_is_open_for_reading_and_appending_can_be_mapped() {
    try (Python host = new Python("import mmap\n")) {
      host.run("file = open('%s', 'a+b', 0); file.write(b'..ok')".formatted(here.path("mapped")));
      host.run("pages = mmap.mmap(file.fileno(), 0); pages[:2] = b'is'; pages.flush()");

      assertThat(Shell.bash(there.root(), "cat mapped")).isEqualTo("isok");
    }
  }
}
