package io.curvefs.client.fuse.jnr;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assumptions.assumeThat;

import io.curvefs.runtime.libc.LibC;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class RequestThreadPriorityTest {
  private static final int SCHED_BATCH = 3;

  @BeforeEach
  void needsPrivilege() throws Exception {
    assumeThat(inNewThread(() -> LibC.INSTANCE.setpriority(0, 0, -19))).isZero();
  }

  private static <T> T inNewThread(Callable<T> work) throws Exception {
    FutureTask<T> task = new FutureTask<>(work);
    new Thread(task).start();
    return task.get();
  }

  private static int nice() {
    return LibC.INSTANCE.getpriority(0, 0);
  }

  private static int raiseFrom(int nice, int levels) {
    assertThat(LibC.INSTANCE.setpriority(0, 0, nice)).isZero();
    RequestThreadPriority.raise(levels);
    return nice();
  }

  @ParameterizedTest
  @CsvSource({"0, 19, -19", "0, 5, -5", "0, 0, 0", "10, 19, 10", "-20, 19, -20", "-5, 19, -5"})
  void only_the_default_nice_value_changes(int before, int levels, int after) throws Exception {
    assertThat(inNewThread(() -> raiseFrom(before, levels))).isEqualTo(after);
  }

  @Test
  void a_chosen_scheduling_policy_stays() throws Exception {
    Callable<List<Integer>> batch =
        () -> {
          LibC.INSTANCE.sched_setscheduler(0, SCHED_BATCH, new int[1]);
          return List.of(raiseFrom(0, 19), LibC.INSTANCE.sched_getscheduler(0));
        };
    assertThat(inNewThread(batch)).containsExactly(0, SCHED_BATCH);
  }

  @Test
  void threads_and_commands_that_a_request_thread_starts_do_not_inherit_it() throws Exception {
    Callable<List<Integer>> request =
        () ->
            List.of(
                raiseFrom(0, 19),
                inNewThread(RequestThreadPriorityTest::nice),
                Integer.parseInt(new ProcessBuilder("nice").start().inputReader().readLine()));
    assertThat(inNewThread(request)).containsExactly(-19, 0, 0);
  }
}
