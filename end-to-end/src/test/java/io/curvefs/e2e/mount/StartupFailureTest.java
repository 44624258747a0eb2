package io.curvefs.e2e.mount;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Shell;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** What mount.curvefs reports when the mount process fails without an error message. */
@Timeout(300)
@Tag("extended")
class StartupFailureTest {
  @TempDir Path directory;

  private Path log() {
    return directory.resolve("log");
  }

  /** Both failures occur before the mount connects to a metaserver. */
  private Shell.Result mount(String variable, String option) throws IOException {
    Shell.Result result =
        Shell.run(
            "env",
            variable,
            Checkout.MOUNT,
            "127.0.0.1:1/train",
            Files.createDirectory(directory.resolve("mount")),
            "-o",
            "log_file=" + log() + "," + option);
    assertThat(result.exit()).isEqualTo(32);
    assertThat(Shell.run("pgrep", "-f", directory).out()).isEmpty();
    return result;
  }

  @ParameterizedTest
  @ValueSource(strings = {"rw", "norestart"})
  void a_jvm_that_cannot_start_is_not_reported_as_a_timeout(String option) throws IOException {
    assertThat(mount("CURVEFS_JAVA_FLAGS=-Xms1k -Xmx1k", option).oneLineError())
        .isEqualTo(
            "mount.curvefs: the mount process exited with status 1 before it was ready: see "
                + log());
    assertThat(log()).content().contains("Too small maximum heap");
  }

  @Test
  void a_startup_that_hangs_leaves_a_thread_dump() throws IOException {
    Path fifo = directory.resolve("fifo"); // opening it blocks, because it has no reader
    Shell.run("mkfifo", fifo).ok();

    // The JVM mentions this variable on standard error, which must not replace the message.
    assertThat(mount("JAVA_TOOL_OPTIONS=-Dunused", "mount_wait=1,access_log=" + fifo).err())
        .endsWith("mount.curvefs: the mount was not ready within 32 s: see " + log() + "\n");
    assertThat(log()).content().contains("Full thread dump", "AccessLog.open");
  }

  @Test
  void logs_become_private_but_links_and_pipes_are_left_alone() throws IOException {
    Shell.bash(directory, "umask 022; touch log.1 target; mkfifo log.2; ln -s target log.3");
    mount("CURVEFS_JAVA_FLAGS=-Xms1k -Xmx1k", "norestart");
    assertThat(Shell.bash(directory, "stat -c %a log log.1 log.2 target").lines())
        .containsExactly("600", "600", "644", "644");
  }

  @Test
  void others_can_enter_a_log_directory_that_root_creates() throws IOException {
    mount("CURVEFS_JAVA_FLAGS=-Xms1k -Xmx1k", "norestart,log_file=" + directory + "/logs/log");
    String mode = Shell.bash(directory, "id -u").equals("0\n") ? "755" : "700";
    assertThat(Shell.bash(directory, "stat -c %a logs logs/log").lines())
        .containsExactly(mode, "600");
  }
}
