package io.curvefs.e2e.consistency;

import io.curvefs.e2e.fixture.Storage;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Many worker kills on two hosts that share a bucket. */
@Tag("long")
class WorkerKillOnBucketTest {
  @Test
  void many_kills_on_a_bucket() throws Exception {
    WorkerKillWorkload.executeManyKills(Storage.BUCKET, WorkerKillWorkload.TWO_HOSTS);
  }
}
