package io.curvefs.e2e.project;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Shell;
import org.junit.jupiter.api.Test;

/** Rules for the sources of tests, whose classes {@link ArchitectureTest} does not import. */
class TestConventionsTest {
  /** Listing threads, and asserting that an exception has no stack trace, are allowed. */
  private static final String STACK_FRAMES =
      "StackWalker|StackTraceElement|(\\.|::)getStackTrace(?!\\(\\)\\)\\.isEmpty)"
          + "|getAllStackTraces(?!\\(\\)\\s*\\.keySet)";

  @Test
  void no_test_inspects_stack_frames() {
    String found = Shell.bash(Checkout.HOME, "grep -rlzP '" + STACK_FRAMES + "' */src/test/java");

    assertThat(found.lines().map(path -> path.substring(path.lastIndexOf('/') + 1)))
        .as("a rename breaks a match of stack frames: use a gate, a counter or BlockedThreads")
        .contains("TestConventionsTest.java")
        // The simulation prints the stacks of blocked tasks in its failure messages.
        .isSubsetOf("TestConventionsTest.java", "Watchdog.java", "EventLoop.java");
  }
}
