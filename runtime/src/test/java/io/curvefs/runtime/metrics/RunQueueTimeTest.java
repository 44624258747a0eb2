package io.curvefs.runtime.metrics;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class RunQueueTimeTest {
  @TempDir private Path tasks;

  private void setWait(String thread, int seconds) throws IOException {
    Path directory = Files.createDirectories(tasks.resolve(thread));
    Files.writeString(directory.resolve("schedstat"), "7 " + seconds + "000000000 9\n");
  }

  @Test
  void the_sum_keeps_the_time_of_threads_that_have_exited() throws IOException {
    RunQueueTime time = new RunQueueTime(tasks);
    setWait("10", 1);
    setWait("11", 5);
    assertThat(time.seconds()).isEqualTo(6);

    setWait("10", 3);
    Files.delete(tasks.resolve("11/schedstat"));
    assertThat(time.seconds()).isEqualTo(8);

    setWait("11", 2); // a new thread with that id
    assertThat(time.seconds()).isEqualTo(10);
  }

  @Test
  void it_is_zero_without_proc() {
    assertThat(new RunQueueTime(tasks.resolve("missing")).seconds()).isZero();
  }
}
