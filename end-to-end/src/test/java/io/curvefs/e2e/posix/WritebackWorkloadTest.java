package io.curvefs.e2e.posix;

import io.curvefs.e2e.fixture.OnBuckets;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.TestInstance;

/** The same over a write-back journal. */
@OnBuckets("volumes are written without a journal")
@Tag("long")
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class WritebackWorkloadTest extends WorkloadTest {
  @Override
  String[] options() {
    return new String[] {"writeback"};
  }
}
