package io.curvefs.e2e.posix;

import io.curvefs.e2e.fixture.OnVolumes;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.TestInstance;

/** The same over a volume. */
@OnVolumes
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@Tag("long")
class PosixOnVolumesTest extends PosixTest {}
