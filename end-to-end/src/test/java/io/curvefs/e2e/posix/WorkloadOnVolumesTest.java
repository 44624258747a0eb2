package io.curvefs.e2e.posix;

import io.curvefs.e2e.fixture.OnVolumes;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.TestInstance;

/** The same over a volume. */
@OnVolumes
@Tag("long")
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class WorkloadOnVolumesTest extends WorkloadTest {}
