package io.curvefs.e2e.mount;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Shell;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/**
 * Kills a worker on a real kernel without FUSE_NOTIFY_RESEND: Debian 12's User-mode Linux 6.1.
 *
 * <p>The worker is stopped first. Unlike other architectures, User-mode Linux fails every copy of a
 * request or reply for a killed thread, and gives that request EIO.
 */
@Tag("long")
@Timeout(900)
class OldKernelRestartTest {
  @Test
  void programs_get_no_error_from_a_crash_on_linux_6_1(@TempDir Path directory) {
    assertThat(Shell.tryBash(directory, "command -v insmod && linux.uml --version").out())
        .as("install Debian 12's packages user-mode-linux and kmod")
        .contains("\n6.1.");
    // In a session of its own, because the guest signals its process group when it halts.
    String boot =
        """
        setsid -w linux.uml mem=2G root=/dev/root rootfstype=hostfs ro quiet console=tty0 con=null con0=null,fd:1 \
          uml_dir="$PWD" CHECKOUT=%1$s init=%1$s/end-to-end/src/test/resources/restarts/guest-init \
          -- STOP,KILL STOP,KILL STOP,KILL 2>&1 | cat
        """;

    String console = Shell.tryBash(directory, boot.formatted(Checkout.HOME)).out();

    assertThat(console.lines().filter(line -> line.startsWith("errors after")))
        .as("%s", console)
        .hasSize(3)
        .containsOnly("errors after STOP,KILL: {}");
  }
}
