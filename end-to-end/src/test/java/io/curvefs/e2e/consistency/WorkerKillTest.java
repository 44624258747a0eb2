package io.curvefs.e2e.consistency;

import io.curvefs.e2e.fixture.Storage;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Programs keep running while the workers of their mounts are killed at random moments. */
@Tag("extended")
class WorkerKillTest {
  @Test
  void a_few_kills() throws Exception {
    WorkerKillWorkload.execute(Storage.CHOSEN, List.of(MountConfig.of("a")), 2);
  }
}
