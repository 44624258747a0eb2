package io.curvefs.e2e.mount;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Shell;
import java.nio.file.Path;

/** Runs a cluster inside Debian 12's User-mode Linux 6.1. */
final class UserModeLinux {
  private UserModeLinux() {}

  /** Boots {@code guest-init} with more kernel arguments, and returns the console output. */
  static String boot(Path directory, String arguments) {
    assertThat(Shell.tryBash(directory, "command -v insmod && linux.uml --version").out())
        .as("install Debian 12's packages user-mode-linux and kmod")
        .contains("\n6.1.");
    // In a session of its own, because the guest signals its process group when it halts.
    String boot =
        """
        setsid -w linux.uml mem=2G root=/dev/root rootfstype=hostfs ro quiet console=tty0 con=null con0=null,fd:1 \
          uml_dir="$PWD" CHECKOUT=%1$s init=%1$s/end-to-end/src/test/resources/restarts/guest-init \
          %2$s 2>&1 | cat
        """;
    return Shell.tryBash(directory, boot.formatted(Checkout.HOME, arguments)).out();
  }
}
