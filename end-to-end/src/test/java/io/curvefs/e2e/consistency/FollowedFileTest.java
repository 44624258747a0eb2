package io.curvefs.e2e.consistency;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Python;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Several programs read a file while another host, or this one, appends to it. */
@Timeout(300)
@Tag("volumes")
@Tag("extended")
class FollowedFileTest {
  private static final String PROGRAMS =
      """
      import collections, fcntl, os, time
      from concurrent.futures import ThreadPoolExecutor
      START, RECORD, APPENDS = 4 << 20, 100, 60
      END = START + RECORD * APPENDS
      closed, faults = 0, []

      def append(path, count):
          global closed
          with open(path, 'ab') as log: log.write(b'x' * count)
          closed += count

      def read(file, offset):
          data = os.pread(file, END - START, offset)
          if 0 in data: faults.append('zeros')
          return offset + len(data)

      def follow(file):
          offset = START - 1
          while offset < END:
              offset = read(file, offset)
              time.sleep(.0001)

      def reopen(path, file):
          expected = closed
          with open(path, 'rb', 0) as log:
              if read(log.fileno(), START) < expected: faults.append('short after open')

      def lock(path, file):
          expected = closed
          fcntl.flock(file, fcntl.LOCK_SH)
          if read(file, START) < expected: faults.append('short under lock')
          fcntl.flock(file, fcntl.LOCK_UN)

      def stat(path, file): os.stat(path)

      def repeat(call, path, file):
          while closed < END:
              call(path, file)
              time.sleep(.001)

      def run(call, here, there):
          append(there, START)
          files = [os.open(here, os.O_RDONLY) for _ in range(6)]
          with ThreadPoolExecutor(5) as pool:
              tasks = [pool.submit(follow, file) for file in files[:3]]
              tasks += [pool.submit(repeat, call, here, file) for file in files[3:5]]
              for i in range(APPENDS):
                  # The kernel drops these pages before the last one, which widens the race.
                  if i % 2: os.pread(files[5], START, 0)
                  append(there, RECORD)
          for task in tasks: task.result()
          return dict(collections.Counter(faults))
      """;

  private static Mount here;
  private static Mount there;

  @BeforeAll
  static void mount() {
    String fileSystem = SharedCluster.newFileSystem();
    here = SharedCluster.get().unmounted(fileSystem, "attr_timeout=0"); // sees every append
    there = SharedCluster.get().unmounted(fileSystem);
    Mount.mountAll(here, there);
  }

  @AfterAll
  static void unmount() {
    here.unmount();
    there.unmount();
  }

  /** The kernel discards the reply to the second stat, so only the notification has the length. */
  @Test
  void the_kernel_gets_the_new_length_although_its_pages_were_dropped_first() {
    String script =
        """
      echo 1 > %1$s; exec 3< raised; stat - <&3 > /dev/null; cat <&3
      echo 2 >> %1$s; stat -c %%s - <&3; stat --cached=always -c %%s - <&3; cat <&3
      """;
    assertThat(Shell.bash(here.root(), script.formatted(there.path("raised"))))
        .isEqualTo("1\n4\n4\n2\n");
  }

  @Test
  void readers_of_a_local_log_get_no_zeros() {
    try (Python programs = new Python(PROGRAMS)) {
      assertThat(programs.ask("run(stat, '%1$s', '%1$s')".formatted(here.path("local"))))
          .isEqualTo("{}");
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"stat", "reopen", "lock"})
  void readers_get_neither_zeros_nor_a_short_file(String call) {
    try (Python programs = new Python(PROGRAMS)) {
      String run = "run(%s, '%s', '%s')".formatted(call, here.path(call), there.path(call));
      assertThat(programs.ask(run)).as("faults with %s", call).isEqualTo("{}");
    }
  }
}
