package io.curvefs.e2e.deploy;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Shell;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class InstallPackagesTest {
  /** Few programs, no library, and nobody who may install any. */
  private static final String BARE_HOST =
      """
      for tool in bash env dirname readlink grep sed head cat cksum; do ln -s "$(command -v $tool)" .; done
      printf '#!%s\\necho 1000\\n' "$(command -v bash)" > id
      printf '#!%s\\n' "$(command -v bash)" > ldconfig
      chmod +x id ldconfig
      """;

  @TempDir Path programs;

  /** Debian has either fuse or fuse3, which takes the other away; both have fusermount. */
  @Test
  void what_mounting_needs_takes_no_fuse3_away() throws IOException {
    Shell.bash(programs, BARE_HOST);
    Path script = Checkout.HOME.resolve("bin/install-packages");
    assertThat(Files.isExecutable(script)).isTrue();
    assertThat(Shell.tryBash(programs, "PATH=$PWD " + script + " run; rm *").err())
        .containsPattern("apt-get install .*libfuse2 fuse3$")
        .doesNotContainPattern(" fuse( |$)");
  }
}
