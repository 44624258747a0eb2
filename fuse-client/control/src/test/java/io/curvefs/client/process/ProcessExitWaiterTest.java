package io.curvefs.client.process;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.time.Duration;
import org.junit.jupiter.api.Test;

class ProcessExitWaiterTest {
  @Test
  void a_process_has_exited_although_its_parent_never_reaps_it() throws IOException {
    Process parent = new ProcessBuilder("sh", "-c", "sleep 300 & echo $!; exec cat").start();
    try {
      ProcessHandle child =
          ProcessHandle.of(Long.parseLong(parent.inputReader().readLine())).orElseThrow();
      parent.outputWriter().append("cat runs\n").flush();
      assertThat(parent.inputReader().readLine()).isEqualTo("cat runs");
      assertThat(ProcessExitWaiter.await(child, Duration.ofMillis(50))).isFalse();

      child.destroyForcibly();

      assertThat(ProcessExitWaiter.await(child, Duration.ofMinutes(1))).isTrue();
      assertThat(child.isAlive()).as("a zombie, as the JDK reports it").isTrue();
    } finally {
      parent.children().forEach(ProcessHandle::destroyForcibly);
      parent.destroyForcibly();
    }
  }
}
