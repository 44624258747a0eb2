package io.curvefs.e2e.cache;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Memcached;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Warmup;
import io.curvefs.runtime.auth.AccessToken;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Which mounts use the values that a host with a read-only token stores in memcached. */
@Timeout(300)
@Tag("extended")
class ReadOnlyCacheKeysTest {
  private static final String CONTENT = "right\n".repeat(200_000);
  private static final String NONE = "memcached 0 files, 0 B, 0.0 %";
  private static final String ALL = "memcached 1 files, 1.1 MiB, 100.0 %";

  @TempDir Path directory;

  private static Shell.Result check(Mount mount) {
    return Warmup.run("check", mount.path("weights")).ok();
  }

  private static Shell.Result warm(Mount mount) {
    return Warmup.run("add", mount.path("weights"), "--storage", "memcached").ok();
  }

  @Test
  void they_serve_only_mounts_that_have_the_same_token_now() throws IOException {
    Cluster cluster = SharedCluster.get();
    String name = SharedCluster.newFileSystemWithReadOnlyKeys();
    String firstToken = SharedCluster.newToken(name, "--read-only");
    String secondToken = SharedCluster.newToken(name, "--read-only");
    Path firstFile = Files.writeString(directory.resolve("first"), firstToken);
    Path secondFile = Files.writeString(directory.resolve("second"), secondToken);
    Mount writer = cluster.unmounted(name, "cache_size=0");
    Mount first = cluster.unmounted(name, "ro,cache_size=0,token_file=" + firstFile);
    Mount second = cluster.unmounted(name, "ro,cache_size=0,token_file=" + secondFile);
    try (Memcached server = Memcached.start("-m", "64")) {
      cluster.cacheCluster("add", name, server.address()).ok();
      cluster.cacheCluster("bind", name, "--fs", name).ok();
      Mount.mountAll(writer, first, second);
      Files.writeString(writer.path("weights"), CONTENT);
      writer.awaitUploads();

      assertThat(warm(first).err()).contains("only mounts with the same read-only token");
      assertThat(check(first).out()).contains(ALL);
      assertThat(check(second).out()).contains(NONE);
      Shell.Result ofWriter = check(writer);
      assertThat(ofWriter.out()).contains(NONE);
      assertThat(ofWriter.err()).contains("does not serve mounts with a read-only token");

      Files.writeString(secondFile, firstToken);
      String id = AccessToken.idText(AccessToken.parse(secondToken).grant().getId());
      cluster.members("token", "revoke", id).ok();
      Await.until(
          "the key of the new token",
          Duration.ofSeconds(60),
          () -> Warmup.run("check", second.path("weights")).out().contains(ALL));
      assertThat(Files.readString(second.path("weights"))).isEqualTo(CONTENT);
      assertThat(second.distinctGets()).isZero();
      Mount.unmountAll(writer, first, second);
    } finally {
      cluster.cacheCluster("unbind", "--fs", name);
      cluster.cacheCluster("remove", name);
    }
  }
}
