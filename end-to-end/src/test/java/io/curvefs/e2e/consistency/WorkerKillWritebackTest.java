package io.curvefs.e2e.consistency;

import io.curvefs.e2e.fixture.Storage;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Many worker kills on two hosts with journals. */
@Tag("long")
class WorkerKillWritebackTest {
  @Test
  void many_kills_with_writeback() throws Exception {
    List<MountConfig> mounts =
        List.of(
            MountConfig.of("a").with("writeback"),
            MountConfig.of("b").inOwnPidNamespace().with("writeback"));
    WorkerKillWorkload.executeManyKills(Storage.BUCKET, mounts);
  }
}
