package io.curvefs.e2e.deploy;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Shell;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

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
    Shell.bash(programs, BARE_HOST + "cp ldconfig apt-get");
    Path script = Checkout.HOME.resolve("bin/install-packages");
    assertThat(Files.isExecutable(script)).isTrue();
    assertThat(Shell.tryBash(programs, "PATH=$PWD " + script + " run; rm *").err())
        .containsPattern("apt-get install .*libfuse2 fuse3$")
        .doesNotContainPattern(" fuse( |$)");
  }

  private Shell.Result install(String prepare, String arguments) {
    return Shell.inMountNamespace(
        "set -e; cd '%s'\n%s%s\nPATH=$PWD '%s/bin/install-packages' %s"
            .formatted(programs, BARE_HOST, prepare, Checkout.HOME, arguments));
  }

  @ParameterizedTest
  @CsvSource({
    "rocky, el9, java-17-openjdk-devel",
    "rhel, el10, java-21-openjdk-devel",
    "amzn, al2023, java-17-amazon-corretto-devel"
  })
  void a_user_whom_sudo_refuses_gets_the_dnf_command(String id, String platform, String jdk) {
    String host =
        """
        cp ldconfig dnf; cp /bin/false sudo
        echo ID=%s PLATFORM_ID=platform:%s > release
        mount -n --bind release /etc/os-release
        [ ! -d /usr/lib/jvm ] || mount -n -t tmpfs none /usr/lib/jvm
        unset JAVA_HOME
        """;
    Shell.Result result = install(host.formatted(id, platform), "run");
    assertThat(result.exit()).isEqualTo(1);
    assertThat(result.err()).containsPattern("dnf install .*" + jdk + " tar gzip fuse-libs fuse$");
  }

  @Test
  void dnf_must_provide_what_a_mount_needs_but_may_lack_test_tools() {
    String host =
        """
        for tool in find cmp setsid tar gzip fusermount dnf sudo; do cp ldconfig $tool; done
        echo '"$@"' >> sudo
        echo 'echo " libiscsi.so.9 (libc6)"' >> ldconfig
        echo '[[ $* != install*fuse-libs* ]] || echo echo libfuse.so.2 found >> ldconfig' >> dnf
        """;
    assertThat(install(host, "test user-mode-linux:linux.uml").ok().err())
        .contains("could not install", " procps-ng ", " user-mode-linux")
        .doesNotContain("libiscsi", "fuse-libs");

    Shell.bash(programs, "rm *");
    assertThat(install(host + "rm tar", "test").err()).endsWith("dnf install tar\n");
  }

  @Test
  void a_distribution_without_libfuse_2_is_told_where_to_get_it() {
    String host =
        """
        for tool in apt-get apt-cache sudo; do cp ldconfig $tool; done
        echo '"$@"' >> sudo
        echo '[[ $* != install*libfuse2* ]] || exit 100' >> apt-get
        """;
    Shell.Result result = install(host, "run");
    assertThat(result.exit()).isEqualTo(1);
    assertThat(result.err()).contains("libfuse2t64 from Debian 13");
  }
}
