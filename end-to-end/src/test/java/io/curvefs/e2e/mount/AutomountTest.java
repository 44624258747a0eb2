package io.curvefs.e2e.mount;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.UserModeLinux;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Mounts through the real automount(8), in a guest because not every kernel has autofs. */
@Tag("long")
@Timeout(900)
class AutomountTest {
  @Test
  void automount_mounts_and_expires_a_file_system() {
    Shell.bash(Checkout.HOME, "flock bin bin/install-packages run autofs:/usr/sbin/automount");

    assertThat(UserModeLinux.runWithCluster("under-automount"))
        .contains(
            "passed: indirect map",
            "passed: worker restart",
            "passed: expiry",
            "passed: direct map");
  }
}
