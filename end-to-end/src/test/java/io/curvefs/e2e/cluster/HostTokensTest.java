package io.curvefs.e2e.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import io.curvefs.proto.Grant;
import io.curvefs.runtime.auth.AccessToken;
import io.curvefs.runtime.auth.ClusterKey;
import io.curvefs.runtime.auth.TokenSource.Keyring;
import java.io.IOException;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** What the token files of a host refuse at a start, and do not refuse to a running mount. */
@Timeout(300)
@Tag("extended")
class HostTokensTest {
  @TempDir Path config;

  private Shell.Result listFileSystems(Cluster cluster) {
    return Shell.run(
        "env", variable(), Checkout.CURVEFS, "fs", "list", "--meta", cluster.addresses());
  }

  private String variable() {
    return "XDG_CONFIG_HOME=" + config;
  }

  private static void restartAndWrite(Mount mount, String line) {
    mount.killWorker();
    Shell.bash(mount.root(), "echo " + line + " >> file");
  }

  @Test
  void a_mount_outlives_the_conditions_under_which_it_could_start() throws IOException {
    Path tokens = config.resolve("curvefs/tokens");
    AccessToken foreign =
        ClusterKey.generate(new SecureRandom())
            .issue(Grant.newBuilder().setId(1).build(), List.of());
    Keyring.append(tokens, foreign, "of another cluster");
    try (Cluster cluster = new Cluster(1, List.of("--no-auth", "--groups", "1"))) {
      cluster.createFileSystem(Storage.BUCKET, "train", "--no-auth");
      Mount mount = cluster.unmounted("train");
      mount.addEnvironment(variable());
      assertThat(listFileSystems(cluster).oneLineError()).contains("--no-auth");
      assertThat(mount.tryMount().oneLineError()).contains("-o noauth");
      mount.mountWith("noauth", "cache_size=0", "mount_wait=120");

      // Like a mount that started before its host had a token, this one now lacks the option.
      Shell.run(
              Checkout.CURVEFS, "upgrade", mount.root(), "--replace-options", "-o", "cache_size=0")
          .ok();
      restartAndWrite(mount, "open");
      cluster.members("enable-auth", "--no-auth").ok();

      Shell.bash(config, "chmod a+rx . curvefs; chmod a+r curvefs/tokens");
      assertThat(listFileSystems(cluster).oneLineError()).contains("chmod 600 " + tokens);
      Mount second = cluster.unmounted("train");
      second.addEnvironment(variable());
      assertThat(second.tryMount().oneLineError()).contains("chmod 600 " + tokens);
      assertThat(mount.upgrade().ok().err()).contains("chmod 600 " + tokens);
      restartAndWrite(mount, "closed");

      assertThat(mount.path("file")).hasContent("open\nclosed\n");
    }
  }
}
