package io.curvefs.e2e.consistency;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Python;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/**
 * Two hosts change one mapped file at the same moment. Each has a Python process in the root of its
 * mount, with {@link RealPageCache#DEFINITIONS}.
 */
abstract class SharedMappings {
  private static final int ROUNDS = 20;

  /** The largest page of any platform. */
  private static final int PAGE = 64 << 10;

  /** A writer waits for 10 s before it gives up on another host. */
  private static final long STALL_NANOS = 9_000_000_000L;

  private static final String MSYNC = "assert libc.msync(at(pages), MAPPED, 4) == 0";

  private final Python first;
  private final Python second;

  SharedMappings(Python first, Python second) {
    this.first = first;
    this.second = second;
  }

  private void mapNewFile() {
    String name = UUID.randomUUID().toString();
    second.run("os.mknod('%1$s'); os.truncate('%1$s', MAPPED.value)".formatted(name));
    for (Python host : List.of(first, second)) {
      host.run("file = open_file('" + name + "', O_RDWR); pages = map_file(file)");
    }
  }

  @AfterEach
  void closeFile() {
    first.run("close_all()");
    second.run("close_all()");
  }

  @Test
  void two_hosts_sync_their_own_pages_at_once_and_see_each_other() {
    mapNewFile();
    for (int round = 0; round < ROUNDS; round++) {
      char one = "abc".charAt(round % 3);
      char other = "mn".charAt(round % 2);
      atOnce(fill(0, PAGE, one) + MSYNC, fill(PAGE, PAGE, other) + MSYNC);

      assertBothLoad(0, 2 * PAGE, "%c*%d %c*%d".formatted(one, PAGE, other, PAGE));
    }
  }

  @Test
  void two_hosts_sync_neighbouring_ranges_of_a_new_file_at_once_and_see_each_other() {
    mapNewFile();
    int row = 1000;
    for (int round = 0; round < ROUNDS; round++) {
      int offset = 2 * row * round;
      atOnce(fill(offset, row, 'a') + MSYNC, fill(offset + row, row, 'b') + MSYNC);

      assertBothLoad(0, offset + 3 * row, "a*1000 b*1000 ".repeat(round + 1) + "0*1000");
    }
  }

  @Test
  void two_hosts_truncate_a_file_with_dirty_pages_at_once() {
    mapNewFile();
    for (int round = 0; round < 4; round++) {
      char one = "abc".charAt(round % 3);
      char other = "mn".charAt(round % 2);
      int length = (round % 2 == 0 ? 3 : 5) * PAGE;
      String truncate = "os.ftruncate(file, " + length + ")";
      first.run(fill(0, PAGE, one) + "pass");
      second.run(fill(PAGE, PAGE, other) + "pass");
      atOnce(truncate, truncate);
      atOnce(MSYNC, MSYNC);

      assertBothLoad(
          0, length, "%c*%d %c*%d 0*%d".formatted(one, PAGE, other, PAGE, length - 2 * PAGE));
      assertBothLoad(length, 1, "SIGBUS");
    }
  }

  private static String fill(int offset, int length, char value) {
    return "ctypes.memset(at(pages, %d), ord('%c'), %d); ".formatted(offset, value, length);
  }

  private void atOnce(String firstLine, String secondLine) {
    long start = System.nanoTime();
    first.begin(firstLine);
    second.begin(secondLine);
    assertThat(List.of(first.answer(), second.answer())).containsOnly("ok");
    assertThat(System.nanoTime() - start).as("a stall in %s", firstLine).isLessThan(STALL_NANOS);
  }

  private void assertBothLoad(int offset, int length, String runs) {
    String load = "load(pages, %d, %d)".formatted(offset, length);
    assertThat(List.of(first.ask(load), second.ask(load))).containsExactly(runs, runs);
  }
}
