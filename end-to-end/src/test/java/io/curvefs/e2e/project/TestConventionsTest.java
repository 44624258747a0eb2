package io.curvefs.e2e.project;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Shell;
import java.io.IOException;
import java.nio.file.Files;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Rules for the sources of tests, whose classes {@link ArchitectureTest} does not import. */
class TestConventionsTest {
  /** Listing threads, and asserting that an exception has no stack trace, are allowed. */
  private static final String STACK_FRAMES =
      "StackWalker|StackTraceElement|(\\.|::)getStackTrace(?!\\(\\)\\)\\.isEmpty)"
          + "|getAllStackTraces(?!\\(\\)\\s*\\.keySet)";

  @Test
  void no_test_inspects_stack_frames() {
    String found =
        Shell.bash(Checkout.HOME, "grep -rlzP '" + STACK_FRAMES + "' {*,*/*}/src/test/java");

    assertThat(found.lines().map(path -> path.substring(path.lastIndexOf('/') + 1)))
        .as("a rename breaks a match of stack frames: use a gate, a counter or BlockedThreads")
        .contains("TestConventionsTest.java")
        // The simulation prints the stacks of blocked tasks in its failure messages.
        .isSubsetOf("TestConventionsTest.java", "Watchdog.java", "EventLoop.java");
  }

  @Test
  void each_class_with_long_tests_is_in_exactly_one_part() throws IOException {
    List<String> listed =
        Files.readAllLines(Checkout.HOME.resolve(".ci/long-parts")).stream()
            .filter(line -> !line.startsWith("#"))
            .flatMap(line -> Stream.of(line.split(" +", -1)).skip(1))
            .toList();

    assertThat(listed)
        .as("the classes in .ci/long-parts")
        .containsExactlyInAnyOrderElementsOf(
            Set.copyOf(classes("grep -rlE '^ *@Tag[(]\"long\"' {*,*/*}/src/test/java")));
  }

  @Test
  void only_smoke_tests_start_a_cluster_in_the_quick_run() {
    String untagged =
        "grep -rlwE '(Shared)?Cluster|Testbed|Daemon' --include='*Test.java' --exclude-dir=smoke"
            + " end-to-end/src/test/java | xargs grep -LE '^@Tag[(]\"(extended|long)\"' || true";

    assertThat(classes(untagged))
        .as("tag the class 'extended', or move a short test of a new feature to e2e.smoke")
        .containsExactly("TestConventionsTest");
  }

  @Test
  void the_test_command_prints_its_usage_with_the_parts() {
    assertThat(Shell.bash(Checkout.HOME, "bin/test --help"))
        .startsWith("Usage: bin/test")
        .containsPattern("1 simulation +2 consistency");
  }

  /** Runs a script that prints paths of source files, and returns their classes' names. */
  private static List<String> classes(String script) {
    return Shell.bash(Checkout.HOME, script)
        .lines()
        .map(path -> path.replaceAll(".*/|\\.java$", ""))
        .toList();
  }
}
