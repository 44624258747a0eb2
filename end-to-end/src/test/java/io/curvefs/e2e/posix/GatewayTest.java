package io.curvefs.e2e.posix;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import java.nio.file.Path;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A mount that nfs-ganesha or Samba exports, on the loopback device of a network namespace. */
@Timeout(600)
@Tag("long")
class GatewayTest {
  private static final Path SCRIPT =
      Checkout.HOME.resolve("end-to-end/src/test/resources/exports/list.sh");

  private static Mount gateway;
  private static Mount other;

  @BeforeAll
  static void mount() {
    Shell.bash(
        Checkout.HOME,
        "flock bin bin/install-packages run nfs-ganesha:ganesha.nfsd nfs-ganesha-vfs:ganesha.nfsd"
            + " libnfs-utils:nfs-ls samba:smbd smbclient:smbclient iproute2:ip");
    String fileSystem = SharedCluster.newFileSystem();
    gateway = SharedCluster.get().unmounted(fileSystem);
    other = SharedCluster.get().unmounted(fileSystem);
    Mount.mountAll(gateway, other);
  }

  @AfterAll
  static void unmount() {
    Mount.unmountAll(gateway, other);
  }

  @ParameterizedTest
  @ValueSource(strings = {"nfs", "smb"})
  void a_client_lists_each_unchanged_file_once_and_copies_a_file(
      String protocol, @TempDir Path scratch) {
    Shell.bash(
        other.root(),
        "mkdir %s; cd $_; touch checkpoint-{0001..0200} result-{0001..2000}".formatted(protocol));
    String listing =
        Shell.bash(
            scratch,
            "seq 500 > sent; unshare -nmp --kill-child --mount-proc '%s' %s '%s' '%s'"
                .formatted(SCRIPT, protocol, gateway.path(protocol), other.path(protocol)));

    assertThat(Pattern.compile("result-\\d+").matcher(listing).results().map(MatchResult::group))
        .hasSize(2000)
        .doesNotHaveDuplicates();
    assertThat(scratch.resolve("sent"))
        .hasSameBinaryContentAs(scratch.resolve("received"))
        .hasSameBinaryContentAs(other.path(protocol + "/sent"));
  }
}
