package io.curvefs.e2e.project;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Shell;
import java.nio.file.Path;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.io.TempDir;

/**
 * Tests the library that lets User-mode Linux boot on processors with AMX. The test needs no AMX,
 * because the kernel rejects a short XSAVE area on any processor.
 */
@Tag("extended")
@EnabledOnOs(architectures = "amd64")
class GuestXstateTest {
  @TempDir static Path work;

  @BeforeAll
  static void compile() {
    Path library = Checkout.HOME.resolve(".ci/guest-xstate.c");
    Path program = Checkout.HOME.resolve("end-to-end/src/test/resources/guest/set-xstate.c");
    Shell.bash(work, "gcc -O2 -shared -fPIC -o library.so '" + library + "' -ldl");
    Shell.bash(work, "gcc -o set-xstate '" + program + "'");
  }

  @Test
  void a_short_area_is_accepted_only_through_the_library() {
    assertThat(run("./set-xstate short")).isEqualTo("EFAULT");
    assertThat(run("LD_PRELOAD=./library.so ./set-xstate short")).isEqualTo("new registers");
  }

  @Test
  void a_complete_area_is_still_accepted() {
    assertThat(run("LD_PRELOAD=./library.so ./set-xstate complete")).isEqualTo("new registers");
  }

  private static String run(String command) {
    return Shell.bash(work, command).strip();
  }
}
