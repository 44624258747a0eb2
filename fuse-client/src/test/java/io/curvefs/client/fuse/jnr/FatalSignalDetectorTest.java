package io.curvefs.client.fuse.jnr;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class FatalSignalDetectorTest {
  @TempDir Path thread;

  @Test
  void a_thread_in_execve_is_judged_without_its_stat_file_which_blocks() throws Exception {
    assertThat(new ProcessBuilder("mkfifo", thread + "/stat").start().waitFor()).isZero();

    Files.writeString(thread.resolve("status"), "VmSize:\t 4 kB\nSigPnd:\t8000000000004000\n");
    assertThat(FatalSignalDetector.isKilled(thread)).isFalse();

    Files.writeString(thread.resolve("status"), "VmSize:\t 4 kB\nSigPnd:\t0000000000000100\n");
    assertThat(FatalSignalDetector.isKilled(thread)).isTrue();
  }

  @Test
  void a_process_is_running_until_it_has_exited() throws Exception {
    Process process = new ProcessBuilder("cat").start();
    FatalSignalDetector detector = new FatalSignalDetector();
    assertThat(detector.isRunning((int) process.pid())).isTrue();

    process.getOutputStream().close();
    process.waitFor();
    assertThat(detector.isRunning((int) process.pid())).isFalse();
    assertThat(detector.isRunning(0)).isFalse();
  }

  @Test
  void an_exiting_thread_is_judged_by_its_exit_code() throws IOException {
    Files.writeString(thread.resolve("status"), "SigPnd:\t0000000000000100\n");
    String exiting = "7 (a b) S 1 1 1 0 0 4" + " 0".repeat(42);

    Files.writeString(thread.resolve("stat"), exiting + " 256\n");
    assertThat(FatalSignalDetector.isKilled(thread)).isFalse();

    Files.writeString(thread.resolve("stat"), exiting + " 15\n");
    assertThat(FatalSignalDetector.isKilled(thread)).isTrue();
  }
}
