package io.curvefs.e2e.consistency;

import io.curvefs.e2e.fixture.Storage;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Many worker kills on two hosts that share a volume. */
@Tag("long")
class WorkerKillOnVolumeTest {
  @Test
  void many_kills_on_a_volume() throws Exception {
    WorkerKillWorkload.executeManyKills(Storage.VOLUME, WorkerKillWorkload.TWO_HOSTS);
  }
}
