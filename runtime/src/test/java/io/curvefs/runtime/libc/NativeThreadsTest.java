package io.curvefs.runtime.libc;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.charset.StandardCharsets;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Test;

class NativeThreadsTest {
  @Test
  void a_thread_that_gave_up_the_descriptors_still_loads_classes_of_the_jdk() throws Exception {
    String unused = "java.util.prefs.NodeChangeEvent";
    int other = LibC.INSTANCE.open("/dev/null\0".getBytes(StandardCharsets.US_ASCII), 0, 0);
    FutureTask<Integer> closing =
        new FutureTask<>(
            () -> {
              NativeThreads.keepOnlyDescriptor(2);
              Class.forName(unused, false, null);
              return LibC.INSTANCE.close(other);
            });

    new Thread(closing).start();

    assertThat(closing.get()).as("the thread lacks the descriptor").isEqualTo(-1);
    assertThat(LibC.INSTANCE.close(other)).as("the process has it").isZero();
  }
}
